/** Handlers that throw, for the main thread and for threads of their own. The payload selects the error. */
import type { HandledMessage } from 'folkmoot'

export const DATA = { minimum: 6, reason: '너무 낮음', bids: [1, null] }

class TooLow extends Error {
  override readonly name = 'TooLow'
  readonly code = 409
  readonly data: unknown

  constructor(data: unknown, message = 'the bid is too low') {
    super(message)
    this.data = data
  }
}

function priceOfTopBid(auction: object): unknown {
  return Reflect.get(auction, 'top').amount
}

export function placeBid({ payload }: Pick<HandledMessage, 'payload'>): unknown {
  const kind = Buffer.from(payload).toString()
  if (kind === 'bug') return priceOfTopBid({})
  if (kind === 'refusal') throw new TooLow(DATA)
  if (kind === 'function') throw new TooLow({ retry: () => undefined })
  if (kind === 'long') throw new TooLow('x'.repeat(8_000), '한\n'.repeat(5_000))
  throw new TooLow('x'.repeat(Number(kind)))
}
