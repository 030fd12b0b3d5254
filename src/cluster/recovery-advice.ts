/**
 * The steps for members that are down, for the doctor, the dashboard, `explain`, `status`, refusals and the
 * runbook. They come in the order of their cost: to start a node again loses nothing; to replace it copies its
 * rows from the others; to remove it loses what nobody else has.
 */
import { DEFAULT_TOKENS } from '../ring/allocate.js'
import { waitStep, type AdvisedStep } from '../base/advice.js'
import { command, msg } from '../base/message.js'
import { natural } from '../base/natural.js'
import { USUAL_PLACE, type HostId } from '../gossip/identity.js'
import { hasFeature } from './record/features.js'
import { type Banned, type RecordMember, type RingRecord, tokensOfWeight } from './record/record.js'

/**
 * What is missing while they are away: a majority of the copies of some ranges; one of the two copies,
 * or the only one, that ranges have; or a majority of the voters.
 */
export type Lacking = 'nothing' | 'majority' | 'last copies' | 'voters'

type Named = Pick<RecordMember, 'name' | 'hostId'>

/** Most names written out in a suggested command; with more it says NODE... */
const NAMES_SHOWN = 6

/** Agents that all came back at new addresses look for each other at the former ones. */
function rejoining(count: number): AdvisedStep {
  return count === 1
    ? { do: 'run', argv: ['murmur', 'join', 'HOST:PORT'], when: 'moved' }
    : { do: 'run', argv: ['murmur', 'join', 'HOST:PORT...'], when: 'all moved' }
}

/** The steps for members that are down; none where none of them is in the record, or all were given up already. */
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
  // Beside another dead member, or without the voters, a removal may never end.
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

/** The same where the new agent is there already, and the ring asks before it lets go of the data of the old ones. */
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

/** The name of the node that is taking the place of a member. */
export function heirOf(
  { members, moves }: RingRecord,
  { hostId }: Pick<RecordMember, 'hostId'>,
): string | undefined {
  const move = moves.find(
    ({ nodes, by, stage }) => by !== '' && stage !== 'back' && nodes.includes(hostId),
  )
  return members.find((each) => each.hostId === move?.by)?.name
}

/** What puts another machine, or another disk, in the place of a member: it must be in the same datacenter and rack. */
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

/** The steps for a node that was still joining: it has no rows that others lack. */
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
  // Whoever sees no majority may itself be the one that is cut off: the others may be well, and change the ring.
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
  // Without a majority of the copies a new agent waits for others that are down: these come first, and then it is its turn.
  if (lacking === 'majority') return []
  const when = lost === 1 ? 'gone' : 'each gone'
  if (lacking === 'nothing') return [{ ...replacing(record, old), when }]
  const [step, letIn] = replacingLast(record, old)
  return [{ ...step, when }, letIn]
}

/** To replace a member that has one of the two copies of a range, or the only one: the ring asks before it lets go. */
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

/** A member as a command names it: by its name, or by its host id where two members share a name. */
export function calledIn(
  { members }: { members: readonly Named[] },
  { name, hostId }: Named,
): string {
  const isShared = members.some((other) => other.name === name && other.hostId !== hostId)
  return isShared ? hostId : name
}

/** A member as a sentence names it: with its host id where two members share a name. */
export function shownIn(record: RingRecord, member: RecordMember): string {
  const { name, hostId } = member
  return calledIn(record, member) === name ? name : `${name} (${hostId})`
}

/** @param who as the sentence begins: "It", "This node" */
export function whyBanned(who: string, { as, epoch }: Omit<Banned, 'name'>): string {
  const how = as === 'left' ? 'left the ring' : `was ${as}`
  return `${who} ${how} at epoch ${epoch}, and its host ID can never join again`
}

/** The steps for a host whose old identity can be no member any more. */
export function joiningAnew(node: string): AdvisedStep[] {
  return [{ do: 'stop', node }, { do: 'join' }]
}
