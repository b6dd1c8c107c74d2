/** The thread that loads test files once, and runs single tests on request. See `TestThread`. */
import { register } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { modulePath } from '../helpers/checkout.ts'
import { collected, runBody } from './collector.ts'
import type { HookData } from './hooks.ts'
import type { Outcome, Request, Setup, TestName } from './test-thread.ts'

const { files, replacement, switchName }: Setup = workerData
const port = parentPort as MessagePort
const urlOf = (source: string): string => pathToFileURL(modulePath(source)).href

let active: number | undefined
const affected = new Set<number>()
Reflect.set(globalThis, switchName, (mutant: number, forced: boolean, value: unknown): unknown => {
  if (Boolean(value) === forced) return value
  affected.add(mutant)
  return mutant === active ? forced : value
})

const data: HookData = { replacement, collector: urlOf('test/mutations/collector.ts') }
register(urlOf('test/mutations/hooks.ts'), { data })

const names: TestName[] = []
for (const file of files) {
  await import(urlOf(file))
  for (const { name } of collected.slice(names.length)) names.push({ file, name })
}

let fail: (error: unknown) => void = () => {}
process.on('uncaughtException', (error) => fail(error))
process.on('beforeExit', () => fail('the test waits for a promise that never settles'))

async function run({ test, mutant }: Request): Promise<Outcome> {
  active = mutant
  affected.clear()
  try {
    await new Promise((resolve, reject) => {
      fail = reject
      // One more turn of the event loop reports the rejections that the test left unhandled.
      runBody(collected[test].body)
        .finally(() => setImmediate())
        .then(resolve, reject)
    })
    return { affected: [...affected] }
  } catch (error) {
    return { affected: [], failure: String(error) }
  }
}

port.on('message', async (request: Request) => {
  // Without the port, the event loop empties if a test waits in vain.
  port.unref()
  const outcome = await run(request)
  port.ref()
  port.postMessage(outcome)
})
port.postMessage(names)
