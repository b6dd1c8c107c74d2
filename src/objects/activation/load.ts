/** Finds the state with which an object opens: in the storage, or in the memory of this process. */

import type { Closed } from '../directory/slot.ts'
import { listOf, type Reports } from '../reports.ts'
import type { Settings } from '../settings.ts'
import type { StorageBatches } from '../storage/batches.ts'
import { Row } from '../storage/row.ts'
import type { EncodedState } from '../storage-types.ts'
import { decodeStored } from '../values/encoding.ts'
import { decodeState } from '../values/kept-state.ts'
import { TrackedState } from './tracked-state.ts'

export interface LoadRequest {
  readonly settings: Settings
  readonly reports: Reports
  readonly batches: StorageBatches | undefined
  readonly slot: { readonly key: string; readonly alarm: number | undefined }
  readonly origin: Closed
  onRowFailed(error: Error): void
}

export interface Loaded {
  /** The `state` of `open`. */
  readonly state: unknown
  /** Takes the result of `open`. Returns undefined in a kind without `initial` and `storage`. */
  track(value: unknown): TrackedState | undefined
}

export async function loadState(request: LoadRequest): Promise<Loaded> {
  const { settings, reports, batches, slot, origin, onRowFailed } = request
  const { key } = slot
  const stored = batches && (await batches.load(key))
  if (stored !== undefined && origin.name === 'kept')
    reports.warn(
      'storage',
      key,
      `${listOf([key])} is stored, so its state from a holder without a storage is dropped`,
    )
  const state = stored === undefined ? stateOf(origin) : decodeRow(stored.state)
  const track = (value: unknown): TrackedState | undefined => {
    if (!settings.isTracked) return undefined
    const row =
      batches &&
      new Row(key, stored?.version, { enqueue: (one) => batches.commit(one), onFailed: onRowFailed })
    const tracked = new TrackedState(settings, row, stored === undefined ? slot.alarm : stored.alarm)
    if (stored === undefined && origin.name === 'tombstone') tracked.beginBlank(value)
    else tracked.begin(value, stored?.state)
    return tracked
  }
  return { state, track }
}

function stateOf(origin: Closed): unknown {
  if (origin.name === 'tombstone') return undefined
  return typeof origin.state === 'string' ? decodeState(origin.state) : origin.state.value
}

function decodeRow(state: EncodedState | undefined): unknown {
  return typeof state === 'string' ? decodeStored(state) : state && new Uint8Array(state)
}
