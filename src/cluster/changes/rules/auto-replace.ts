/**
 * Decides which members autoReplace may remove, and when it takes a removal back. The countdowns,
 * the voters' rule and the doctor all use these functions.
 */
import { memoize } from '../../../base/collections/cache.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  createChangeRequest,
  MAX_HOSTS_PER_REQUEST,
  NO_AUTHOR,
  type ChangeRequest,
  type NodeRemoval,
} from '../../change-request.ts'
import {
  findRingMember,
  MAX_RECORDED_DECISIONS,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../../record/record.ts'
import { predictChangeRisks, type ChangeRisk } from '../preview/change-risks.ts'
import { findAwaitedNodes } from '../preview/preview.ts'
import { createVoterRollback } from '../requests/cancel-requests.ts'
import type { MemberLoad } from '../wire/load-metadata.ts'
import { findSafelyRemovable } from './safe-removal.ts'

/** Later than any operator's timestamp, so that the planner decides their removals first. */
const AUTO_REMOVAL_STAMP = 2 ** 48 - 1
/** A request expires after `MAX_RECORDED_DECISIONS` others, each of which takes a few epochs. */
const MAX_REQUEST_AGE_EPOCHS = 4 * MAX_RECORDED_DECISIONS

interface AutoRemovalChoice {
  /** The members to remove, sorted by host ID. */
  readonly hostIds: readonly HostId[]
  /** The members that stay because of `risks`. */
  readonly held: readonly HostId[]
  readonly risks: readonly ChangeRisk[]
}

/**
 * Chooses one removal of as many members as possible: two removals could wait for each other's
 * nodes. A risk holds back only the rack that causes it, and a wait for nodes that are down only its
 * datacenter.
 *
 * @param overdue members that have been down for long enough
 * @param down all members that are absent, for any reason
 */
export function chooseAutoRemoval(
  record: RingRecord,
  overdue: readonly HostId[],
  down: ReadonlySet<HostId>,
  loads: ReadonlyMap<HostId, MemberLoad>,
): AutoRemovalChoice {
  const candidates = findSafelyRemovable(record, overdue, down).slice(0, MAX_HOSTS_PER_REQUEST)
  const choice = holdBackRiskyRacks(record, candidates, loads)
  const datacenters = groupMembers(record, choice.hostIds, ({ dc }) => dc)
  if (datacenters.length === 0 || !awaitsDownMembers(record, choice.hostIds, down)) return choice
  const ready = datacenters.filter((hostIds) => !awaitsDownMembers(record, hostIds, down))
  return { ...choice, hostIds: ready.flat().sort() }
}

function holdBackRiskyRacks(
  record: RingRecord,
  candidates: readonly HostId[],
  loads: ReadonlyMap<HostId, MemberLoad>,
): AutoRemovalChoice {
  const predictRisks = (hostIds: readonly HostId[]): ChangeRisk[] =>
    predictChangeRisks(record, [toRemoval(hostIds)], loads)
  if (candidates.length === 0 || predictRisks(candidates).length === 0)
    return { hostIds: candidates, held: [], risks: [] }
  const hostIds: HostId[] = []
  const held: HostId[] = []
  const risks: ChangeRisk[] = []
  for (const rack of groupMembers(record, candidates, ({ dc, rack }) => `${dc}/${rack}`)) {
    const found = predictRisks([...hostIds, ...rack])
    if (found.length === 0) hostIds.push(...rack)
    else held.push(...rack)
    risks.push(...found.filter(({ what }) => risks.every((risk) => risk.what !== what)))
  }
  return { hostIds: hostIds.sort(), held, risks }
}

/** Whether the removal of these members cannot start without others that are down. */
function awaitsDownMembers(
  record: RingRecord,
  hostIds: readonly HostId[],
  down: ReadonlySet<HostId>,
): boolean {
  if (hostIds.length === down.size) return false
  return findAwaitedNodes(record, toRemoval(hostIds), (hostId) => down.has(hostId)).length > 0
}

function groupMembers(
  record: RingRecord,
  hostIds: readonly HostId[],
  getKey: (member: RecordMember) => string,
): HostId[][] {
  const members = hostIds.flatMap((hostId) => findRingMember(record, hostId) ?? [])
  return [...Map.groupBy(members, getKey).values()].map((group) =>
    group.map(({ hostId }) => hostId),
  )
}

function toRemoval(hostIds: readonly HostId[]): NodeRemoval {
  return { kind: 'remove', hostIds: [...hostIds].sort(), loseData: false }
}

/** Creates the request that every voter derives for these members under the record of this epoch. */
export function createAutoRemovalRequest(epoch: number, hostIds: readonly HostId[]): ChangeRequest {
  return createChangeRequest(NO_AUTHOR, epoch, AUTO_REMOVAL_STAMP, toRemoval(hostIds))
}

/**
 * Whether autoReplace started a movement. A record stores only the ID of the request, so this derives
 * the ID again. Unlike a voter's memory of the request, that survives a restart of the cluster.
 */
export const isAutoRemoval = memoize(({ id, kind, nodes, since }: Move): boolean => {
  if (kind !== 'remove' || nodes.length > MAX_HOSTS_PER_REQUEST) return false
  for (let epoch = since - 1; epoch > Math.max(0, since - MAX_REQUEST_AGE_EPOCHS); epoch--)
    if (createAutoRemovalRequest(epoch, nodes).id === id) return true
  return false
})

/** Returns the removal by autoReplace that a request would roll back, if the voters made it. */
export function findAutoRemovalToRollBack(
  { id, change }: ChangeRequest,
  record: RingRecord,
): Move | undefined {
  if (change.kind !== 'cancel') return undefined
  const move = record.moves.find((each) => each.id === change.move && each.stage !== 'back')
  return move && id === createVoterRollback(move.id).id && isAutoRemoval(move) ? move : undefined
}
