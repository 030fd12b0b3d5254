/**
 * A ring record stores the names under which its members joined. A node may since have been
 * restarted with another `--name` or on another host, so output for operators substitutes the
 * current names.
 */
import type { HostId } from '../../gossip/identity.ts'
import type { EncodedRecord } from './record-codec.ts'
import type { RingRecord } from './record.ts'

export interface CurrentNameSource {
  /** @returns undefined for a node that gossip does not know */
  getCurrentName(hostId: HostId): string | undefined
}

/**
 * The last result per record. Reusing it matters, because rings, plans and ownership are cached by
 * record identity.
 */
const renamedRecordCache = new WeakMap<RingRecord, EncodedRecord>()

/**
 * Returns the record with its nodes' current names, or the same object if no name has changed. For
 * display only, never for voting: `bytes` and `digest` remain those of the agreed record.
 */
export function withCurrentNames(encoded: EncodedRecord, names: CurrentNameSource): EncodedRecord {
  const { record } = encoded
  const { members, banned } = record
  const hasCurrentNames = (candidate: RingRecord): boolean =>
    members.every((member, i) => candidate.members[i]?.name === resolveName(member, names)) &&
    banned.every((node, i) => candidate.banned[i]?.name === resolveName(node, names))
  if (hasCurrentNames(record)) return encoded
  const last = renamedRecordCache.get(record)
  if (last !== undefined && hasCurrentNames(last.record)) return last
  const renamed = { ...encoded, record: copyWithCurrentNames(record, names) }
  renamedRecordCache.set(record, renamed)
  return renamed
}

/**
 * Uncached variant for formatting a single message. Always returns a new record, so do not derive a
 * ring from it.
 */
export function copyWithCurrentNames(record: RingRecord, names: CurrentNameSource): RingRecord {
  const rename = <T extends NamedNode>(node: T): T => ({ ...node, name: resolveName(node, names) })
  return { ...record, members: record.members.map(rename), banned: record.banned.map(rename) }
}

interface NamedNode {
  readonly hostId: HostId
  readonly name: string
}

function resolveName({ hostId, name }: NamedNode, names: CurrentNameSource): string {
  return names.getCurrentName(hostId) ?? name
}
