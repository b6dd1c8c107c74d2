/**
 * Bytes that user events cost on the wire, in the simulator and without compression.
 *
 *     node dist/bench/event-bytes.js MEMBERS [CHECKOUT]
 *
 * CHECKOUT is another built version to measure instead of this one.
 */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Simulator from '../src/simulator/world.ts'
import { MESSAGE } from '../src/wire/message-types.ts'
import { writeUserEvent } from '../src/wire/messages/user-events.ts'
import { Writer } from '../src/wire/msgpack/writer.ts'

const PAYLOAD = 'x'.repeat(64)
/** Long enough for all sends of an event, and for the 10 s in which pings carry its number. */
const WINDOW_MS = 12_000

const [members, checkout] = process.argv.slice(2)
const source =
  checkout === undefined
    ? '../src/simulator/world.js'
    : pathToFileURL(resolve(checkout, 'dist/src/simulator/world.js')).href
const { World }: typeof Simulator = await import(source)
const world = new World({ seed: 1, options: { compression: false, pushPullInterval: 0 } })
const nodes = world.preformedPool(Number(members))
const [first, second] = nodes

function datagramBytes(milliseconds: number): number {
  const before = world.network.counters.get('bytes')
  world.run(milliseconds)
  return world.network.counters.get('bytes') - before
}

/** The state that the first member writes for a join. */
function stateBytes(): number | undefined {
  world.join(first, second)
  world.run(50)
  return first.inside?.gossip.context.counters.get('memberlist.size.local')
}

/** The first member has an event of every other member. */
function hearEverybody(): void {
  const encoder = new TextEncoder()
  for (const [i, { name }] of nodes.slice(1).entries()) {
    const writer = new Writer()
    writer.byte(MESSAGE.user)
    const event = {
      lamportTime: 2 + i,
      name: encoder.encode('change'),
      payload: encoder.encode(PAYLOAD),
      coalesce: false,
    }
    writeUserEvent(writer, event, { source: encoder.encode(name), processNumber: 0x8000_0000 + i, number: 1 })
    first.inside?.gossip.events.apply(writer.view(), 0, writer.length)
  }
}

world.run(2_000)
const atRest = datagramBytes(2_000) * (WINDOW_MS / 2_000)
world.event(first, 'change', PAYLOAD)
const eventPerMember = Math.round((datagramBytes(WINDOW_MS) - atRest) / nodes.length)
const stateWithOneSender = stateBytes()
hearEverybody()
console.log({ members: nodes.length, eventPerMember, stateWithOneSender, stateWithAllSenders: stateBytes() })
