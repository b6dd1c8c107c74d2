/** Heavy traffic: user events and queries, and push/pulls of whole states. */
import { connect } from 'node:net'
import { stateOf } from '../../support/messages.ts'
import type { Scenario, StressPool } from '../pool.ts'
import type { PoolMember } from '../pool-members.ts'

const BOUND = 20_000

// Events and queries

const EVENTS = 150
const QUERIES = 8

/** Sends events and queries from all members, at these rates per second. */
export async function eventsAndQueries(
  pool: StressPool,
  events: number,
  queries: number,
  until: number,
): Promise<void> {
  const all = () => pool.members
  await Promise.all([pool.sendEvents(events, until, all), pool.sendQueries(queries, until, all)])
}

// Push/pulls

const STATES = 60
const JOINS = 6
const TIMEOUT = 10_000
const MIN_ANSWERED_RATIO = 0.9

export interface PushPullRates {
  /** States that strangers ask for, per second. */
  states: number
  /** Joins between members that know each other, per second. */
  joins: number
}

export async function pushPulls(
  pool: StressPool,
  { states, joins }: PushPullRates,
  until: number,
  among: readonly PoolMember[] = pool.members,
): Promise<void> {
  const state = stateOf(0, 1)
  const asked: Promise<boolean>[] = []
  await Promise.all([
    pool.evenly(states, until, () => asked.push(isAnswered(pool.pick(among), state))),
    pool.evenly(joins, until, () => {
      const [one, other] = pool.pickSome(among, 2)
      one.join([other.address]).catch(() => undefined)
    }),
  ])
  const answered = (await Promise.all(asked)).filter(Boolean).length
  pool.record.check(
    'push/pulls are answered',
    `${answered} of ${asked.length}`,
    answered >= MIN_ANSWERED_RATIO * asked.length ? 'met' : 'not met',
  )
}

/**
 * Sends an empty state, and returns whether the member sent its own before it closed the stream.
 */
function isAnswered({ address }: PoolMember, state: Uint8Array): Promise<boolean> {
  const [host, port] = address.split(':')
  return new Promise((resolve) => {
    const socket = connect(Number(port), host)
    let bytes = 0
    const done = () => {
      socket.destroy()
      resolve(bytes > 0)
    }
    socket.setTimeout(TIMEOUT, done)
    socket.once('connect', () => socket.end(state))
    socket.on('data', (chunk) => {
      bytes += chunk.length
    })
    socket.once('close', done)
    socket.once('error', done)
  })
}

export const storm: Scenario = {
  name: 'storm',
  title: 'A storm of events, queries and state exchanges',
  about: `Four members of Folkmoot and four Serf agents send ${EVENTS} user events and ${QUERIES} queries a second, more than their gossip can carry. Meanwhile they are asked for their whole state ${STATES} times a second, and join each other ${JOINS} times a second. They must keep answering.`,
  machines: 8,
  needsFirewall: false,
  duration: 30_000,
  async play(pool) {
    await pool.start({ folkmoot: 4, serf: 4 })
    const until = pool.end()
    await Promise.all([
      eventsAndQueries(pool, EVENTS, QUERIES, until),
      pushPulls(pool, { states: STATES, joins: JOINS }, until),
    ])
    await pool.recover(BOUND)
    const { answers, queriesSent } = pool.record
    pool.record.check(
      'queries are answered in the storm',
      `${answers} answers to ${queriesSent} queries`,
      answers > queriesSent ? 'met' : 'not met',
    )
  },
}
