/** Three brokers of docs/examples/mqtt.mjs with real MQTT clients, through a deploy, a kill and a pause. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectAsync } from 'mqtt'
import { eventually } from '../../../support/eventually.ts'
import { assertQuiet, type Instance, repeatDuring, skip, startInstances } from './instances.ts'

const PACE_MS = 20
/** Long enough for the verdict, after which the others stop sending to the paused broker. */
const PAUSE_MS = 15_000

type Client = Awaited<ReturnType<typeof connectTo>>

/** A client that subscribes to all readings, and never reconnects. */
async function connectTo(t: TestContext, { url }: Instance) {
  // By default, the promise never settles if the broker disconnects its clients before it has responded.
  const allowsRetries = false
  const options = { reconnectPeriod: 0, keepalive: 0 }
  const mqtt = await connectAsync(url.replace('http', 'mqtt'), options, allowsRetries)
  t.after(() => void mqtt.end(true))
  const received = new Set<string>()
  mqtt.on('message', (_, payload) => received.add(payload.toString()))
  mqtt.on('error', () => undefined)
  const closed = new Promise<false>((resolve) => mqtt.once('close', () => resolve(false)))
  await mqtt.subscribeAsync('readings/#', { qos: 1 })
  return { mqtt, received, closed }
}

class Traffic {
  readonly acknowledged: string[] = []
  #count = 0

  /** Each connected client publishes one message. */
  async step(clients: readonly Client[]): Promise<void> {
    const publish = async ({ mqtt, closed }: Client) => {
      const id = String(this.#count++)
      const sent = mqtt.publishAsync(`readings/${this.#count % 7}`, id, { qos: 1 }).then(() => true)
      if (await Promise.race([sent.catch(() => false), closed])) this.acknowledged.push(id)
    }
    await Promise.all([...clients.filter(({ mqtt }) => mqtt.connected).map(publish), sleep(PACE_MS)])
  }

  missingAt({ received }: Client): string[] {
    return this.acknowledged.filter((id) => !received.has(id))
  }

  async reaches(client: Client): Promise<void> {
    assert.ok(this.acknowledged.length > 0)
    const what = () => `missing: ${this.missingAt(client)}, connected: ${client.mqtt.connected}`
    await eventually(what, () => this.missingAt(client).length === 0)
  }

  reachesOrDisconnects(client: Client): Promise<boolean> {
    const what = () => `a connected client misses ${this.missingAt(client).length} messages`
    return eventually(what, () => !client.mqtt.connected || this.missingAt(client).length === 0)
  }
}

const startBrokers = (t: TestContext) => startInstances(t, 'mqtt', { hasBystanders: false })
const connectToAll = (t: TestContext, brokers: readonly Instance[]) =>
  Promise.all(brokers.map((broker) => connectTo(t, broker)))

/** New clients exchange messages through all brokers, once those no longer disconnect them. */
async function assertRecovers(t: TestContext, brokers: readonly Instance[]): Promise<void> {
  await eventually('messages between all brokers', async () => {
    const clients = await connectToAll(t, brokers).catch(() => [])
    const traffic = new Traffic()
    await traffic.step(clients)
    const isComplete = (client: Client) => client.mqtt.connected && traffic.missingAt(client).length === 0
    // Brokers that do not list each other yet exchange nothing, so an attempt is short.
    const arrived = eventually('all messages', () => clients.every(isComplete), { within: 2_000 })
    return clients.length > 0 && arrived.catch(() => false)
  })
}

test('loses no acknowledged message in a rolling deploy', { skip }, async (t) => {
  const brokers = await startBrokers(t)
  const clients = await connectToAll(t, brokers)
  for (const [i, broker] of brokers.entries()) {
    const traffic = new Traffic()
    await repeatDuring(
      () => broker.stop().then(() => broker.start()),
      () => traffic.step(clients),
    )
    assert.equal(clients[i].mqtt.connected, false)
    for (const client of clients.toSpliced(i, 1)) await traffic.reaches(client)
    t.diagnostic(`${traffic.acknowledged.length} messages during the restart of ${broker.name}`)

    clients[i] = await connectTo(t, broker)
    const later = new Traffic()
    await later.step(clients)
    for (const client of clients) await later.reaches(client)
  }
  assertQuiet(brokers)
})

test('delivers every message or disconnects the client, after a kill', { skip }, async (t) => {
  const brokers = await startBrokers(t)
  const clients = await connectToAll(t, brokers)
  const traffic = new Traffic()
  await traffic.step(clients)
  await repeatDuring(
    () => brokers[2].kill().then(() => brokers[2].start()),
    () => traffic.step(clients),
  )
  for (const client of clients) await traffic.reachesOrDisconnects(client)
  await assertRecovers(t, brokers)
})

for (const publishers of ['keep running', 'are replaced'])
  test(`disconnects the clients of a paused broker, while the others ${publishers}`, { skip }, async (t) => {
    const brokers = await startBrokers(t)
    const [sleeper, ...others] = await connectToAll(t, brokers)
    const traffic = new Traffic()
    if (publishers === 'keep running') {
      await traffic.step(others)
      await traffic.reaches(sleeper)
    }

    const resume = await brokers[0].pause()
    await repeatDuring(
      () => sleep(PAUSE_MS),
      () => traffic.step(others),
    )
    for (const client of others) await traffic.reachesOrDisconnects(client)
    if (publishers === 'are replaced')
      for (const broker of brokers.slice(1)) await broker.stop().then(() => broker.start())
    resume()

    await traffic.reachesOrDisconnects(sleeper)
    t.diagnostic(`it has missed ${traffic.missingAt(sleeper).length} of ${traffic.acknowledged.length}`)
    await assertRecovers(t, brokers)
  })
