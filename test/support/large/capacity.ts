/**
 * The sizes of live clusters that this machine can hold. The estimates are low, so that they refuse
 * only a size that cannot work.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { availableParallelism, freemem } from 'node:os'

/** The members that have their own process, besides the seed. */
export const SINGLE_PROCESSES = 3
/** Each half of a partition needs a pack of each kind. */
const PACKS_STEP = 4
/** Each pack needs two members. */
export const MIN_MEMBERS = 1 + SINGLE_PROCESSES + 2 * PACKS_STEP

const PROCESS_BYTES = 50e6
/** What one member keeps about one other member. */
const ENTRY_BYTES = 200
/** Two listening sockets and six watch connections. State exchanges and TCP pings need more for a while. */
const FILES_PER_MEMBER = 8
/** With such a limit, counting a process's descriptors is not worth its CPU time. */
const AMPLE_FILES_PER_MEMBER = 50
/** Some descriptors close between a refusal and the next count. */
const FULL_SHARE = 0.95
const FILES_PER_PROCESS = 30

export interface Capacity {
  freeBytes: number
  /** For each process. */
  openFiles: number
}

/** Divides the members without a process of their own evenly among about one pack for each core. */
export function packSizes(members: number): number[] {
  const packed = members - 1 - SINGLE_PROCESSES
  const steps = Math.floor(Math.min(availableParallelism(), packed / 2) / PACKS_STEP)
  const packs = PACKS_STEP * Math.max(1, steps)
  return Array.from({ length: packs }, (_, i) => Math.ceil((packed - i) / packs))
}

/** Within the limit of a container. */
export function freeBytes(): number {
  return Math.min(freemem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
}

export function gibibytes(bytes: number): string {
  return `${(bytes / 2 ** 30).toFixed(1)} GiB`
}

function capacityHere(): Capacity {
  if (process.platform !== 'linux')
    throw new Error('live members need Linux. `npm run simulate -- --members N` runs on every system')
  return { freeBytes: freeBytes(), openFiles: openFilesLimit() }
}

/** Node.js has raised the soft limit to the hard one, and child processes inherit it. */
export function openFilesLimit(): number {
  const limit = /Max open files\s+(\d+)/.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]
  return Number(limit ?? Number.POSITIVE_INFINITY)
}

export function isOutOfFiles(pid: number, members: number, limit: number): boolean {
  if (limit > FILES_PER_PROCESS + members * AMPLE_FILES_PER_MEMBER) return false
  return readdirSync(`/proc/${pid}/fd`).length >= FULL_SHARE * limit
}

/** Throws the reason why the machine cannot hold so many live members. */
export function checkCapacity(members: number, { freeBytes, openFiles } = capacityHere()): void {
  const packs = packSizes(members)
  const bytes = (1 + SINGLE_PROCESSES + packs.length) * PROCESS_BYTES + members ** 2 * ENTRY_BYTES
  if (bytes > freeBytes)
    throw new Error(
      `${members} live members need at least ${gibibytes(bytes)} of memory, and this machine has ${gibibytes(freeBytes)} free. Choose fewer, or use \`npm run simulate\`, which needs less`,
    )
  const files = FILES_PER_PROCESS + packs[0] * FILES_PER_MEMBER
  if (files > openFiles)
    throw new Error(
      `${members} live members need at least ${files} file descriptors in a process, and the limit is ${openFiles}. Choose fewer, or raise the limit that \`ulimit -Hn\` shows`,
    )
}
