/**
 * Finds out whether a seed that closes connections without a response speaks another protocol. A TLS
 * server does that for bytes that are not TLS, exactly as a member does for another label.
 *
 *     half a label --+-- no response: a member, which waits for the rest
 *                    +-- response ----------------------------> another protocol
 *                    '-- closed --> invalid TLS record --+----> another protocol
 *                                                        '----> closed: unknown
 *
 * The first step spares members the second, which they would log as a connection without the key.
 * A Serf agent that is too old for labels closes at the first step, and logs an error for each.
 */
import type { ResolvedAddress } from '../../mail/mail.ts'
import { MESSAGE } from '../../wire/message-types.ts'
import type { TcpStreams } from '../streams/tcp-streams.ts'

/** An HTTP server responds only to a complete line. */
const EMPTY_LINES = [13, 10, 13, 10]
/** The start of a label of 255 bytes. */
const HALF_LABEL = Uint8Array.of(MESSAGE.label, 255, ...EMPTY_LINES)
/** A TLS alert that is too long. A TLS server responds with an alert of its own. */
const INVALID_TLS_RECORD = Uint8Array.of(21, 3, 1, 0, EMPTY_LINES.length, ...EMPTY_LINES)

/** Calls `found` if the port responds in another protocol. `isWanted` is asked before the second step. */
export type PortCheck = (address: ResolvedAddress, isWanted: () => boolean, found: () => void) => void

export function portCheckOver(streams: Pick<TcpStreams, 'dial'>): PortCheck {
  return ({ ip, port }, isWanted, found) => {
    const send = (bytes: Uint8Array, onClosed?: () => void) =>
      streams.dial(ip, port, {
        kind: 'bytes',
        bytes,
        failed(_error, { isOtherProtocol, isClosed }) {
          if (isOtherProtocol) found()
          else if (isClosed && isWanted()) onClosed?.()
        },
      })
    send(HALF_LABEL, () => send(INVALID_TLS_RECORD))
  }
}
