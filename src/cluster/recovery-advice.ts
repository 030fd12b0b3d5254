/**
 * Advice on recovering from members that are down, shared by `doctor`, the dashboard, `explain`,
 * `status`, rejections and the runbook. Steps are ordered by cost: restarting a node loses nothing,
 * replacing it streams its rows from other replicas, and removing it loses any rows that only it
 * has.
 *
 * An advice step's `do` is its action ('mend' is a manual fix), and `when` is the condition under
 * which it applies. See `AdvisedStep`.
 */
import { DEFAULT_TOKENS } from '../ring/weight.ts'
import { manualStep, waitStep, type AdvisedStep } from '../base/text/advice.ts'
import { command, msg } from '../base/text/message.ts'
import { compareNatural } from '../base/text/natural-order.ts'
import { DEFAULT_LOCATION, type HostId } from '../gossip/identity.ts'
import { getLeavingHosts, listMoveParts } from './record/batch.ts'
import {
  type BannedNode,
  type RecordMember,
  type RingRecord,
  weightToTokenCount,
} from './record/record.ts'

/**
 * What is unavailable while the members are down: nothing, a majority of some range's replicas, a
 * replica of ranges that have only one or two ('last replicas'), or a majority of the voters.
 */
export type QuorumLoss = 'nothing' | 'majority' | 'last replicas' | 'voters'

type NamedNode = Pick<RecordMember, 'name' | 'hostId'>

/** With more nodes than this, a suggested command shows the placeholder NODE... instead. */
const MAX_NAMES_IN_COMMAND = 6

/**
 * Suggests `murmur join`, because agents that all restarted at new addresses look for each other at
 * the old ones.
 */
function createRejoinStep(count: number): AdvisedStep {
  return count === 1
    ? { do: 'run', argv: ['murmur', 'join', 'HOST:PORT'], when: 'moved' }
    : { do: 'run', argv: ['murmur', 'join', 'HOST:PORT...'], when: 'all moved' }
}

/**
 * Returns the steps for members that are down. Empty if none of them is in the record, or all are
 * already marked as lost.
 */
export function listRecoverySteps(
  record: RingRecord,
  lost: readonly HostId[],
  quorumLoss: QuorumLoss = 'nothing',
): AdvisedStep[] {
  const members = record.members
    .filter(({ hostId }) => lost.includes(hostId))
    .sort((a, b) => compareNatural(a.name, b.name))
  const joining = members.filter(({ state }) => state === 'joining')
  const full = members.filter(({ state }) => state !== 'joining' && state !== 'lost')
  const replaced = full.filter((each) => findReplacementName(record, each) !== undefined)
  const others = full.filter((each) => !replaced.includes(each))
  // A removal may never complete if another member is dead too, or the voters have no quorum.
  const areAllBeingRemoved =
    quorumLoss !== 'voters' && others.every((each) => isBeingRemoved(record, each))
  return [
    ...joining.flatMap((each) => listStepsForJoiningNode(record, each)),
    ...replaced.map((each): AdvisedStep => {
      return { do: 'wait', for: `${findReplacementName(record, each)} is replacing ${each.name}` }
    }),
    ...(areAllBeingRemoved
      ? others.map(createWaitForRemovalStep)
      : listStepsForFullMembers(record, others, quorumLoss)),
  ]
}

function isBeingRemoved({ moves }: RingRecord, { hostId }: RecordMember): boolean {
  return moves.some(
    ({ kind, nodes, stage }) => kind === 'remove' && stage !== 'back' && nodes.includes(hostId),
  )
}

/** The ring rejects the replacement of a member that is being decommissioned. */
export function isBeingDecommissioned({ moves }: RingRecord, { hostId }: RecordMember): boolean {
  return moves.some((move) => getLeavingHosts(move).includes(hostId))
}

/**
 * Returns the step for a member that lost its disk while being decommissioned. The movement goes on
 * by itself if the other replicas form a majority, and otherwise after the loss has been accepted.
 */
export function createFinishDecommissionStep(
  record: RingRecord,
  member: RecordMember,
  quorumLoss: QuorumLoss,
): AdvisedStep {
  const { name } = member
  return quorumLoss === 'nothing'
    ? waitStep(
        msg`${name} leaves the ring without its disk. ${command('moves')} shows the progress`,
      )
    : { do: 'run', argv: buildRemoveCommand(record, [member], quorumLoss), loses: [name] }
}

function createWaitForRemovalStep({ name }: RecordMember): AdvisedStep {
  return waitStep(msg`${name} is being removed. ${command('moves')} shows the progress`)
}

/**
 * Returns the steps for a replacement whose new agent is already running, but which needs
 * confirmation because it may lose data.
 */
export function listStepsForBlockedReplacement(
  record: RingRecord,
  { nodes, by }: Readonly<{ nodes: readonly HostId[]; by: HostId }>,
): AdvisedStep[] {
  const lost = record.members.filter(({ hostId }) => nodes.includes(hostId))
  const names = lost.map((each) => getCommandLineName(record, each))
  return [
    { do: 'start', nodes: names },
    { do: 'reconnect', nodes: names, when: 'running' },
    ...lost.map((old): AdvisedStep => {
      const argv = [
        'murmur',
        'replace',
        getCommandLineName(record, old),
        '--by',
        by,
        '--accept-data-loss',
      ]
      return { do: 'run', argv, when: 'gone', loses: [old.name] }
    }),
  ]
}

/** Returns the name of the node that is replacing a member, if any. */
export function findReplacementName(
  { members, moves }: RingRecord,
  { hostId }: Pick<RecordMember, 'hostId'>,
): string | undefined {
  const move = moves.find(
    ({ nodes, by, stage }) => by !== '' && stage !== 'back' && nodes.includes(hostId),
  )
  return members.find((each) => each.hostId === move?.by)?.name
}

/**
 * Returns the step that replaces a member with a new machine or disk, which must be in the same
 * datacenter and rack.
 */
export function createReplaceStep(record: RingRecord, old: RecordMember): AdvisedStep {
  const { dc, rack, weight } = old
  const tokens = weightToTokenCount(weight)
  return {
    do: 'replace',
    node: getCommandLineName(record, old),
    ...(dc !== DEFAULT_LOCATION.dc && { dc }),
    ...(rack !== DEFAULT_LOCATION.rack && { rack }),
    ...(tokens !== DEFAULT_TOKENS && { tokens }),
  }
}

function listStepsForJoiningNode(record: RingRecord, member: RecordMember): AdvisedStep[] {
  const start: AdvisedStep = { do: 'start', nodes: [getCommandLineName(record, member)] }
  return [start, ...listStepsToAbandonJoin(record, member, 'gone')]
}

/**
 * Returns the steps that take a lost joining node out of the ring. Such a node has no rows that
 * other nodes lack.
 */
export function listStepsToAbandonJoin(
  record: RingRecord,
  member: RecordMember,
  when: 'gone' | 'disk gone',
): AdvisedStep[] {
  const { hostId } = member
  const move = listMoveParts(record).find(
    ({ nodes, by }) => by === hostId || nodes.includes(hostId),
  )
  if (move?.stage === 'back') {
    const argv = ['murmur', 'remove', getCommandLineName(record, member), '--accept-data-loss']
    return [{ do: 'run', argv, when }]
  }
  return move === undefined ? [] : [{ do: 'run', argv: ['murmur', 'cancel', move.id], when }]
}

/** Returns the steps that bring members back with their data. */
export function listRestartSteps(nodes: readonly string[], quorumLoss: QuorumLoss): AdvisedStep[] {
  return [
    { do: 'start', nodes },
    { do: 'reconnect', nodes, when: 'running' },
    // A node that sees no majority may itself be partitioned, while the others are healthy and
    // changing the ring.
    ...(quorumLoss === 'voters' ? [createRejoinStep(nodes.length)] : []),
  ]
}

function listStepsForFullMembers(
  record: RingRecord,
  lost: readonly RecordMember[],
  quorumLoss: QuorumLoss,
): AdvisedStep[] {
  if (lost.length === 0) return []
  const names = lost.map((each) => getCommandLineName(record, each))
  const restartSteps = listRestartSteps(names, quorumLoss)
  if (quorumLoss === 'voters')
    return [
      ...restartSteps,
      { do: 'read', section: 'ring.frozen', when: lost.length === 1 ? 'gone' : 'most gone' },
    ]
  const replaceable = lost.find((each) => !isBeingDecommissioned(record, each))
  const replaceSteps =
    replaceable === undefined ? [] : listReplaceSteps(record, replaceable, lost.length, quorumLoss)
  const remove: AdvisedStep = {
    do: 'run',
    argv: buildRemoveCommand(record, lost, quorumLoss),
    ...(lost.length > 1 ? { when: 'all gone' } : replaceSteps.length === 0 && { when: 'gone' }),
    loses: names,
  }
  return [...restartSteps, ...replaceSteps, remove]
}

function listReplaceSteps(
  record: RingRecord,
  old: RecordMember,
  lost: number,
  quorumLoss: QuorumLoss,
): AdvisedStep[] {
  // Without a majority of the replicas, a replacement would wait for the other nodes that are down,
  // so those come first.
  if (quorumLoss === 'majority') return []
  const when = lost === 1 ? 'gone' : 'each gone'
  if (quorumLoss === 'nothing') return [{ ...createReplaceStep(record, old), when }]
  const [step, confirmStep] = listReplaceStepsWithDataLoss(record, old)
  return [{ ...step, when }, confirmStep]
}

/**
 * Returns the steps to replace a member whose ranges have only one or two replicas. The operator
 * must confirm the possible data loss.
 */
export function listReplaceStepsWithDataLoss(
  record: RingRecord,
  old: RecordMember,
): readonly [AdvisedStep, AdvisedStep] {
  const node = getCommandLineName(record, old)
  const argv = ['murmur', 'replace', node, '--by', 'ITS-NAME', '--accept-data-loss']
  return [createReplaceStep(record, old), { do: 'run', argv, when: 'asks', loses: [old.name] }]
}

export function buildRemoveCommand(
  record: RingRecord,
  lost: readonly RecordMember[],
  quorumLoss: QuorumLoss,
): string[] {
  const names =
    lost.length > MAX_NAMES_IN_COMMAND
      ? ['NODE...']
      : lost.map((each) => getCommandLineName(record, each))
  return ['murmur', 'remove', ...names, ...(quorumLoss === 'nothing' ? [] : ['--accept-data-loss'])]
}

/** @param hostIds the nodes to remove; the command names those of other datacenters */
export function buildDatacenterRemovalCommand(
  record: RingRecord,
  datacenters: readonly string[],
  hostIds: readonly HostId[] = [],
): string[] {
  const others = record.members
    .filter(({ hostId, dc }) => hostIds.includes(hostId) && !datacenters.includes(dc))
    .map((member) => getCommandLineName(record, member))
    .sort(compareNatural)
  const alsoRemove = others.length === 0 ? [] : ['--also-remove', others.join()]
  return ['murmur', 'datacenter', 'remove', ...datacenters, '--accept-data-loss', ...alsoRemove]
}

/**
 * Returns the steps for members without which a datacenter removal cannot complete. Their own
 * replacement or removal is no way out, because it may need the lost datacenter in turn.
 *
 * @param removed the nodes that the removal names already
 */
export function listStepsForBlockedDatacenterRemoval(
  record: RingRecord,
  datacenters: readonly string[],
  removed: readonly HostId[],
  needed: readonly HostId[],
): AdvisedStep[] {
  const nodes = record.members
    .filter(({ hostId }) => needed.includes(hostId))
    .map((member) => getCommandLineName(record, member))
    .sort(compareNatural)
  const argv = buildDatacenterRemovalCommand(record, datacenters, [...removed, ...needed])
  return [
    { do: 'start', nodes },
    { do: 'run', argv, when: nodes.length === 1 ? 'gone' : 'all gone', loses: nodes },
  ]
}

/**
 * Returns how to refer to a member in a command: by name, or by host ID if the name is ambiguous.
 */
export function getCommandLineName(
  { members }: { members: readonly NamedNode[] },
  { name, hostId }: NamedNode,
): string {
  const isShared = members.some((other) => other.name === name && other.hostId !== hostId)
  return isShared ? hostId : name
}

/** Returns a member's name for messages, with its host ID if the name is ambiguous. */
export function getDisplayName(record: RingRecord, member: RecordMember): string {
  const { name, hostId } = member
  return getCommandLineName(record, member) === name ? name : `${name} (${hostId})`
}

/** @param subject the start of the sentence, such as "It" or "This node" */
export function describeDeparture(
  subject: string,
  { as, epoch }: Omit<BannedNode, 'name'>,
): string {
  const how = as === 'left' ? 'left the ring' : `was ${as}`
  return `${subject} ${how} at epoch ${epoch}`
}

export function describeBan(subject: string, banned: Omit<BannedNode, 'name'>): string {
  return `${describeDeparture(subject, banned)}, and its host ID can never join again`
}

/** Returns the steps for a host whose old identity can never be a member again. */
export function listRejoinAsNewNodeSteps(node: string): AdvisedStep[] {
  return [{ do: 'stop', node }, { do: 'join' }]
}

/** Returns the steps for a node whose disk became stale before it entered the ring. */
export function listStaleJoinerSteps(node: string, kind: 'join' | 'replace'): AdvisedStep[] {
  if (kind === 'join') return listRejoinAsNewNodeSteps(node)
  return [manualStep(`Restart ${node} with the same settings and an empty data directory`)]
}
