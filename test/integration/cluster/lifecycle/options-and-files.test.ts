/** Of an option and its file, the one that changed last wins. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { plant } from '../../../support/faults/faults.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'
import { withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { hostAmong, SharingProcess, shareFolder } from '../../../support/processes/sharing-process.ts'

const [FIRST, ROTATED, FRESH] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte).toString('base64'))
const keysOf = async (cluster: Cluster) => Object.keys((await cluster.keys.list()).keys)
const tagsOf = (cluster: Cluster) => ({ ...cluster.localMember().tags })

/** A member that is started again and again with the same files. */
class Service {
  readonly keyringFile: string
  readonly tagsFile: string
  /** The warnings about its files. */
  readonly warnings: string[] = []
  readonly #t: TestContext
  readonly #folder: string
  #cluster: Cluster | undefined

  constructor(t: TestContext) {
    this.#t = t
    this.#folder = folderOf(t)
    this.keyringFile = join(this.#folder, 'keyring.json')
    this.tagsFile = join(this.#folder, 'tags.json')
  }

  withKeys(...encryptionKeys: string[]): Promise<Cluster> {
    return this.#restart({ keyringFile: this.keyringFile, encryptionKeys })
  }

  withTags(tags: ClusterOptions['tags'], options: ClusterOptions = {}): Promise<Cluster> {
    return this.#restart({ tagsFile: this.tagsFile, tags, ...options })
  }

  async #restart(options: ClusterOptions): Promise<Cluster> {
    await this.#cluster?.shutdown()
    const warn = (text: string) => text.includes(this.#folder) && this.warnings.push(text)
    const logger = { debug() {}, info() {}, warn, error: warn }
    this.#cluster = await tolerantMember(this.#t, { nodeName: 'web', logger, ...options })
    return this.#cluster
  }
}

describe('encryptionKeys and keyringFile', () => {
  test('a leaked key no longer joins after the secret is replaced', async (t) => {
    const options = { ...LOAD_TOLERANT, bind: '127.0.0.1:0', nodeName: 'web' }
    const { keyringFile } = new Service(t)
    await (await SharingProcess.start(t, { ...options, keyringFile, encryptionKeys: [FIRST] })).kill()
    const web = await SharingProcess.start(t, { ...options, keyringFile, encryptionKeys: [FRESH] })
    const seeds = [await web.call('address')]
    const excluded = await tolerantMember(t, { nodeName: 'excluded', encryptionKeys: [FIRST] })
    await assert.rejects(excluded.join(seeds), { code: 'ERR_JOIN_REFUSED' })
    await (await tolerantMember(t, { nodeName: 'trusted', encryptionKeys: [FRESH] })).join(seeds)
    await eventually('the file has the new key', () => readFileSync(keyringFile, 'utf8').includes(FRESH))
    assert.deepEqual(JSON.parse(readFileSync(keyringFile, 'utf8')), [FRESH])
  })

  test('a rotation survives restarts until the option changes, and so does the next one', async (t) => {
    const service = new Service(t)
    for (const key of [FIRST, FRESH, FIRST]) {
      const cluster = await service.withKeys(key)
      assert.deepEqual(await keysOf(cluster), [key])
      await cluster.keys.rotate(ROTATED, { grace: 0 })
      assert.deepEqual(await keysOf(await service.withKeys(key)), [ROTATED])
    }
    assert.deepEqual(service.warnings, [])
  })

  test('another order of the keys is a change', async (t) => {
    const service = new Service(t)
    await service.withKeys(FIRST, FRESH)
    const { primaryKeys } = await (await service.withKeys(FRESH, FIRST)).keys.list()
    assert.deepEqual(primaryKeys, { [FRESH]: 1 })
  })

  test('an added option wins, and a removed one leaves the file', async (t) => {
    const service = new Service(t)
    writeFileSync(service.keyringFile, JSON.stringify([FIRST]))
    assert.deepEqual(await keysOf(await service.withKeys()), [FIRST])
    assert.deepEqual(await keysOf(await service.withKeys(FRESH)), [FRESH])
    assert.deepEqual(await keysOf(await service.withKeys()), [FIRST], 'no peer has accepted the new key')
    const peer = await tolerantMember(t, { nodeName: 'peer', encryptionKeys: [FRESH] })
    await (await service.withKeys(FRESH)).join([addressOf(peer)])
    assert.deepEqual(await keysOf(await service.withKeys()), [FRESH])
    assert.deepEqual(service.warnings, [])
  })

  test('only the owner can read the fingerprint, which is one hash', async (t) => {
    const service = new Service(t)
    await service.withKeys(FIRST)
    const file = `${service.keyringFile}.fingerprint`
    assert.match(readFileSync(file, 'utf8'), /^[0-9a-f]{64}\n$/)
    assert.ok(!readFileSync(file, 'utf8').includes(Buffer.from(FIRST, 'base64').toString('hex')))
    assert.equal(statSync(file).mode & 0o777, 0o600)
  })

  test('in a read-only directory the file wins, with a warning at each start if the option differs', {
    skip: withoutNamespaces,
  }, (t) => {
    const { keyringFile } = new Service(t)
    writeFileSync(keyringFile, JSON.stringify([FIRST]))
    const program = `import { Cluster } from '${import.meta.resolve('folkmoot')}'
      const logger = { debug() {}, info() {}, warn: (text) => /keys/.test(text) && console.log('warning'), error() {} }
      for (const key of ${JSON.stringify([FIRST, FRESH, FRESH])}) {
        const options = { bind: '127.0.0.1:0', threads: 'none', keyringFile: process.argv[1], logger }
        const cluster = await Cluster.create({ ...options, encryptionKeys: [key] })
        console.log(...Object.keys((await cluster.keys.list()).keys))
        await cluster.shutdown()
      }`
    const script = 'mount --bind -o ro "$0" "$0" && exec "$@"'
    const node = [process.execPath, '--input-type=module', '-e', program, keyringFile]
    const output = execFileSync(
      'unshare',
      ['--mount', 'sh', '-c', script, join(keyringFile, '..'), ...node],
      { encoding: 'utf8' },
    )
    assert.deepEqual(output.trim().split('\n'), [FIRST, 'warning', FIRST, 'warning', FIRST])
  })

  for (const hasFile of [true, false])
    test(`in a share ${hasFile ? 'with' : 'without'} the file, a rotation survives a take-over, and a new secret replaces it`, async (t) => {
      const { keyringFile } = new Service(t)
      const options = {
        ...LOAD_TOLERANT,
        bind: '127.0.0.1:0',
        nodeName: 'web',
        share: shareFolder(t),
        ...(hasFile && { keyringFile }),
      }
      const start = (key: string) => SharingProcess.start(t, { ...options, encryptionKeys: [key] })
      const replace = async (host: SharingProcess, key: string, how: 'end' | 'kill') => {
        const next = await start(key)
        await host[how]()
        await hostAmong([next])
        return next
      }
      const keysAt = (host: SharingProcess) =>
        eventually('the keys', () => host.call('keys').catch(() => undefined))
      const first = await start(FIRST)
      await first.call('rotate', ROTATED)
      const second = await replace(first, FIRST, 'kill')
      assert.deepEqual(await keysAt(second), { [FIRST]: 1, [ROTATED]: 1 })
      const third = await replace(second, FRESH, 'end')
      assert.deepEqual(await keysAt(third), { [FRESH]: 1 })
      const seeds = [await third.call('address')]
      const excluded = await tolerantMember(t, { nodeName: 'excluded', encryptionKeys: [ROTATED] })
      await assert.rejects(excluded.join(seeds), { code: 'ERR_JOIN_REFUSED' })
      await (await tolerantMember(t, { nodeName: 'peer', encryptionKeys: [FRESH] })).join(seeds)
    })
})

describe('tags and tagsFile', () => {
  test('setTags() survives restarts, and a changed option replaces only its own tags', async (t) => {
    const service = new Service(t)
    const first = await service.withTags({ role: '웹', version: '1', zone: 'a', old: 'yes' })
    await first.setTags({ role: 'retired', version: 'patched', old: 'no', busy: 'yes' })
    assert.deepEqual(tagsOf(await service.withTags({ old: 'yes', zone: 'a', version: '1', role: '웹' })), {
      role: 'retired',
      version: 'patched',
      old: 'no',
      busy: 'yes',
    })
    for (const version of ['2', '2', '1']) {
      const cluster = await service.withTags({ role: '웹', version, zone: 'a', added: 'yes' })
      assert.deepEqual(tagsOf(cluster), { role: 'retired', version, busy: 'yes', added: 'yes' })
    }
    assert.deepEqual(tagsOf(await service.withTags(undefined)), { busy: 'yes' })
    assert.deepEqual(tagsOf(await service.withTags(undefined)), { busy: 'yes' })
    assert.deepEqual(service.warnings, [])
  })

  test('a deploy with a new version keeps the role that an operator has set', async (t) => {
    const { tagsFile } = new Service(t)
    const peer = await tolerantMember(t, { nodeName: 'peer' })
    const options = {
      ...LOAD_TOLERANT,
      bind: '127.0.0.1:0',
      nodeName: 'db',
      seeds: [addressOf(peer)],
      tagsFile,
    }
    const before = await SharingProcess.start(t, { ...options, tags: { role: 'db', version: '41' } })
    await before.call('setTags', { role: 'retired', version: '41', rack: 'r7' })
    await before.end()
    await SharingProcess.start(t, { ...options, tags: { role: 'db', version: '42' } })
    await eventually('the new version', () => peer.member('db')?.tags.version === '42')
    assert.deepEqual({ ...peer.member('db')?.tags }, { role: 'retired', version: '42', rack: 'r7' })
  })

  test('fixedTags and ready are no change', async (t) => {
    const service = new Service(t)
    await (await service.withTags({ role: 'web' }, { fixedTags: { port: '1' } })).setTags({ role: 'db' })
    const cluster = await service.withTags({ role: 'web' }, { fixedTags: { port: '2' }, ready: false })
    assert.deepEqual(tagsOf(cluster), { role: 'db', port: '2', starting: 'true' })
    const changed = await service.withTags(
      { role: 'web', v: '2' },
      { fixedTags: { port: '3' }, ready: false },
    )
    assert.deepEqual(tagsOf(changed), { role: 'db', v: '2', port: '3', starting: 'true' })
  })
})

test('a crash of the threads is no change of the options', async (t) => {
  const { keyringFile, tagsFile } = new Service(t)
  const options = {
    nodeName: 'crashing',
    keyringFile,
    tagsFile,
    encryptionKeys: [FIRST],
    tags: { role: 'web' },
  }
  const faults = plant(options.nodeName)
  const cluster = await tolerantMember(t, options)
  await cluster.keys.rotate(ROTATED, { grace: 0 })
  await cluster.setTags({ role: 'db' })
  faults.inject('dispatch', 'throw')
  await once(cluster, 'restarted')
  assert.deepEqual(await keysOf(cluster), [ROTATED])
  await cluster.shutdown()
  const again = await tolerantMember(t, options)
  assert.deepEqual(await keysOf(again), [ROTATED])
  assert.deepEqual(tagsOf(again), { role: 'db' })
})
