/** docs/examples/rooms.mjs through a rolling restart and a crash. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { http, type Instance, rollingRestart, skip, startInstances } from './instances.ts'
import { FOLKMOOT_KEY } from './programs.ts'

const ROOMS = Array.from({ length: 30 }, (_, i) => `room-${i}`)
/** The other rooms are idle, so only the hand-over moves them. */
const BUSY = ROOMS.slice(0, 6)

interface Room {
  holder: string
  messages: string[]
}

test('keeps all rooms in a rolling restart, and loses only those of a killed holder', { skip }, async (t) => {
  const instances = await startInstances(t, 'rooms', {
    env: { FOLKMOOT_KEY },
    access: { encryptionKeys: [FOLKMOOT_KEY] },
  })
  const sent = new Map(ROOMS.map((room): [string, string[]] => [room, []]))
  let count = 0
  const post = async (room: string, through: readonly Instance[]) => {
    const text = String(count++)
    sent.get(room)?.push(text)
    await http('POST', `${through[Math.floor(count / 7) % through.length].url}/${room}?text=${text}`)
  }
  const readAll = ({ url }: Instance) =>
    Promise.all(ROOMS.map(async (room): Promise<Room> => JSON.parse(await http('GET', `${url}/${room}`))))

  await Promise.all(ROOMS.map((room) => post(room, instances)))
  await rollingRestart(instances, (others) =>
    Promise.all([sleep(100), ...BUSY.map((room) => post(room, others))]),
  )
  const [survivor, , victim] = instances
  // The restarted instance is the last to get its rooms back.
  await readAll(victim)
  const before = await readAll(survivor)
  assert.deepEqual(
    before.map(({ messages }) => messages),
    [...sent.values()],
  )
  assert.equal(new Set(before.map(({ holder }) => holder)).size, 3)

  await victim.kill()
  // A request that was sent to the dying process fails, since it may have run.
  const after = await eventually('all rooms respond', () => readAll(survivor).catch(() => undefined))
  for (const [i, { holder, messages }] of before.entries())
    assert.deepEqual(after[i].messages, holder === victim.name ? [] : messages)
})
