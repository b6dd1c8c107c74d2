/** Presence between this version and earlier releases. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import * as current from 'folkmoot'
import { type Presence, presence } from 'folkmoot/presence'
import { eventually } from '../../support/eventually.ts'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { PREVIOUS_RELEASE, type Release, releasedFolder, withoutReleased } from '../../support/released.ts'
import { IS_RELEASE } from '../../support/scale.ts'

const HOUR_MS = 3_600_000

async function start(t: TestContext, version: 'current' | Release, seed?: current.Cluster) {
  const load = (release: Release, file: string) =>
    import(pathToFileURL(join(releasedFolder(release), 'lib', file)).href)
  const library: { Cluster: typeof current.Cluster; presence: typeof presence } =
    version === 'current'
      ? { Cluster: current.Cluster, presence }
      : { ...(await load(version, 'index.js')), ...(await load(version, 'presence.js')) }
  const seeds = seed === undefined ? [] : [addressOf(seed)]
  const options = { ...LOAD_TOLERANT, nodeName: version, bind: '127.0.0.1:0', seeds }
  const cluster = await library.Cluster.create({ ...options, threads: 'none' })
  t.after(() => cluster.shutdown())
  return {
    cluster,
    online: await library.presence(cluster, 'online'),
    idle: await library.presence(cluster, 'idle'),
  }
}

if (IS_RELEASE)
  test('shares entries and their order with 0.5.0, and polls it for each name', {
    skip: withoutReleased,
  }, async (t) => {
    const old = await start(t, '0.5.0')
    const own = await start(t, 'current', old.cluster)
    const labels = (online: Presence) => online.get('key').map(({ value }) => String(value).slice(0, 5))
    const agree = (...expected: string[]) =>
      eventually(`both list ${expected}`, () =>
        [old, own].every(({ online }) => `${labels(online)}` === `${expected}`),
      )

    const fastNow = Date.now() + HOUR_MS
    const clock = t.mock.method(Date, 'now', () => fastNow)
    old.online.add('key', 'fast')
    clock.mock.restore()
    await agree('fast')
    // The largest entry leaves no room in its line for a second time.
    const large = own.online.add('key', 'large'.padEnd(16 * 1024 - 8))
    await agree('fast', 'large')
    assert.ok(own.online.get('key')[1].since <= Date.now())
    old.online.add('key', 'last')
    large.update('small')
    await agree('fast', 'small', 'last')

    const requests = t.mock.method(own.cluster, 'request')
    const topics = () => requests.mock.calls.map((call) => String(call.arguments[1]))
    await eventually(
      'the polls of two ticks',
      () => topics().filter((one) => one.endsWith('/idle')).length >= 2,
    )
    assert.ok(topics().filter((one) => one.endsWith('/')).length <= 1)
    await eventually('both are current', () => [old, own].every(({ idle }) => idle.unreachable.length === 0))
    await agree('fast', 'small', 'last')
  })

test(`shares entries with ${PREVIOUS_RELEASE}, until their member leaves`, {
  skip: withoutReleased,
}, async (t) => {
  const old = await start(t, PREVIOUS_RELEASE)
  old.online.add('key', 'old')
  const own = await start(t, 'current', old.cluster)
  const lists = ({ online }: typeof own, expected: string) =>
    eventually(`the entries ${expected}`, () => `${online.get('key').map(({ value }) => value)}` === expected)
  await lists(own, 'old')
  own.online.add('key', 'new')
  await lists(old, 'old,new')
  await lists(own, 'old,new')
  await old.cluster.leave()
  await lists(own, 'new')
})
