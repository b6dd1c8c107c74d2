/**
 * Fuzzing of the codec: each round gives one input to every decoder and checks the results. An
 * error names the input.
 */
import assert from 'node:assert/strict'
import type { SeededRandom } from '../../../src/util/random.ts'
import { MESSAGE } from '../../../src/wire/message-types.ts'
import { Inputs, KEYS, LABEL } from '../../support/fuzz-inputs.ts'
import { comparePacket, compareSerf, compareStream } from './differential.ts'
import { assemble, lzw, PacketTarget, plainObjects, readBodies, setupOf, Tally } from './targets.ts'

const HEAD = Buffer.from([MESSAGE.label, LABEL.length, ...Buffer.from(LABEL)])

/**
 * Members that accept packets without a label, and members that accept the label of the recordings;
 * with and without keys.
 */
const BARE = [
  setupOf('', [], false, 'opener'),
  setupOf('', KEYS, false, 'opener'),
  setupOf(LABEL, KEYS, false, 'reply'),
]
const LABELLED = [setupOf(LABEL, [], false, 'opener'), setupOf(LABEL, KEYS, false, 'opener')]
/** A member that accepts only encrypted packets. */
const VERIFIED = setupOf('', KEYS, true, 'opener')

export class CodecFuzz {
  readonly tally = new Tally()
  readonly kinds = new Map<string, number>()
  inputs = 0
  bytes = 0
  readonly #random: SeededRandom
  readonly #source: Inputs
  readonly #members = new Map(
    [...BARE, ...LABELLED, VERIFIED].map((one) => [one, new PacketTarget(one.framing)]),
  )

  constructor(random: SeededRandom) {
    this.#random = random
    this.#source = new Inputs(random.fork())
  }

  /** The number of dropped messages by reason, over all members. */
  get drops(): Record<string, number> {
    const all: Record<string, number> = {}
    for (const { drops } of this.#members.values())
      for (const [name, count] of Object.entries(drops.snapshot())) all[name] = (all[name] ?? 0) + count
    return all
  }

  /**
   * Checks an input with every decoder. Then changes one byte at a time, `neighbours` times, and
   * checks the result with the decoders of the actors only.
   */
  round(neighbours: number): void {
    const bytes = this.#source.next()
    this.inputs += 1
    this.bytes += bytes.length
    try {
      this.#check(bytes)
      for (let i = 0; i < neighbours && bytes.length > 0; i++) this.#neighbour(bytes)
    } catch (error) {
      throw new Error(`input ${Buffer.from(bytes).toString('hex')}`, { cause: error })
    }
  }

  #check(bytes: Uint8Array): void {
    const { tally } = this
    const isOurs = HEAD.equals(bytes.subarray(0, HEAD.length))
    const isLabelled = bytes[0] === MESSAGE.label
    for (const one of isOurs ? LABELLED : BARE) {
      const leaves = this.#members.get(one)?.open(tally, bytes) ?? []
      for (const { body } of leaves) readBodies(tally, body, 0, body.length)
      // A member drops a foreign label, while the object codec shows it. The third member gets
      // packets whose label was removed before.
      if (isLabelled && !isOurs) assert.equal(leaves.length, 0)
      else if (one.side === 'opener') comparePacket(tally, bytes, leaves, one.options)
    }
    const verified = this.#members.get(VERIFIED)?.open(tally, bytes) ?? []
    if (verified.length > 0) comparePacket(tally, bytes, verified, VERIFIED.options)
    readBodies(tally, bytes, 0, bytes.length)
    if (bytes.length > 2) readBodies(tally, bytes, 1, bytes.length)
    plainObjects(tally, bytes)
    // The slow decoder would take most of the time, so it runs for some inputs only.
    if (this.#random.below(16) === 0) {
      lzw(tally, bytes)
      lzw(tally, this.#source.compressed())
    }
    compareSerf(tally, bytes)
    if (!isLabelled || isOurs) this.#streams(bytes, isOurs)
  }

  #neighbour(bytes: Uint8Array): void {
    const { tally } = this
    const random = this.#random
    bytes[random.below(bytes.length)] = random.below(256)
    this.inputs += 1
    this.bytes += bytes.length
    const [plain] = BARE
    for (const { body } of this.#members.get(plain)?.open(tally, bytes) ?? [])
      if (body.length < 200) readBodies(tally, body, 0, body.length)
    readBodies(tally, bytes, Math.min(random.below(3), bytes.length), bytes.length)
    assemble(tally, bytes, [], plain)
  }

  /** Reads a stream in one piece and in several, and compares the results. */
  #streams(bytes: Uint8Array, isOurs: boolean): void {
    const { tally } = this
    const setups = isOurs ? LABELLED : BARE
    const one = setups[this.#random.below(setups.length)]
    const whole = assemble(tally, bytes, [], one)
    const kind = whole.kind === 'refused' ? `refused ${whole.reason}` : whole.kind
    this.kinds.set(kind, (this.kinds.get(kind) ?? 0) + 1)
    const cuts = Array.from({ length: 1 + this.#random.below(3) }, () => this.#random.below(bytes.length + 1))
    const cut = assemble(
      tally,
      bytes,
      cuts.sort((a, b) => a - b),
      one,
    )
    assert.equal(cut.kind, whole.kind, `cut at ${cuts}`)
    if (cut.kind === 'refused' && whole.kind === 'refused')
      assert.equal(cut.reason, whole.reason, `cut at ${cuts}`)
    compareStream(tally, bytes, whole, one.options)
  }
}
