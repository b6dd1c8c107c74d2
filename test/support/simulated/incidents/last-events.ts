/** Incidents that hide the last event of a sender from some members of a large cluster. */
import type { SimulatedProcess, Simulation, simulate } from 'folkmoot/simulator'

type Send = (sender: SimulatedProcess) => void

export interface EventIncident {
  readonly title: string
  readonly members: number
  /** The longest delay that is acceptable. */
  readonly limitMs: number
  play(sim: Simulation, send: Send): Promise<void>
}

const KEY = Buffer.alloc(32, 7).toString('base64')
const TIMEOUT_MS = 120_000

/** More senders than a ping can list. */
async function sendFromTwenty(sim: Simulation, send: Send): Promise<void> {
  for (const sender of sim.nodes.slice(-20)) send(sender)
  await sim.advance('1s')
}

export const EVENT_INCIDENTS: readonly EventIncident[] = [
  {
    title: 'a sender is cut off for 0.4 s',
    members: 60,
    limitMs: 3_000,
    async play(sim, send) {
      await sendFromTwenty(sim, send)
      sim.blackout(400, sim.nodes[0])
      send(sim.nodes[0])
    },
  },
  {
    title: 'a broken pair',
    members: 60,
    limitMs: 3_000,
    async play(sim, send) {
      await sendFromTwenty(sim, send)
      const [sender, other] = sim.nodes
      sim.cut(sender, other)
      sim.cut(other, sender)
      send(sender)
    },
  },
  {
    title: 'a broken pair, during 20 events a second',
    members: 60,
    limitMs: 3_000,
    async play(sim, send) {
      await sendFromTwenty(sim, send)
      const [sender, other] = sim.nodes
      sim.cut(sender, other)
      sim.cut(other, sender)
      for (let i = 0; i < 120; i++) {
        send(sender)
        await sim.advance(50)
      }
    },
  },
  {
    title: 'a sender is killed, with 10% loss',
    members: 60,
    limitMs: 3_000,
    async play(sim, send) {
      await sendFromTwenty(sim, send)
      sim.weather = { loss: 0.1 }
      send(sim.nodes[0])
      await sim.advance(2)
      sim.nodes[0].kill()
    },
  },
  {
    title: 'the host of a sender fails, with 10% loss',
    members: 60,
    // Nobody knows of the failure until a probe finds it.
    limitMs: 10_000,
    async play(sim, send) {
      await sendFromTwenty(sim, send)
      sim.weather = { loss: 0.1 }
      send(sim.nodes[0])
      await sim.advance(2)
      sim.partition([sim.nodes[0]])
    },
  },
  {
    title: 'each of 250 members sends one event, with 1% loss',
    members: 250,
    limitMs: 5_000,
    async play(sim, send) {
      sim.weather = { loss: 0.01 }
      for (const sender of sim.nodes) send(sender)
    },
  },
]

/**
 * Plays an incident in the simulator of some release, and returns the longest delay of an event.
 * Throws if a member gets an event twice or never, or reports a loss.
 */
export async function longestDelay(
  start: typeof simulate,
  { members, play }: EventIncident,
  seed: number,
): Promise<number> {
  const events = new Map<string, { sentAt: number; awaited: Set<string> }>()
  const faults: string[] = []
  let [awaited, longestMs] = [0, 0]
  const sim: Simulation = await start({
    nodes: members,
    seed,
    pool: 'formed',
    options: { encryptionKeys: [KEY] },
    program(cluster, { name }) {
      cluster.on('events-lost', () => faults.push(`${name} has lost events`))
      cluster.on('user-event', (received) => {
        // A sender may be killed before its own listener runs.
        if (received.source === name) return
        const event = events.get(received.name)
        if (!event?.awaited.delete(name)) return void faults.push(`${name} has ${received.name} twice`)
        awaited -= 1
        longestMs = Math.max(longestMs, sim.now - event.sentAt)
      })
    },
  })
  try {
    await sim.advance('3s')
    await play(sim, (sender) => {
      const others = sim.nodes.filter((node) => node !== sender).map((node) => node.name)
      const name = `event ${events.size}`
      events.set(name, { sentAt: sim.now, awaited: new Set(others) })
      awaited += others.length
      // The call of a sender that is killed may be rejected.
      sender.cluster.userEvent(name).catch(() => undefined)
    })
    const endsAt = sim.now + TIMEOUT_MS
    await sim.until(() => awaited === 0 || sim.now > endsAt, 2 * TIMEOUT_MS)
    for (const [name, event] of events)
      if (event.awaited.size > 0) faults.push(`${name} has not reached ${[...event.awaited].join(' ')}`)
    await sim.advance('1s')
  } finally {
    await sim.end()
  }
  if (faults.length > 0) throw new Error(faults.join(', '))
  return longestMs
}
