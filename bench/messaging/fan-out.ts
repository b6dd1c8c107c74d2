/** The first published message in a large simulated cluster, which opens a link to every member. */

import { packedSimulate } from '../../test/support/measured/packed.ts'
import { mainThreadTime } from '../../test/support/processes/process-cost.ts'

const HOUR_MS = 3_600_000
/** Gossip is switched off, since a cluster of 1,000 would take minutes to converge. */
const OPTIONS = {
  encryptionKeys: [Buffer.alloc(32, 9).toString('base64')],
  gossipInterval: HOUR_MS / 2,
  broadcastTimeout: HOUR_MS,
  extraGossipRounds: 0,
  probeInterval: HOUR_MS,
  pushPullInterval: 0,
}

/** Taken before a simulation replaces the clocks. */
const { bigint: realNanoseconds } = process.hrtime
const realNow = () => Number(realNanoseconds()) / 1e6

export interface Round {
  /** Of all members together. */
  cpuMs: number
  /** Real time of the longest task of any member, or of a call of `publish()`. */
  longestTaskMs: number
  /** Virtual time until the last member has the message. */
  deliveredAfterMs: number
}

export interface FanOut {
  /** The most links of one member, in both directions. */
  sockets: number
  first: Round
  second: Round
}

export async function fanOut(members: number, publishers: number): Promise<FanOut> {
  const simulate = await packedSimulate()
  let received = 0
  const sim = await simulate({
    nodes: members,
    pool: 'apart',
    options: OPTIONS,
    program: (cluster) => cluster.subscribe('news', () => void received++),
  })
  try {
    const senders = sim.nodes.slice(0, publishers)
    const [first, ...others] = sim.nodes
    const join = (node: typeof first, seed: typeof first) =>
      node.cluster.join([seed.address]).catch(() => undefined)
    await sim.settled(Promise.all(others.map((node) => join(node, first))), HOUR_MS)
    await sim.settled(Promise.all(senders.slice(1).map((node) => join(node, first))), HOUR_MS)
    await sim.until(() => senders.every(({ cluster }) => cluster.memberCount === members))
    await sim.advance('10s')

    const round = async (): Promise<Round> => {
      const expected = received + members * publishers
      const cpuBefore = mainThreadTime().cpu
      let longestTaskMs = 0
      let lastAt = realNow()
      const lap = () => {
        const now = realNow()
        longestTaskMs = Math.max(longestTaskMs, now - lastAt)
        lastAt = now
      }
      for (const { cluster } of senders) {
        void cluster.publish('news', Buffer.alloc(100))
        lap()
      }
      const deliveredAfterMs = await sim.until(() => {
        lap()
        return received === expected
      })
      return { cpuMs: mainThreadTime().cpu - cpuBefore, longestTaskMs, deliveredAfterMs }
    }
    const rounds = { first: await round(), second: await round() }
    return { ...rounds, sockets: Math.max(...sim.nodes.map(({ cluster }) => cluster.links().length)) }
  } finally {
    await sim.end()
  }
}
