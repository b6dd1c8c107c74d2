import { addPeerNumbers, type PeerUpdate } from '../../../src/mail/message-batches.ts'
import type { ByteBuffer } from '../../../src/util/byte-buffer.ts'

/** Adds an update for the detector, as gossip does from its member table. */
export function addPeerUpdate(byteBuffer: ByteBuffer, update: PeerUpdate): void {
  const { address, name } = update
  const at = addPeerNumbers(byteBuffer, update, address.length, name.length)
  byteBuffer.bytes.set(address, at)
  byteBuffer.bytes.set(name, at + address.length)
}
