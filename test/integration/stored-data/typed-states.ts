/** The states that 3.0.0 has written to `48d11888/objects.sql`. Never edit them. */
const PLAYER = { name: '민수', joinedAt: new Date('2026-01-01') }
const SHARED_DATE = new Date('2026-02-03T04:05:06.789Z')

/** By key. The methods of the kind `states` have assigned these to a state that began as `{}`. */
export const STATES: Record<string, object> = {
  plain: { balance: 5, history: [1.5, null, true], nested: { '': {}, list: [[]] } },
  '서울 😀': { 이름: '수요일', 문장: '"따옴표", \\ 그리고\n줄 바꿈 😀' },
  'odd text': { nul: 'a\0b', half: '😀'.slice(0, 1), 'in a \0 name': 1, noncharacter: '\ufdd0 \ufdd00000' },
  dates: { at: SHARED_DATE, list: [new Date(0), new Date(8.64e15)], text: '2026-01-01T00:00:00.000Z' },
  maps: {
    empty: new Map(),
    scores: new Map<unknown, unknown>([
      ['민수', 10n],
      [7, new Date(7)],
      [{ id: 1n }, new Map([['inner', new Set([new Date(1)])]])],
      ['constructor', undefined],
    ]),
  },
  sets: { empty: new Set(), mixed: new Set(['가', 1, 2n, null, undefined, { at: new Date(2) }]) },
  numbers: { large: -(2n ** 80n), odd: [Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY] },
  bytes: { buffer: Buffer.from([0, 30, 255]), array: new Uint8Array([3, 0]), empty: Buffer.alloc(0) },
  undefined: { missing: undefined, list: [1, undefined, null], nested: { missing: undefined } },
  paths: { 'a.b': new Date(3), a: { b: 4n }, 'c\\': { d: new Date(5) }, 'e\\.f': new Set([6]), 0: 7n },
  shared: {
    players: [PLAYER],
    current: PLAYER,
    byName: new Map([['민수', PLAYER]]),
    online: new Set([PLAYER]),
    from: SHARED_DATE,
    to: SHARED_DATE,
  },
}

/** By key. These are the results of `keep` in the kind `kept`. */
export const KEPT: Record<string, unknown> = {
  map: new Map([[1, new Date(0)]]),
  date: SHARED_DATE,
  bigint: 5n,
  text: '글',
  list: [PLAYER, PLAYER],
  문서: new Uint8Array([0, 30, 255]),
}

/** By key. The kind `auctions` has these states, and an alarm at `endsAt` that has not run. */
export const AUCTIONS = {
  overdue: { top: 700, endsAt: new Date('2026-01-01T12:00:00.123Z') },
  future: { top: 800, endsAt: new Date('2200-01-01T00:00:00.456Z') },
}
