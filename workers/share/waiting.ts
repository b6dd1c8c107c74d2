/**
 * Stands in for the member in a process that waits for it, so that the application can start, serve
 * its metrics, drain and shut down meanwhile.
 */

import { emptyDelivery } from '../../src/cluster/events/event-queue.ts'
import { TagsTooLarge } from '../../src/errors/errors.ts'
import { serializeError } from '../../src/errors/serialize.ts'
import type { Reply } from '../../src/mail/actor.ts'
import type { Command } from '../../src/mail/commands.ts'
import { EVENT, STATUS, writeMemberRecord } from '../../src/mail/event-records.ts'
import type { EventDelivery } from '../../src/mail/mail.ts'
import { maxTagsBytes } from '../../src/options/encryption.ts'
import type { Settings } from '../../src/options/options.ts'
import { ByteBuffer } from '../../src/util/byte-buffer.ts'
import { parseIp } from '../../src/wire/address.ts'
import { LINKS_MIN_PROTOCOL } from '../../src/wire/messages/link-opener.ts'
import { encodeTags } from '../../src/wire/tags.ts'
import type { TagsSet } from './mail.ts'
import type { Tags } from './processes.ts'

const ok = (value: unknown): Reply<unknown> => ({ ok: true, value, after: 0 })

/** The reply to a command that needs no member. Undefined if the command has to wait. */
export function replyWhileWaiting(command: Command, settings: Settings): Reply<unknown> | undefined {
  switch (command.type) {
    case 'leave':
    case 'tell-tags':
      return ok({ told: 0 })
    case 'confirm-start':
    case 'sync':
    case 'keep-tags':
    case 'flush-events':
      return ok(null)
    case 'metrics':
      return ok({ counters: {}, gauges: {}, histograms: {} })
    // The old processes of a reload may be waiting for this one to finish its start-up.
    case 'wait-for-join':
      return ok('alone')
    case 'history':
      return ok([])
    case 'set-tags': {
      if (command.operator !== undefined) return undefined
      const { length } = encodeTags(command.tags, settings.protocolVersion)
      const limit = maxTagsBytes(settings)
      if (length > limit) return { ok: false, error: serializeError(new TagsTooLarge(length, limit)) }
      return ok({ own: command.tags } satisfies TagsSet)
    }
    default:
      return undefined
  }
}

/**
 * Puts the local member into the member list, without an event. It has the first row there, as in
 * gossip, so the first real member list replaces it.
 */
export function placeholderOf(
  settings: Settings,
  at: { ip: string; port: number },
  tags: Tags,
): EventDelivery {
  const { nodeName, protocolVersion } = settings
  const records = new ByteBuffer()
  writeMemberRecord(records, EVENT.memberJoin, {
    ...{ status: STATUS.alive, row: 0, instance: 0, incarnation: 0, statusTime: 0 },
    versions: Uint8Array.of(1, 5, 2, LINKS_MIN_PROTOCOL, 5, protocolVersion),
    address: parseIp(at.ip) ?? new Uint8Array(4),
    port: at.port,
    name: new TextEncoder().encode(nodeName),
    meta: encodeTags(tags, protocolVersion),
  })
  return { ...emptyDelivery(), buffers: [records.take()] }
}
