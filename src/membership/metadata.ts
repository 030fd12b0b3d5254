/** Translates a member's metadata object into updates of its gossiped tags. */
import { RESERVED_METADATA_KEYS } from '../base/metadata-keys.js'
import { describeValue } from '../base/describe-value.js'
import { encodeUtf8 } from '../base/utf8.js'
import { decodeTags, TAG_KEY_PATTERN, TAG_METADATA_PREFIX } from '../gossip/tags.js'
import { MAX_METADATA_VALUE_BYTES } from '../gossip/wire/member-update.js'
import { findMetadataEntry, metadataEntrySize, metadataSize } from '../gossip/wire/metadata-set.js'
import type { MetadataEntry, MetadataSet } from '../gossip/wire/metadata-set.js'
import { MembershipError } from './error.js'
import { isPlainObject } from './plain-object.js'

/**
 * What a member publishes about itself. A key has 1 to 60 ASCII letters, digits, `_`, `.` or `-`. A
 * value has at most 32 KiB.
 */
export type MemberMetadata = Readonly<Record<string, string>>

/** A value of null deletes the entry. */
type EntryUpdate = Pick<MetadataEntry, 'key' | 'value'>

/**
 * Returns the updates that replace the current tags with `metadata`. Gossip accepts each of them if
 * they are applied in order, so a change is either rejected here or applied completely.
 *
 * @param quota the limit on the metadata's size, in bytes
 * @throws {MembershipError} metadata.invalid or metadata.too-large
 */
export function planMetadataUpdates(
  current: MetadataSet,
  metadata: MemberMetadata,
  quota: number,
): EntryUpdate[] {
  if (!isPlainObject(metadata))
    throw createInvalidError(`expected an object, not ${describeValue(metadata)}`)
  const deletions = Object.keys(decodeTags(current))
    .filter((name) => !Object.hasOwn(metadata, name))
    .map((name) => ({ key: TAG_METADATA_PREFIX + name, value: null }))
  const writes = Object.entries(metadata).map(([name, value]) => encodeTag(name, value))
  const updates: EntryUpdate[] = [...deletions, ...writes]

  const computeGrowth = (update: EntryUpdate): number => {
    const previous = findMetadataEntry(current, update.key)
    const previousSize = previous === undefined ? 0 : metadataEntrySize(previous)
    return metadataEntrySize({ ...update, version: 0 }) - previousSize
  }
  const currentSize = metadataSize(current.filter(({ key }) => !RESERVED_METADATA_KEYS.has(key)))
  const size = updates.reduce((sum, update) => sum + computeGrowth(update), currentSize)
  if (size > quota)
    throw new MembershipError(
      'metadata.too-large',
      `The metadata would take ${size} bytes, including deleted keys; ` +
        `the limit (gossip.maxMetadataBytes) is ${quota}.`,
    )
  // Shrinking entries go first, so that no intermediate state exceeds the quota.
  return updates.sort((a, b) => computeGrowth(a) - computeGrowth(b))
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
