/** The script that fetches the servers for the tests, with a mirror that has no packages. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkout } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'

const debian = { skip: !existsSync('/usr/bin/dpkg-deb') && 'the tools of Debian' }

function buildPackage(folder: string, name: string, program: string): void {
  const tree = join(folder, name)
  for (const part of ['DEBIAN', 'usr/bin']) mkdirSync(join(tree, part), { recursive: true, mode: 0o755 })
  writeFileSync(join(tree, 'DEBIAN/control'), `Package: ${name}\nVersion: 1\nArchitecture: all\n`)
  writeFileSync(join(tree, 'usr/bin', program), '', { mode: 0o755 })
  execFileSync('dpkg-deb', ['--build', tree, folder], { stdio: 'pipe' })
}

test('unpacks etcd although Consul is missing, and names the remedy', debian, (t) => {
  const [servers, copies, mirror] = [folderOf(t), folderOf(t), folderOf(t)]
  buildPackage(copies, 'etcd-server', 'etcd')
  buildPackage(copies, 'etcd-client', 'etcdctl')
  const { status, stderr } = spawnSync(
    join(checkout, 'test/support/servers/get-servers.sh'),
    [servers, copies],
    {
      env: { ...process.env, DEBIAN_MIRROR: `file:${mirror}`, DEBIAN_ARCHIVE: '' },
      encoding: 'utf8',
    },
  )
  assert.deepEqual(readdirSync(servers), ['trixie'])
  assert.deepEqual(readdirSync(join(servers, 'trixie/usr/bin')).sort(), ['etcd', 'etcdctl'])
  assert.equal(status, 1)
  assert.match(stderr, /Cannot fetch consul.*DEBIAN_ARCHIVE/)
})
