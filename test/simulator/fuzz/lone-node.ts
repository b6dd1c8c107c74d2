/**
 * A node and a malicious peer in virtual time. Its detector and gossip actors are connected as in a
 * thread, and get random messages of the peer. After each message the invariants are checked:
 * incarnations and clocks never fall, dead members return only at a higher incarnation, the node
 * never lists itself as gone, each event comes once, and all queues are bounded.
 */
import assert from 'node:assert/strict'
import { type DeliveredState, isLegal, stateAfter } from '../../../src/mail/event-folding.ts'
import { EVENT, EventReader, STATUS } from '../../../src/mail/event-records.ts'
import { readPeerUpdates } from '../../../src/mail/message-batches.ts'
import { SeededRandom } from '../../../src/util/random.ts'
import { type Body, encodeTree, type SerfTree, type Tree } from '../../../src/wire/index.ts'
import { LoneDetector } from '../../support/actors/detector-alone.ts'
import { LoneGossip } from '../../support/actors/gossip-alone.ts'
import { Inputs } from '../../support/fuzz-inputs.ts'

const NAMES = ['self', 'a', 'b', 'c', 'd', 'e', '__proto__', 'x\ny']
const LAST = 2 ** 32 - 1
/** The bound of each broadcast queue. */
const MAX_QUEUED_MESSAGES = 4_096
const SELF_EVENTS: readonly number[] = [EVENT.memberLeave, EVENT.memberFailed, EVENT.memberReap]

export class LoneNode {
  readonly detector: LoneDetector
  readonly gossip: LoneGossip
  readonly steps: string[] = []
  readonly #random: SeededRandom
  readonly #inputs: Inputs
  readonly #events = new Set<string>()
  readonly #known = new Map<string, DeliveredState>()
  readonly #clocks = { member_time: 0, event_time: 0, query_time: 0 }
  #ownIncarnation = 0
  #stream = 0
  messages = 0

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#inputs = new Inputs(this.#random.fork())
    this.detector = new LoneDetector()
    this.gossip = new LoneGossip()
  }

  /** Lets the peer send something, and checks the invariants. */
  step(): void {
    const kind = this.#random.below(20)
    if (kind < 12) this.#packet(encodeTree(this.#framed(this.#message())))
    else if (kind < 15) this.#packet(this.#inputs.next())
    else if (kind < 17) this.#sendStream(encodeTree(this.#state()))
    else if (kind < 18) this.#sendStream(this.#inputs.next())
    else this.#pass(this.#random.below(4) === 0 ? 20_000 : this.#random.below(500))
    this.messages += 1
    this.#check()
  }

  #below(limit: number): number {
    return this.#random.below(limit)
  }

  #pass(milliseconds: number): void {
    this.steps.push(`${milliseconds} ms pass`)
    this.detector.advance(milliseconds)
    this.gossip.advance(milliseconds)
    this.#exchange()
  }

  #packet(bytes: Uint8Array): void {
    this.steps.push(`packet ${Buffer.from(bytes).toString('hex')}`)
    this.detector.receive(bytes, '10.0.0.66')
    this.detector.advance(10)
    this.gossip.advance(10)
    this.#exchange()
  }

  /** Sends these bytes over a stream, in one or two pieces. */
  #sendStream(bytes: Uint8Array): void {
    this.#stream += 1
    this.steps.push(`stream ${Buffer.from(bytes).toString('hex')}`)
    const { gossip } = this.gossip
    const cut = this.#below(bytes.length + 1)
    gossip.receive(
      { type: 'stream-accepted', stream: this.#stream, ip: '10.0.0.66', port: 1 },
      this.gossip.now,
    )
    for (const piece of [bytes.slice(0, cut), bytes.slice(cut)])
      if (piece.length > 0)
        gossip.receive({ type: 'stream-data', stream: this.#stream, bytes: piece }, this.gossip.now)
    this.gossip.advance(20)
    gossip.receive({ type: 'stream-closed', stream: this.#stream, error: '' }, this.gossip.now)
    this.gossip.advance(0)
    this.#exchange()
  }

  /** Passes the mail between the two actors, as a thread does. */
  #exchange(): void {
    for (let rounds = 0; rounds < 20; rounds++) {
      const up = this.detector.toGossip.splice(0)
      const down = this.gossip.toDetector.splice(0)
      if (up.length + down.length === 0) return
      for (const mail of up) this.gossip.gossip.receive(mail, this.gossip.now)
      for (const mail of down) if (mail.type !== 'begin' && mail.type !== 'piggyback') this.#deliver(mail)
      this.gossip.advance(0)
    }
  }

  #deliver(mail: LoneGossip['toDetector'][number]): void {
    if (mail.type === 'peers')
      readPeerUpdates(mail.bytes, 0, Number.POSITIVE_INFINITY, ({ name, incarnation, state }) =>
        assert.ok((name.length > 0 || state === 'forgotten') && incarnation < LAST),
      )
    this.detector.mail(mail)
  }

  #message(): Tree {
    const Node = NAMES[this.#below(NAMES.length)]
    const From = NAMES[this.#below(NAMES.length)]
    const Incarnation = this.#incarnation()
    const named: Body = { From, Incarnation, Node }
    switch (this.#below(8)) {
      case 0:
      case 1:
        return { type: 'message', name: 'alive', fields: this.#member('Node', Node, Incarnation) }
      case 2:
        return { type: 'message', name: 'suspect', fields: named }
      case 3:
        return {
          type: 'message',
          name: 'dead',
          fields: this.#below(2) === 0 ? { ...named, From: Node } : named,
        }
      case 4:
        return { type: 'message', name: 'ping', fields: { Node: 'self', SeqNo: this.#below(100) } }
      case 5:
        return { type: 'message', name: 'ackResp', fields: { Payload: null, SeqNo: this.#below(LAST) } }
      default:
        return { type: 'user', payload: this.#serf(Node) }
    }
  }

  #serf(Node: string): SerfTree {
    const LTime = this.#time()
    const leave = { LTime, Node, Prune: this.#below(3) === 0 }
    const event = { CC: false, LTime, Name: `e${this.#below(20)}`, Payload: null }
    const kinds: [name: string, fields: Body][] = [
      ['leave', leave],
      ['join', { LTime, Node }],
      ['userEvent', event],
      [
        'query',
        {
          ...{
            Addr: Uint8Array.of(10, 0, 0, 66),
            Filters: null,
            Flags: this.#below(4),
            ID: this.#below(50),
            LTime,
          },
          ...{
            Name: 'q',
            Payload: null,
            Port: 9,
            RelayFactor: this.#below(4),
            SourceNode: Node,
            Timeout: 1e9,
          },
        },
      ],
      ['queryResponse', { Flags: 0, From: Node, ID: this.#below(50), LTime, Payload: null }],
    ]
    const [name, fields] = kinds[this.#below(kinds.length)]
    return { type: 'message', name, fields }
  }

  #state(): Tree {
    const nodes = Array.from({ length: this.#below(5) }, () => ({
      ...this.#member('Name', NAMES[this.#below(NAMES.length)], this.#incarnation()),
      State: this.#below(5),
    }))
    const StatusLTimes = new Map(NAMES.slice(this.#below(8)).map((name) => [name, this.#time()]))
    const fields: Body = {
      EventLTime: this.#time(),
      Events: [null, { Events: [{ Name: `e${this.#below(20)}`, Payload: null }], LTime: this.#time() }],
      LTime: this.#time(),
      LeftMembers: NAMES.filter(() => this.#below(6) === 0),
      QueryLTime: this.#time(),
      StatusLTimes,
    }
    const userState: SerfTree = { type: 'message', name: 'pushPull', fields }
    const { length } = encodeTree({ type: 'user', payload: userState })
    const header: Body = { Join: this.#below(2) === 0, Nodes: nodes.length, UserStateLen: length - 1 }
    return { type: 'pushPull', header, nodes, userState }
  }

  #member(key: 'Node' | 'Name', name: string, Incarnation: number): Body {
    return {
      Addr: Uint8Array.of(10, 0, 0, this.#below(3)),
      Incarnation,
      Meta: this.#below(2) === 0 ? null : new Map([['role', `r${this.#below(3)}`]]),
      [key]: name,
      Port: 7946 + this.#below(2),
      Vsn:
        this.#below(12) === 0
          ? Uint8Array.of(1, 5)
          : Uint8Array.of(1, 5, 2, 2, 5, this.#below(30) === 0 ? 9 : 5),
    }
  }

  #incarnation(): number {
    const how = this.#below(20)
    return how === 0 ? LAST : how === 1 ? LAST - 1 : how < 4 ? this.#below(2 ** 20) : this.#below(12)
  }

  #time(): number | bigint {
    const how = this.#below(30)
    return how === 0
      ? 2n ** 64n - 1n
      : how === 1
        ? 2n ** 62n
        : how < 4
          ? this.#below(2 ** 40)
          : this.#below(60)
  }

  #framed(tree: Tree): Tree {
    const how = this.#below(6)
    if (how === 0) return { type: 'hasCrc', inner: tree }
    if (how === 1) return { type: 'compress', inner: tree }
    return how === 2 ? { type: 'compound', parts: [tree, this.#message()] } : tree
  }

  #check(): void {
    this.#checkEvents()
    if (this.messages % 16 !== 0) return
    const stats = this.gossip.stats()
    for (const name of ['member_time', 'event_time', 'query_time'] as const) {
      assert.ok(
        stats[name] >= this.#clocks[name],
        `${name} fell from ${this.#clocks[name]} to ${stats[name]}`,
      )
      assert.ok(stats[name] < 2 ** 63, `${name} is ${stats[name]}`)
      this.#clocks[name] = stats[name]
    }
    for (const queue of ['membership_queue', 'intent_queue', 'event_queue', 'query_queue'])
      assert.ok(stats[queue] <= MAX_QUEUED_MESSAGES, `${queue} holds ${stats[queue]}`)
    assert.ok(stats.streams <= 200, `${stats.streams} streams are open`)
    assert.ok(this.detector.stats()['relay.pending'] <= 1_024)
    this.detector.packets.length = 0
    this.gossip.written.clear()
    this.gossip.closedStreams.length = 0
    this.gossip.dialled.length = 0
  }

  /** Checks all events that dispatch receives. */
  #checkEvents(): void {
    for (const mail of this.gossip.toDispatch.splice(0)) {
      if (mail.type !== 'events') continue
      for (const reader = new EventReader(mail.bytes); !reader.atEnd; reader.next()) {
        if (reader.kind === EVENT.userEvent) this.#checkEvent(reader)
        else if (reader.isMember) this.#checkMember(reader)
      }
    }
  }

  #checkEvent(reader: EventReader): void {
    const event = `${reader.lamportTime} ${Buffer.from(reader.eventName).toString('hex')} ${Buffer.from(reader.payload).toString('hex')}`
    assert.ok(!this.#events.has(event), `a user event came twice: ${event}`)
    this.#events.add(event)
  }

  #checkMember(reader: EventReader): void {
    const name = Buffer.from(reader.name).toString('latin1')
    const known = this.#known.get(name) ?? 'nothing'
    if (reader.kind !== EVENT.memberState) {
      assert.ok(
        isLegal(known, reader.kind),
        `${name}: an event of kind ${reader.kind} cannot follow on ${known}`,
      )
      this.#known.set(name, stateAfter(known, reader.kind))
    }
    if (name !== 'self') return
    assert.ok(!SELF_EVENTS.includes(reader.kind), `the node lists itself as gone: kind ${reader.kind}`)
    assert.ok(reader.status === STATUS.alive, `the node lists itself with status ${reader.status}`)
    assert.ok(reader.incarnation >= this.#ownIncarnation, 'its own incarnation fell')
    assert.ok(reader.incarnation < LAST, 'its own incarnation is the last')
    this.#ownIncarnation = reader.incarnation
  }
}
