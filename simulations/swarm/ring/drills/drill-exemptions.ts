/** The documented limits that a drill can meet. Each function returns its exemption, if that applies. */
import { compareBytes } from '../../../../src/base/byte-order.js'
import type { Millis } from '../../../../src/base/machine.js'
import { getTokenRing } from '../../../../src/cluster/plan/layout.js'
import type { ConsistencyLevel } from '../../../../src/base/consistency-level.js'
import {
  findRingMember,
  getRingVoters,
  type RingRecord,
} from '../../../../src/cluster/record/record.js'
import { decodeRowVersion, decodeVersionMillis } from '../../../../src/features/kv/core/version.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import { getPlacement } from '../../../../src/ring/placement.js'
import { locateRow } from '../checkers/data-loss.js'
import type { RowStore } from '../simulated-parts/row-store.js'
import { GOSSIP_SPREAD_MS } from './agent-verdicts.js'
import { LOST_KEY_PREFIX } from './replica-faults.js'

/** A request that fails after an approved stop, while a link is blocked that nobody has reported yet. */
interface FailureAfterStop {
  readonly key: string
  readonly coordinator: HostId
  readonly stopped: readonly HostId[]
  readonly blockedLink: readonly HostId[]
}

/**
 * A stop tests only the links within its node's quorums. A coordinator outside them can lose its
 * quorum to the stop of one replica and the blocked link to another.
 */
export function findUntestedLinkExemption(
  record: RingRecord,
  { key, coordinator, stopped, blockedLink }: FailureAfterStop,
): string | undefined {
  const replicas = locateRow(record, key)?.plan.reads.members.map(({ id }) => id) ?? []
  const needsLink =
    blockedLink.includes(coordinator) &&
    blockedLink.some((end) => end !== coordinator && replicas.includes(end))
  const isUntested = (hostId: HostId): boolean =>
    !listGroups(record).some((group) => [hostId, ...blockedLink].every((id) => group.includes(id)))
  return needsLink && stopped.some((hostId) => replicas.includes(hostId) && isUntested(hostId))
    ? 'a stop does not test the links of a coordinator outside its quorums'
    : undefined
}

function listGroups(record: RingRecord): (readonly HostId[])[] {
  const ring = getTokenRing(record)
  const replicaGroups = record.keyspaces.flatMap(({ replication }) => {
    const placement = getPlacement(ring, replication)
    return Array.from({ length: ring.size }, (_, i) => placement.replicasAt(i).map(({ id }) => id))
  })
  const ringVoters = getRingVoters(record).map(({ hostId }) => hostId)
  return [...replicaGroups, ringVoters, record.locks?.voters ?? []]
}

/** A request that fails after a stop, while some stores hang or some links drop large packets. */
interface FailureBesideFault extends Omit<FailureAfterStop, 'blockedLink'> {
  readonly level: ConsistencyLevel
  readonly impaired: readonly HostId[]
  /** Whether a write of the row failed before the stop, at the same coordinator and level. */
  readonly wasUnwritable: boolean
}

/**
 * A hung store answers reads until its agent notices the hang, and a packet limit lets them pass while
 * the row is small. A quorum that needs such a replica loses its writes at once and its reads later,
 * with or without the stop of a node outside that quorum.
 */
export function findBrokenQuorumExemption(
  record: RingRecord,
  { key, level, coordinator, stopped, impaired, wasUnwritable }: FailureBesideFault,
): string | undefined {
  const replicaSets = (locateRow(record, key)?.plan.writes ?? []).map(({ members }) => members)
  const localDc = findRingMember(record, coordinator)?.dc
  const isBroken = replicaSets.flat().some(({ id, dc }) => {
    if (!impaired.includes(id) || (level === 'LOCAL_QUORUM' && dc !== localDc)) return false
    const groups = replicaSets.map((set) =>
      set.filter((each) => level === 'QUORUM' || each.dc === dc),
    )
    const needsImpaired = groups.some((group) => {
      const impairedCount = group.filter((each) => impaired.includes(each.id)).length
      return impairedCount > 0 && 2 * impairedCount >= group.length
    })
    return needsImpaired && groups.flat().every((each) => !stopped.includes(each.id))
  })
  return wasUnwritable && isBroken
    ? 'an impaired replica, and not the stop, makes a read fail'
    : undefined
}

interface MissingRow {
  readonly replica: HostId
  readonly key: string
  readonly version: Uint8Array
}

/** Repair compares a row only from its timestamp on. Until then, only a hint delivers it. */
export function findFutureRowExemption(
  context: {
    readonly newest: RingRecord | undefined
    getRowStore(hostId: HostId): RowStore
  },
  { replica, key, version }: MissingRow,
  now: Millis,
): string | undefined {
  const coordinator = decodeRowVersion(version)?.stamp.hostId
  if (coordinator === undefined || decodeVersionMillis(version) <= now - GOSSIP_SPREAD_MS)
    return undefined
  // A hint is lost with its coordinator's log, or when that coordinator leaves the ring.
  const hasLeft = context.newest?.banned.some(({ hostId }) => hostId === coordinator) === true
  if (key.startsWith(LOST_KEY_PREFIX) || hasLeft)
    return 'a row whose hint was lost is not repaired before its timestamp'
  const { ackedOnFullDisk, ackedSinceCrash } = context.getRowStore(coordinator).missedWrites
  const isThisVersion = (each: Uint8Array): boolean => compareBytes(each, version) === 0
  if (ackedOnFullDisk.some(isThisVersion))
    return 'a row whose hint met a full disk is not repaired before its timestamp'
  return ackedSinceCrash.get(replica)?.some(isThisVersion) === false
    ? 'a row whose coordinator crashed before its hint is not repaired before its timestamp'
    : undefined
}
