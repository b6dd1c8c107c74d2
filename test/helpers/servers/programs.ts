/**
 * Real servers of Consul and etcd. They are unpacked into a cache outside of the checkout, and
 * fetched again when they are missing there. In CI a missing server is a failure; elsewhere
 * its tests are skipped.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { isRunning, kill, killAtExit } from '../../../harness/processes/child-process.ts'

const folder = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'folkmoot', 'servers')
const script = join(
  import.meta.dirname,
  '..',
  '..',
  '..',
  '..',
  'test',
  'helpers',
  'servers',
  'get-servers.sh',
)

const PROGRAMS = {
  consul: join(folder, 'bullseye', 'usr', 'bin', 'consul'),
  etcd: join(folder, 'trixie', 'usr', 'bin', 'etcd'),
  etcdctl: join(folder, 'trixie', 'usr', 'bin', 'etcdctl'),
} as const

export type ServerProgram = keyof typeof PROGRAMS

/** The `skip` option of a test that needs this program. */
export function without(program: ServerProgram): string | false {
  if (!existsSync(PROGRAMS[program])) spawnSync(script, [folder], { stdio: ['ignore', 'ignore', 'inherit'] })
  if (existsSync(PROGRAMS[program]) || process.env.CI !== undefined) return false
  return `${program} cannot be fetched: its tests were SKIPPED`
}

/** Runs a command of a server's command line, and gives what it prints. */
export function runServerTool(
  program: ServerProgram,
  args: readonly string[],
  { env = {}, cwd = tmpdir() }: { env?: NodeJS.ProcessEnv; cwd?: string } = {},
): string {
  const options = { encoding: 'utf8', env: { ...process.env, ...env }, cwd } as const
  const { stdout, stderr, status } = spawnSync(PROGRAMS[program], args, options)
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${stdout}${stderr}`)
  return stdout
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
