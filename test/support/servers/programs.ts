/**
 * Real servers of Consul and etcd. They are unpacked into a cache outside of the checkout, and
 * fetched again when they are missing there. In CI a missing server is a failure; elsewhere
 * its tests are skipped. The variables `CONSUL` and `ETCD` name other binaries, with `etcdctl`
 * beside that of etcd.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { cacheDirectory } from '../cache.ts'
import { checkout } from '../checkout.ts'
import { isRunning, kill, killAtExit } from '../processes/child-process.ts'
import { IS_CI } from '../scale.ts'

const folder = cacheDirectory('servers')
const script = join(checkout, 'test', 'support', 'servers', 'get-servers.sh')

const { CONSUL = '', ETCD = '' } = process.env
const etcd = ETCD || join(folder, 'trixie', 'usr', 'bin', 'etcd')
const PROGRAMS = {
  consul: CONSUL || join(folder, 'bullseye', 'usr', 'bin', 'consul'),
  etcd,
  etcdctl: join(dirname(etcd), 'etcdctl'),
} as const
const TOOL_TIMEOUT_MS = 60_000

export type ServerProgram = keyof typeof PROGRAMS

/** Whether the tests use Debian's version of this server, which the guides name. */
export function isDefaultVersion(program: 'consul' | 'etcd'): boolean {
  return (program === 'consul' ? CONSUL : ETCD) === ''
}

/** The `skip` option of a test that needs this program. A binary that a variable names must exist. */
export function without(program: 'consul' | 'etcd'): string | false {
  if (!isDefaultVersion(program)) return false
  if (!existsSync(PROGRAMS[program])) spawnSync(script, [folder], { stdio: ['ignore', 'ignore', 'inherit'] })
  if (existsSync(PROGRAMS[program]) || IS_CI) return false
  return `${program} cannot be fetched: its tests were SKIPPED`
}

/** Runs a command of a server's command line, and returns its output. Rejects if it fails. */
export async function runServerTool(
  program: ServerProgram,
  args: readonly string[],
  { env = {}, cwd = tmpdir() }: { env?: NodeJS.ProcessEnv; cwd?: string } = {},
): Promise<string> {
  const options = { env: { ...process.env, ...env }, cwd, timeout: TOOL_TIMEOUT_MS }
  return (await promisify(execFile)(PROGRAMS[program], args, options)).stdout
}

export interface Scope {
  after(end: () => unknown): void
}

/**
 * A server with a folder of its own, on addresses of loopback that no other test uses. It is
 * gone after the test.
 */
export class Server {
  readonly folder = mkdtempSync(join(tmpdir(), 'folkmoot-server-'))
  readonly #program: ServerProgram
  readonly #args: readonly string[]
  #child: ChildProcess
  output = ''

  constructor(t: Scope, program: ServerProgram, args: (folder: string) => readonly string[]) {
    this.#program = program
    this.#args = args(this.folder)
    this.#child = this.#spawn()
    t.after(async () => {
      await this.kill()
      rmSync(this.folder, { recursive: true, force: true })
    })
  }

  get isRunning(): boolean {
    return isRunning(this.#child)
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGHUP'): void {
    this.#child.kill(signal)
  }

  /** Ends it as a crash would. */
  kill(): Promise<void> {
    return kill(this.#child)
  }

  /** Starts it again, with its data. */
  restart(): void {
    this.#child = this.#spawn()
  }

  #spawn(): ChildProcess {
    const child = spawn(PROGRAMS[this.#program], this.#args, { stdio: ['ignore', 'pipe', 'pipe'] })
    killAtExit(child)
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => {
        this.output += text
      })
    child.once('error', (error) => {
      this.output += `could not start: ${error.message}`
    })
    return child
  }
}
