/** Finds the state with which an object opens: in the storage, or in the memory of this process. */
import type { Closed } from '../directory/slot.ts'
import { listOf, type Reports } from '../reports.ts'
import type { Settings } from '../settings.ts'
import type { StorageBatches } from '../storage/batches.ts'
import { Row } from '../storage/row.ts'
import type { EncodedState } from '../storage-types.ts'
import { openKept } from '../values/kept-state.ts'
import type { Notes } from '../values/notes.ts'
import type { OpenedState, Shape } from '../values/shape.ts'
import { TrackedState } from './tracked-state.ts'

/** What all objects of a kind share. */
export interface LoadHost {
  readonly settings: Settings
  readonly reports: Reports
  readonly batches: StorageBatches | undefined
  /** Whether the alarm of a key has failed in this process, and waits for the next attempt. */
  awaitsAlarmRetry(key: string): boolean
}

export interface LoadRequest {
  readonly host: LoadHost
  readonly slot: { readonly key: string; readonly alarm: number | undefined }
  readonly origin: Closed
  onRowFailed(error: Error): void
}

export interface Loaded {
  /** The `state` of `open`. In a kind with `initial`, it is the object. */
  readonly state: unknown
  readonly notes: Notes
  /** Takes the object. Returns undefined in a kind that is not tracked. */
  track(value: unknown): TrackedState | undefined
}

export async function loadState({ host, slot, origin, onRowFailed }: LoadRequest): Promise<Loaded> {
  const { settings, reports, batches } = host
  const { key } = slot
  const stored = batches && (await batches.load(key))
  if (stored !== undefined && origin.name === 'kept')
    reports.warn(
      'storage',
      key,
      `${listOf([key])} is stored, so its state from a holder without a storage is dropped`,
    )
  const { state, notes, isMigrated } =
    stored === undefined ? openClosed(origin, settings.shape) : openRow(stored.state, settings.shape)
  const track = (value: unknown): TrackedState | undefined => {
    if (!settings.isTracked) return undefined
    const row = batches && createRow(batches, key, stored?.version, onRowFailed)
    const tracked = new TrackedState(host, row, stored === undefined ? slot.alarm : stored.alarm, notes)
    if (stored === undefined && origin.name === 'tombstone') tracked.beginBlank(value)
    else
      tracked.begin(value, {
        key,
        stored: stored?.state,
        isMigrated,
        awaitsRetry: host.awaitsAlarmRetry(key),
      })
    return tracked
  }
  return { state, notes, track }
}

/** A closure within `loadState()` would keep the loaded text for as long as the object is open. */
function createRow(
  batches: StorageBatches,
  key: string,
  version: string | undefined,
  onFailed: (error: Error) => void,
): Row {
  return new Row(key, version, { enqueue: (row) => batches.commit(row), onFailed })
}

function openClosed(origin: Closed, shape: Shape): OpenedState {
  if (origin.name === 'tombstone') return shape.openBlank()
  return typeof origin.state === 'string'
    ? openKept(origin.state, shape)
    : shape.openCurrent(origin.state.value)
}

function openRow(state: EncodedState | undefined, shape: Shape): OpenedState {
  if (state === undefined || state === '') return shape.openBlank()
  return typeof state === 'string' ? shape.openEncoded(state, true) : shape.openRaw(new Uint8Array(state))
}
