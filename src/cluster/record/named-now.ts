/**
 * A ring record stores the names under which its members joined. A node may since have been
 * restarted with another `--name` or on another host, so output for operators substitutes the
 * current names.
 */
import type { HostId } from '../../gossip/identity.js'
import type { EncodedRecord } from './record-bytes.js'
import type { RingRecord } from './record.js'

export interface PresentNames {
  /** @returns undefined for a node that gossip does not know */
  nameNow(hostId: HostId): string | undefined
}

/**
 * The last result per record. Reusing it matters, because rings, plans and ownership are cached by
 * record identity.
 */
const named = new WeakMap<RingRecord, EncodedRecord>()

/**
 * Returns the record with its nodes' current names, or the same object if no name has changed. For
 * display only, never for voting: `bytes` and `digest` remain those of the agreed record.
 */
export function heldNamedNow(held: EncodedRecord, names: PresentNames): EncodedRecord {
  const { record } = held
  const { members, banned } = record
  const isNamed = (shown: RingRecord): boolean =>
    members.every((member, i) => shown.members[i]?.name === nameOf(member, names)) &&
    banned.every((node, i) => shown.banned[i]?.name === nameOf(node, names))
  if (isNamed(record)) return held
  const last = named.get(record)
  if (last !== undefined && isNamed(last.record)) return last
  const renamed = { ...held, record: namedNow(record, names) }
  named.set(record, renamed)
  return renamed
}

/**
 * Uncached variant for formatting a single message. Always returns a new record, so do not derive a
 * ring from it.
 */
export function namedNow(record: RingRecord, names: PresentNames): RingRecord {
  const rename = <T extends Named>(node: T): T => ({ ...node, name: nameOf(node, names) })
  return { ...record, members: record.members.map(rename), banned: record.banned.map(rename) }
}

interface Named {
  readonly hostId: HostId
  readonly name: string
}

function nameOf({ hostId, name }: Named, names: PresentNames): string {
  return names.nameNow(hostId) ?? name
}
