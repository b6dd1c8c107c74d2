/** A transfer between two wallets. See the guide "Recipes for objects". */
import { randomUUID } from 'node:crypto'
import { objects } from 'folkmoot/objects'

/** @typedef {{ from: string, to: string, cents: number }} Order */
/** @typedef {{ isBooked: boolean, expiresAt: number }} Booking */
/** @typedef {Order & { status: 'pending' | 'done' | 'refused', bookingId: string, startedAt: number }} Transfer */

const RETENTION_MS = 24 * 60 * 60 * 1_000

/** @param {unknown} name */
const isWallet = (name) => typeof name === 'string' && /^[\p{L}\p{N}_-]{1,60}$/u.test(name)

/**
 * @param {import('folkmoot').Cluster} cluster
 * @param {import('folkmoot/objects').ObjectStorage} storage
 */
export function bank(cluster, storage) {
  const wallets = objects(cluster, 'wallets', {
    storage,
    initial: { cents: 0, bookings: /** @type {Map<string, Booking>} */ (new Map()) },
    methods: {
      balance: (wallet) => wallet.cents,
      /**
       * Adds `cents`, unless the balance would be negative. A repeated ID only gets its first result again.
       *
       * @param {string} id
       * @param {number} cents
       * @param {number} expiresAt Until then, the wallet keeps the ID.
       */
      book(wallet, id, cents, expiresAt) {
        const known = wallet.bookings.get(id)
        if (known !== undefined) return known.isBooked
        const now = Date.now()
        if (expiresAt <= now) throw new Error(`booking ${id} has expired, and may have been made already`)
        for (const [oldId, old] of wallet.bookings) if (old.expiresAt <= now) wallet.bookings.delete(oldId)

        const isBooked = wallet.cents + cents >= 0
        if (isBooked) wallet.cents += cents
        wallet.bookings.set(id, { isBooked, expiresAt })
        return isBooked
      },
    },
    idempotent: ['balance', 'book'],
  })

  const transfers = objects(cluster, 'transfers', {
    storage,
    initial: /** @type {{ transfer?: Transfer }} */ ({}),
    methods: {
      /** @param {Order} order */
      start(state, order) {
        const { from, to, cents } = order
        // Nothing may refuse the credit after the debit, so check everything here.
        if (!isWallet(from) || !isWallet(to) || !Number.isSafeInteger(cents) || cents <= 0)
          throw Object.assign(new Error('the order is invalid'), { code: 'INVALID' })
        state.transfer ??= {
          from,
          to,
          cents,
          status: 'pending',
          bookingId: randomUUID(),
          startedAt: Date.now(),
        }
      },
      status: ({ transfer }) => transfer?.status,
    },
    idempotent: ['start', 'status'],
    alarmAt: ({ transfer }) =>
      transfer && transfer.startedAt + (transfer.status === 'pending' ? 0 : RETENTION_MS),
    async alarm({ transfer }) {
      if (transfer?.status !== 'pending') return this.forget()
      const { from, to, cents, bookingId, startedAt } = transfer
      const expiresAt = startedAt + RETENTION_MS
      const isCovered = await wallets.get(from).book(`${bookingId} out`, -cents, expiresAt)
      if (isCovered) await wallets.get(to).book(`${bookingId} in`, cents, expiresAt)
      transfer.status = isCovered ? 'done' : 'refused'
    },
  })

  /**
   * @param {string} id The client chooses it, and repeats it after any failure.
   * @param {Order} order
   */
  async function transfer(id, order) {
    await transfers.get(id).start(order)
    for await (const status of transfers.watch(id, { signal: AbortSignal.timeout(15_000) }).status())
      if (status !== 'pending') return status
    return 'pending'
  }

  return { wallets, transfer }
}
