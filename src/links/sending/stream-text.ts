/**
 * The `text()` of a stream's parts. A file or a socket cuts its bytes anywhere, so a character belongs to
 * the part in which it ends.
 *
 * If a stream never completes a character, `text()` of the part in which it begins throws. If that call
 * has already returned, the next read throws instead. A reader of binary parts therefore sees no error.
 */
import { PayloadUnreadable } from '../../errors/errors.ts'
import { decodePayload } from '../../mail/payload.ts'
import { EMPTY, type Frame } from '../frames/protocol.ts'
import type { Reply } from '../types.ts'
import { ReceivedReply, replyOf } from './request.ts'

/** A character has up to four bytes in UTF-8. */
const MAX_CUT_BYTES = 3

/** A character that continues in a later part. */
interface CutCharacter {
  /** `omitted`: a call of `text()` has left it to the later part. `broken`: no such part came. */
  state: 'pending' | 'omitted' | 'broken'
}

/** A part that begins or ends within a character. */
class CutPart extends ReceivedReply {
  /** The bytes of its first character that earlier parts have brought. */
  readonly #head: Uint8Array
  readonly #last: CutCharacter | undefined

  constructor(from: string, frame: Frame, head: Uint8Array, last: CutCharacter | undefined) {
    super(from, frame)
    this.#head = head
    this.#last = last
  }

  /** No JSON ends within a character, and a reader that only tries `json()` must not have omitted one. */
  override json<Value = unknown>(): Value {
    if (this.#last !== undefined) throw new PayloadUnreadable(`the answer of ${this.from}`, 'text in UTF-8')
    return super.json()
  }

  override text(): string {
    const { from, payload } = this
    const last = this.#last
    if (last?.state === 'broken') throw incompleteCharacter(from)
    const bytes = this.#head.length === 0 ? payload : Buffer.concat([this.#head, payload])
    const text = decodePayload({ from, payload: bytes.subarray(0, bytes.length - cutLengthOf(bytes)) })
    if (last !== undefined) last.state = 'omitted'
    return text
  }
}

/** Takes the frames of one stream in order, as the application reads them. */
export class StreamText {
  #cut: CutCharacter | undefined
  /** A copy, since the application may change or transfer a payload. */
  #cutBytes: Uint8Array = EMPTY

  /** Throws PayloadUnreadable if an earlier `text()` has omitted a character that this part does not continue. */
  partOf(from: string, frame: Frame): Reply {
    const { payload, textBytes } = frame
    if (textBytes > 0 || (payload.length > 0 && !isContinuation(payload[0]))) this.end(from)
    if (payload.length === 0) return replyOf(from, frame)
    const head = this.#cutBytes
    const bytes = head.length > 0 && payload.length < MAX_CUT_BYTES ? Buffer.concat([head, payload]) : payload
    const cutLength = cutLengthOf(bytes)
    if (head.length + cutLength === 0) return replyOf(from, frame)
    this.#cutBytes = new Uint8Array(bytes.subarray(bytes.length - cutLength))
    // Otherwise, the whole part lies within the earlier character.
    if (cutLength <= payload.length) this.#cut = cutLength > 0 ? { state: 'pending' } : undefined
    return new CutPart(from, frame, head, this.#cut)
  }

  /** Throws PayloadUnreadable if an earlier `text()` has omitted a character that is still incomplete. */
  end(from: string): void {
    if (this.#cut === undefined) return
    if (this.#cut.state === 'omitted') throw incompleteCharacter(from)
    this.#cut.state = 'broken'
    this.#cut = undefined
    this.#cutBytes = EMPTY
  }
}

function incompleteCharacter(from: string): PayloadUnreadable {
  return new PayloadUnreadable(
    `the answer of ${from}`,
    'text in UTF-8',
    'its stream has an incomplete character',
  )
}

function isContinuation(byte: number): boolean {
  return byte >> 6 === 0b10
}

/** How many bytes at the end begin a character without completing it. */
function cutLengthOf(bytes: Uint8Array): number {
  for (let length = 1; length <= Math.min(MAX_CUT_BYTES, bytes.length); length++) {
    const byte = bytes[bytes.length - length]
    if (!isContinuation(byte)) return length < characterLengthOf(byte) ? length : 0
  }
  return 0
}

/** A byte that is never valid counts as a whole character, so that the decoder rejects it. */
function characterLengthOf(firstByte: number): number {
  if (firstByte < 0xc2 || firstByte > 0xf4) return 1
  return firstByte < 0xe0 ? 2 : firstByte < 0xf0 ? 3 : 4
}
