/**
 * The processor time and memory of a process, read from outside in the same way for every program.
 * Processor time comes from the scheduler in nanoseconds, since `utime` and `stime` have a
 * resolution of 10 ms.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'

const THOUSAND = 1_000
const KIB = 1_024

/** The processor time of each running thread, or of those with a name, in microseconds by its ID. */
export function cpuByThread(pid: number, threadName?: string): Map<string, number> {
  const times = new Map<string, number>()
  for (const task of readdirSync(`/proc/${pid}/task`)) {
    try {
      if (threadName && readFileSync(`/proc/${pid}/task/${task}/comm`, 'utf8').trim() !== threadName) continue
      const [nanoseconds] = readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8').split(' ')
      times.set(task, Number(nanoseconds) / THOUSAND)
    } catch {
      // The thread has ended meanwhile.
    }
  }
  return times
}

/** The sum of these times. */
export function cpuOf(pid: number, threadName?: string): number {
  return [...cpuByThread(pid, threadName).values()].reduce((sum, time) => sum + time, 0)
}

/** The CPU time of this process, user and system. */
export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / THOUSAND
}

export interface ThreadTime {
  /** Milliseconds on a processor. */
  cpu: number
  /** Milliseconds in which the thread could have run, but other work had the processor. */
  waited: number
}

/** The time of the main thread of this process so far. */
export function mainThreadTime(): ThreadTime {
  const [cpu, waited] = readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'utf8').split(' ')
  return { cpu: Number(cpu) / 1e6, waited: Number(waited) / 1e6 }
}

export interface Memory {
  /** The bytes in memory now, and the most since `resetPeak`. */
  resident: number
  peak: number
}

export function memoryOf(pid: number): Memory {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  const field = (name: string) => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1] ?? 0) * KIB
  return { resident: field('VmRSS'), peak: field('VmHWM') }
}

/**
 * Starts to measure the peak again. This needs root. Without it the peak is that since the
 * start of the process.
 */
export function resetPeak(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/clear_refs`, '5')
  } catch {
    // Not permitted.
  }
}

/** The bytes that this thread holds in heap and buffers after garbage collection by `collect`. */
export function heldBytes(collect: () => void): number {
  // Twice, since objects that the first collection frees may hold memory outside the heap
  // until the next.
  collect()
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}
