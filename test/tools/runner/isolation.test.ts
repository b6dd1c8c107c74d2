/** The real runner in a small checkout, whose integration files compete for one port. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { basename, delimiter, dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { checkout, modulePath } from '../../support/checkout.ts'
import { folderOf } from '../../support/local.ts'
import { freePort } from '../../support/networks/addresses.ts'
import { works } from '../../support/processes/namespaces.ts'
import { IS_CI } from '../../support/scale.ts'
import { hasOwnNetworks, needsIsolation, networkNeedsOf } from './isolation.ts'

const ORDINARY_USER = 54_321
const AS_ORDINARY_USER = [`--reuid=${ORDINARY_USER}`, `--regid=${ORDINARY_USER}`, '--clear-groups']
const RUNNER_FILES = [
  'dist/test/tools/runner',
  'dist/test/support',
  'dist/src',
  'dist/_virtual',
  'test/tools/runner/own-network.sh',
]
const FALLBACK_NOTICE = /the integration files run one at a time/

const withoutLinux = process.platform !== 'linux' && 'needs Linux'
const withoutOwnNetworks = !IS_CI && !hasOwnNetworks() && 'network namespaces are not available'
const withoutUserNamespaces =
  !works(
    'setpriv',
    ...AS_ORDINARY_USER,
    'unshare',
    '--map-root-user',
    '--net',
    'ip',
    'link',
    'set',
    'lo',
    'up',
  ) && 'needs root, and user namespaces for other users'

interface Visit {
  name: string
  network: string
  uid: number
  capabilities: string
  interfaces: string[]
}

/** Holds the port until the file `partner` has started too, or for a second without a partner. */
const testOf = (name: string, port: number, partner?: string): string => `
  import { once } from 'node:events'
  import { appendFileSync, readFileSync, readlinkSync } from 'node:fs'
  import { createServer } from 'node:net'
  import { networkInterfaces } from 'node:os'
  import { test } from 'node:test'
  import { setTimeout as sleep } from 'node:timers/promises'
  test('${name}', { timeout: 60_000 }, async (t) => {
    const server = createServer().listen(${port}, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    appendFileSync('journal', JSON.stringify({
      name: '${name}',
      network: readlinkSync('/proc/self/ns/net'),
      uid: process.getuid(),
      capabilities: /CapEff:\\s*(.*)/.exec(readFileSync('/proc/self/status', 'utf8'))[1],
      interfaces: Object.keys(networkInterfaces()),
    }) + '\\n')
    if (${partner === undefined}) await sleep(1_000)
    else while (!readFileSync('journal', 'utf8').includes('"${partner}"')) await sleep(20, 0, { signal: t.signal })
  })`

class Checkout {
  readonly root: string

  constructor(t: TestContext) {
    this.root = folderOf(t)
    // The runner selects the tests whose sources exist, so the copy must not have the source of this one.
    for (const path of RUNNER_FILES) cpSync(join(checkout, path), join(this.root, path), { recursive: true })
    this.write('package.json', '{ "type": "module" }')
    this.write('dist/test/package/installations.js', '')
    // The runner starts one file for each core.
    this.write(
      'cores.cjs',
      "require('node:os').availableParallelism = () => 4\nrequire('node:module').syncBuiltinESMExports()",
    )
    this.write('journal', '')
    for (const path of ['', 'journal']) chmodSync(join(this.root, path), 0o777)
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(this.root, file)), { recursive: true })
    writeFileSync(join(this.root, file), text, { mode: 0o755 })
  }

  add(file: string, code: string): void {
    this.write(`test/${file}.test.ts`, '')
    this.write(`dist/test/${file}.test.js`, code)
  }

  run([program, ...args]: readonly string[] = [process.execPath]): { output: string; visits: Visit[] } {
    const runner = ['--require', './cores.cjs', 'dist/test/tools/runner/run.js', '--stage', 'standard']
    const { status, stdout, stderr } = spawnSync(program, [...args, ...runner], {
      cwd: this.root,
      env: { PATH: `${join(this.root, 'bin')}${delimiter}${process.env.PATH}`, TMPDIR: this.root },
      encoding: 'utf8',
    })
    assert.equal(status, 0, stdout + stderr)
    const lines = readFileSync(join(this.root, 'journal'), 'utf8').trim().split('\n')
    return { output: stdout, visits: lines.map((line) => JSON.parse(line)) }
  }
}

function checkoutOfPartners(t: TestContext): Checkout {
  const partners = new Checkout(t)
  partners.add('integration/one', testOf('one', 7946, 'two'))
  partners.add('integration/two', testOf('two', 7946, 'one'))
  return partners
}

const hostNetwork = (): string => readlinkSync('/proc/self/ns/net')

test('runs two integration files on one port at the same time', { skip: withoutOwnNetworks }, (t) => {
  const { output, visits } = checkoutOfPartners(t).run()
  assert.doesNotMatch(output, FALLBACK_NOTICE)
  assert.equal(new Set([hostNetwork(), ...visits.map(({ network }) => network)]).size, 3)
  for (const { interfaces } of visits) assert.deepEqual(interfaces, ['lo', 'test0'])
})

test('isolates the files of an ordinary user, who gains no privileges', {
  skip: withoutUserNamespaces,
}, (t) => {
  const partners = checkoutOfPartners(t)
  // The user may be unable to reach this Node.js, its libraries and its configuration of OpenSSL.
  for (const folder of ['bin', 'lib']) partners.write(`node/${folder}/mount-point`, '')
  const mounts = 'mount --bind "$0" node/bin; mount --bind "$0/../lib" node/lib'
  const script = `${mounts}; OPENSSL_CONF=/dev/null exec setpriv ${AS_ORDINARY_USER.join(' ')} "$@"`
  const [folder, node] = [dirname(process.execPath), join('node/bin', basename(process.execPath))]
  const { visits } = partners.run(['unshare', '--mount', 'sh', '-c', script, folder, node])
  assert.equal(new Set([hostNetwork(), ...visits.map(({ network }) => network)]).size, 3)
  for (const { uid, capabilities } of visits) {
    assert.equal(uid, ORDINARY_USER)
    assert.match(capabilities, /^0+$/)
  }
})

test('runs integration files one at a time without namespaces, and other files beside them', {
  skip: withoutLinux,
}, async (t) => {
  const port = await freePort('127.0.0.1')
  const restricted = new Checkout(t)
  restricted.write('bin/unshare', '#!/bin/sh\nexit 1\n')
  restricted.add('integration/one', testOf('one', port, 'simulated'))
  for (const name of ['two', 'three']) restricted.add(`integration/z-${name}`, testOf(name, port))
  restricted.add('simulator/simulated', testOf('simulated', 0, 'one'))
  const { output, visits } = restricted.run()
  assert.match(output, FALLBACK_NOTICE)
  assert.deepEqual(
    visits.map(({ network }) => network),
    Array(4).fill(hostNetwork()),
  )
})

test("lets the files that need the registry take turns in the host's network", {
  skip: withoutOwnNetworks,
}, async (t) => {
  const port = await freePort('127.0.0.1')
  const mixed = new Checkout(t)
  for (const name of ['one', 'two'])
    mixed.add(`integration/${name}`, `import "../package/installations.js"\n${testOf(name, port)}`)
  mixed.add('integration/three', testOf('three', port, 'two'))
  const inHost = mixed.run().visits.filter(({ network }) => network === hostNetwork())
  assert.deepEqual(
    inHost.map(({ name }) => name),
    ['one', 'two'],
  )
})

test("fetches the previous release in the host's network before an isolated file needs it", {
  skip: withoutOwnNetworks,
}, (t) => {
  const fresh = new Checkout(t)
  fresh.write(
    'dist/test/support/released.js',
    `import { appendFileSync, readlinkSync } from 'node:fs'
    export const PREVIOUS_RELEASE = "2.0.0"
    export const releasedFolder = (name = 'release') =>
      appendFileSync('journal', JSON.stringify({ name, network: readlinkSync('/proc/self/ns/net') }) + '\\n')`,
  )
  fresh.add('integration/one', `import "../support/released.js"\n${testOf('one', 0, 'one')}`)
  assert.deepEqual(
    fresh.run().visits.map(({ name, network }) => `${name} ${network === hostNetwork() ? 'host' : 'own'}`),
    ['release host', 'one own'],
  )
})

test('finds what the real files need', { skip: withoutLinux }, () => {
  const needsOf = (file: string) => networkNeedsOf(modulePath(`test/${file}`))
  assert.ok(needsOf('integration/docs/agent.test.ts').usesRegistry)
  assert.ok(needsOf('integration/stores/etcd/lead.test.ts').downloads.includes('servers'))
  assert.ok(needsOf('integration/links/warm-up.test.ts').downloads.includes('previous-release'))
  assert.deepEqual(needsOf('smoke/cluster/events/query.test.ts'), { usesRegistry: false, downloads: [] })
})

test('isolates the integration files of the previous release too', () => {
  assert.ok(needsIsolation('2.0.0: integration/links/direct.test.js'))
  assert.ok(!needsIsolation('2.0.0: simulator/links/jobs.test.js'))
})
