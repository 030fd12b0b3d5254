/**
 * Advice on recovering from members that are down, shared by `doctor`, the dashboard, `explain`,
 * `status`, rejections and the runbook. Steps are ordered by cost: restarting a node loses nothing,
 * replacing it streams its rows from other replicas, and removing it loses any rows that only it
 * has.
 */
import { DEFAULT_TOKENS } from '../ring/allocate.js'
import { waitStep, type AdvisedStep } from '../base/advice.js'
import { command, msg } from '../base/message.js'
import { natural } from '../base/natural.js'
import { USUAL_PLACE, type HostId } from '../gossip/identity.js'
import { hasFeature } from './record/features.js'
import { type Banned, type RecordMember, type RingRecord, tokensOfWeight } from './record/record.js'

/**
 * What is unavailable while the members are down: nothing, a majority of some range's replicas, a
 * replica of ranges that have only one or two ('last copies'), or a majority of the voters.
 */
export type Lacking = 'nothing' | 'majority' | 'last copies' | 'voters'

type Named = Pick<RecordMember, 'name' | 'hostId'>

/** With more nodes than this, a suggested command shows the placeholder NODE... instead. */
const NAMES_SHOWN = 6

/**
 * Suggests `murmur join`, because agents that all restarted at new addresses look for each other at
 * the old ones.
 */
function rejoining(count: number): AdvisedStep {
  return count === 1
    ? { do: 'run', argv: ['murmur', 'join', 'HOST:PORT'], when: 'moved' }
    : { do: 'run', argv: ['murmur', 'join', 'HOST:PORT...'], when: 'all moved' }
}

/**
 * Returns the steps for members that are down. Empty if none of them is in the record, or all are
 * already marked as lost.
 */
export function recoverySteps(
  record: RingRecord,
  lost: readonly HostId[],
  lacking: Lacking = 'nothing',
): AdvisedStep[] {
  const members = record.members
    .filter(({ hostId }) => lost.includes(hostId))
    .sort((a, b) => natural(a.name, b.name))
  const joining = members.filter(({ state }) => state === 'joining')
  const full = members.filter(({ state }) => state !== 'joining' && state !== 'lost')
  const replaced = full.filter((each) => heirOf(record, each) !== undefined)
  const others = full.filter((each) => !replaced.includes(each))
  // A removal may never complete if another member is dead too, or the voters have no quorum.
  const areLeaving = lacking !== 'voters' && others.every((each) => isBeingRemoved(record, each))
  return [
    ...joining.flatMap((each) => backToJoining(record, each)),
    ...replaced.map((each): AdvisedStep => {
      return { do: 'wait', for: `${heirOf(record, each)} is replacing ${each.name}` }
    }),
    ...(areLeaving ? others.map(removalOf) : backToAll(record, others, lacking)),
  ]
}

function isBeingRemoved({ moves }: RingRecord, { hostId }: RecordMember): boolean {
  return moves.some(
    ({ kind, nodes, stage }) => kind === 'remove' && stage !== 'back' && nodes.includes(hostId),
  )
}

function removalOf({ name }: RecordMember): AdvisedStep {
  return waitStep(msg`${name} is being removed. ${command('moves')} shows the progress`)
}

/**
 * Returns the steps for a replacement whose new agent is already running, but which needs
 * confirmation because it may lose data.
 */
export function stepsBeside(
  record: RingRecord,
  { nodes, by }: Readonly<{ nodes: readonly HostId[]; by: HostId }>,
): AdvisedStep[] {
  const lost = record.members.filter(({ hostId }) => nodes.includes(hostId))
  const names = lost.map((each) => calledIn(record, each))
  return [
    { do: 'start', nodes: names },
    { do: 'reconnect', nodes: names, when: 'running' },
    ...lost.map((old): AdvisedStep => {
      const argv = ['murmur', 'replace', calledIn(record, old), '--by', by, '--accept-data-loss']
      return { do: 'run', argv, when: 'gone', loses: [old.name] }
    }),
  ]
}

/** Returns the name of the node that is replacing a member, if any. */
export function heirOf(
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
export function replacing(record: RingRecord, old: RecordMember): AdvisedStep {
  const { dc, rack, weight } = old
  const tokens = tokensOfWeight(weight)
  return {
    do: 'replace',
    node: calledIn(record, old),
    ...(dc !== USUAL_PLACE.dc && { dc }),
    ...(rack !== USUAL_PLACE.rack && { rack }),
    ...(tokens !== DEFAULT_TOKENS && { tokens }),
  }
}

/** A node that was still joining has no rows that other nodes lack. */
function backToJoining(record: RingRecord, member: RecordMember): AdvisedStep[] {
  const { hostId } = member
  const move = record.moves.find(({ nodes, by }) => by === hostId || nodes.includes(hostId))
  const start: AdvisedStep = { do: 'start', nodes: [calledIn(record, member)] }
  if (move?.stage === 'back' && hasFeature(record.features, 'removalDuringMovement')) {
    const argv = ['murmur', 'remove', calledIn(record, member), '--accept-data-loss']
    return [start, { do: 'run', argv, when: 'gone' }]
  }
  if (move === undefined) return [start]
  return [start, { do: 'run', argv: ['murmur', 'cancel', move.id], when: 'gone' }]
}

function backToAll(
  record: RingRecord,
  lost: readonly RecordMember[],
  lacking: Lacking,
): AdvisedStep[] {
  const [first] = lost
  if (first === undefined) return []
  const names = lost.map((each) => calledIn(record, each))
  const start: AdvisedStep = { do: 'start', nodes: names }
  const reconnect: AdvisedStep = { do: 'reconnect', nodes: names, when: 'running' }
  // A node that sees no majority may itself be partitioned, while the others are healthy and
  // changing the ring.
  if (lacking === 'voters')
    return [
      start,
      reconnect,
      rejoining(lost.length),
      { do: 'read', section: 'ring.frozen', when: lost.length === 1 ? 'gone' : 'most gone' },
    ]
  const remove: AdvisedStep = {
    do: 'run',
    argv: removing(record, lost, lacking),
    ...(lost.length > 1 ? { when: 'all gone' } : lacking === 'majority' && { when: 'gone' }),
    loses: names,
  }
  return [start, reconnect, ...replacingFirst(record, first, lost.length, lacking), remove]
}

function replacingFirst(
  record: RingRecord,
  old: RecordMember,
  lost: number,
  lacking: Lacking,
): AdvisedStep[] {
  // Without a majority of the replicas, a replacement would wait for the other nodes that are down,
  // so those come first.
  if (lacking === 'majority') return []
  const when = lost === 1 ? 'gone' : 'each gone'
  if (lacking === 'nothing') return [{ ...replacing(record, old), when }]
  const [step, letIn] = replacingLast(record, old)
  return [{ ...step, when }, letIn]
}

/**
 * Returns the steps to replace a member whose ranges have only one or two replicas. The operator
 * must confirm the possible data loss.
 */
export function replacingLast(
  record: RingRecord,
  old: RecordMember,
): readonly [AdvisedStep, AdvisedStep] {
  const node = calledIn(record, old)
  const argv = ['murmur', 'replace', node, '--by', 'ITS-NAME', '--accept-data-loss']
  return [replacing(record, old), { do: 'run', argv, when: 'asks', loses: [old.name] }]
}

export function removing(
  record: RingRecord,
  lost: readonly RecordMember[],
  lacking: Lacking,
): string[] {
  const names = lost.length > NAMES_SHOWN ? ['NODE...'] : lost.map((each) => calledIn(record, each))
  return ['murmur', 'remove', ...names, ...(lacking === 'nothing' ? [] : ['--accept-data-loss'])]
}

/**
 * Returns how to refer to a member in a command: by name, or by host ID if the name is ambiguous.
 */
export function calledIn(
  { members }: { members: readonly Named[] },
  { name, hostId }: Named,
): string {
  const isShared = members.some((other) => other.name === name && other.hostId !== hostId)
  return isShared ? hostId : name
}

/** Returns a member's name for messages, with its host ID if the name is ambiguous. */
export function shownIn(record: RingRecord, member: RecordMember): string {
  const { name, hostId } = member
  return calledIn(record, member) === name ? name : `${name} (${hostId})`
}

/** @param who the start of the sentence, such as "It" or "This node" */
export function whyBanned(who: string, { as, epoch }: Omit<Banned, 'name'>): string {
  const how = as === 'left' ? 'left the ring' : `was ${as}`
  return `${who} ${how} at epoch ${epoch}, and its host ID can never join again`
}

/** Returns the steps for a host whose old identity can never be a member again. */
export function joiningAnew(node: string): AdvisedStep[] {
  return [{ do: 'stop', node }, { do: 'join' }]
}
