/**
 * The error of a handler in a `failure` frame: a JSON object with `message`, and optionally `name`, `code`,
 * `data` and the `frames` of its stack. An error that was read is written again unchanged, so it can
 * cross several links.
 */
import type { RemoteError } from '../../errors/links.ts'
import { jsonOf } from '../../mail/sendable.ts'
import { messageOf } from '../../util/error-text.ts'
import { printable } from '../../util/printable.ts'
import { REFUSAL_CODE } from './protocol.ts'

/** A caller reads no more of the payload. Both ends must agree on it. */
const MAX_PAYLOAD_BYTES = 16_000
/** The limit of all fields but the stack, so that the depth of a stack never decides whether `data` fits. */
const MAX_FIELDS_BYTES = 15_000
/** The limit of the name, the message, the code and each frame. */
const MAX_TEXT_CHARS = 1_000
const MAX_FRAMES = 30
const MAX_NOTE_CHARS = 400

interface Fields {
  readonly message: string
  readonly name: string | undefined
  readonly code: string | number | undefined
}

/** The payloads of errors that have lost fields on their way out of a thread. */
const originalPayloads = new WeakMap<object, string>()

/** Makes `writeError()` return the payload that was written before the error was cloned. */
export function setOriginalPayload(clone: object, payload: string): void {
  originalPayloads.set(clone, payload)
}

/** Whether an object's holder sends the caller elsewhere. That is frequent, and no failure of a handler. */
export function isObjectRefusal(error: unknown): boolean {
  return fieldOf(error, 'code') === REFUSAL_CODE
}

/** `error` is any thrown value. If its `data` cannot be sent, the message says why. */
export function writeError(error: unknown): string {
  const original = originalPayloads.get(Object(error))
  if (original !== undefined) return original
  const given = fieldOf(error, 'message')
  const message = typeof given === 'string' ? given : messageOf(error)
  const json = withData(cleanFields(message, fieldOf(error, 'name'), fieldOf(error, 'code')), error)
  // V8 formats a stack only when it is read.
  if (isObjectRefusal(error)) return json
  const frames = framesOf(fieldOf(error, 'stack'), message)
  for (; frames.length > 0; frames.pop()) {
    const payload = withField(json, 'frames', JSON.stringify(frames))
    if (Buffer.byteLength(payload) <= MAX_PAYLOAD_BYTES) return payload
  }
  return json
}

export function readError(payload: Uint8Array): RemoteError {
  try {
    const sent = JSON.parse(Buffer.from(payload.subarray(0, MAX_PAYLOAD_BYTES)).toString())
    const { message, name, code } = cleanFields(String(sent.message), sent.name, sent.code)
    const error: RemoteError = new Error(message)
    if (name !== undefined)
      Object.defineProperty(error, 'name', { value: name, configurable: true, writable: true })
    if (code !== undefined) error.code = code
    if (sent.data !== undefined) error.data = sent.data
    const frames: unknown[] = Array.isArray(sent.frames) ? sent.frames.slice(0, MAX_FRAMES) : []
    error.stack = [String(error), ...frames.map((frame) => clean(String(frame)))].join('\n')
    return error
  } catch {
    return new Error('the error cannot be read')
  }
}

/** A getter or a proxy can throw. */
function fieldOf(error: unknown, field: string): unknown {
  try {
    return Object(error)[field]
  } catch {
    return undefined
  }
}

function cleanFields(message: string, name: unknown, code: unknown): Fields {
  return {
    message: clean(message),
    name: typeof name === 'string' && name !== 'Error' ? clean(name) : undefined,
    code: typeof code === 'string' ? clean(code) : Number.isFinite(code) ? Number(code) : undefined,
  }
}

/** The text ends up in logs, so it is escaped and cut. A second call changes nothing. */
function clean(text: string, maxChars = MAX_TEXT_CHARS): string {
  const cut = printable(text.slice(0, maxChars + 1)).slice(0, maxChars)
  return cut.isWellFormed() ? cut : cut.slice(0, -1)
}

function withData(fields: Fields, error: unknown): string {
  try {
    const { data } = Object(error)
    if (data === undefined) return JSON.stringify(fields)
    const json = withField(JSON.stringify(fields), 'data', jsonOf('data', data))
    if (Buffer.byteLength(json) <= MAX_FIELDS_BYTES) return json
    return withoutData(fields, `an error can have at most ${MAX_FIELDS_BYTES} bytes`)
  } catch (cause) {
    return withoutData(fields, messageOf(cause))
  }
}

function withoutData(fields: Fields, reason: string): string {
  const note = ` (its data was not sent: ${clean(reason, MAX_NOTE_CHARS)})`
  return JSON.stringify({ ...fields, message: clean(fields.message, MAX_TEXT_CHARS - note.length) + note })
}

/** Adds a field to a JSON object that is not empty. */
function withField(json: string, field: string, valueJson: string): string {
  return `${json.slice(0, -1)},"${field}":${valueJson}}`
}

/** A stack begins with the message, in which a user's text could imitate frames. */
function framesOf(stack: unknown, message: string): string[] {
  if (typeof stack !== 'string') return []
  const messageAt = stack.indexOf(message)
  const framesAt = stack.indexOf('\n    at ', messageAt < 0 ? 0 : messageAt + message.length)
  if (framesAt < 0) return []
  const lines = stack.slice(framesAt + 1).split('\n', MAX_FRAMES)
  return lines.map((line) => clean(line))
}
