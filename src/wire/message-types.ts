/** Type bytes of memberlist's messages (`messageType`). */
export const MESSAGE = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  crc: 12,
  err: 13,
  label: 244,
} as const

/**
 * Type bytes of Serf's messages (Serf's `messageType`), which are wrapped in memberlist's user
 * messages.
 */
export const SERF = {
  leave: 0,
  join: 1,
  pushPull: 2,
  userEvent: 3,
  query: 4,
  queryResponse: 5,
  conflictResponse: 6,
  keyRequest: 7,
  keyResponse: 8,
  relay: 9,
  // Not in Serf. They are never sent to its agents, which would log a warning.
  eventQuestion: 80,
  eventAnswer: 81,
  newestEvents: 82,
} as const

/** States of members in a push/pull (`NodeStateType`). */
export const STATE = { alive: 0, suspect: 1, dead: 2, left: 3 } as const

/**
 * How a message has arrived. A `fan-out` has probably reached every member, and the sender of `news`
 * makes sure of that.
 */
export type Delivery = 'gossip' | 'fan-out' | 'news'
