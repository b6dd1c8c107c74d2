/**
 * Eight workers of `node:cluster` with small HTTP servers: `node sharing-program.js
 * nothing|shared|each`. It prints the cost of all nine processes as JSON. The workers have no
 * member, or one together, or one each.
 */
import cluster, { type Worker } from 'node:cluster'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../test/support/report/statistics.ts'

export type Sharing = 'nothing' | 'shared' | 'each'

export interface SharingCost {
  /** The bytes in memory of all processes, where a page that several have counts once. */
  memory: number
  /**
   * Processor time of a worker for import and `create()`, in milliseconds: the median, without the
   * one that runs the shared member.
   */
  cpu: number
  /**
   * Milliseconds by which attached processes hear a user event later than the one that runs the
   * member, median.
   */
  later: number
}

interface Started {
  cpu: number
  threads: number
}

const WORKERS = 8
const EVENTS = 200
const EVENT_INTERVAL = 10
const SETTLED = 5_000
const KIB = 1_024
const MILLI = 1_000

function memoryOf(pid: number | undefined): number {
  const pages = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8')
  return Number(/^Pss:\s+(\d+)/m.exec(pages)?.[1]) * KIB
}

async function answerOf<Answer>(worker: Worker, question?: string): Promise<Answer> {
  const answer = once(worker, 'message')
  if (question !== undefined) worker.send(question)
  const [value]: Answer[] = await answer
  return value
}

async function measure(sharing: Sharing): Promise<SharingCost> {
  const folder = mkdtempSync(join(tmpdir(), 'sharing-'))
  cluster.setupPrimary({ args: [sharing, folder] })
  const workers = Array.from({ length: WORKERS }, () => cluster.fork())
  const started = await Promise.all(workers.map((worker) => answerOf<Started>(worker)))
  await sleep(SETTLED)
  const pids = [process.pid, ...workers.map((worker) => worker.process.pid)]
  const memory = pids.map(memoryOf).reduce((sum, bytes) => sum + bytes)
  const threads = started.map((one) => one.threads)
  // Only the host process starts a worker thread.
  const host = sharing === 'shared' ? threads.indexOf(Math.max(...threads)) : -1
  const attached = started.filter((_, i) => i !== host)
  const later = host >= 0 ? await delay(workers, host) : 0
  for (const worker of workers) worker.process.kill('SIGKILL')
  rmSync(folder, { recursive: true })
  return { memory, cpu: median(attached.map(({ cpu }) => cpu)), later }
}

async function delay(workers: Worker[], host: number): Promise<number> {
  await answerOf(workers[0], 'send')
  await sleep(MILLI)
  const heard = await Promise.all(workers.map((worker) => answerOf<Record<string, number>>(worker, 'heard')))
  const first = heard[host]
  const others = heard.filter((times) => times !== first)
  return median(others.flatMap((times) => Object.entries(times).map(([name, at]) => at - first[name])))
}

async function work(sharing: string, share: string): Promise<void> {
  createServer((_request, response) => response.end('hello')).listen(0, '127.0.0.1')
  await sleep(MILLI)
  const before = process.cpuUsage()
  const { user, system } = sharing === 'nothing' ? before : await hold(sharing, share)
  const threads = Number(/^Threads:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
  const cpu = (user + system - before.user - before.system) / MILLI
  process.send?.({ cpu, threads } satisfies Started)
}

/** Returns the processor time of this process when the member is there. */
async function hold(sharing: string, share: string): Promise<NodeJS.CpuUsage> {
  const { PackedCluster } = await import('../../test/support/measured/packed.ts')
  const own = sharing === 'shared' ? { share, nodeName: 'host' } : { nodeName: `worker-${process.pid}` }
  const member = await PackedCluster.create({ ...own, bind: '127.0.0.1:0' })
  const used = process.cpuUsage()
  const heard: Record<string, number> = {}
  member.on('user-event', ({ name }) => {
    heard[name] = performance.timeOrigin + performance.now()
  })
  process.on('message', async (question) => {
    if (question === 'heard') return process.send?.(heard)
    for (let i = 0; i < EVENTS; i++) {
      await member.userEvent(`event-${i}`)
      await sleep(EVENT_INTERVAL)
    }
    return process.send?.('sent')
  })
  return used
}

const isSharing = (text: string): text is Sharing => ['nothing', 'shared', 'each'].includes(text)

const [, , wanted = '', share = ''] = process.argv
if (!isSharing(wanted)) throw new Error(`nothing to share: ${wanted}`)
if (cluster.isPrimary) {
  console.log(JSON.stringify(await measure(wanted)))
  process.exit()
}
await work(wanted, share)
