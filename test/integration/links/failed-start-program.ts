/** Runs jobs in threads before, during and after a fault that keeps threads from starting. */
import { closeSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { Cluster } from 'folkmoot'

const [fault, marker] = process.argv.slice(2)
const CONCURRENCY = 3

/** Each returns the function that ends the fault. */
const FAULTS: Record<string, () => () => void> = {
  files: () => {
    const files: number[] = []
    try {
      for (;;) files.push(openSync('/dev/null', 'r'))
    } catch {
      return () => {
        for (const file of files) closeSync(file)
      }
    }
  },
  preload: () => {
    writeFileSync(marker, '')
    return () => rmSync(marker)
  },
}

const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none' })
const { name } = cluster.localMember()
const module = new URL('./thread-handlers.js', import.meta.url)
cluster.on('handler-failed', () => undefined)
await cluster.handle('message', 'parse', { module, export: 'parse', concurrency: CONCURRENCY }).ready
const job = () =>
  cluster.requestAny('parse', '"done"', { timeout: 60_000 }).then(
    (reply) => reply.text(),
    ({ reason, cause }) => `${reason}: ${cause?.message}`,
  )
const jobs = (count: number) => Promise.all(Array.from({ length: count }, job))

// The link opens while there are file descriptors.
cluster.subscribe('hello', () => '')
await cluster.request(name, 'hello', '', { timeout: 60_000 })
const endFault = FAULTS[fault]()
const during = await jobs(2)
endFault()
console.log(JSON.stringify({ during, after: await jobs(2 * CONCURRENCY) }))
await cluster.shutdown()
