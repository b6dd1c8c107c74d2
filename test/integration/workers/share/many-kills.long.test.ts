/**
 * The process that runs a shared member is killed again and again, while events and queries go on.
 * There is always one member, and never two of one name.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { hostAmong, peerAndShare, SharingProcess } from '../../../support/processes/sharing-process.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const KILLS = IS_FULL_MATRIX ? 50 : 5
const PROCESSES = IS_FULL_MATRIX ? 4 : 3

test(`one member survives ${KILLS} kills`, async (t) => {
  const { peer: other, options } = await peerAndShare(t)
  await other.call('answerWith', 'here')
  const start = async () => {
    const started = await SharingProcess.start(t, options)
    await started.call('answerWith', 'here')
    return started
  }
  let processes = await Promise.all(Array.from({ length: PROCESSES }, start))
  const address = await processes[0].call('address')
  for (let kill = 1; kill <= KILLS; kill++) {
    const killed = await hostAmong(processes)
    // Sometimes new processes come in the very moment.
    const next = kill % 2 === 0 ? start() : undefined
    const isAsked = other.call('query', 'who')
    await killed.kill()
    processes = [...processes.filter((one) => one !== killed), await (next ?? start())]
    await isAsked
    for (const one of processes) {
      const name = `event-${kill}-${one.child.pid}`
      await eventually(`kill ${kill}: a call`, () => one.call('userEvent', name).catch(() => undefined))
      await eventually(`kill ${kill}: its event elsewhere`, async () =>
        (await other.call('heard')).includes(`user-event ${name}`),
      )
    }
    await hostAmong(processes)
    for (const one of [other, ...processes]) {
      await eventually(`kill ${kill}: both are alive`, async () => {
        const members = await one.call('members')
        return members.join() === 'peer alive,web alive'
      })
    }
    assert.equal(await processes[0].call('address'), address)
    assert.deepEqual((await other.call('query', 'who', 20_000)).sort(), ['peer here', 'web here'])
  }
  const log = (await Promise.all([other, ...processes].map((one) => one.call('log')))).flat()
  assert.deepEqual(
    log.filter((line) => /same name|conflict/i.test(line)),
    [],
  )
})
