/** What 4.0.0 has added to the kinds of `outlined-states.ts` when it wrote `82ce40d4/objects.sql`. Never edit it. */

/** The IDs of `WALLET_STEPS`, which the rows record. */
export const WALLET_IDS = ['cents', '덤 "😀"'] as const

/** By key, in the kind `states`. PostgreSQL compresses both its JSON and its annotations. */
export const LARGE_STATES: Record<string, object> = {
  large: { entries: Array.from({ length: 200 }, (_, i) => ({ 내용: `항목 ${i}`, at: new Date(i) })) },
}
