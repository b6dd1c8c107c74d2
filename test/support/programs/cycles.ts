/**
 * Creates, optionally leaves, and shuts down one member again and again on one port. Fails if
 * memory grows or a handle stays open. It prints the growth of the heap. After the last
 * shutdown nothing may keep the process running.
 *
 *     node --expose-gc cycles.js THREADS COUNT [leave | shutdown]
 */
import { Cluster, type Threads } from 'folkmoot'

const MEBIBYTE = 1024 * 1024
const MAX_GROWTH_MIB = 40
const [, , placement, count, ending = 'leave'] = process.argv
const placements: Threads[] = ['per-actor', 'one', 'none']
const threads = placements.find((candidate) => candidate === placement) ?? 'none'

async function cycle(bind: string): Promise<string> {
  const cluster = await Cluster.create({ nodeName: 'again', bind, threads, leavePropagateDelay: 0 })
  const { address, port } = cluster.localMember()
  if (ending === 'leave') await cluster.leave()
  await cluster.shutdown()
  return `${address}:${port}`
}

/** The open handles, without those that were closed in this turn. */
async function open(): Promise<string[]> {
  await new Promise((resolve) => setImmediate(resolve))
  return process.getActiveResourcesInfo().filter((name) => !/^(TTY|Pipe|Immediate|Timeout)/.test(name))
}

async function memory(): Promise<{ rss: number; heap: number }> {
  // A proxy is released by one collection, and what it held goes with the next.
  for (let i = 0; i < 4; i++) {
    globalThis.gc?.()
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
  const { rss, heapUsed } = process.memoryUsage()
  return { rss: rss / MEBIBYTE, heap: heapUsed / MEBIBYTE }
}

const address = await cycle('127.0.0.1:0')
// The first cycles fill caches and compile code. Growth after them is a leak.
const warm = Math.floor(Number(count) / 10)
for (let i = 0; i < warm; i++) await cycle(address)
const before = await memory()
for (let i = warm; i < Number(count) - 1; i++) await cycle(address)
const after = await memory()
const handles = await open()
if (handles.length > 0) throw new Error(`left open: ${handles}`)
const [rss, heap] = [after.rss - before.rss, after.heap - before.heap]
if (rss > MAX_GROWTH_MIB) throw new Error(`grew by ${rss.toFixed(1)} MiB`)
await cycle(address)
console.log(JSON.stringify({ heapGrowth: heap }))
setTimeout(() => {
  console.log('the process did not end by itself')
  process.exit(1)
}, 5_000).unref()
