/** The update of a service under load. `reload.release.test.ts` has the other reloads. */
import { join } from 'node:path'
import { test } from 'node:test'
import { releasedFolder, withoutReleased } from '../support/released.ts'
import { assertReloads, withoutPm2, withPm2 } from './reloads.ts'

test('PM2 reloads four workers from 0.3.0', { skip: withoutPm2 || withoutReleased }, async (t) => {
  const from = join(releasedFolder('0.3.0'), 'lib', 'index.js')
  await assertReloads(t, { processes: 4, from, isSeamless: false }, await withPm2(t, 'cluster', 4))
})
