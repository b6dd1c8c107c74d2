/** The thread that loads test files once, and runs single tests on request. See `TestThread`. */
import { register } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { modulePath } from '../../support/checkout.ts'
import { collected, runBody } from './collector.ts'
import type { HookData } from './hooks.ts'
import type { Outcome, Request, Setup } from './test-thread.ts'

const { replacement, mutantCount, switchName }: Setup = workerData
const port = parentPort as MessagePort
const urlOf = (source: string): string => pathToFileURL(modulePath(source)).href

/** Both are indexed by mutant: a Set would dominate the time of hot paths. */
const isActive = new Uint8Array(mutantCount)
const isAffected = new Uint8Array(mutantCount)
Reflect.set(globalThis, switchName, (mutant: number, right: unknown, wrong: unknown): unknown => {
  if (Object.is(right, wrong)) return right
  isAffected[mutant] = 1
  return isActive[mutant] ? wrong : right
})

function* affected(): Generator<number> {
  for (let at = isAffected.indexOf(1); at >= 0; at = isAffected.indexOf(1, at + 1)) yield at
}

const data: HookData = { replacement, collector: urlOf('test/tools/mutations/collector.ts') }
register(urlOf('test/tools/mutations/hooks.ts'), { data })

const testsByFile = new Map<string, typeof collected>()

async function testsOf(file: string): Promise<typeof collected> {
  collected.length = 0
  if (!testsByFile.has(file)) await import(urlOf(file))
  const tests = testsByFile.get(file) ?? [...collected]
  testsByFile.set(file, tests)
  return tests
}

let fail: (error: unknown) => void = () => {}
process.on('uncaughtException', (error) => fail(error))
process.on('beforeExit', () => fail('the test waits for a promise that never settles'))

async function run({ file, index, mutants = [] }: Request): Promise<Outcome> {
  isActive.fill(0)
  for (const mutant of mutants) isActive[mutant] = 1
  isAffected.fill(0)
  try {
    const tests = await testsOf(file)
    if (index === undefined) return { names: tests.map(({ name }) => name) }
    await new Promise((resolve, reject) => {
      fail = reject
      // One more turn of the event loop reports the rejections that the test left unhandled.
      runBody(tests[index].body)
        .finally(() => setImmediate())
        .then(resolve, reject)
    })
    return { affected: [...affected()] }
  } catch (error) {
    return { failure: String(error) }
  }
}

port.on('message', async (request: Request) => {
  // Without the port, the event loop empties if a test waits in vain.
  if (request.index !== undefined) port.unref()
  const outcome = await run(request)
  port.ref()
  port.postMessage(outcome)
})
