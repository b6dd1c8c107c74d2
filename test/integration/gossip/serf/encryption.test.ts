/**
 * Encrypted clusters with Serf agents, and a cluster that changes from plain to encrypted
 * and back, one member after another. Serf agents cannot accept both, so they join before
 * and after the change.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import {
  addressOf,
  DETECTING,
  lightMember,
  listed,
  memberEvents,
  WITH_SERF,
} from '../../../support/processes/pool.ts'
import { SerfAgent } from '../../../support/processes/serf-agent.ts'
import { WireTap } from '../../../support/processes/wire-tap.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const keyOf = (bytes: 16 | 24 | 32) => randomBytes(bytes).toString('base64')

describe('encryption', WITH_SERF, () => {
  for (const bytes of [16, 24, 32] as const) {
    test(`joins Serf agents with a key of ${bytes} bytes`, async (t) => {
      const key = keyOf(bytes)
      const threads = bytes === 16 ? 'per-actor' : 'none'
      const one = await SerfAgent.start(t, { name: 'one', encrypt: key })
      const two = await SerfAgent.start(t, { name: 'two', encrypt: key, compression: 'off' })
      // The keyring may hold other keys as well. The first one encrypts.
      const member = await lightMember(t, {
        nodeName: 'folk',
        threads,
        encryptionKeys: [key, keyOf(32)],
        ...DETECTING,
      })
      await member.join([one.address])
      await two.join([addressOf(member)])
      for (const name of ['one', 'two']) await listed(member, name, 'alive')
      for (const agent of [one, two])
        for (const name of ['one', 'two', 'folk']) await agent.sees(name, 'alive')

      const monitor = await two.monitor(t)
      const received: string[] = []
      member.on('user-event', ({ name }) => received.push(name))
      await member.userEvent('from-us', 'sealed')
      assert.equal((await monitor.sees('from-us')).payload, 'sealed')
      await two.event('from-them', 'sealed', { coalesce: false })
      await eventually('the event of the agent', () => received.includes('from-them'))

      // Failures and leaves do not depend on the length of the key.
      if (bytes === 32 || IS_FULL_MATRIX) {
        await two.kill()
        await listed(member, 'two', 'failed')
        await one.sees('two', 'failed')
        await one.leave()
        await listed(member, 'one', 'left')
      }
      assert.equal((await member.stats()).detector['drop.decrypt'], undefined)
    })
  }

  test('sends no readable text, and refuses members without its key', async (t) => {
    const key = keyOf(16)
    const ip = freshIp()
    const tap = await WireTap.start(t, `${ip}:7946`)
    const said: string[] = []
    const log = (message: string) => said.push(message)
    const logger = { debug: log, info: log, warn: log, error: log }
    const options = { bind: `${ip}:7946`, advertise: tap.address, compression: false, logger }
    const member = await lightMember(t, { nodeName: 'folk-moot', encryptionKeys: [key], ...options })
    const agent = await SerfAgent.start(t, { name: 'agent-with-key', encrypt: key })
    const outsider = await SerfAgent.start(t, { name: 'plain-agent' })
    const stranger = await SerfAgent.start(t, { name: 'other-key', encrypt: keyOf(16) })
    await agent.join([tap.address])
    await listed(member, 'agent-with-key', 'alive')
    await member.userEvent('not-for-everybody', 'secret')
    // The refusal is encrypted too, so the other side cannot tell its reason.
    await assert.rejects(outsider.join([tap.address]), /encryption is not configured/)
    await assert.rejects(stranger.join([tap.address]), /[Nn]o installed keys could decrypt/)
    await assert.rejects(member.join([outsider.address]), /remote state is not encrypted/)
    await eventually('packets and streams', () => tap.packets.length > 5 && tap.requests.length >= 3)
    const wire = Buffer.concat([...tap.packets, ...tap.replies]).toString('latin1')
    for (const word of ['folk-moot', 'agent-with-key', 'not-for-everybody', 'Incarnation', 'SeqNo']) {
      assert.ok(!wire.includes(word), word)
    }
    assert.deepEqual(
      member
        .members()
        .map(({ name }) => name)
        .sort(),
      ['agent-with-key', 'folk-moot'],
    )
    const { gossip } = await member.stats()
    assert.ok(gossip['drop.stream-unencrypted'] >= 1 && gossip['drop.stream-decrypt'] >= 1)
    assert.ok(
      said.some((line) => line.includes('same keys')),
      said.join('\n'),
    )
    assert.ok(!said.join('\n').includes(key) && !JSON.stringify(await member.stats()).includes(key))
  })

  test('changes a cluster to encryption and back without a failure', async (t) => {
    const key = keyOf(32)
    const pool = await ChangingCluster.start(t)
    await pool.checkAgent(t, { name: 'plain-agent' })
    const encryptionKeys = [key]
    await pool.switchAll({ encryptionKeys, verifyIncoming: false, verifyOutgoing: false })
    await pool.switchAll({ encryptionKeys, verifyIncoming: false, verifyOutgoing: true })
    await pool.switchAll({ encryptionKeys })
    await pool.checkAgent(t, { name: 'agent-with-key', encrypt: key })
    await pool.switchAll({ encryptionKeys, verifyIncoming: false, verifyOutgoing: true })
    await pool.switchAll({ encryptionKeys, verifyIncoming: false, verifyOutgoing: false })
    await pool.switchAll({})
    await pool.checkAgent(t, { name: 'plain-again' })
    assert.deepEqual(pool.failures, [])
  })
})

const NAMES = IS_FULL_MATRIX ? ['a', 'b', 'c', 'd', 'e'] : ['a', 'b', 'c']

/** Members that restart with new options, one after another, while all others watch. */
class ChangingCluster {
  readonly #members = new Map<string, Cluster>()
  readonly #received: string[][] = []
  readonly #addresses = new Map<string, string>()

  static async start(t: TestContext): Promise<ChangingCluster> {
    const pool = new ChangingCluster()
    t.after(() => Promise.all([...pool.#members.values()].map((member) => member.shutdown())))
    for (const name of NAMES) {
      pool.#addresses.set(name, `${freshIp()}:7946`)
      await pool.#begin(name, {})
    }
    return pool
  }

  /** All failures that any member has reported. */
  get failures(): string[] {
    return this.#received.flat().filter((event) => event.startsWith('member-failed'))
  }

  async switchAll(options: ClusterOptions): Promise<void> {
    for (const name of NAMES) {
      const member = this.#members.get(name)
      await member?.leave()
      await member?.shutdown()
      this.#members.delete(name)
      await this.#begin(name, options)
      await this.#agrees()
    }
  }

  /** A Serf agent joins, is listed by all members, and leaves. */
  async checkAgent(t: TestContext, options: { name: string; encrypt?: string }): Promise<void> {
    const agent = await SerfAgent.start(t, options)
    await agent.join([this.#addresses.get('a') ?? ''])
    for (const name of NAMES) await agent.sees(name, 'alive')
    for (const member of this.#members.values()) await listed(member, options.name, 'alive')
    await agent.leave()
    for (const member of this.#members.values()) await listed(member, options.name, 'left')
  }

  async #begin(name: string, options: ClusterOptions): Promise<void> {
    const member = await Cluster.create({
      nodeName: name,
      bind: this.#addresses.get(name) ?? '',
      threads: 'none',
      suspicionMult: 100,
      gossipInterval: 20,
      // A broadcast sometimes misses a member. The next push/pull brings it.
      pushPullInterval: 1_000,
      leavePropagateDelay: 100,
      ...options,
    })
    this.#received.push(memberEvents(member))
    const others = [...this.#members.values()].map(addressOf)
    this.#members.set(name, member)
    if (others.length > 0) await member.join(others)
  }

  /** Waits until every member lists all members as alive. */
  async #agrees(): Promise<void> {
    for (const member of this.#members.values()) {
      for (const name of NAMES) await listed(member, name, 'alive')
    }
  }
}
