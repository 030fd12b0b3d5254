/** Translates a member's metadata object into updates of its gossiped tags. */
import { describeValue } from '../base/text/describe-value.ts'
import { encodeUtf8 } from '../base/utf8.ts'
import { TAG_KEY_PATTERN, TAG_METADATA_PREFIX } from '../gossip/tags.ts'
import { MAX_METADATA_VALUE_BYTES } from '../gossip/wire/member-update.ts'
import { findMetadataEntry, metadataEntrySize, metadataSize } from '../gossip/wire/metadata-set.ts'
import type { MetadataEntry, MetadataSet } from '../gossip/wire/metadata-set.ts'
import { MembershipError } from './error.ts'
import { isPlainObject } from './plain-object.ts'

/**
 * What a member publishes about itself. A key has 1 to 60 ASCII letters, digits, `_`, `.` or `-`. A
 * value has at most 32 KiB.
 */
export type MemberMetadata = Readonly<Record<string, string>>

/** A value of null deletes the entry. */
type EntryUpdate = Pick<MetadataEntry, 'key' | 'value'>

/** The steps that replace a member's tags. */
interface MetadataPlan {
  /** Entries to discard first, if the quota cannot hold the deleted keys any longer. */
  readonly discardedKeys: ReadonlySet<string>
  /** Gossip accepts each of them if they are applied in order. */
  readonly updates: readonly EntryUpdate[]
}

/**
 * Plans the replacement of the current tags with `metadata`. A change is either rejected here,
 * whatever the current tags are, or applied completely.
 *
 * @param quota the limit on the metadata's size, in bytes
 * @throws {MembershipError} metadata.invalid or metadata.too-large
 */
export function planMetadataUpdates(
  current: MetadataSet,
  metadata: MemberMetadata,
  quota: number,
): MetadataPlan {
  if (!isPlainObject(metadata))
    throw createInvalidError(`expected an object, not ${describeValue(metadata)}`)
  const writes = Object.entries(metadata).map(([name, value]) => encodeTag(name, value))
  const size = computeSize(writes)
  if (size > quota)
    throw new MembershipError(
      'metadata.too-large',
      `The metadata would take ${size} bytes; the limit (gossip.maxMetadataBytes) is ${quota}.`,
    )
  const writtenKeys = new Set(writes.map(({ key }) => key))
  const deletions = current
    .filter(({ key }) => key.startsWith(TAG_METADATA_PREFIX) && !writtenKeys.has(key))
    .map(({ key }) => ({ key, value: null }))
  const fits = size + computeSize(deletions) <= quota
  const updates: EntryUpdate[] = fits ? [...deletions, ...writes] : writes

  const computeGrowth = (update: EntryUpdate): number => {
    const previous = findMetadataEntry(current, update.key)
    const previousSize = previous === undefined ? 0 : metadataEntrySize(previous)
    return metadataEntrySize({ ...update, version: 0 }) - previousSize
  }
  return {
    discardedKeys: new Set(fits ? [] : deletions.map(({ key }) => key)),
    // Shrinking entries go first, so that no intermediate state exceeds the quota.
    updates: updates.sort((a, b) => computeGrowth(a) - computeGrowth(b)),
  }
}

function computeSize(updates: readonly EntryUpdate[]): number {
  return metadataSize(updates.map((update) => ({ ...update, version: 0 })))
}

function encodeTag(name: string, text: unknown): EntryUpdate {
  const label = JSON.stringify(name)
  if (!TAG_KEY_PATTERN.test(name))
    throw createInvalidError(`the key ${label} must have 1 to 60 letters, digits, _, . or -`)
  if (typeof text !== 'string')
    throw createInvalidError(`the value of ${label} must be a string, not ${describeValue(text)}`)
  const value = encodeUtf8(text)
  if (value.length > MAX_METADATA_VALUE_BYTES)
    throw new MembershipError(
      'metadata.too-large',
      `The value of ${label} has ${value.length} bytes; the limit is ${MAX_METADATA_VALUE_BYTES}.`,
    )
  return { key: TAG_METADATA_PREFIX + name, value }
}

function createInvalidError(problem: string): MembershipError {
  return new MembershipError('metadata.invalid', `Invalid metadata: ${problem}.`)
}
