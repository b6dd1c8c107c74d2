/** What a process accepts from the host process. `replies.ts` has the replies to commands. */
import { OPTION_HASH_BYTES } from '../../../src/gossip/crash-memory.ts'
import type { QueryAnswer } from '../../../src/mail/commands.ts'
import type { Self } from '../../../src/mail/mail.ts'
import type { MemberRestart, Notice, NoticeAddress } from '../../../src/mail/notices.ts'
import { MAX_KEYS } from '../../../src/wire/framing/keyring.ts'
import { encodeTags, MAX_TAGS_BYTES, MIN_TAGS_PROTOCOL } from '../../../src/wire/tags.ts'
import type { FrameLimits } from '../frames.ts'
import type { HelloResponse, MemberState } from '../handshake.ts'
import { CLOCKS_BYTES, type ForAttached, type Replica, type ToAttached } from '../mail.ts'
import { areClocks, countRecords, hasValidRuns, isCrashMemory } from './packed.ts'
import { refusal, seedOutcomes } from './replies.ts'
import {
  anything,
  bytes,
  count,
  dictionary,
  flag,
  float,
  integer,
  list,
  nullable,
  object,
  oneOf,
  optional,
  text,
  uint32,
  union,
  where,
} from './shapes.ts'
import {
  hasKeyLength,
  ip,
  MAX_MEMBERS,
  MAX_SEEDS,
  message,
  name,
  port,
  summary,
  tags,
  wireNumber,
} from './values.ts'

/** A delivery can hold the records of a very large cluster. */
export const TO_ATTACHED_LIMITS: FrameLimits = { mailBytes: 256 * 2 ** 20, jsonBytes: 8 * 2 ** 20 }
/** For processes, senders of links, notices, buffers and addresses, which all have lower limits. */
const MAX_ITEMS = 65_536
const MAX_RUN_NUMBERS = 3 * MAX_MEMBERS
/** A greeting lists all processes. */
const MAX_GREETING_BYTES = 8 + 4 * MAX_ITEMS
const MAX_SECRET_BYTES = 32
const MAX_REASON_CHARS = 16_384

const data = bytes(TO_ATTACHED_LIMITS.mailBytes)
const names = list(name, MAX_MEMBERS)
const ids = list(uint32, MAX_ITEMS)
const processes = integer(0, MAX_ITEMS)
const overrides = dictionary(name, nullable(name), MAX_ITEMS)
const actor = oneOf('detector', 'gossip', 'dispatch')
const connection = oneOf('joining', 'joined', 'isolated')
const address = object<NoticeAddress>({ ip: name, port: wireNumber })
const reason = text(MAX_REASON_CHARS)
const protocol = optional(count)

const self = object<Self>({
  name,
  ip,
  port,
  bindPort: port,
  otherIp: optional(ip),
  bindIp: optional(ip),
  boundIps: optional(list(name, MAX_ITEMS)),
  shareId: optional(integer(1, 2 ** 32 - 1)),
})

const replica = object<Replica>({ memory: where(data, isCrashMemory), overrides, processes })

const notice = union<Notice>('type', {
  restarted: { actor, error: anything },
  'name-conflict': { about: oneOf('self', 'member'), name, existing: address, other: address },
  'member-restart': {
    name,
    ip: name,
    port: wireNumber,
    incarnation: count,
    process: optional(uint32),
    previous: object<MemberRestart['previous']>({ ip: name, port: wireNumber, incarnation: count }),
  },
  'member-refused': { name, ip: name, port: wireNumber, reason: message },
  'join-refused': { reason: refusal, detail: message, outcomes: seedOutcomes },
  'disk-error': { file: oneOf('snapshot'), path: name, code: name, message },
  'conflict-lost': { name, address: name, port: wireNumber, votes: count, votesForUs: count },
  'conflict-unresolved': { name, address: name, port: wireNumber },
  connection: { connection, previous: connection },
})

const toFacade = union<ForAttached>('type', {
  events: {
    seq: count,
    through: count,
    buffers: list(data, MAX_ITEMS),
    runs: list(count, MAX_RUN_NUMBERS),
    told: oneOf('all', 'some'),
    lagged: wireNumber,
    folded: count,
    notices: list(notice, MAX_ITEMS),
    hasUncountedLoss: optional(flag),
    earlier: optional(summary),
  },
  mirror: {
    seq: count,
    through: count,
    bytes: where(data, (records) => countRecords(records) !== undefined),
  },
  'query-answers': {
    query: count,
    answers: list(object<QueryAnswer>({ from: name, payload: data }), MAX_ITEMS),
    acks: list(name, MAX_ITEMS),
  },
  'query-ended': { query: count, silent: names, how: oneOf('answered', 'gone', 'deadline') },
  'link-accepted': {
    stream: count,
    source: message,
    sender: uint32,
    secret: optional(where(bytes(MAX_SECRET_BYTES), ({ length }) => length === MAX_SECRET_BYTES)),
    greeting: bytes(MAX_GREETING_BYTES),
    key: optional(name),
  },
  'link-data': { stream: count, bytes: data },
  'link-closed': { stream: count },
  'link-processes': { processes: ids, senders: optional(ids) },
  'link-retire': { stream: count },
  'link-expired': { stream: count },
  'link-keys': { keys: list(name, MAX_KEYS) },
  'main-thread': { state: oneOf('stalled', 'recovered'), stalledFor: float },
  log: {
    actor,
    level: oneOf('debug', 'info', 'warn', 'error'),
    message,
    problem: optional(oneOf('unusable', 'unanswered', 'failed')),
  },
})

/** Only the sender of a command can check its reply. */
export type FromHost =
  | Exclude<ToAttached, { type: 'reply' }>
  | { type: 'reply'; commandId: number; reply: unknown }

export const isFromHost = union<FromHost>('type', {
  begin: { self, replica },
  mail: {
    mail: where(toFacade, (mail) => mail.type !== 'events' || hasValidRuns(mail)),
    clocks: where(bytes(CLOCKS_BYTES), areClocks),
  },
  reply: { commandId: count, reply: anything },
  replica: { replica },
  beat: {},
  prepare: {},
  dismiss: {},
  closed: { replica, successor: oneOf('you', 'other', 'none') },
})

const member = object<MemberState>({
  self,
  incarnation: uint32,
  memberTime: count,
  eventTime: count,
  queryTime: count,
  tags: where(tags, (all) => encodeTags(all, MIN_TAGS_PROTOCOL).length <= MAX_TAGS_BYTES),
  overrides,
  keys: optional(list(where(list(integer(0, 255), MAX_SECRET_BYTES), hasKeyLength), MAX_KEYS)),
  keysOption: optional(list(integer(0, 255), OPTION_HASH_BYTES)),
  verify: optional(object({ verifyIncoming: flag, verifyOutgoing: flag })),
  seeds: list(name, MAX_SEEDS),
  processes,
})

export const isHelloResponse = union<HelloResponse, 'state'>('state', {
  welcome: { protocol },
  later: { protocol },
  refused: { protocol, reason },
  wait: { protocol, reason, self },
  vacant: { protocol, member },
})
