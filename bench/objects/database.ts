/** A PostgreSQL server that flushes each commit, and the CPU time of its processes. */
import { readFileSync } from 'node:fs'
import { cpuOf } from '../../test/support/processes/process-cost.ts'
import { PostgresServer, sql } from '../../test/support/servers/postgres-server.ts'

/** The defaults of PostgreSQL, in place of those of the tests. */
const SETTINGS = ['fsync=on', 'synchronous_commit=on', 'shared_buffers=128MB']
const TICK_MICROSECONDS = 10_000
/** `cutime` and `cstime` in /proc/PID/stat, counted from the field after the name. */
const ENDED_CHILDREN_FIELDS = [13, 14]

export class Database {
  readonly url: string
  readonly stop: () => Promise<unknown>
  readonly #pid: number

  private constructor(url: string, pid: number, stop: () => Promise<unknown>) {
    this.url = url
    this.#pid = pid
    this.stop = stop
  }

  static async start(): Promise<Database> {
    const cleanUps: (() => unknown)[] = []
    const server = await PostgresServer.start({ after: (end) => cleanUps.push(end) })
    await server.crash()
    await server.restart(...SETTINGS)
    const [{ file }] = await sql(server.url(), "SELECT pg_read_file('postmaster.pid') AS file")
    const stop = () => Promise.all(cleanUps.map((end) => end()))
    return new Database(server.url(), Number.parseInt(String(file), 10), stop)
  }

  /** It includes the processes that have ended, such as those of closed connections and of autovacuum. */
  get cpuMicroseconds(): number {
    const folder = `/proc/${this.#pid}`
    const children = readFileSync(`${folder}/task/${this.#pid}/children`, 'utf8').match(/\d+/g) ?? []
    const running = [this.#pid, ...children.map(Number)].reduce((sum, pid) => sum + cpuUnlessEnded(pid), 0)
    const fields = readFileSync(`${folder}/stat`, 'utf8').split(') ')[1].split(' ')
    return ENDED_CHILDREN_FIELDS.reduce((sum, at) => sum + TICK_MICROSECONDS * Number(fields[at]), running)
  }

  query(text: string): Promise<Record<string, unknown>[]> {
    return sql(this.url, text)
  }
}

function cpuUnlessEnded(pid: number): number {
  try {
    return cpuOf(pid)
  } catch {
    return 0
  }
}
