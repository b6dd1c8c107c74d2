/** Converts between the crash memory, whose layout can change, and the stable `MemberState`. */

import { CrashMemory, newCrashMemory } from '../../src/gossip/crash-memory.ts'
import type { Self } from '../../src/mail/mail.ts'
import { decodeTags, encodeTags, MIN_TAGS_PROTOCOL } from '../../src/wire/tags.ts'
import type { MemberState } from './handshake.ts'
import type { Replica } from './mail.ts'

/** A crash memory that starts with a copy of `bytes`. `buffer` shows its later content. */
export function crashMemoryOf(bytes: Uint8Array): { memory: CrashMemory; buffer: Uint8Array } {
  const shared = newCrashMemory()
  const buffer = new Uint8Array(shared)
  buffer.set(bytes)
  return { memory: new CrashMemory(shared), buffer }
}

export function memberStateOf(replica: Replica, self: Self, seeds: string[]): MemberState {
  const { meta, keys, keysOption, verify, ...clocks } = crashMemoryOf(replica.memory).memory.recall()
  return {
    ...clocks,
    self,
    tags: { ...decodeTags(meta ?? new Uint8Array(0)) },
    overrides: replica.overrides,
    ...(keys !== undefined && { keys: keys.map((key) => [...key]) }),
    ...(keysOption !== undefined && { keysOption: [...keysOption] }),
    ...(verify !== undefined && { verify }),
    seeds,
    processes: replica.processes,
  }
}

export function replicaOf(state: MemberState): Replica {
  const { memory, buffer } = crashMemoryOf(new Uint8Array(0))
  memory.saveNumbers(state.incarnation, state.memberTime, state.eventTime, state.queryTime)
  memory.saveTags(encodeTags(state.tags, MIN_TAGS_PROTOCOL))
  const keys = state.keys?.map((key) => Uint8Array.from(key))
  if (keys !== undefined) memory.saveKeys(keys, state.keysOption && Uint8Array.from(state.keysOption))
  if (state.verify !== undefined) memory.saveVerification(state.verify)
  return { memory: buffer.slice(), overrides: state.overrides, processes: state.processes }
}
