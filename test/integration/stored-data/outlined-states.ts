/** The kinds with which 3.1.0 has written `7dbdd487/objects.sql`, beside the values of `typed-states.ts`. Never edit them. */

/** By key. They need placeholders, or look like one. The kind `states` has them too. */
export const ODD_TEXTS: Record<string, object> = {
  '반쪽 😀': {
    halves: ['😀'.slice(0, 1), '😀'.slice(1), '가\0나'],
    byName: new Map([['\0', new Date(9)]]),
    'a date in a \0 name \ud83d': new Date(10),
  },
  lookalikes: {
    literal: '[folkmoot:u0000]',
    escaped: '[folkmoot:u005b]folkmoot:u',
    backslash: '\\u0000\\\0',
  },
}

export interface Account {
  이름: string
  perks: { coupon?: string; [later: string]: unknown }
  [setting: string]: unknown
}

const ACCOUNT: Account = { 이름: '', perks: { coupon: '환영' } }
const SETTINGS = Object.fromEntries(Array.from({ length: 60 }, (_, i) => [`설정 ${i}`, { level: i }]))

/** The `initial` of each kind. The outline of the wide one is stored compressed. */
export const ACCOUNTS: Record<'narrow' | 'wide', Account> = {
  narrow: ACCOUNT,
  wide: { ...ACCOUNT, ...SETTINGS },
}

/** The key `민수` of those kinds is the result of this method. */
export function redeem(account: Account): void {
  account.이름 = '민수'
  delete account.perks.coupon
}

const OPENED_AT = new Date('2026-03-01')
/** Each key of the kinds of wallets began with this state. */
export const EUROS = {
  euros: 7,
  note: '용돈\0',
  openedAt: OPENED_AT,
  entries: new Map([['첫째', OPENED_AT]]),
}

/**
 * The key `passed N` has passed the first N of these, which had no IDs. `wide-wallets` also has the properties
 * of `ACCOUNTS.wide`, and `kept-wallets` has `open` and `keep`.
 */
export const WALLET_STEPS = [
  {
    from: { euros: 0 },
    to: ({ euros, ...rest }: { euros: number }) => ({ ...rest, cents: euros * 100 }),
  },
  {
    from: { cents: 0 },
    to: ({ cents, ...rest }: { cents: number }) => ({ ...rest, cents: cents + 1 }),
  },
] as const
