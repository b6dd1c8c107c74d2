/**
 * The page's model and its server in virtual time, with random histories, late responses and reconnections.
 * Two processes with different members take turns behind one address.
 */
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { signal } from '@preact/signals'
import { ClusterWatch } from '../../../src/dashboard/cluster-watch.ts'
import { failureOfResponse } from '../../../src/dashboard/page/failure.ts'
import { PageFeed, type ReadStream } from '../../../src/dashboard/page/feed.ts'
import { type Random, SeededRandom } from '../../../src/util/random.ts'
import { SCALE, SEED } from '../../support/scale.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

const STEP_MS = 50
const ROUNDS = 6
const STEPS = { rough: 300, calm: 420 }
const MAX_REPLY_DELAY_MS = 400
/** A change without an event is found by the next poll, whose reply can be late. */
const MAX_SERVER_LAG_MS = 2_000 + 2 * MAX_REPLY_DELAY_MS
const NAMES = ['db-1', 'db-2', 'web-7', '서울-1', 'worker-1']

interface Listed {
  readonly name: string
  readonly status: string
  readonly tags: Readonly<Record<string, string>>
}

const linesOf = (members: Iterable<Listed>) =>
  Array.from(members, ({ name, status, tags }) => `${name} ${status} ${JSON.stringify(tags)}`).sort()

/** A process, and what was true in it at each time. */
class Server {
  readonly name: string
  readonly sim: SimulatedCluster
  readonly watch: ClusterWatch
  readonly truths: { until: number; readonly lines: string[]; readonly suspects: string[] }[] = []
  /** How often each member was suspected. */
  readonly suspicions = new Map<string, number>()
  readonly #suspects = new Set<string>()

  constructor(name: string, random: Random) {
    this.name = name
    this.sim = new SimulatedCluster(name, { [name]: {} })
    this.sim.replyDelayMs = () => random.below(MAX_REPLY_DELAY_MS)
    this.watch = new ClusterWatch(this.sim.cluster, false)
    this.#record()
  }

  change(random: Random): void {
    const { sim } = this
    const name = NAMES[random.below(NAMES.length)]
    const status = sim.members().find((member) => member.name === name)?.status
    const choice = random.below(6)
    const wasSuspect = this.#suspects.delete(name)
    if (status === undefined) sim.join(name)
    else if (status === 'leaving') sim.leave(name)
    else if (status !== 'alive') choice < 3 ? sim.join(name) : sim.reap(name)
    else if (wasSuspect) choice < 4 ? sim.refute(name) : sim.declareFailed(name, this.name)
    else if (choice === 0) sim.beginToLeave(name)
    else if (choice === 1) sim.setTags(name, { version: String(random.below(100)) })
    else if (choice === 2) sim.emit({ type: 'lagged', count: 1, members: sim.members() })
    else {
      sim.suspect(name, this.name)
      this.#suspects.add(name)
      this.suspicions.set(name, (this.suspicions.get(name) ?? 0) + 1)
    }
    this.#record()
  }

  #record(): void {
    const last = this.truths.at(-1)
    if (last !== undefined) last.until = Date.now()
    const [lines, suspects] = [linesOf(this.sim.members()), [...this.#suspects].sort()]
    this.truths.push({ until: Number.POSITIVE_INFINITY, lines, suspects })
  }
}

/** A response on its way to the page. It ignores the page's abort, so that its data can come late. */
class Wire extends EventEmitter {
  readonly socket = null
  readonly server: Server
  /** When the server wrote the last message that has arrived whole. */
  writtenAt = Number.NEGATIVE_INFINITY
  stalledUntil = 0
  readonly #chunks: { text: string; readonly at: number }[] = []
  readonly #onText: (text: string) => void
  readonly #onEnd: () => void

  constructor(server: Server, onText: (text: string) => void, onEnd: () => void) {
    super()
    this.server = server
    this.#onText = onText
    this.#onEnd = onEnd
  }

  writeHead(): void {}

  write(chunk: Buffer | string): boolean {
    return this.#chunks.push({ text: String(chunk), at: Date.now() }) < 3
  }

  end(): void {
    this.emit('close')
    this.#onEnd()
  }

  destroy(): void {
    this.end()
  }

  deliver(maxChars: number): void {
    if (Date.now() < this.stalledUntil || this.#chunks.length === 0) return
    const [first] = this.#chunks
    const text = first.text.slice(0, maxChars)
    first.text = first.text.slice(maxChars)
    if (first.text === '') this.writtenAt = this.#chunks.shift()?.at ?? 0
    this.#onText(text)
    if (this.#chunks.length === 0) this.emit('drain')
  }
}

async function play(t: TestContext, seed: number): Promise<void> {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: 1e12 })
  t.mock.method(performance, 'now', () => Date.now())
  const random = new SeededRandom(seed)
  const happens = (oneIn: number) => random.below(oneIn) === 0
  let started = 0
  const start = () => new Server(`serving-${++started}`, random)
  const servers = [start(), start()]
  const wires = new Set<Wire>()
  let newest: Wire | undefined
  let isRough = true

  const read: ReadStream = (onText) =>
    new Promise((resolve, reject) => {
      newest = undefined
      if (isRough && happens(4))
        return void setTimeout(reject, random.below(12_000), failureOfResponse(502, ''))
      const wire: Wire = new Wire(servers[random.below(2)], onText, () => {
        wires.delete(wire)
        resolve()
      })
      if (isRough && happens(4)) wire.stalledUntil = Date.now() + random.below(14_000)
      newest = wire
      wires.add(wire)
      wire.server.watch.addPageReader(wire as unknown as ServerResponse, () => true)
    })
  const clock = signal(Date.now())
  const feed = new PageFeed(read, clock)
  const shownMembers = () => [...(feed.state.value?.members.values() ?? [])]
  const shownSuspects = () =>
    shownMembers()
      .flatMap(({ name, condition }) => (condition === 'suspect' ? [name] : []))
      .sort()

  let liveChecks = 0
  /** A live page has the members that its server had when it wrote the last message. */
  function check(): void {
    if (feed.status.value !== 'current') return
    liveChecks += 1
    const { server, writtenAt } = newest ?? assert.fail('it is live without a connection')
    assert.equal(feed.state.value?.parts.origin.name, server.name)
    const recent = server.truths.filter(({ until }) => until >= writtenAt - MAX_SERVER_LAG_MS)
    const lines = linesOf(shownMembers())
    assert.ok(
      recent.some((truth) => isDeepStrictEqual(truth.lines, lines)),
      `${lines} is not ${recent.at(-1)?.lines}`,
    )
    for (const name of shownSuspects())
      assert.ok(
        recent.some(({ suspects }) => suspects.includes(name)),
        `${name} is not suspected`,
      )
  }

  function disturb(): void {
    for (const server of servers) if (happens(5)) server.change(random)
    for (const wire of wires) {
      if (happens(150)) wire.end()
      else if (happens(200)) wire.stalledUntil = Date.now() + random.below(18_000)
    }
    if (happens(400)) {
      const [stopped] = servers.splice(random.below(2), 1, start())
      for (const wire of wires) if (wire.server === stopped) wire.end()
    }
    if (happens(300)) feed.follow()
  }

  async function step(): Promise<void> {
    if (isRough) disturb()
    t.mock.timers.tick(STEP_MS)
    await new Promise(setImmediate)
    clock.value = Date.now()
    for (const wire of wires)
      for (let i = isRough ? random.below(3) : 3; i > 0; i--) {
        wire.deliver(isRough ? 1 + random.below(3_000) : Number.POSITIVE_INFINITY)
        check()
      }
  }

  feed.follow()
  for (let round = 0; round < ROUNDS; round++) {
    isRough = true
    for (let i = 0; i < STEPS.rough; i++) await step()
    isRough = false
    for (let i = 0; i < STEPS.calm; i++) await step()
    assert.equal(feed.status.value, 'current')
    const { server } = newest ?? assert.fail()
    assert.deepEqual(linesOf(shownMembers()), server.truths.at(-1)?.lines)
    assert.deepEqual(shownSuspects(), server.truths.at(-1)?.suspects)
    const events = feed.state.value?.events ?? []
    assert.deepEqual(events, server.watch.view.log.numbered(200))
    for (const [name, count] of server.suspicions) {
      const shown = events.filter(({ event }) => event.type === 'suspect' && event.member === name)
      assert.ok(shown.length <= count, `${name} was suspected ${count} times, not ${shown.length}`)
    }
  }
  feed.stop(undefined)
  assert.ok(liveChecks > 1_000, `it was live in only ${liveChecks} checks`)
}

for (let i = 0; i < 4 * SCALE; i++) {
  const seed = 1_000 * SEED + i
  test(`a live page has the members of its server, with the seed ${seed}`, (t) => play(t, seed))
}
