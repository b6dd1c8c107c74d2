/** An alive message that needs proof is kept while pings run, and then applied again with their result. */
import { Claim, readAlive, writeAlive } from '../../wire/messages/claim.ts'
import { stampAt } from '../../wire/messages/process-stamp.ts'
import { Writer } from '../../wire/msgpack/writer.ts'

/** What pings have proved: the current owner of the name is silent, or the claimed member responds. */
export type Proof = 'none' | 'owner-silent' | 'answers'

/** Applies an alive message again, with the result of the pings. */
export type Retry = (claim: Claim, proof: Proof) => void

/** A ping over TCP takes two round trips, one over UDP takes one. */
export const TCP_PING_ROUND_TRIPS = 2
/** Beyond this, a message waits or is dropped. A dropped one will arrive again. */
export const MAX_CONCURRENT_PINGS = 32
/** The minimum time between two identical pings. */
export const PING_INTERVAL_MS = 1_000
export const MAX_THROTTLED_PINGS = 4_096

const writer = new Writer()

/** Copies the claim as an alive message, because its packet is gone by the time of the retry. */
export function copyAlive(claim: Claim, port: number): Uint8Array {
  const { bytes } = claim
  writeAlive(writer.reset(), {
    incarnation: claim.incarnation,
    name: bytes.subarray(claim.nodeStart, claim.nodeEnd),
    address: bytes.subarray(claim.addressStart, claim.addressEnd),
    port,
    meta: bytes.subarray(claim.metaStart, claim.metaEnd),
    versions: bytes.subarray(claim.versionsStart, claim.versionsEnd),
    stamp: stampAt(bytes, claim.stampAt),
  })
  return writer.copy()
}

export function applyAgain(message: Uint8Array, proof: Proof, retry: Retry): void {
  const claim = claimIn(message)
  if (claim !== undefined) retry(claim, proof)
}

export function claimIn(message: Uint8Array): Claim | undefined {
  const claim = new Claim()
  return readAlive(claim, message, 1, message.length) ? claim : undefined
}
