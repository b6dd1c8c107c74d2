/**
 * Each server has one resident client, which reconnects if it is disconnected, and visitors that come and go.
 * All servers broadcast. Time is divided into rounds, each with a room that has all residents. At some time in
 * a round, one server empties its room. Later, other servers write to it, which nobody should read.
 */
import type { Server } from 'socket.io'
import { now } from '../../deploy/journal.ts'
import {
  aliveNames,
  DOUBLED,
  type Feature,
  type Finding,
  type Instance,
  REORDERED,
  REPORTED,
  REVIVED,
  SILENT,
} from '../feature.ts'
import { type Entry, ofType, type Run } from '../history.ts'

const ROUND_MS = 2_000
/** More than a run has. */
const ROOMS_PER_RESIDENT = 150
const MAX_VISIT_MS = 10_000
const RECONNECT_DELAY_MS = 500
/** Two things that are further apart have an order for all servers. */
const MARGIN_MS = 2_000

export interface Listeners {
  onConnect(socketId: string): void
  onNews(id: number): void
  onClose(): void
}

export interface Web {
  readonly io: Server
  /** Returns a function that ends the connection. */
  connect(listeners: Listeners): () => void
  close(): unknown
}

/** `listed`: the members that the sender lists as alive. The others get an operation only by fetching it. */
export type SocketFact =
  | { type: 'broadcast'; id: number; listed: string[] }
  | { type: 'emptied' | 'secret'; id: number; listed: string[]; round: number }
  | { type: 'connecting' | 'connected' | 'left' | 'disconnected'; visit: number }
  | { type: 'read'; visit: number; id: number }
  | { type: 'failed'; member: string }
  | { type: 'rooms'; rounds: number[] }

function roundNow(): number {
  return Math.floor(now() / ROUND_MS)
}

/** After an absence of up to `orderedSeconds`, the fetched operations of two senders must keep their order. */
export function socketIo(
  name: string,
  startWeb: (instance: Instance<SocketFact>) => Promise<Web>,
  orderedSeconds = Number.POSITIVE_INFINITY,
): Feature<SocketFact> {
  return {
    name,

    async start(instance) {
      const { cluster, record, every, call, newId, signal } = instance
      const { io, connect, close } = await startWeb(instance)
      const visit = (onConnect: Listeners['onConnect'], onDisconnect?: () => void) => {
        const visit = newId()
        let hasLeft = false
        record({ type: 'connecting', visit })
        const end = connect({
          onConnect(socketId) {
            record({ type: 'connected', visit })
            onConnect(socketId)
          },
          onNews: (id) => record({ type: 'read', visit, id }),
          onClose() {
            record({ type: hasLeft || isClosed ? 'left' : 'disconnected', visit })
            onDisconnect?.()
          },
        })
        return () => {
          hasLeft = true
          end()
        }
      }
      const reside = () => {
        if (isClosed) return
        const join = (socketId: string) => {
          const rooms = Array.from({ length: ROOMS_PER_RESIDENT }, (_, i) => `round ${roundNow() + 2 + i}`)
          io.sockets.sockets.get(socketId)?.join(rooms)
        }
        visit(join, () => setTimeout(reside, RECONNECT_DELAY_MS))
      }
      const operate = (send: (id: number, listed: string[]) => void) =>
        call(async (id) => send(id, aliveNames(cluster)))
      let isClosed = false

      cluster.on('member-failed', ({ members }) => {
        for (const { name } of members) record({ type: 'failed', member: name })
      })
      reside()
      every(3_000, () => {
        const leave = visit(() => setTimeout(() => signal.aborted || leave(), Math.random() * MAX_VISIT_MS))
      })
      every(1_200, () =>
        operate((id, listed) => {
          record({ type: 'broadcast', id, listed })
          io.emit('news', id)
        }),
      )
      every(4_000, () =>
        operate((id, listed) => {
          const round = roundNow()
          record({ type: 'emptied', id, listed, round })
          io.socketsLeave(`round ${round}`)
        }),
      )
      every(2_000, () =>
        operate((id, listed) => {
          const round = roundNow() - 2
          record({ type: 'secret', id, listed, round })
          io.to(`round ${round}`).emit('news', id)
        }),
      )
      return {
        report() {
          const rooms = [...io.sockets.adapter.rooms.keys()].filter((room) => room.startsWith('round '))
          record({ type: 'rooms', rounds: rooms.map((room) => Number(room.slice('round '.length))) })
        },
        close() {
          isClosed = true
          return close()
        },
      }
    },

    *audit(entries, run) {
      yield* auditReads(entries, run)
      yield* auditLosses(entries, run)
      yield* auditRooms(entries, run, run.seconds <= orderedSeconds)
      for (const { process } of ofType(entries, 'disconnected')) yield ['a client is disconnected', process]
    },
  }
}

function* auditReads(entries: readonly Entry<SocketFact>[], run: Run): Iterable<Finding> {
  const broadcasts = new Map(ofType(entries, 'broadcast').map((sent) => [sent.id, sent]))
  const openedAt = timesOf(entries, 'connecting')
  const seen = new Set<string>()
  const newest = new Map<string, number>()
  for (const { id, visit, process } of ofType(entries, 'read')) {
    const sent = broadcasts.get(id)
    if (sent === undefined) continue
    const [detail, stream] = [`broadcast ${id} at client ${visit}`, `${sent.process} ${visit}`]
    if (seen.has(detail)) yield [DOUBLED, detail]
    else if (id < (newest.get(stream) ?? 0)) yield [REORDERED, detail]
    seen.add(detail)
    newest.set(stream, id)
    const wasFetched = !sent.listed.includes(run.lifeOf(process).member)
    if (sent.at < (openedAt.get(visit) ?? 0) - MARGIN_MS)
      yield [wasFetched ? REVIVED : 'a later client reads a broadcast that has waited in TCP', detail]
  }
}

/** A visitor that has left may have been too early for a late broadcast. */
function* auditLosses(entries: readonly Entry<SocketFact>[], run: Run): Iterable<Finding> {
  const reads = ofType(entries, 'read').filter(({ process }) => run.isRunning(process))
  const [left, disconnected] = [timesOf(entries, 'left'), timesOf(entries, 'disconnected')]
  for (const { visit, process, at: from } of ofType(entries, 'connected')) {
    if (left.has(visit) || !run.isRunning(process)) continue
    const until = disconnected.get(visit)
    const mayMiss = mayMissOperations(entries, run, process)
    for (const { id, at, process: sender } of ofType(entries, 'broadcast')) {
      const readers = reads.filter((read) => read.id === id)
      if (at <= from || at > (until ?? at) || readers.some((read) => read.visit === visit)) continue
      const isKnown = run.isRunning(sender) || (readers.length > 0 && !mayMiss(sender))
      const silence = isKnown ? SILENT : 'only an ended process had a broadcast'
      yield [until === undefined ? silence : REPORTED, `broadcast ${id} at client ${visit}`]
    }
  }
}

/** If nobody has detected a server's absence, a sender's crash is an ordinary one for it, which disconnects nobody. */
function mayMissOperations(entries: readonly Entry<SocketFact>[], run: Run, server: string) {
  const wasMissed = ofType(entries, 'failed').some(({ member }) => member === run.lifeOf(server).member)
  return (sender: string): boolean => !wasMissed && run.lifeOf(sender).end?.how === 'crash'
}

function timesOf(
  entries: readonly Entry<SocketFact>[],
  type: 'connecting' | 'left' | 'disconnected',
): Map<number, number> {
  return new Map(ofType(entries, type).map(({ visit, at }) => [visit, at]))
}

function* auditRooms(entries: readonly Entry<SocketFact>[], run: Run, isMerged: boolean): Iterable<Finding> {
  const removals = ofType(entries, 'emptied')
  const secrets = new Map(ofType(entries, 'secret').map((sent) => [sent.id, sent]))
  for (const { id, process, visit } of ofType(entries, 'read')) {
    const secret = secrets.get(id)
    const earlier = removals.filter(({ round }) => round === secret?.round)
    if (secret === undefined || earlier.length === 0) continue
    const { member } = run.lifeOf(process)
    const wasFetched = ({ listed, process }: Entry<{ listed: string[] }>) =>
      run.isRunning(process) && !listed.includes(member)
    const isOrdered = earlier.some(
      (removal) =>
        removal.process === secret.process || (isMerged && wasFetched(removal) && wasFetched(secret)),
    )
    const what = isOrdered ? REORDERED : "a write to a room overtakes another server's socketsLeave()"
    yield [what, `secret ${id} at client ${visit}`]
  }
  const rooms = new Map(ofType(entries, 'rooms').map(({ process, rounds }) => [process, rounds]))
  for (const { round, id, process: sender } of removals) {
    const staying = run.running.filter(({ process }) => rooms.get(process)?.includes(round))
    for (const { process } of staying) {
      const isExempt = mayMissOperations(entries, run, process)(sender)
      const what = isExempt ? "a crashed sender's last socketsLeave() is lost" : REVIVED
      yield [what, `a client of ${process} stays in its room after ${id}`]
    }
  }
}
