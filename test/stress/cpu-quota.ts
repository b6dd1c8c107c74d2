/** Limits the processor time of processes that a scenario has started, as a container runtime does. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join } from 'node:path'

const PERIOD_MS = 100
/** `ip netns exec` hides the cgroup file system from this process, but not from its parent. */
const CGROUPS = `/proc/${process.ppid}/root/sys/fs/cgroup`

export interface CpuQuota {
  /** How the limit is enforced, for the report. */
  readonly how: string
  lift(): void
}

/** Gives these processes this number of cores together. */
export function limitCpu(pids: readonly number[], cores: number): CpuQuota {
  const quota = inCgroup(pids, cores) ?? bySignals(pids, cores)
  process.once('exit', quota.lift)
  return quota
}

/** Returns undefined if this process may not create a cgroup with a quota below its own. */
function inCgroup(pids: readonly number[], cores: number): CpuQuota | undefined {
  let group = ''
  const moveTo = (target: string, all: readonly unknown[]) => {
    for (const pid of all) writeFileSync(join(target, 'cgroup.procs'), String(pid))
  }
  const lift = () => {
    if (!existsSync(group)) return
    moveTo(dirname(group), readFileSync(join(group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean))
    rmdirSync(group)
  }
  try {
    const own = readFileSync('/proc/self/cgroup', 'utf8')
    const v1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m.exec(own)?.[1]
    const parent = v1 === undefined ? (/^0::(.*)$/m.exec(own)?.[1] ?? '') : join('cpu', v1)
    group = join(CGROUPS, parent, `folkmoot-stress-${process.pid}`)
    mkdirSync(group)
    // The default period is 100 ms in both versions. `r+` does not create a missing file.
    const microseconds = String(Math.round(cores * PERIOD_MS * 1_000))
    writeFileSync(join(group, v1 === undefined ? 'cpu.max' : 'cpu.cfs_quota_us'), microseconds, {
      flag: 'r+',
    })
    moveTo(group, pids)
    return { how: 'a cgroup', lift }
  } catch {
    lift()
    return undefined
  }
}

/** Stops the processes for a part of each period. They could use all cores in the rest of it. */
function bySignals(pids: readonly number[], cores: number): CpuQuota {
  const signal = (name: 'SIGSTOP' | 'SIGCONT') => {
    for (const pid of pids) {
      try {
        process.kill(pid, name)
      } catch {
        // The process has exited, which the verdicts report.
      }
    }
  }
  let stopping: NodeJS.Timeout | undefined
  const period = setInterval(() => {
    signal('SIGCONT')
    stopping = setTimeout(() => signal('SIGSTOP'), (PERIOD_MS * cores) / availableParallelism())
  }, PERIOD_MS)
  return {
    how: 'SIGSTOP and SIGCONT',
    lift() {
      clearInterval(period)
      clearTimeout(stopping)
      signal('SIGCONT')
    },
  }
}
