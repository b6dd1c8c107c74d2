/**
 * Debian's PostgreSQL and PgBouncer, on loopback addresses that no other test uses. The variable `POSTGRES` names
 * another binary, with its tools beside it.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { eventually } from '../eventually.ts'
import { freePort, freshIp } from '../networks/addresses.ts'
import { freeze, isRunning, killAtExit } from '../processes/child-process.ts'
import { IS_CI } from '../scale.ts'
import type { Scope } from './programs.ts'

const VERSIONS = '/usr/lib/postgresql'
const PGBOUNCER = '/usr/sbin/pgbouncer'
/** Only the role `guarded` needs a password. */
const ACCESS = `host all guarded 127.0.0.0/8 scram-sha-256
host all all 127.0.0.0/8 trust
host replication all 127.0.0.0/8 trust
`
const newest = existsSync(VERSIONS) ? Math.max(...readdirSync(VERSIONS).map(Number)) : 0
const POSTGRES = process.env.POSTGRES || join(VERSIONS, String(newest), 'bin', 'postgres')
const programOf = (name: string) => join(dirname(POSTGRES), name)

export const HAS_POSTGRES = existsSync(programOf('postgres'))

/** The `skip` option of a test that needs these servers. In CI a missing one is a failure. */
export const WITHOUT_POSTGRES =
  !IS_CI &&
  !(HAS_POSTGRES && existsSync(PGBOUNCER)) &&
  'postgresql or pgbouncer is not installed: their tests were SKIPPED'

/** Neither server runs as root. */
function account(): { uid?: number; gid?: number } {
  if (process.getuid?.() !== 0) return {}
  const id = (flag: string) => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}

/**
 * The account cannot reach programs in root's home, such as those of its cache. In a user namespace, root keeps
 * its files and has the ID of the account.
 */
function launcher(): { prefix: string[]; uid?: number; gid?: number } {
  const ids = account()
  if (ids.uid === undefined || spawnSync('test', ['-x', POSTGRES], ids).status === 0)
    return { prefix: [], ...ids }
  return { prefix: ['unshare', `--map-user=${ids.uid}`, `--map-group=${ids.gid}`] }
}

export class PostgresServer {
  readonly ip: string
  readonly port: number
  readonly #folder = mkdtempSync(join(tmpdir(), 'folkmoot-postgres-'))
  readonly #options = { ...launcher(), cwd: this.#folder }
  readonly #children: ChildProcess[] = []
  /** The IDs of the processes that `hang()` has stopped. */
  readonly #stopped: number[] = []
  #postmaster: ChildProcess | undefined
  #databases = 0
  #output = ''

  private constructor(t: Scope, port: number, ip = freshIp()) {
    this.ip = ip
    this.port = port
    const { uid, gid } = this.#options
    if (uid !== undefined && gid !== undefined) chownSync(this.#folder, uid, gid)
    t.after(async () => {
      this.#resume()
      await Promise.all(this.#children.map(quit))
      rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 })
    })
  }

  /** `bridgeIp`: an address in a network of namespaces, whose machines may then connect. */
  static async start(t: Scope, bridgeIp?: string): Promise<PostgresServer> {
    const server = new PostgresServer(t, await freePort(bridgeIp ?? '127.0.0.1'), bridgeIp)
    const access = bridgeIp === undefined ? ACCESS : `${ACCESS}host all all ${bridgeIp}/24 trust\n`
    const flags = ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-locale', '--no-sync']
    await server.#execute('initdb', flags)
    writeFileSync(join(server.#folder, 'data', 'pg_hba.conf'), access)
    await server.restart()
    return server
  }

  /** Starts a read-only streaming replica. After its `crash()`, it lags until its `restart()`. */
  async replica(t: Scope): Promise<PostgresServer> {
    const replica = new PostgresServer(t, await freePort('127.0.0.1'))
    const flags = ['-d', this.url(), '-D', 'data', '--write-recovery-conf', '--checkpoint=fast', '--no-sync']
    await replica.#execute('pg_basebackup', flags)
    await replica.restart()
    return replica
  }

  /** Starts a replica for which each commit waits, also after a `restart()`. */
  async synchronousStandby(t: Scope): Promise<PostgresServer> {
    const standby = await this.replica(t)
    await sql(this.url(), "ALTER SYSTEM SET synchronous_standby_names = '*'")
    await sql(this.url(), 'SELECT pg_reload_conf()')
    const isSynchronous = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'"
    await eventually(
      'the standby is synchronous',
      async () => (await sql(this.url(), isSynchronous)).length > 0,
    )
    return standby
  }

  /** Makes a replica a primary, with the changes that it has received. */
  async promote(): Promise<void> {
    await sql(this.url(), 'SELECT pg_promote()')
  }

  url(database = 'postgres', user = 'postgres'): string {
    return `postgres://${user}@${this.ip}:${this.port}/${database}`
  }

  /** Creates an empty database, and returns its name. `clauses` are those of CREATE DATABASE. */
  async database(clauses = ''): Promise<string> {
    const name = `test_${++this.#databases}`
    await sql(this.url(), `CREATE DATABASE ${name} ${clauses}`)
    return name
  }

  /** Runs a client program on a database. Relative paths are in the server's temporary folder. */
  async run(program: 'pg_dump' | 'pg_restore', database: string, ...args: string[]): Promise<void> {
    await this.#execute(program, ['--dbname', this.url(database), ...args])
  }

  /** Stops it without a checkpoint, so that it has to recover as after a crash. */
  async crash(): Promise<void> {
    if (this.#postmaster !== undefined) await quit(this.#postmaster)
  }

  /** Stops all its processes, as on a machine that hangs. The kernel still accepts connections. */
  async hang(): Promise<void> {
    const postmaster = this.#postmaster ?? assert.fail('the server has not started')
    await freeze(postmaster)
    const children = childrenOf(postmaster)
    for (const pid of children) process.kill(pid, 'SIGSTOP')
    this.#stopped.push(...children, Number(postmaster.pid))
    // A stopped backend would not notice the end of its postmaster, and would outlive an aborted test.
    process.prependOnceListener('exit', () => this.#resume())
  }

  #resume(): void {
    for (const pid of this.#stopped.splice(0)) process.kill(pid, 'SIGCONT')
  }

  /** `more` has settings for this run, such as `synchronous_commit=off`. */
  async restart(...more: string[]): Promise<void> {
    const address = ['-h', this.ip, '-p', String(this.port), '-k', '']
    const settings = ['fsync=off', 'shared_buffers=16MB', 'max_connections=200', ...more].flatMap((one) => [
      '-c',
      one,
    ])
    this.#postmaster = this.#spawn(programOf('postgres'), ['-D', 'data', ...address, ...settings])
    await this.#responds(this.url())
  }

  /** Starts PgBouncer in transaction mode, with two connections to the server. Returns its URL. */
  async pooler(database: string): Promise<string> {
    const port = await freePort(this.ip)
    const settings = [
      ...['[databases]', `${database} = host=${this.ip} port=${this.port}`],
      ...['[pgbouncer]', `listen_addr = ${this.ip}`, `listen_port = ${port}`, 'unix_socket_dir ='],
      ...['auth_type = trust', 'auth_file = users.txt'],
      ...['pool_mode = transaction', 'default_pool_size = 2', 'server_login_retry = 1'],
    ]
    writeFileSync(join(this.#folder, `${port}.ini`), `${settings.join('\n')}\n`, { mode: 0o644 })
    writeFileSync(join(this.#folder, 'users.txt'), '"postgres" ""\n', { mode: 0o644 })
    this.#spawn(PGBOUNCER, [`${port}.ini`])
    const url = `postgres://postgres@${this.ip}:${port}/${database}`
    await this.#responds(url)
    return url
  }

  async #execute(program: string, args: readonly string[]): Promise<void> {
    const [command, ...rest] = [...this.#options.prefix, programOf(program), ...args]
    await promisify(execFile)(command, rest, this.#options)
  }

  #spawn(program: string, args: readonly string[]): ChildProcess {
    const [command, ...rest] = [...this.#options.prefix, program, ...args]
    const child = spawn(command, rest, { ...this.#options, stdio: ['ignore', 'ignore', 'pipe'] })
    killAtExit(child)
    this.#children.push(child)
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#output = (this.#output + text).slice(-3_000)
    })
    return child
  }

  async #responds(url: string): Promise<void> {
    await eventually(
      () => `${url} responds:\n${this.#output}`,
      () => sql(url, 'SELECT 1').catch(() => undefined),
    )
  }
}

function childrenOf(parent: ChildProcess): number[] {
  const isChild = (pid: number) => {
    try {
      return readFileSync(`/proc/${pid}/status`, 'utf8').includes(`\nPPid:\t${parent.pid}\n`)
    } catch {
      return false // It has ended.
    }
  }
  return readdirSync('/proc').map(Number).filter(Number.isInteger).filter(isChild)
}

/** Unlike SIGKILL, this lets PostgreSQL end its processes and remove its shared memory. */
async function quit(child: ChildProcess): Promise<void> {
  if (!isRunning(child)) return
  const ended = once(child, 'exit')
  child.kill(child.spawnargs.includes(PGBOUNCER) ? 'SIGKILL' : 'SIGQUIT')
  await ended
}

/** Runs one statement on a connection of its own, and returns the rows. */
export async function sql(url: string, text: string): Promise<Record<string, unknown>[]> {
  const client = new pg.Client(url).on('error', () => undefined)
  try {
    await client.connect()
    return (await client.query(text)).rows
  } finally {
    await client.end()
  }
}
