/**
 * The memory that each thread of a process holds after garbage collection. Each thread writes it to
 * its own file, since only the thread can measure it, and an agent has no other channel to the
 * test. Resident memory changes by megabytes without a cause, while these numbers show kilobytes.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

/** The environment variable with the folder. Child processes inherit it. */
const VARIABLE = 'FOLKMOOT_STRESS_HELD'
const MAX_COLLECTION_MS = 30_000

/** Sets the folder for the threads of processes that are started from now on. */
export function writeThreadMemoryTo(folder: string): void {
  mkdirSync(folder, { recursive: true })
  process.env[VARIABLE] = folder
}

/** Numbers of bytes. */
export interface Held {
  /** Heap and buffers, including compiled code. */
  held: number
  /** Machine code and bytecode of V8 with their metadata, but without its feedback. */
  code: number
}

export function writeHeld(thread: number, { held, code }: Held): void {
  const folder = process.env[VARIABLE]
  if (folder === undefined) return
  const name = `${process.pid}-${thread}`
  // The file is replaced as a whole. Otherwise a reader could find an empty one.
  writeFileSync(join(folder, `part-${name}`), `${held} ${code}`)
  renameSync(join(folder, `part-${name}`), join(folder, name))
}

/**
 * The memory of all threads of a process at their last measurement; undefined if there was none.
 */
export function heldBy(pid: number): Held | undefined {
  const files = filesOf(pid)
  if (files.length === 0) return undefined
  const sum = { held: 0, code: 0 }
  for (const file of files) {
    const [held, code] = readFileSync(file, 'utf8').split(' ').map(Number)
    sum.held += held
    sum.code += code
  }
  return sum
}

/**
 * Has a process collect its garbage, and returns the bytes that it still holds, without compiled
 * code. It waits for each thread that has reported before, and for at least one.
 */
export async function measureHeld(pid: number): Promise<number> {
  const writtenAt = new Map(filesOf(pid).map((file) => [file, statSync(file).mtimeMs]))
  const isFresh = (file: string) => statSync(file).mtimeMs !== writtenAt.get(file)
  process.kill(pid, 'SIGUSR2')
  for (const endsAt = performance.now() + MAX_COLLECTION_MS; performance.now() < endsAt; await sleep(50)) {
    const memory = filesOf(pid).every(isFresh) ? heldBy(pid) : undefined
    if (memory !== undefined) return memory.held - memory.code
  }
  throw new Error(`the process ${pid} does not report its memory`)
}

function filesOf(pid: number): string[] {
  const folder = process.env[VARIABLE]
  if (folder === undefined) return []
  return readdirSync(folder)
    .filter((file) => file.startsWith(`${pid}-`))
    .map((file) => join(folder, file))
}
