/** User events as gossip hands them to dispatch. */
import type { UserEventFields } from '../../../src/mail/event-records.ts'
import { utf8 } from '../text.ts'

export interface Sender {
  name: string
  processNumber: number
  /** The number of the event. */
  number: number
}

/** An event of a Folkmoot member, or without a sender one of a Serf agent. */
export function userEvent(name: string, payload = '', sender?: Sender): UserEventFields {
  const { processNumber = 0, number = 0 } = sender ?? {}
  const parts = [name, payload, sender?.name ?? ''].map((text) => utf8(text))
  const [nameEnd, payloadLength, sourceLength] = parts.map(({ length }) => length)
  const payloadEnd = nameEnd + payloadLength
  return {
    bytes: Buffer.concat(parts),
    ...{ nameStart: 0, nameEnd, payloadStart: nameEnd, payloadEnd },
    ...{ sourceStart: payloadEnd, sourceEnd: payloadEnd + sourceLength, processNumber, seq: number },
  }
}
