/** More seeds of campaign.test.ts. They have a file of their own, so that neither takes long. */
import { test } from 'node:test'
import { heldCampaign } from '../../harness/simulated/campaigns.ts'

test('keeps all invariants in 80 more scenarios of random faults', async () => {
  await heldCampaign(121, 200)
})
