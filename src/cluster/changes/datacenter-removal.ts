/**
 * Plans the removal of datacenters that are permanently lost. Their nodes leave the ring by an
 * ordinary ring change if a quorum of the ring voters survives, and otherwise through
 * `online-recovery.ts`. In both cases `keyspace-follow-up.ts` then alters the keyspaces. The plan
 * contains only what is still to do, so an interrupted removal can be planned again.
 */
import { manualStep, type AdvisedStep } from '../../base/advice.js'
import { formatList } from '../../base/format-list.js'
import { command, msg } from '../../base/message.js'
import { compareNatural } from '../../base/natural-order.js'
import type { HostId } from '../../gossip/identity.js'
import { listReplicationFactors, type Replication } from '../../ring/replication.js'
import type { RingChange } from '../change-request.js'
import { sortUnique } from '../../base/sort-unique.js'
import {
  getRingVoters,
  isTieBreaker,
  listNodeNames,
  majority,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import { getCommandLineName } from '../recovery-advice.js'
import { listSurvivors } from './online-recovery.js'

type KeyspaceAlteration = Extract<RingChange, { kind: 'alter' }>

/** The node commands by which a removal is carried out. */
type RemovalCommand =
  | { readonly kind: 'intend'; readonly change: RingChange }
  | { readonly kind: 'omitDatacenters'; readonly datacenters: readonly string[] }
  | {
      readonly kind: 'recover'
      readonly lost: readonly HostId[]
      readonly datacenters: readonly string[]
    }

export interface DatacenterRemovalRequest {
  readonly datacenters: readonly string[]
  /** Members of other datacenters that are permanently lost too. */
  readonly alsoRemove: readonly HostId[]
}

/** What the planning node knows about the members. */
export interface DatacenterRemovalContext {
  readonly record: RingRecord
  readonly isUp: (hostId: HostId) => boolean
  /** Whether a member reports a failing or stale disk. */
  readonly hasUnusableDisk: (hostId: HostId) => boolean
  /** The members that a recovery in progress already removes. */
  readonly fenced: readonly HostId[]
}

export interface DatacenterRemovalPlan {
  readonly kind: 'plan'
  /** Whether the ring quorum is lost, so that the survivors must form a new ring. */
  readonly isRecovery: boolean
  /** The members that leave the ring, sorted. */
  readonly lost: readonly HostId[]
  /** What the planning node has to execute. It stops at the first rejection. */
  readonly commands: readonly RemovalCommand[]
}

export interface DatacenterRemovalRejection {
  readonly kind: 'rejected'
  readonly code:
    'datacenter.unknown' | 'datacenter.live' | 'datacenter.last' | 'datacenter.survivors'
  readonly why: string
  readonly steps: readonly AdvisedStep[]
}

export function planDatacenterRemoval(
  request: DatacenterRemovalRequest,
  context: DatacenterRemovalContext,
): DatacenterRemovalPlan | DatacenterRemovalRejection {
  const { datacenters, alsoRemove } = request
  const { record, fenced, isUp } = context
  const named = record.members.filter(
    ({ dc, hostId }) => datacenters.includes(dc) || alsoRemove.includes(hostId),
  )
  const namedIds = named.map(({ hostId }) => hostId)
  const rejection =
    checkDatacentersExist(record, datacenters) ??
    checkMembersAreDown(named, context) ??
    checkOwnersRemain(record, [...namedIds, ...fenced], datacenters)
  if (rejection !== undefined) return rejection

  // A recovery rolls all movements back, so it must itself remove the nodes that they remove.
  const beingRemoved = record.moves.flatMap(({ kind, nodes, stage }) =>
    (kind === 'remove' || kind === 'replace') && stage !== 'back' ? nodes : [],
  )
  const lost = sortUnique([...namedIds, ...fenced, ...beingRemoved.filter((id) => !isUp(id))])
  const voters = getRingVoters(record)
  const remaining = voters.filter(({ hostId }) => !lost.includes(hostId))
  if (fenced.length > 0 || remaining.length < majority(voters.length)) {
    const commands = [{ kind: 'recover', lost, datacenters } as const]
    return (
      checkRecovery(lost, request, context) ?? { kind: 'plan', isRecovery: true, lost, commands }
    )
  }

  const unavailable = remaining.filter((voter) => !isAvailable(voter, context))
  if (remaining.length - unavailable.length < majority(voters.length))
    return rejectForUnavailable(unavailable, 'the ring has no quorum', request, record)
  const commands: RemovalCommand[] = [
    ...listNodeRemovals(record, namedIds).map((change) => ({ kind: 'intend', change }) as const),
    { kind: 'omitDatacenters', datacenters },
  ]
  return { kind: 'plan', isRecovery: false, lost: namedIds, commands }
}

/** Returns the change that removes the members, except those whose removal is under way. */
function listNodeRemovals({ moves }: RingRecord, members: readonly HostId[]): RingChange[] {
  const removals = moves.filter(
    ({ kind, loseData, stage }) => kind === 'remove' && loseData && stage !== 'back',
  )
  const hostIds = members.filter((id) => !removals.some(({ nodes }) => nodes.includes(id)))
  return hostIds.length === 0 ? [] : [{ kind: 'remove', hostIds, loseData: true }]
}

/** Returns the changes that take the datacenters out of each keyspace that has other replicas. */
export function listKeyspaceAlterations(
  record: RingRecord,
  datacenters: readonly string[],
): KeyspaceAlteration[] {
  const survivors = listSurvivors(record, [])
  return record.keyspaces.flatMap(({ name, replication: before }): KeyspaceAlteration[] => {
    const replication = omitDatacenters(before, datacenters, survivors)
    return replication === before || replication === undefined
      ? []
      : [{ kind: 'alter', name, replication }]
  })
}

/**
 * Returns a replication without the datacenters: the same object if it names none of them, and
 * undefined if no replica would be left. A changed replication also omits other datacenters that
 * have no owner among the `members`, because the planner would reject it otherwise. No replica is
 * lost by that, and the dry run shows it.
 */
export function omitDatacenters(
  replication: Replication,
  datacenters: readonly string[],
  members: readonly RecordMember[],
): Replication | undefined {
  const all = listReplicationFactors(replication)
  if (replication.kind === 'simple' || !all.some(([dc]) => datacenters.includes(dc)))
    return replication
  const withOwners = new Set(members.flatMap((member) => (isTieBreaker(member) ? [] : member.dc)))
  const kept = all.filter(([dc]) => !datacenters.includes(dc) && withOwners.has(dc))
  const hasReplicas = kept.some(([, factor]) => factor.all > 0)
  return hasReplicas ? { kind: 'network', factors: new Map(kept) } : undefined
}

/** A datacenter exists as long as it has a member, or a keyspace names it. */
function checkDatacentersExist(
  { members, keyspaces }: RingRecord,
  datacenters: readonly string[],
): DatacenterRemovalRejection | undefined {
  const replicated = keyspaces.flatMap(({ replication }) =>
    replication.kind === 'network' ? [...replication.factors.keys()] : [],
  )
  const known = sortUnique([...members.map(({ dc }) => dc), ...replicated])
  const unknown = datacenters.filter((dc) => !known.includes(dc))
  if (unknown.length === 0) return undefined
  return reject(
    'datacenter.unknown',
    `no member or keyspace of the ring is in datacenter ${formatList(unknown, 'or')}`,
    manualStep(
      `If it was removed already, nothing is left to do. The datacenters are ${formatList(known)}`,
    ),
  )
}

function checkMembersAreDown(
  members: readonly RecordMember[],
  { record, isUp, fenced }: DatacenterRemovalContext,
): DatacenterRemovalRejection | undefined {
  // The removal of a fenced or lost member is final, even if that member has returned.
  const live = members.filter(
    ({ hostId, state }) => isUp(hostId) && state !== 'lost' && !fenced.includes(hostId),
  )
  if (live.length === 0) return undefined
  const datacenters = formatList(sortUnique(live.map(({ dc }) => dc)))
  return reject(
    'datacenter.live',
    `datacenter ${datacenters} has live members (${formatNames(record, live)})`,
    manualStep(msg`To retire a datacenter without data loss, use ${command('keyspace alter')} and then
      ${command('decommission')}`),
    manualStep('Otherwise stop those agents, and retry once they are marked down'),
  )
}

function checkOwnersRemain(
  record: RingRecord,
  lost: readonly HostId[],
  datacenters: readonly string[],
): DatacenterRemovalRejection | undefined {
  if (listSurvivors(record, lost).some(({ tokens }) => tokens.length > 0)) return undefined
  return reject(
    'datacenter.last',
    `no member with tokens would be left without datacenter ${formatList(datacenters)}`,
    manualStep('Start at least one of its nodes'),
  )
}

function checkRecovery(
  lost: readonly HostId[],
  request: DatacenterRemovalRequest,
  context: DatacenterRemovalContext,
): DatacenterRemovalRejection | undefined {
  const { record, fenced } = context
  // A fence cannot be undone, so a recovery starts only if it can finish. Repeating one is
  // harmless.
  const unavailable = listSurvivors(record, lost).filter((each) => !isAvailable(each, context))
  if (unavailable.length === 0 || lost.length === fenced.length) return undefined
  return rejectForUnavailable(unavailable, 'a recovery needs every survivor', request, record)
}

function isAvailable(
  { hostId }: RecordMember,
  { isUp, hasUnusableDisk }: DatacenterRemovalContext,
): boolean {
  return isUp(hostId) && !hasUnusableDisk(hostId)
}

function rejectForUnavailable(
  members: readonly RecordMember[],
  consequence: string,
  { datacenters, alsoRemove }: DatacenterRemovalRequest,
  record: RingRecord,
): DatacenterRemovalRejection {
  const nodes = members.map((member) => getCommandLineName(record, member)).sort(compareNatural)
  const further = [...listNodeNames(record, alsoRemove), ...nodes]
  const argv = [...buildDatacenterRemovalCommand(datacenters), '--also-remove', further.join()]
  return reject(
    'datacenter.survivors',
    `datacenter ${formatList(datacenters)} cannot be removed while nodes elsewhere are down ` +
      `or have an unusable disk (${formatNames(record, members)}), because ${consequence}`,
    { do: 'start', nodes },
    { do: 'run', argv, when: nodes.length === 1 ? 'gone' : 'all gone', loses: nodes },
  )
}

/**
 * Returns the step that removes the datacenters in which all members are down, if there are any.
 */
export function adviseDatacenterRemoval(
  { members }: RingRecord,
  down: ReadonlySet<HostId>,
): AdvisedStep[] {
  const running = new Set(members.flatMap(({ hostId, dc }) => (down.has(hostId) ? [] : dc)))
  const lost = members.filter(({ dc }) => !running.has(dc))
  if (lost.length === 0) return []
  const argv = buildDatacenterRemovalCommand(sortUnique(lost.map(({ dc }) => dc)))
  const loses = lost.map(({ name }) => name).sort(compareNatural)
  return [{ do: 'run', argv, when: loses.length === 1 ? 'gone' : 'all gone', loses }]
}

function buildDatacenterRemovalCommand(datacenters: readonly string[]): string[] {
  return ['murmur', 'datacenter', 'remove', ...datacenters, '--accept-data-loss']
}

function formatNames(record: RingRecord, members: readonly RecordMember[]): string {
  return formatList(members.map((each) => getCommandLineName(record, each)).sort(compareNatural))
}

function reject(
  code: DatacenterRemovalRejection['code'],
  why: string,
  ...steps: AdvisedStep[]
): DatacenterRemovalRejection {
  return { kind: 'rejected', code, why, steps }
}
