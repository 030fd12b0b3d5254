/** Explains a request that failed because a row has too few replicas for its consistency level. */
import { isLocalLevel, type ConsistencyLevel } from '../../../base/settings/consistency-level.ts'
import { command, msg, type StructuredMessage } from '../../../base/text/message.ts'
import { listMoveParts } from '../../../cluster/record/batch.ts'
import { findRingMember, type RingRecord } from '../../../cluster/record/record.ts'
import type { Replication } from '../../../ring/replication.ts'
import type { AckShortfall } from '../core/requests/consistency.ts'

/** A request, and the ring as its coordinator sees it. */
export interface RequestPlacement {
  readonly keyspace: string
  readonly level: ConsistencyLevel
  /** The coordinator's datacenter. */
  readonly dc: string
  readonly record: RingRecord | undefined
}

/** Whether the row has fewer replicas than the level requires, so that none is to blame. */
export function hasTooFewReplicas({ needed, got, missing }: AckShortfall): boolean {
  return got + missing.length < needed
}

/**
 * Returns " in datacenter NAME" if the consistency level counts these replicas per datacenter, and
 * an empty string otherwise.
 */
export function describeShortfallScope(
  { missing }: AckShortfall,
  { level, dc, record }: RequestPlacement,
): string {
  if (!isLocalLevel(level) && level !== 'EACH_QUORUM') return ''
  if (missing.length === 0) return isLocalLevel(level) ? ` in datacenter ${dc}` : ''
  const [first, ...others] = new Set(missing.map((id) => record && findRingMember(record, id)?.dc))
  return first === undefined || others.length > 0 ? '' : ` in datacenter ${first}`
}

/** Returns what to do about a row that has too few replicas. */
export function adviseOnTooFewReplicas({
  keyspace,
  level,
  dc,
  record,
}: RequestPlacement): StructuredMessage {
  const alter = command('keyspace alter', keyspace, '--replication', 'DC=N,...')
  if (record === undefined || !isLocalLevel(level))
    return msg`Use a lower consistency level, or raise the replication factor with ${alter}, listing
      every datacenter that should have replicas.`
  const current = record.keyspaces.find(({ name }) => name === keyspace)?.replication
  const next = record.moves.find(({ alters }) => alters?.name === keyspace)?.alters?.replication
  if (next !== undefined && !namesDatacenter(next, dc))
    return msg`Keyspace ${keyspace} will have no replicas in ${dc} after the change in progress. Send
      the request to an agent in a datacenter that keeps replicas.`
  const isJoining = listMoveParts(record).some(
    ({ kind, nodes }) =>
      kind === 'join' && nodes.some((id) => findRingMember(record, id)?.dc === dc),
  )
  if (next !== undefined || (isJoining && namesDatacenter(current, dc)))
    return msg`Keyspace ${keyspace} is still being streamed to ${dc}; ${command('moves')} shows the
      progress. Until then, send the request to an agent in a datacenter that has replicas.`
  return msg`Send the request to an agent in a datacenter that has replicas, or add ${dc} with
    ${alter}, listing every datacenter that should have replicas.`
}

function namesDatacenter(replication: Replication | undefined, dc: string): boolean {
  return replication?.kind === 'network' && (replication.factors.get(dc)?.all ?? 0) > 0
}
