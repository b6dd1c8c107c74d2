/** A memory limit for one process, as a container runtime sets it. No existing cgroup is changed. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const CGROUPS = '/sys/fs/cgroup'

export interface MemoryCgroup {
  /** Runs the command that follows in the cgroup. V8 reads the limit when it starts. */
  readonly command: readonly string[]
  /** Call it after the process has exited. */
  remove(): void
}

let count = 0

/** Creates a child of this process's cgroup. Returns the error if the machine refuses that. */
export function memoryCgroup(limitBytes: number): MemoryCgroup | Error {
  let group = ''
  const remove = () => {
    if (existsSync(group)) rmdirSync(group)
  }
  try {
    const own = readFileSync('/proc/self/cgroup', 'utf8')
    const v1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(own)?.[1]
    const parent = join(CGROUPS, v1 === undefined ? (/^0::(.*)$/m.exec(own)?.[1] ?? '') : join('memory', v1))
    // Fails if the directory is not a cgroup.
    readFileSync(join(parent, 'cgroup.procs'))
    group = join(parent, `folkmoot-stress-${process.pid}-${count++}`)
    mkdirSync(group)
    // `r+` does not create a missing file.
    const file = v1 === undefined ? 'memory.max' : 'memory.limit_in_bytes'
    writeFileSync(join(group, file), String(limitBytes), { flag: 'r+' })
    return { command: ['sh', '-c', 'echo $$ >"$0" && exec "$@"', join(group, 'cgroup.procs')], remove }
  } catch (error) {
    remove()
    return error instanceof Error ? error : new Error(String(error))
  }
}
