/** docs/examples/rooms.mjs through a rolling restart and a crash. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { assertQuiet, http, type Instance, rollingRestart, skip, startInstances } from './instances.ts'
import { FOLKMOOT_KEY, importOf } from './programs.ts'

const ROOMS = Array.from({ length: 30 }, (_, i) => `방-${i}`)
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
    const text = `안녕${count++}`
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

test('a follower gets the latest messages while its room moves, and holds up no drain', {
  skip,
}, async (t) => {
  const [staying, leaving] = await startInstances(t, 'rooms', { count: 2 })
  async function follow({ url }: Instance, room: string): Promise<() => string> {
    const { body } = await fetch(`${url}/${room}/events`)
    let text = ''
    const read = async () => {
      for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) text += chunk
    }
    read().catch(() => undefined)
    return () => text
  }
  const postAll = (text: string) =>
    Promise.all(ROOMS.map((room) => http('POST', `${staying.url}/${room}?text=${encodeURIComponent(text)}`)))
  const followers = await Promise.all(ROOMS.map((room) => follow(staying, room)))
  await follow(leaving, ROOMS[0])

  await postAll('하나\n\n')
  await leaving.stop()
  await postAll('둘')
  const last = `data: ${JSON.stringify(['하나\n\n', '둘'])}\n\n`
  await eventually('both messages', () => followers.every((text) => text().includes(last)))
  assertQuiet([staying, leaving])
})

test('refuses bad input, and forgets a room after a day of silence', { skip }, async (t) => {
  // The header of a request moves the clock of the process.
  const code = `${importOf('rooms.mjs')}
    import { subscribe } from 'node:diagnostics_channel'
    const { now } = Date
    let hours = 0
    Date.now = () => now() + hours * 3_600_000
    subscribe('http.server.request.start', ({ request }) => (hours += Number(request.headers['x-hours'] ?? 0)))`
  const [{ url }] = await startInstances(t, 'clocked', { count: 1, code })
  const statusOf = async (path: string) => (await fetch(`${url}/${path}`, { method: 'POST' })).status
  const messagesOf = async (room: string) => JSON.parse(await http('GET', `${url}/${room}`)).messages
  const pass = (hours: number) => fetch(url, { headers: { 'x-hours': String(hours) } })
  assert.equal(await statusOf('%E0%A4'), 400)
  assert.equal(await statusOf('한'.repeat(61)), 404)
  assert.equal(await statusOf(`busy?text=${'한'.repeat(501)}`), 413)

  for (const room of ['busy', 'silent']) await http('POST', `${url}/${room}?text=왜?`)
  await pass(23)
  await http('POST', `${url}/busy?text=again`)
  await pass(2)
  await eventually('the end of the room', async () => (await messagesOf('silent')).length === 0)
  assert.deepEqual(await messagesOf('busy'), ['왜?', 'again'])
})
