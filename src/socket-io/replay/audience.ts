/**
 * Decides what a fetched operation does to each client that it selects:
 *
 *     the client           the operation                           the client then
 *     was there            is up to date                           gets it
 *     was there            is too old, or overtaken for it         reconnects
 *     has connected since  takes it out of a room, or ends it      reconnects
 *     has connected since  is any other                            is spared
 *
 * The reason for the third row is that the client may have passed a check that did not know of a ban yet.
 * A join or leave that would change nothing for a client never makes it reconnect.
 */
import type { Room } from 'socket.io-adapter'
import { BoundedMap } from '../../util/bounded-map.ts'
import { type Operation, type Peer, processKey, TYPE } from '../protocol.ts'
import type { Connection } from './reconnects.ts'
import { MAX_AGE_MS, type SentTime } from './sent-operations.ts'

/** For each client. Beyond this, the room that it has not joined or left for the longest time is forgotten. */
const MAX_ROOM_CHANGES = 100
/** Holds the spared clients while an operation runs. Their own rooms would not do, since they can leave those. */
const SPARED_ROOM = '\0folkmoot-spared'

export interface Client {
  readonly id: string
  readonly conn: Connection
  readonly rooms: ReadonlySet<Room>
  readonly handshake: { readonly issued: number }
}

/** The adapter of a namespace. */
export interface Clients {
  /** The IDs of the clients in each room. */
  readonly rooms: Map<Room, Set<string>>
  readonly nsp: { readonly sockets: ReadonlyMap<string, Client> }
}

export interface Outcomes {
  run(operation: Operation): void
  /** Clients reconnect, or a listener of `serverSideEmit()` misses its call. */
  onLoss(): void
}

/** The latest `socketsJoin()` or `socketsLeave()` of a client and a room. */
interface RoomChange {
  readonly sender: string
  /** As by `performance.now()`. For an operation that was not fetched, the time of its arrival. */
  readonly at: number
}

export class Audience {
  readonly #roomChanges = new WeakMap<Client, BoundedMap<Room, RoomChange>>()

  /** Called before an operation runs that was not fetched. */
  onOperation(clients: Clients, from: Peer, operation: Operation): void {
    if (!changesRooms(operation)) return
    const change = { sender: processKey(from), at: performance.now() }
    for (const client of selectedBy(operation, clients)) this.#note(client, operation, change)
  }

  runFetched(clients: Clients, from: Peer, operation: Operation, time: SentTime, outcomes: Outcomes): void {
    const { type, data } = operation
    const change = { sender: processKey(from), at: time.at }
    const isTooOld = performance.now() - time.at > MAX_AGE_MS
    const isRemoval = type === TYPE.leave || type === TYPE.disconnect
    const spared = new Set<string>()
    const reconnecting: Connection[] = []
    for (const client of selectedBy(operation, clients)) {
      const changedRooms = changesRooms(operation) ? roomsChangedBy(operation, client) : undefined
      const isLater = client.handshake.issued > time.date
      const isOutdated = isTooOld || changedRooms?.some((room) => this.#isOvertaken(client, room, change))
      if (isLater || isOutdated) {
        spared.add(client.id)
        if (changedRooms?.length !== 0 && (isRemoval || !isLater)) reconnecting.push(client.conn)
      } else if (changedRooms !== undefined) this.#note(client, operation, change)
    }
    if (reconnecting.length > 0 || (isTooOld && type === TYPE.serverSideEmit)) outcomes.onLoss()
    // At once, since the next operation may be a broadcast to a room that they should have left.
    for (const connection of reconnecting) connection.close()
    if (isTooOld) return
    if (spared.size === 0 || type === TYPE.serverSideEmit) return outcomes.run(operation)
    const opts = { ...data.opts, except: [...data.opts.except, SPARED_ROOM] }
    clients.rooms.set(SPARED_ROOM, spared)
    try {
      outcomes.run({ ...operation, data: { ...data, opts } })
    } finally {
      clients.rooms.delete(SPARED_ROOM)
    }
  }

  /** A sender's own operations run in order, although one that has waited in a socket seems later than it is. */
  #isOvertaken(client: Client, room: Room, { sender, at }: RoomChange): boolean {
    const latest = this.#roomChanges.get(client)?.get(room)
    return latest !== undefined && latest.sender !== sender && latest.at > at
  }

  #note(client: Client, { data: { rooms = [] } }: Operation, change: RoomChange): void {
    const changes = this.#roomChanges.get(client) ?? new BoundedMap(MAX_ROOM_CHANGES)
    this.#roomChanges.set(client, changes)
    for (const room of rooms) if (!this.#isOvertaken(client, room, change)) changes.set(room, change)
  }
}

function changesRooms({ type }: Operation): boolean {
  return type === TYPE.join || type === TYPE.leave
}

function roomsChangedBy({ type, data: { rooms = [] } }: Operation, client: Client): Room[] {
  return rooms.filter((room) => client.rooms.has(room) === (type === TYPE.leave))
}

/** A client that is in several of the rooms appears once for each. */
function selectedBy({ data: { opts } }: Operation, { rooms, nsp }: Clients): Client[] {
  const clientsIn = (room: Room) => [...(rooms.get(room) ?? [])].flatMap((id) => nsp.sockets.get(id) ?? [])
  const candidates = opts.rooms.length === 0 ? [...nsp.sockets.values()] : opts.rooms.flatMap(clientsIn)
  return candidates.filter(({ id }) => !opts.except.some((room) => rooms.get(room)?.has(id)))
}
