/** docs/examples/chat.mjs through a rolling restart and a crash, and its page in Chromium. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { io } from 'socket.io-client'
import { open, withoutBrowser } from '../dashboard/browser.ts'
import { eventually } from '../helpers/eventually.ts'
import { type Instance, repeatDuring, skip, startInstances } from './instances.ts'

async function connect(t: TestContext, { url }: Instance, user: string) {
  const socket = io(url, { auth: { user }, forceNew: true, reconnection: false, transports: ['websocket'] })
  t.after(() => socket.close())
  const client = { socket, user, received: [] as string[], expected: [] as string[], online: '' }
  socket.on('message', ({ text }: { text: string }) => client.received.push(text))
  socket.on('online', (users: string[]) => {
    client.online = users.join()
  })
  await new Promise<void>((resolve, reject) => socket.once('connect', resolve).once('connect_error', reject))
  return client
}

type Client = Awaited<ReturnType<typeof connect>>

/** Waits until a client has each message that was accepted while it was connected, exactly once. */
async function receivesAll({ user, received, expected }: Client): Promise<void> {
  const due = [...expected]
  const missing = () => due.filter((text) => !received.includes(text))
  await eventually(
    () => `${user} receives ${missing()}`,
    () => missing().length === 0,
    { every: 10 },
  )
  assert.equal(new Set(received).size, received.length)
}

test('loses no message in a rolling restart, and drops the users of a killed instance', {
  skip,
}, async (t) => {
  const instances = await startInstances(t, 'chat')
  const users = ['ann', 'bob', 'cay']
  const clients = await Promise.all(instances.map((instance, i) => connect(t, instance, users[i])))
  let count = 0
  const chat = async ({ socket }: Client) => {
    if (!socket.connected) return
    const text = String(count++)
    const listeners = [...clients]
    // A message is unacknowledged only if its sender is disconnected meanwhile.
    const isAccepted = await socket.emitWithAck('message', text).then(
      () => true,
      () => false,
    )
    if (isAccepted) for (const { expected } of listeners) expected.push(text)
  }
  const chatAll = () => Promise.all([sleep(20), ...clients.map(chat)])
  const restartAll = async () => {
    for (const [i, instance] of instances.entries()) {
      await receivesAll(clients[i])
      await instance.stop()
      await instance.start()
      clients[i] = await connect(t, instance, users[i])
    }
  }
  await repeatDuring(restartAll, chatAll)
  await chatAll()
  for (const client of clients) await receivesAll(client)

  const allSee = (some: Client[], list: string) =>
    eventually(`the list ${list}`, () => some.every(({ online }) => online === list), { every: 10 })
  await allSee(clients, 'ann,bob,cay')
  await instances[0].kill()
  const killedAt = performance.now()
  await allSee(clients.slice(1), 'bob,cay')
  t.diagnostic(`the list was right after ${Math.round(performance.now() - killedAt)} ms`)

  await t.test('shows messages and users in a browser', { skip: withoutBrowser }, async (t) => {
    const page = await open(t, `${instances[2].url}/?user=<b>dan`, { viewport: { width: 375, height: 667 } })
    const shows = (list: string, texts: string[]) =>
      eventually(
        `${list} shows ${texts}`,
        async () => `${await page.locator(`${list} li`).allTextContents()}` === `${texts}`,
      )
    await shows('#online', ['<b>dan', 'bob', 'cay'])
    await page.getByLabel('Message').fill('<i>hello')
    await page.getByRole('button', { name: 'Send' }).click()
    await eventually('Bob has the message', () => clients[1].received.includes('<i>hello'))
    clients[1].socket.emit('message', 'welcome')
    await shows('#messages', ['<b>dan: <i>hello', 'bob: welcome'])
    assert.equal(await page.getByRole('status').textContent(), `Connected to ${instances[2].name} as <b>dan`)

    for (let i = 0; i < 40; i++)
      clients[1].socket.emit('message', i % 9 === 0 ? 'long'.repeat(30) : `line ${i}`)
    const last = page.getByText('line 39')
    await last.waitFor()
    for (const element of [last, page.getByRole('button', { name: 'Send' })]) {
      const { x, y, width, height } = (await element.boundingBox()) ?? assert.fail('it is hidden')
      assert.ok(x + width <= 375 && y + height <= 667, `it ends at ${x + width}, ${y + height}`)
    }
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 375)
    await instances[1].kill()
    await shows('#online', ['<b>dan', 'cay'])
  })
})
