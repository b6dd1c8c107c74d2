/**
 * Finds a part of a buffer that is kept or sent without a copy. The next packet or message overwrites
 * such a view, or it holds on to all of the buffer. Like `leftovers.ts`, it needs the test build to see private fields.
 */
import assert from 'node:assert/strict'
import { ByteArena } from '../../../src/util/bytes.ts'
import { fieldsOf } from './leftovers.ts'

/** A class, `Class.field`, or `type.field` of a mail. Each key is a reason. */
const HOLDERS_OF_VIEWS: Record<string, string[]> = {
  'A reader, which still points at its last message': [
    'Claim.bytes',
    'QueryCursor.bytes',
    'RelayCursor.bytes',
    'ResponseCursor.bytes',
    'UserEventCursor.bytes',
  ],
  'The filled part of a buffer that its sender gives away': [
    'events.bytes',
    'messages.bytes',
    'peers.bytes',
    'piggyback.bytes',
    'query-responses.bytes',
    'send.bytes',
  ],
  'The frame of a call in flight, which may be a part of the pool of small buffers': [
    'Call.frame',
    'Job.frame',
    'Outgoing.frame',
    'Request.call',
    'Request.frame',
    'Request.headers',
  ],
  'The simulator around a facade': ['SimulatedActors', 'SimulatedLinkStreams', 'SimulatedMainThread'],
  'The parts of a buffer that is kept as a whole': [
    'CrashMemory',
    'Delivery.#events',
    'Piggyback.#broadcasts',
    'SnapshotGate.#held',
  ],
}
const MAY_HOLD_VIEWS: ReadonlySet<string> = new Set(Object.values(HOLDERS_OF_VIEWS).flat())

/** The copies of an arena are parts of its blocks, and it forgets a full block. */
const arenaBlocks = new WeakSet<ArrayBufferLike>()
const { keep } = ByteArena.prototype
ByteArena.prototype.keep = function (...args) {
  const copy = keep.apply(this, args)
  arenaBlocks.add(copy.buffer)
  return copy
}

/** What an object holds, each with the name of its field. A container passes on the name of its own `holder`. */
function contentsOf(object: object, holder: string, type = object.constructor?.name): [string, unknown][] {
  if (Array.isArray(object) || object instanceof Map || object instanceof Set)
    return Array.from(object.values(), (item) => [holder, item])
  if (MAY_HOLD_VIEWS.has(type)) return []
  const isContainer = type === undefined || type === 'Object' || type === 'Fifo'
  return fieldsOf(object).map(([field, item]) => [isContainer ? holder : `${type}.${field}`, item])
}

/** `name` is that of an actor or a class, or the type of a mail. */
export function holdersOfViews(root: object, name: string): string[] {
  const holders = new Set<string>()
  const seen = new Set([root])
  const pending = contentsOf(root, name, name)
  for (const [holder, value] of pending) {
    if (typeof value !== 'object' || value === null || seen.has(value) || MAY_HOLD_VIEWS.has(holder)) continue
    seen.add(value)
    if (!ArrayBuffer.isView(value)) for (const entry of contentsOf(value, holder)) pending.push(entry)
    else if (value.byteLength < value.buffer.byteLength && !arenaBlocks.has(value.buffer)) holders.add(holder)
  }
  return [...holders]
}

export function assertNoViews(root: object, name: string): void {
  for (const holder of holdersOfViews(root, name))
    assert.fail(`${holder} has a part of a buffer. Copy it, or list it in test/support/actors/kept-views.ts`)
}

/** Returns the mail. */
export function withoutViews<Mail extends { readonly type: string }>(mail: Mail): Mail {
  assertNoViews(mail, mail.type)
  return mail
}
