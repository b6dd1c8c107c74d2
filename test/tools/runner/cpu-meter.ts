/** Runs in the process of a batch, and records the CPU time of each test file with its child processes. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

/** The title of the test that separates two files. The runner does not count it. */
export const END_OF_FILE = '(end of a file)'
/** The unit of /proc, which is the same on all architectures that Node.js supports. */
const TICKS_PER_SECOND = 100

const secondsByFile: Record<string, number> = {}
let recordedSeconds = 0

interface ProcessTimes {
  pid: number
  parent: number
  /** Includes the children that have exited. */
  ticks: number
}

function readTimes(pid: number): ProcessTimes[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .map(Number)
    return [{ pid, parent: fields[1], ticks: fields.slice(11, 15).reduce((sum, ticks) => sum + ticks) }]
  } catch {
    // The process has just exited.
    return []
  }
}

/** Only Linux reports child processes, and not those that have outlived their parent. */
function usedSeconds(): number {
  const { user, system } = process.cpuUsage()
  if (process.platform !== 'linux') return (user + system) / 1e6
  const all = readdirSync('/proc').map(Number).filter(Number.isInteger).flatMap(readTimes)
  const tree = readTimes(process.pid)
  for (const { pid } of tree) tree.push(...all.filter(({ parent }) => parent === pid))
  return tree.reduce((sum, { ticks }) => sum + ticks, 0) / TICKS_PER_SECOND
}

function record(file: string): void {
  secondsByFile[file] = usedSeconds() - recordedSeconds
  recordedSeconds += secondsByFile[file]
}

/** Tests run in the order of their definition, so this one follows those of the file. */
export function recordAfterTests(file: string): void {
  test(END_OF_FILE, () => record(file))
}

export function recordAtExit(lastFile: string, output: string): void {
  process.once('exit', () => {
    record(lastFile)
    writeFileSync(output, JSON.stringify(secondsByFile))
  })
}
