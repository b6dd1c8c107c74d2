/**
 * A member's files: snapshot, keyring and tags. They are read at startup, and later changes are
 * routed to their writers. Does nothing unless the options name a file.
 */

import type { KeptFile } from '../../errors/errors.ts'
import { FileUnreadable, FileUnwritable, TagsTooLarge } from '../../errors/errors.ts'
import { serializeError } from '../../errors/serialize.ts'
import { firstWake, type Reply, type TimedComponent } from '../../mail/actor.ts'
import type { DispatchCommand, RestoredState } from '../../mail/commands.ts'
import type { ToDispatch } from '../../mail/mail.ts'
import type { PersistedOptions, Settings } from '../../options/options.ts'
import { withStartingTag } from '../../options/reserved-tags.ts'
import { isEqual } from '../../util/bytes.ts'
import { showWarning } from '../../util/log-limiter.ts'
import { encodeTags, MAX_TAGS_BYTES } from '../../wire/tags.ts'
import type { DispatchContext } from '../context.ts'
import type { Facades } from '../delivery/facades.ts'
import { type FileRequests, readIfThere } from './file-requests.ts'
import type { LocalKeyring } from './keyring.ts'
import { KEYRING_MODE, readKeyring, writeKeyring } from './keyring.ts'
import { reconcile } from './option-fingerprint.ts'
import { Snapshot } from './snapshot.ts'
import { SnapshotGate } from './snapshot-gate.ts'
import { changeableTags, readTags, TAGS_MODE, tagDifferences, writeTags } from './tags-file.ts'

type Mail<Type extends ToDispatch['type']> = Extract<ToDispatch, { type: Type }>
/** Commands whose reply waits for a file to be read or written. */
export type FileCommand = Extract<DispatchCommand, { type: 'restore' | 'sync' | 'keep-tags' | 'encrypt' }>

const FILE_COMMANDS: ReadonlySet<string> = new Set<FileCommand['type']>([
  'restore',
  'sync',
  'keep-tags',
  'encrypt',
])

export function isFileCommand(command: DispatchCommand): command is FileCommand {
  return FILE_COMMANDS.has(command.type)
}

const DONE: Reply<null> = { ok: true, value: null, after: 0 }

export class MemberFiles implements TimedComponent {
  readonly #context: DispatchContext
  readonly #files: FileRequests
  readonly #keyring: LocalKeyring
  /** Undefined without the option `snapshotPath`. */
  readonly #snapshot: Snapshot | undefined
  readonly #snapshotGate: SnapshotGate
  readonly #timed: readonly TimedComponent[]
  /** All tags of this node. With protocol 2, other members see only the tag `role`. */
  tags: Readonly<Record<string, string>>

  constructor(context: DispatchContext, files: FileRequests, keyring: LocalKeyring, facades: Facades) {
    const { settings, clock, counters } = context
    this.#context = context
    this.#files = files
    this.#keyring = keyring
    this.#snapshotGate = new SnapshotGate(clock, counters, ({ bytes, through }) =>
      facades.add(bytes, through),
    )
    this.#snapshot = settings.snapshotPath === '' ? undefined : this.#openSnapshot(facades)
    this.#timed = this.#snapshot === undefined ? [this.#snapshotGate] : [this.#snapshotGate, this.#snapshot]
    this.tags = settings.tags
  }

  #openSnapshot(facades: Facades): Snapshot {
    const { settings, environment, clock, counters } = this.#context
    const { snapshotPath: path, rejoinAfterLeave } = settings
    return new Snapshot(path, rejoinAfterLeave ? 'keep' : 'forget', {
      files: this.#files,
      clock,
      counters,
      onWritten: (line) => this.#snapshotGate.onWritten(line),
      onError: ({ code, message }) => {
        environment.log('warn', `cannot read or write the snapshot: ${message}`)
        facades.notice({ type: 'disk-error', file: 'snapshot', path, code, message })
      },
    })
  }

  get wakeAt(): number {
    return firstWake(this.#timed)
  }

  wake(): void {
    for (const component of this.#timed) component.wake()
  }

  /**
   * Adds events to the snapshot. Returns the line that must be written before they are delivered,
   * or 0.
   */
  addEvents({ bytes }: Mail<'events'>): number {
    return this.#snapshot?.addEvents(bytes) ?? 0
  }

  /** Forwards events to the application once this snapshot line is written. */
  passOn(events: Mail<'events'>, line: number): void {
    this.#snapshotGate.add(events, line)
  }

  onClock({ memberTime, ignoredBefore = 0 }: Mail<'clock'>): void {
    this.#snapshot?.setMemberTime(memberTime)
    this.#snapshot?.ignoreBefore(ignoredBefore)
  }

  onLeave(): void {
    this.#snapshot?.leave()
  }

  run(id: number, command: FileCommand): void {
    const { environment } = this.#context
    switch (command.type) {
      case 'restore':
        return this.#restore((reply) => environment.reply<'restore'>(id, reply))
      case 'keep-tags':
        return this.#keepTags(command.tags, (reply) => environment.reply<'keep-tags'>(id, reply))
      case 'encrypt':
        return this.#encrypt(command, (reply) => environment.reply<'encrypt'>(id, reply))
      case 'sync': {
        const done = () => environment.reply<'sync'>(id, DONE)
        return this.#snapshot === undefined ? done() : this.#snapshot.sync(done)
      }
    }
  }

  #restore(reply: (answer: Reply<RestoredState>) => void): void {
    readFiles(this.#context.settings, this.#files, this.#snapshot, (answer) => {
      if (!answer.ok) return reply(answer)
      const { keys, restored } = answer.value
      const finish = (error?: Error) => reply(error ? failed(error) : { ok: true, value: restored, after: 0 })
      this.#restoreTags(restored, (error) => (error ? finish(error) : this.#restoreKeys(keys, finish)))
    })
  }

  /** The options as the application has passed them. */
  get #options(): PersistedOptions {
    const { settings } = this.#context
    return settings.optionsAtStart ?? settings
  }

  /** Removes the tags of the file from `restored` if the option is newer. */
  #restoreTags(restored: RestoredState, done: (error?: Error) => void): void {
    const { settings, environment } = this.#context
    const { tagsFile: path, fixedTags } = settings
    if (path === '') return done()
    const option = changeableTags(this.#options.tags, fixedTags)
    const stored = restored.tags && changeableTags(restored.tags, fixedTags)
    const contents = { option: writeTags(option), stored: stored && writeTags(stored) }
    reconcile(this.#files, { file: 'tags', path, mode: TAGS_MODE, ...contents, canWin: true }, (newer) => {
      if (newer instanceof Error) return done(newer)
      const differences = tagDifferences(stored ?? option, option)
      if (newer === 'option') {
        delete restored.tags
        environment.log('info', `the option tags has changed, and replaces the tags of ${path}`)
      } else if (newer === 'unknown' && differences !== '' && Object.keys(option).length > 0) {
        const where = `this member announces the tags of ${path}, not those of the option tags`
        showWarning(environment, `${where}: ${differences}. setTags() changes them`)
      }
      this.tags = restored.tags ?? this.tags
      done()
    })
  }

  /** Calls `done` once the detector and gossip have the keys, since the sockets are bound next. */
  #restoreKeys(stored: Uint8Array[] | undefined, done: (error?: Error) => void): void {
    const { settings, environment } = this.#context
    const { keyringFile: path } = settings
    if (path === '') return done()
    if (stored === undefined && settings.encryptionKeys.length === 0)
      return done(
        new FileUnreadable(
          'keyring',
          path,
          'it does not exist, and neither encryptionKeys nor FOLKMOOT_KEY has a first key',
        ),
      )
    const { encryptionKeys: option } = this.#options
    const contents = { option: writeKeyring(option), stored: stored && writeKeyring(stored) }
    const canWin = option.length > 0
    reconcile(this.#files, { file: 'keyring', path, mode: KEYRING_MODE, ...contents, canWin }, (newer) => {
      if (newer instanceof Error) return done(newer)
      if (newer === 'option') {
        environment.log('info', `the keys of the options have changed, and replace those of ${path}`)
        return this.#keyring.begin(option, done)
      }
      if (stored === undefined)
        return this.#keyring.createFile((result) =>
          done(result.ok ? undefined : new FileUnwritable('keyring', path, result.message)),
        )
      if (canWin && !isEqual(writeKeyring(stored), contents.option)) {
        const text = `this member uses the keys of ${path}, not those of encryptionKeys or FOLKMOOT_KEY`
        if (newer === 'file') environment.log('info', text)
        else
          showWarning(
            environment,
            `${text}. If the keys of the file are outdated or have leaked, delete it and restart`,
          )
      }
      this.#keyring.begin(stored, done)
    })
  }

  #encrypt(
    { type: _, ...change }: FileCommand & { type: 'encrypt' },
    reply: (answer: Reply<null>) => void,
  ): void {
    const { keyringFile } = this.#context.settings
    this.#keyring.change(change, (result) => {
      reply(result.ok ? DONE : failed(new FileUnwritable('keyring', keyringFile, result.message)))
    })
  }

  /** Tags that are too large for other members are not saved. */
  #keepTags(tags: Record<string, string>, reply: (answer: Reply<null>) => void): void {
    const { tagsFile, protocolVersion } = this.#context.settings
    const done = () => {
      this.tags = tags
      reply(DONE)
    }
    if (tagsFile === '') return done()
    const { length } = encodeTags(tags, protocolVersion)
    if (length > MAX_TAGS_BYTES) return reply(failed(new TagsTooLarge(length, MAX_TAGS_BYTES)))
    this.#files.replace(tagsFile, writeTags(tags), TAGS_MODE, (outcome) => {
      if (outcome.ok) done()
      else reply(failed(new FileUnwritable('tags', tagsFile, outcome.message)))
    })
  }
}

function failed(error: Error): Reply<never> {
  return { ok: false, error: serializeError(error) }
}

/** The content of the files. `keys` is undefined if no keyring file is configured or exists. */
interface RestoredFiles {
  restored: RestoredState
  keys: Uint8Array[] | undefined
}

/**
 * Reads the files in sequence before any socket is bound, so that keys and Lamport times apply to
 * the first packet. A missing file is not an error if the options supply its content. A malformed
 * file is left untouched, and the member does not start.
 */
function readFiles(
  settings: Settings,
  files: FileRequests,
  snapshot: Snapshot | undefined,
  reply: (answer: Reply<RestoredFiles>) => void,
): void {
  const found: RestoredFiles = {
    restored: { memberTime: 0, eventTime: 0, queryTime: 0, members: [] },
    keys: undefined,
  }
  const reject = (file: KeptFile, path: string, reason: string) =>
    reply(failed(new FileUnreadable(file, path, reason)))

  const readTheTags = () => {
    const path = settings.tagsFile
    readIfThere(files, path, (outcome) => {
      if (!outcome.ok) return reject('tags', path, outcome.message)
      const tags = outcome.bytes && readTags(outcome.bytes, settings.protocolVersion, settings.fixedTags)
      if (typeof tags === 'string') return reject('tags', path, tags)
      const announced = settings.ready ? tags : tags && withStartingTag(tags)
      if (announced !== undefined && encodeTags(announced, settings.protocolVersion).length > MAX_TAGS_BYTES)
        return reject('tags', path, 'they leave no room for the tag starting')
      if (announced !== undefined) found.restored.tags = announced
      readTheKeys()
    })
  }
  const readTheKeys = () => {
    const path = settings.keyringFile
    readIfThere(files, path, (outcome) => {
      if (!outcome.ok) return reject('keyring', path, outcome.message)
      const keys = outcome.bytes && readKeyring(outcome.bytes)
      if (typeof keys === 'string') return reject('keyring', path, keys)
      found.keys = keys
      readTheSnapshot()
    })
  }
  const readTheSnapshot = () => {
    if (snapshot === undefined) return reply({ ok: true, value: found, after: 0 })
    snapshot.restore((outcome) => {
      if (!outcome.ok) return reject('snapshot', settings.snapshotPath, outcome.message)
      const { clocks, alive, failed } = outcome.content
      const members = [
        ...Array.from(alive, ([name, address]) => ({ name, address, status: 'alive' as const })),
        ...Array.from(failed, ([name, address]) => ({ name, address, status: 'failed' as const })),
      ]
      const { member: memberTime, event: eventTime, query: queryTime } = clocks
      Object.assign(found.restored, { memberTime, eventTime, queryTime, members })
      reply({ ok: true, value: found, after: 0 })
    })
  }
  readTheTags()
}
