/**
 * Resolves a keyspace's replication. The ring record is authoritative. Before a record exists, the
 * caller may specify a replication; the default is three replicas in every datacenter.
 */
import { findClosestName } from '../base/text/closest-name.ts'
import { findIntendedName } from '../base/settings/datacenter-names.ts'
import {
  formatReplicationError,
  parseReplicationOption,
} from '../base/settings/replication-option.ts'
import { getPlacement, getAdHocPlacement, type Placement } from '../ring/placement.ts'
import {
  describeReplication,
  listReplicationFactors,
  withoutZeroFactors,
  parseFactor,
  type ReplicationFactor,
  type Replication,
} from '../ring/replication.ts'
import type { Ring } from '../ring/ring.ts'
import type { EncodedRecord } from './record/record-codec.ts'
import { getKeyspaceLabel, type RingRecord } from './record/record.ts'

/** A keyspace's name and replication. */
export interface Keyspace {
  readonly name: string
  readonly replication: Replication
  /** The source of the replication: the ring record, the caller ('asked'), or the default. */
  readonly from: 'record' | 'asked' | 'default'
}

/** A keyspace, or a rejection with its error message in `says`. */
export type KeyspaceParseResult =
  | { readonly kind: 'keyspace'; readonly keyspace: Keyspace }
  | { readonly kind: 'refused'; readonly says: string }

/** Default replicas per datacenter. With three, a quorum survives the loss of one. */
export const DEFAULT_REPLICATION_FACTOR = 3

/** The names that Cassandra allows for keyspaces. */
const KEYSPACE_NAME_PATTERN = /^\w{1,48}$/

export function findKeyspace({ keyspaces }: RingRecord, name: string): Keyspace | undefined {
  const found = keyspaces.find((keyspace) => keyspace.name === name)
  return found && { name, replication: found.replication, from: 'record' }
}

/**
 * Returns the replication to store when a keyspace is created or altered: without factors of 0. One
 * that is equivalent to the current replication becomes that, so that a repeated request has no
 * effect. One that misspells the case of a datacenter is left for the planner to reject.
 */
export function normalizeReplication(
  record: RingRecord,
  name: string,
  requested: Replication,
): Replication {
  const current = findKeyspace(record, name)?.replication
  const dcs = record.members.map(({ dc }) => dc)
  if (listReplicationFactors(requested).some(([dc]) => findIntendedName(dc, dcs))) return requested
  const normalized = withoutZeroFactors(requested)
  const isUnchanged =
    current !== undefined &&
    describeReplication(withoutZeroFactors(current)) === describeReplication(normalized)
  return isUnchanged ? current : normalized
}

export function getKeyspacePlacement(ring: Ring, { replication, from }: Keyspace): Placement {
  return from === 'asked' ? getAdHocPlacement(ring, replication) : getPlacement(ring, replication)
}

/**
 * Returns the label under which the keyspace's rows are stored, or null if the keyspace is not from
 * the record.
 */
export function findKeyspaceLabel(
  { name, from }: Keyspace,
  encoded: EncodedRecord | undefined,
): string | null {
  const found = encoded?.record.keyspaces.find((each) => each.name === name)
  return from === 'record' && found !== undefined ? getKeyspaceLabel(found) : null
}

/**
 * Builds a keyspace from a replication string, ignoring the ring record. Use `findKeyspace` for
 * keyspaces in the record.
 *
 * @param spec `3` (replicas in every datacenter, like replication_factor since Cassandra 4.0),
 *   `dc1=3,dc2=2`, or `simple:3` for SimpleStrategy; undefined for the default
 */
export function parseKeyspace(
  ring: Ring,
  name: string,
  spec: string | undefined,
): KeyspaceParseResult {
  if (!KEYSPACE_NAME_PATTERN.test(name)) {
    const rule = 'use at most 48 letters, digits and underscores'
    return {
      kind: 'refused',
      says: `${JSON.stringify(name)} is not a valid keyspace name: ${rule}`,
    }
  }
  const dcs = [...new Set(ring.members.map(({ dc }) => dc))].sort()
  const replication = resolveReplication(spec ?? String(DEFAULT_REPLICATION_FACTOR), dcs)
  if (typeof replication === 'string') return { kind: 'refused', says: replication }
  const from = spec === undefined ? 'default' : 'asked'
  return { kind: 'keyspace', keyspace: { name, replication, from } }
}

/** @returns the replication, or an error message if the text is invalid */
function resolveReplication(text: string, dcs: readonly string[]): Replication | string {
  const options = parseReplicationOption(text, dcs)
  if (typeof options === 'string') return options
  const factors = new Map<string, ReplicationFactor>()
  for (const [dc, factorText] of Object.entries(options)) {
    const factor = parseFactor(factorText)
    if (factor === undefined) return formatReplicationError(text)
    if (dc === 'replication_factor') return { kind: 'simple', factor }
    if (!dcs.includes(dc) && (factor.all > 0 || findIntendedName(dc, dcs) !== undefined)) {
      const closest = findClosestName(dc, dcs)
      const hint =
        closest === undefined ? `the datacenters are ${dcs.join(', ')}` : `did you mean ${closest}?`
      return `datacenter ${dc} has no nodes: ${hint}`
    }
    factors.set(dc, factor)
  }
  return { kind: 'network', factors }
}
