/** The memory that this process may use. */
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'

/** For cgroup v2 and v1: the process's line in /proc/self/cgroup, the mount point, and the file with a limit. */
const HIERARCHIES = [
  { line: /^0::(.*)$/m, root: '/sys/fs/cgroup', file: 'memory.max' },
  { line: /^\d+:memory:(.*)$/m, root: '/sys/fs/cgroup/memory', file: 'memory.limit_in_bytes' },
]

/** The least of the machine's memory and the limits of the process's cgroup and its parents. */
export function memoryLimitBytes(): number {
  // An unknown or absent limit is undefined, 0, NaN or about 2^64.
  const limits = [totalmem(), process.constrainedMemory?.(), ...parentLimits()]
  return Math.min(...limits.filter((bytes) => bytes > 0))
}

/** A systemd slice, a pod or a task limits its processes together, which Node.js does not report. */
function parentLimits(): number[] {
  const cgroups = textOf('/proc/self/cgroup')
  return HIERARCHIES.flatMap(({ line, root, file }) => {
    const names = line.exec(cgroups)?.[1].split('/') ?? []
    const parents = names.slice(1).map((_, i) => names.slice(0, i + 1).join('/'))
    return parents.map((parent) => Number(textOf(`${root}${parent}/${file}`)))
  })
}

/** Empty on other systems than Linux, and if the process may not read the file. */
function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
