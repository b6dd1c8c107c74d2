/** `warmUp()` with real sockets. Its rules are tested in `test/simulator/links/warm-up.test.ts`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../support/eventually.ts'
import { addressOf, folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { MessagingProcess } from '../../support/processes/messaging-process.ts'
import { PREVIOUS_RELEASE, releasedLibrary, withoutReleased } from '../../support/released.ts'
import { ENCRYPTIONS, PATIENT } from './members.ts'

const KEYS = ENCRYPTIONS['with keys']

/** On a saturated machine, the moves can end after the call. */
const hasLinks = (cluster: Cluster, name: string, expected: readonly string[]) => {
  const links = () => cluster.links().filter(({ member }) => member === name)
  const described = () => String(links().map(({ direction, path }) => `${direction} ${path}`))
  return eventually(
    () => `${expected} instead of ${described()}`,
    () => described() === String(expected),
  )
}

test('warms up both directions with each process of a shared member', async (t) => {
  const other = await tolerantMember(t, { nodeName: 'other', ...KEYS })
  const options = { nodeName: 'web', share: folderOf(t, 'share-'), threads: 'one', ...KEYS } as const
  const [sender] = [await tolerantMember(t, options), await tolerantMember(t, options)]
  await sender.join([addressOf(other)])
  other.subscribe('echo', () => '')
  await sender.request('other', 'echo', '', PATIENT)
  const newcomer = await tolerantMember(t, { nodeName: 'newcomer', ready: false, ...KEYS })
  await newcomer.join([addressOf(sender)])
  await sender.waitFor({ name: 'newcomer' }, 1)
  await newcomer.warmUp({ name: 'web', ...PATIENT })
  await hasLinks(newcomer, 'web', ['outbound direct', 'outbound direct', 'inbound direct'])
})

test(`moves its link to a member of ${PREVIOUS_RELEASE}, which notices nothing`, {
  skip: withoutReleased,
}, async (t) => {
  const own = await tolerantMember(t, { nodeName: 'new', ...KEYS })
  const old = new MessagingProcess(releasedLibrary())
  t.after(() => old.kill())
  await old.start({ nodeName: 'old', ...LOAD_TOLERANT, ...KEYS }, addressOf(own))
  await own.waitFor({ ready: true }, 2)
  await own.warmUp(PATIENT)
  await hasLinks(own, 'old', ['outbound direct'])
  const counted = Object.entries((await own.stats()).links).filter(([, count]) => count > 0)
  assert.deepEqual(
    counted.filter(([name]) => /requests|broken|violations/.test(name)),
    [],
  )
  assert.equal((await own.request('old', 'echo', 'text', PATIENT)).text(), 'text')
  assert.equal((await old.call('counts')).lost, 0)
  assert.deepEqual(await old.call('warnings'), [])
})
