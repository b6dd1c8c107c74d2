/**
 * The memory that each thread of a process holds after garbage collection. Each thread writes it to
 * its own file, since only the thread can measure it, and an agent has no other channel to the
 * test. Resident memory changes by megabytes without a cause, while these numbers show kilobytes.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The environment variable with the folder. Child processes inherit it. */
const VARIABLE = 'FOLKMOOT_STRESS_HELD'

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
  const folder = process.env[VARIABLE]
  if (folder === undefined) return undefined
  const files = readdirSync(folder).filter((file) => file.startsWith(`${pid}-`))
  if (files.length === 0) return undefined
  const sum = { held: 0, code: 0 }
  for (const file of files) {
    const [held, code] = readFileSync(join(folder, file), 'utf8').split(' ').map(Number)
    sum.held += held
    sum.code += code
  }
  return sum
}
