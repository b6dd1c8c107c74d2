/**
 * The vote on this node's name, like Serf's `resolveNodeConflict`. If another member has the same
 * name, all members are asked which address they have for it. This node gives up its name if the
 * rival has more votes, or as many and the lower address. Serf requires a majority, which both
 * rivals can miss.
 *
 * Without a vote for either, nothing is decided. Serf gives up its name in that case, so a member that
 * is partitioned, or alone with its rival, would shut down.
 */
import type { QueryAnswer } from '../../mail/commands.ts'
import type { NoticeAddress } from '../../mail/notices.ts'
import { formatIp } from '../../wire/address.ts'
import { readConflictResponse } from '../../wire/messages/internal-queries.ts'
import type { Facades } from '../delivery/facades.ts'
import { CONFLICT_QUERY } from './internal-queries.ts'
import type { OutgoingQueries } from './outgoing-queries.ts'

/** `neither`: the voter has a third address for the name, or none. */
type Vote = 'own' | 'other' | 'neither'

export class NameConflictVote {
  readonly #name: string
  readonly #outgoingQueries: Pick<OutgoingQueries, 'start'>
  readonly #facades: Pick<Facades, 'notice'>
  isRunning = false

  constructor(
    name: string,
    outgoingQueries: Pick<OutgoingQueries, 'start'>,
    facades: Pick<Facades, 'notice'>,
  ) {
    this.#name = name
    this.#outgoingQueries = outgoingQueries
    this.#facades = facades
  }

  /** Starts a vote between this node's address and another one, unless a vote is running. */
  start(own: NoticeAddress, other: NoticeAddress): void {
    if (this.isRunning) return
    this.isRunning = true
    const votes: Vote[] = []
    const payload = new TextEncoder().encode(this.#name)
    const request = {
      name: CONFLICT_QUERY,
      payload,
      nodes: [],
      tags: {},
      requestAck: false,
      relayFactor: 0,
      timeout: 0,
    }
    this.#outgoingQueries.start(request, {
      onStarted: () => undefined,
      onRefused: () => this.#decide(own, other, []),
      onAnswers: (answers) => {
        for (const answer of answers) votes.push(...voteOf(answer, own, other))
      },
      onEnded: () => this.#decide(own, other, votes),
    })
  }

  #decide(own: NoticeAddress, { ip: address, port }: NoticeAddress, votes: readonly Vote[]): void {
    this.isRunning = false
    const name = this.#name
    const ours = votes.filter((vote) => vote === 'own').length
    const theirs = votes.filter((vote) => vote === 'other').length
    if (ours + theirs === 0) return this.#facades.notice({ type: 'conflict-unresolved', name, address, port })
    const winsTie = own.ip === address ? own.port < port : own.ip < address
    if (ours > theirs || (ours === theirs && winsTie)) return
    const result = { votes: votes.length, votesForUs: ours }
    this.#facades.notice({ type: 'conflict-lost', name, address, port, ...result })
  }
}

/** The vote in a response; none if it is malformed. */
function voteOf({ payload }: QueryAnswer, own: NoticeAddress, other: NoticeAddress): Vote[] {
  const seen = readConflictResponse(payload)
  if (seen === undefined) return []
  const names = ({ ip, port }: NoticeAddress) =>
    seen !== null && formatIp(seen.address) === ip && seen.port === port
  return [names(own) ? 'own' : names(other) ? 'other' : 'neither']
}
