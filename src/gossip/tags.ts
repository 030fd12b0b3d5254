/**
 * Tags are string labels on a node, such as its role. Each is one metadata entry. Operators set them
 * on agents, and `createMembership` exposes them as a member's metadata.
 */
import { readUtf8 } from '../base/utf8.ts'
import type { MetadataEntry } from './wire/metadata-set.ts'

/** The prefix of the metadata keys that hold tags. */
export const TAG_METADATA_PREFIX = 'tag.'

/** A metadata key has at most 64 bytes, including the prefix. */
export const TAG_KEY_PATTERN = /^[\w.-]{1,60}$/

/** Returns the tags of a node, sorted by name. A value that is not valid UTF-8 becomes ''. */
export function decodeTags(metadata: readonly MetadataEntry[]): Readonly<Record<string, string>> {
  const tags = metadata.flatMap(({ key, value }): [string, string][] =>
    value !== null && key.startsWith(TAG_METADATA_PREFIX)
      ? [[key.slice(TAG_METADATA_PREFIX.length), readUtf8(value) ?? '']]
      : [],
  )
  return Object.fromEntries(tags.sort(([a], [b]) => (a < b ? -1 : 1)))
}
