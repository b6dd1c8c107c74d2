/** One seed of the scenario `away`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutRedis } from '../../integration/socket-io/local-servers.ts'
import { checkout } from '../../support/checkout.ts'
import { withoutNamespaces } from '../../support/networks/virtual-network.ts'
import { IS_CI, SEED } from '../../support/scale.ts'
import { WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { play } from '../play.ts'
import { isMet, lineOf } from '../report.ts'
import { realAbsence } from '../scenarios/absence.ts'

const skip = withoutNamespaces || withoutRedis || WITHOUT_POSTGRES

test('no feature gives a wrong result in a pause, a cut or a partition of real processes', {
  skip,
}, async () => {
  // Outside CI the bundle may be stale.
  const build = IS_CI ? checkout : undefined
  const result = await play(realAbsence, {
    seed: SEED,
    duration: undefined,
    steps: 1,
    network: 'namespaces',
    build,
  })
  assert.ok(result !== undefined)
  assert.ok(isMet([result]), lineOf(result))
})
