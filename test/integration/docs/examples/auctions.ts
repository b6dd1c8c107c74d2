/** The HTTP API of the example `auction`. */
import { http } from './instances.ts'

/** Resolves with the ID of the new auction. */
export async function startAuction(url: string, seconds = 3_600, item = '청자'): Promise<string> {
  return JSON.parse(await http('POST', `${url}/auctions`, JSON.stringify({ item, seconds }))).id
}

/** Starts enough auctions for every instance to hold some. */
export const startAuctions = (url: string): Promise<string[]> =>
  Promise.all(Array.from({ length: 24 }, (_, i) => startAuction(url, 3_600, `청자 ${i}`)))

/** The highest bid comes first. */
export async function amountsOf(url: string, id: string): Promise<number[]> {
  const { bids } = JSON.parse(await http('GET', `${url}/auctions/${id}`))
  return bids.map(({ amount }: { amount: number }) => amount)
}
