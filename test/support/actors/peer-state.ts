/** The push/pull of a made-up peer with a `LoneGossip`. */
import { STATE } from '../../../src/wire/message-types.ts'
import { writePushPullHeader, writePushPullNode } from '../../../src/wire/messages/claim.ts'
import { type EventSlot, writePushPullState } from '../../../src/wire/messages/push-pull-state.ts'
import { Writer } from '../../../src/wire/msgpack/writer.ts'
import { utf8 } from '../text.ts'
import { type LoneGossip, VERSIONS } from './gossip-alone.ts'

export interface Entry {
  name: string
  state?: number
  incarnation?: number
  versions?: Uint8Array
  address?: Uint8Array
  meta?: Uint8Array
}

export interface State {
  entries: Entry[]
  join?: boolean
  times?: [member: number, event: number, query: number]
  left?: string[]
  statuses?: [name: string, lamportTime: number][]
  slots?: (EventSlot | undefined)[]
}

export function pushPull({
  entries,
  join = false,
  times = [1, 1, 1],
  left = [],
  statuses = [],
  slots = [],
}: State): Uint8Array {
  const nodes = new Writer()
  for (const { name, state = STATE.alive, incarnation = 1, versions = VERSIONS, address, meta } of entries) {
    writePushPullNode(nodes, {
      name: utf8(name),
      state,
      incarnation,
      versions,
      address: address ?? Uint8Array.of(127, 0, 1, name.charCodeAt(0)),
      port: 7946,
      meta: meta ?? null,
    })
  }
  const tail = new Writer()
  writePushPullState(tail, {
    lamportTime: times[0],
    eventTime: times[1],
    queryTime: times[2],
    left: left.map(utf8),
    statuses: {
      count: statuses.length,
      each: (visit) => statuses.forEach(([name, time]) => void visit(utf8(name), time)),
    },
    slots,
  })
  const head = new Writer()
  writePushPullHeader(head, { join, nodes: entries.length, userStateLength: tail.length })
  return Buffer.concat([head.view(), nodes.view(), tail.view()])
}

/** Opens a stream with these bytes as a peer does, and returns the answer. */
export function ask(lone: LoneGossip, bytes: Uint8Array, stream = 1): Uint8Array {
  lone.gossip.receive({ type: 'stream-accepted', stream, ip: '127.0.1.1', port: 4000 }, lone.now)
  lone.gossip.receive({ type: 'stream-data', stream, bytes }, lone.now)
  lone.advance(50)
  return Buffer.concat(lone.written.get(stream) ?? [])
}

/** Lets it merge the state of `asker`, the origin of `queryMessage()`. Until then it handles no query. */
export function meetAsker(lone: LoneGossip): void {
  ask(lone, pushPull({ entries: [{ name: 'asker' }] }))
}
