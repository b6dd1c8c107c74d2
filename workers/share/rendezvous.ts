/**
 * The files by which the processes of a share find each other. `election.ts` has the rules.
 *
 *     ID.claim    a socket of each candidate process. The kernel closes it when the process exits
 *     ID.port     the port that it binds for a takeover. The file is touched until the member runs
 *     ID.member   the socket of the member, to which the other processes attach
 *     N.process   the socket of `lifeline.ts`, of each process. N is its `processId`
 *
 * Windows has named pipes instead of files. A pipe's name can be taken only once, so all processes
 * use the same ID there.
 */
import { existsSync, lstatSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { uptime, userInfo } from 'node:os'
import { basename, extname, join } from 'node:path'
import { ShareFailed } from '../../src/errors/share.ts'
import { clearInterval, date, performance, setInterval, sleep } from '../../src/system/timers.ts'
import { allDirectories, namesIn, ownDirectory, pathsIn } from './directories.ts'
import type { Rival } from './election.ts'
import { isAddressInUse, LocalServer, PIPES } from './local-server.ts'

/** The limit for the path of a socket on all Unix systems. A longer path would be cut off. */
const MAX_PATH_BYTES = 103
const MAX_PIPE_LENGTH = 256
/** A slash, an ID with the longest process ID, and an extension. */
const MAX_FILE_NAME_BYTES = 24
/** How often a process that takes over shows that its event loop runs. */
export const BEAT_INTERVAL_MS = 250
const SERVED_INTERVAL_MS = 20
/** Listing /tmp can be slow, so a process without a claim does it only this often. */
const SCAN_INTERVAL_MS = 1_000
const CLAIM_SUFFIX = '.claim'
const PORT_SUFFIX = '.port'
const MEMBER_SUFFIX = '.member'
const LIFELINE_SUFFIX = '.process'
export const IS_WINDOWS = process.platform === 'win32'
const PIPE_ID = '0-0'

/** A process that runs the member, or wants to. */
export interface Claimant extends Rival {
  readonly pid: number
  /** The path of its member's socket. */
  readonly socket: string
}

/** The path at which the process with this ID serves the member. Throws ShareFailed. */
export function memberPath(share: string, id: string): string {
  return pathOf(share, id, MEMBER_SUFFIX)
}

/** Returns a function for the path of each process's lifeline. Throws ShareFailed. */
export function lifelinePaths(share: string): (processId: number) => string {
  const prefix = IS_WINDOWS ? `${pipePrefix(share)}.` : `${ownDirectory(share)}/`
  return (processId) => `${prefix}${processId}${LIFELINE_SUFFIX}`
}

/** The IDs of the processes that have a lifeline, or have left one behind. Throws ShareFailed. */
export function lifelinesOf(share: string): number[] {
  const paths = IS_WINDOWS ? namesIn(PIPES).map((name) => PIPES + name) : pathsIn(ownDirectory(share))
  const pathOf = lifelinePaths(share)
  return paths.flatMap((path) => {
    const id = Number(idOf(path).split('.').at(-1)) >>> 0
    return id > 0 && path === pathOf(id) ? [id] : []
  })
}

export class Rendezvous {
  readonly id = IS_WINDOWS ? PIPE_ID : newId()
  readonly #share: string
  readonly #claim = new LocalServer(
    () => pathOf(this.#share, this.id, CLAIM_SUFFIX),
    (socket) => socket.destroy(),
  )
  #portFile: string | undefined
  #beats: NodeJS.Timeout | undefined
  #directories: string[] = []
  #scannedAt = Number.NEGATIVE_INFINITY

  /** `share`: a name, or the absolute path of a directory. Throws ShareFailed. */
  constructor(share: string) {
    this.#share = share
    memberPath(share, this.id)
  }

  /** The directory, or on Windows the prefix of the pipes, for error messages. */
  get location(): string {
    return IS_WINDOWS ? pipePrefix(this.#share) : ownDirectory(this.#share)
  }

  /**
   * Whether other processes can find the claim. `clean()` may have removed it before it was open.
   */
  get hasClaim(): boolean {
    const { path } = this.#claim
    return path !== undefined && (IS_WINDOWS || existsSync(path))
  }

  /** Whether a member's socket file exists. If nothing listens there, its process has crashed. */
  get hasMemberFile(): boolean {
    return this.#paths().some((path) => path.endsWith(MEMBER_SUFFIX))
  }

  /** The other processes with an open claim or a running member. */
  async others(): Promise<Claimant[]> {
    const found = IS_WINDOWS ? [this.#onWindows()] : this.#claimants(this.#paths())
    return (await Promise.all(found)).filter((claimant) => claimant !== undefined)
  }

  /** Resolves with whether another process serves the member within `within` milliseconds. */
  async served(within: number): Promise<boolean> {
    for (const end = performance.now() + within; performance.now() < end; await sleep(SERVED_INTERVAL_MS))
      if ((await this.others()).some(({ isServing }) => isServing)) return true
    return false
  }

  /** Opens the claim of this process. On Windows this fails silently if another process has it. */
  async claim(port: number | undefined): Promise<void> {
    this.release()
    if (port !== undefined && !IS_WINDOWS) {
      const file = pathOf(this.#share, this.id, PORT_SUFFIX)
      writeFileSync(file, String(port))
      this.#portFile = file
      this.#beats = setInterval(() => touch(file), BEAT_INTERVAL_MS).unref()
    }
    await this.#claim.listen().catch((error: unknown) => {
      this.release()
      if (!isAddressInUse(error)) throw error
    })
  }

  release(): void {
    this.#claim.close()
    this.removePort()
  }

  /** From now on no rival may ignore the claim. */
  removePort(): void {
    clearInterval(this.#beats)
    if (this.#portFile !== undefined) rmSync(this.#portFile, { force: true })
    this.#portFile = undefined
  }

  /**
   * Removes the files of processes that have exited. Only the winner of an election may call it.
   */
  async clean(): Promise<void> {
    const paths = this.#paths()
    const live = await Promise.all(this.#claimants(paths))
    const kept = new Set([this.id, ...live.map((claimant) => claimant?.id)])
    for (const path of paths) if (!kept.has(idOf(path))) rmSync(path, { force: true })
  }

  #paths(): string[] {
    if (IS_WINDOWS) return []
    const now = performance.now()
    if (this.#claim.path !== undefined || now - this.#scannedAt >= SCAN_INTERVAL_MS) {
      this.#directories = allDirectories(this.#share)
      this.#scannedAt = now
    }
    return this.#directories.flatMap(pathsIn).filter((path) => !path.endsWith(LIFELINE_SUFFIX))
  }

  #claimants(paths: readonly string[]): Promise<Claimant | undefined>[] {
    const ids = [...new Set(paths.map(idOf))].filter((id) => id !== this.id).sort()
    return ids.map(async (id) => {
      const [claim, port, socket] = [CLAIM_SUFFIX, PORT_SUFFIX, MEMBER_SUFFIX].map((kind) =>
        paths.find((path) => basename(path) === id + kind),
      )
      const pid = Number(id.split('-')[1])
      const isServing = socket !== undefined && (await isOpen(socket))
      const hasClaim = async () => claim !== undefined && ((await isOpen(claim)) || mayBeFull(claim, pid))
      if (!isServing && !(await hasClaim())) return undefined
      return { id, pid, socket: socket ?? '', isServing, ...portIn(port) }
    })
  }

  async #onWindows(): Promise<Claimant | undefined> {
    const socket = memberPath(this.#share, this.id)
    const isServing = await isOpen(socket)
    if (!isServing && (this.hasClaim || !(await isOpen(pathOf(this.#share, this.id, CLAIM_SUFFIX)))))
      return undefined
    return { id: this.id, pid: 0, socket, isServing, port: undefined, beat: 0 }
  }
}

/** Threads have the same process ID, and so do the first processes of containers. */
function newId(): string {
  const range = 36 ** 8
  const random = (Math.floor(Math.random() * range) + Number(process.hrtime.bigint() % BigInt(range))) % range
  return `${random.toString(36).padStart(8, '0')}-${process.pid}`
}

function idOf(path: string): string {
  return basename(path, extname(path))
}

function pathOf(share: string, id: string, kind: string): string {
  if (id === PIPE_ID) {
    const pipe = pipePrefix(share) + kind
    if (pipe.length <= MAX_PIPE_LENGTH) return pipe
    throw new ShareFailed(`${pipe} is too long for a named pipe: at most ${MAX_PIPE_LENGTH} characters`)
  }
  const directory = ownDirectory(share)
  const path = join(directory, id + kind)
  if (Buffer.byteLength(path) <= MAX_PATH_BYTES) return path
  const limit = MAX_PATH_BYTES - MAX_FILE_NAME_BYTES
  throw new ShareFailed(`${directory} is too long for a socket: at most ${limit} bytes`)
}

function pipePrefix(share: string): string {
  return `${PIPES}folkmoot-${userInfo().username}-${share.replaceAll(/[\\/:]/g, '-')}`
}

function portIn(file: string | undefined): Pick<Rival, 'port' | 'beat'> {
  try {
    if (file !== undefined) return { port: Number(readFileSync(file, 'utf8')), beat: lstatSync(file).mtimeMs }
  } catch {
    // The process has just released its claim.
  }
  return { port: undefined, beat: 0 }
}

/** Synchronous, because it has to show the event loop and not the thread pool. */
function touch(file: string): void {
  try {
    utimesSync(file, date() / 1_000, date() / 1_000)
  } catch {
    // Without the file, rivals wait for this process in any case.
  }
}

/** Whether a process listens. On Linux, a socket with a full backlog fails with EAGAIN. */
function isOpen(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code !== 'ECONNREFUSED' && code !== 'ENOENT'),
    )
  })
}

/**
 * macOS and the BSDs also refuse connections to a socket with a full backlog. So a claim counts
 * there while its process exists. Process IDs from before the last boot mean nothing.
 */
function mayBeFull(claim: string, pid: number): boolean {
  if (process.platform === 'linux') return false
  try {
    return lstatSync(claim).mtimeMs > date() - uptime() * 1_000 && process.kill(pid, 0)
  } catch {
    return false
  }
}
