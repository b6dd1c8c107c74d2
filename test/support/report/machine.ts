/** A description of the machine without its name, and the version of Serf. */
import { spawnSync } from 'node:child_process'
import { arch, availableParallelism, cpus, release, totalmem, type } from 'node:os'

const GIB = 2 ** 30

/** Such as `2 cores (AMD EPYC 7B13, x64), 24 GiB, Linux 6.1`. */
export function machine(): string {
  const processor = [cpus().at(0)?.model.trim(), arch()].filter(Boolean).join(', ')
  const kernel = release().split('.').slice(0, 2).join('.')
  return `${availableParallelism()} cores (${processor}), ${Math.round(totalmem() / GIB)} GiB, ${type()} ${kernel}`
}

/** Debian's build of Serf 0.9.4 calls itself 0.8.2-dev, so its package is asked instead. */
function debianSerfVersion(): string | undefined {
  const script = '[ "$(command -v serf)" -ef /usr/bin/serf ] && dpkg-query --show serf'
  const { stdout, status } = spawnSync('sh', ['-c', script], { encoding: 'utf8' })
  return status === 0 ? /\d+\.\d+\.\d+/.exec(stdout)?.[0] : undefined
}

/** The version of the `serf` command; undefined if Serf is not installed. */
export function serfVersion(): string | undefined {
  const { stdout, error } = spawnSync('serf', ['version'], { encoding: 'utf8' })
  return error === undefined ? (debianSerfVersion() ?? stdout.split('\n')[0]) : undefined
}
