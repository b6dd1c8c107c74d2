/** The guarantees of links for a member that real processes share. */
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { ENCRYPTIONS } from './members.ts'
import { Recording } from './recording.ts'

const NEW_KEY = Buffer.alloc(32, 8).toString('base64')

test('keeps the guarantees while processes attach, are killed and take over, and keys rotate', async (t) => {
  const recording = new Recording(t)
  const common = {
    ...LOAD_TOLERANT,
    ...ENCRYPTIONS['with keys'],
    bind: '127.0.0.1:0',
    threads: 'one',
  } as const
  const seed = await recording.start('single', { ...common, nodeName: 'single' })
  const shared = { ...common, nodeName: 'shared', share: folderOf(t, 'share-'), seeds: [seed] }
  await recording.start('host', shared)
  await recording.start('second', shared)
  await recording.allExchange()
  await recording.start('third', shared)
  await recording.allExchange()
  await recording.kill('second')
  await recording.start('fourth', shared)
  await recording.allExchange()
  await recording.kill('host')
  await recording.allExchange()
  // A step of the rotation fails if a response is late.
  await eventually('the key is rotated', () =>
    recording
      .callsOf('single')
      .call('rotateKey', NEW_KEY)
      .then(
        () => true,
        () => false,
      ),
  )
  await recording.allExchange()
  await recording.assertSafety()
})
