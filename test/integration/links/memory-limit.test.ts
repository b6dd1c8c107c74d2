/** The default memory budget of a process, whose machine and cgroups are files in a mount namespace. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { folderOf } from '../../support/local.ts'
import { withoutNamespaces } from '../../support/networks/virtual-network.ts'

const MiB = 2 ** 20
const PROGRAM = `import { Cluster } from '${import.meta.resolve('folkmoot')}'
  const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none' })
  await cluster.publish('topic')
  const { values } = (await cluster.metrics()).find(({ name }) => name === 'folkmoot.links.memory.limit.bytes')
  console.log(values[0].value)
  await cluster.shutdown()`
const MOUNTS =
  'mount --bind meminfo /proc/meminfo && mount --bind sys /sys/fs/cgroup && mount --bind cgroup /proc/$$/cgroup'

const V2 = '0::/pods/web/app'
const V1 = '5:cpu:/other\n4:memory:/pods/web/app\n0::/'
const V1_UNLIMITED = 2 ** 63

/** The size of the machine in MiB, the process's cgroups, their files, and the budget in MiB. */
const CASES: [
  title: string,
  machine: number,
  cgroups: string,
  files: Record<string, number | 'max'>,
  budget: number,
][] = [
  ['a large machine', 16_384, V2, { 'pods/memory.max': 'max', 'pods/web/app/memory.max': 'max' }, 1_024],
  ['a small machine', 512, V2, { 'pods/memory.max': 4_096 * MiB }, 192],
  [
    'the smaller of two parents',
    16_384,
    V2,
    { 'pods/memory.max': 1_024 * MiB, 'pods/web/memory.max': 512 * MiB },
    192,
  ],
  [
    'the root of a cgroup namespace',
    16_384,
    V2,
    { 'memory.max': 512 * MiB, 'pods/web/memory.max': 1_024 * MiB },
    192,
  ],
  [
    'a parent in cgroup v1',
    16_384,
    V1,
    { 'memory/memory.limit_in_bytes': V1_UNLIMITED, 'memory/pods/memory.limit_in_bytes': 512 * MiB },
    192,
  ],
]

for (const [title, machine, cgroups, limits, budget] of CASES) {
  test(`fits ${title}`, { skip: withoutNamespaces }, async (t) => {
    const cwd = folderOf(t)
    const meminfo = readFileSync('/proc/meminfo', 'utf8').replace(
      /^MemTotal:.*/,
      `MemTotal: ${machine * 1_024} kB`,
    )
    writeFileSync(join(cwd, 'meminfo'), meminfo)
    writeFileSync(join(cwd, 'cgroup'), `${cgroups}\n`)
    for (const [name, limit] of Object.entries(limits)) {
      const file = join(cwd, 'sys', name)
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, `${limit}\n`)
    }
    const node = [process.execPath, '--input-type=module', '-e', PROGRAM]
    const { stdout } = await promisify(execFile)(
      'unshare',
      ['--mount', 'sh', '-c', `${MOUNTS} && exec "$@"`, 'sh', ...node],
      { cwd },
    )
    assert.equal(Number(stdout) / MiB, budget)
  })
}
