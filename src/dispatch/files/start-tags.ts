/**
 * Chooses the tags with which a member starts. A tag whose option has changed since the previous start
 * gets its new value, and all others stay as the tags file has them.
 *
 * That needs the previous option, which `FILE.option` keeps. The copy counts only if the fingerprint
 * is its hash, since a crash or a failed write can leave an outdated one.
 */
import { isEqual } from '../../util/bytes.ts'
import type { DeferredWrite } from './option-file.ts'
import type { Fingerprint } from './option-fingerprint.ts'
import { differingNames, tagDifferences, writeTags } from './tags-file.ts'

type Tags = Readonly<Record<string, string>>

/** All tags here are without the fixed and the reserved ones. */
export interface TagSources {
  readonly path: string
  readonly fingerprint: Fingerprint
  readonly option: Tags
  /** The content of `FILE.option`. Undefined if it is missing or damaged. */
  readonly copy: Tags | undefined
  /** Undefined if there is no file. */
  readonly stored: Tags | undefined
  /** Whether the member can announce these tags. */
  fits(tags: Tags): boolean
}

export interface StartTags {
  /** Undefined unless the option has changed the tags of the file. */
  readonly changed?: Tags
  readonly writes: DeferredWrite[]
  readonly info?: string
  readonly warning?: string
}

export function optionCopyPath(path: string): string {
  return `${path}.option`
}

export function chooseTags(sources: TagSources): StartTags {
  const { path, fingerprint, option, copy = {}, stored, fits } = sources
  const bytes = writeTags(option)
  const writes = fingerprint.updateTo(bytes)
  // It comes last, so that a crash never leaves the old fingerprint without its copy.
  if (!isEqual(writeTags(copy), bytes)) writes.push({ path: optionCopyPath(path), bytes, isOptional: true })
  const newer = fingerprint.newer(bytes)
  const differences = tagDifferences(stored ?? option, option)
  if (stored === undefined || differences === '' || newer === 'file') return { writes }
  if (newer === 'unknown') {
    if (Object.keys(option).length === 0) return { writes }
    const where = `this member announces the tags of ${path}, not those of the option tags`
    return { writes, warning: `${where}: ${differences}. setTags() changes them` }
  }
  const changeTo = (changed: Tags) => ({ changed, writes: [{ path, bytes: writeTags(changed) }, ...writes] })
  const isCopyCurrent = fingerprint.isOf(writeTags(copy))
  const merged = isCopyCurrent ? withTagsOf(option, differingNames(copy, option), stored) : undefined
  if (merged !== undefined && fits(merged))
    return { ...changeTo(merged), info: `the option tags has changed, and replaces those tags of ${path}` }
  const reason = merged === undefined ? 'its previous value is unknown' : 'both together are too long'
  const warning = `the option tags has changed, and replaces all tags of ${path}, since ${reason}. In the file, ${differences}`
  return { ...changeTo(option), warning }
}

/** Returns `base`, with the tags `names` as `source` has or lacks them. */
function withTagsOf(source: Tags, names: readonly string[], base: Tags): Tags {
  return Object.fromEntries([
    ...Object.entries(base).filter(([name]) => !names.includes(name)),
    ...Object.entries(source).filter(([name]) => names.includes(name)),
  ])
}
