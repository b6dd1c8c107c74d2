/** A call that a shared member refuses changes nothing, also not at the next change of its tags. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { INTERNALS } from '../../../../src/cluster/internals.ts'
import { shareFolder } from '../../../support/processes/sharing-process.ts'
import { startLocal } from './local-members.ts'

/** Fits once in the tags of a member, but not twice. */
const LONG = 'x'.repeat(300)
const TOO_LARGE = { code: 'ERR_TAGS_TOO_LARGE' }

const tagsOf = (cluster: Cluster) => ({ ...cluster.localMember().tags })

for (const caller of ['host process', 'attached process']) {
  /** The other process has a long tag, and an operator has overridden the caller's zone. */
  async function setUp(t: TestContext) {
    const options = { share: shareFolder(t), nodeName: 'web', bind: '127.0.0.1:0' }
    const both = [await startLocal(t, options), await startLocal(t, options)]
    const [one, other] = caller === 'host process' ? both : both.toReversed()
    await other.setTags({ long: LONG })
    await one.setTags({ zone: 'own', port: '1' })
    await one[INTERNALS].setOperatorTags({ ...tagsOf(one), zone: 'operator' })
    /** The other process makes room, and the member's tags are computed again. */
    const assertTags = async (port: string) => {
      await other.setTags({ long: 'no' })
      assert.deepEqual(tagsOf(other), { long: 'no', zone: 'operator', port })
    }
    return { one, assertTags }
  }

  test(`refused tags of the ${caller} keep its own, and those of an operator`, async (t) => {
    const { one, assertTags } = await setUp(t)
    await assert.rejects(one.setTags({ zone: 'new', port: LONG }), TOO_LARGE)
    await assert.rejects(one[INTERNALS].setOperatorTags({ ...tagsOf(one), zone: LONG }), TOO_LARGE)
    await assertTags('1')
  })

  test(`two concurrent calls of the ${caller} that are refused leave nothing`, async (t) => {
    const { one, assertTags } = await setUp(t)
    await Promise.all(['a', 'b'].map((zone) => assert.rejects(one.setTags({ zone, port: LONG }), TOO_LARGE)))
    await assertTags('1')
  })

  test(`a refused call of the ${caller} does not undo the call after it`, async (t) => {
    const { one, assertTags } = await setUp(t)
    await Promise.all([
      assert.rejects(one.setTags({ zone: 'new', port: LONG }), TOO_LARGE),
      one.setTags({ zone: 'own', port: '2' }),
    ])
    await assertTags('2')
  })
}
