/**
 * Decides whether a change can proceed, and what it waits for. The planner knows only which nodes
 * it needs next. Whether they will ever deliver depends on their sources, stores, disks and links.
 * The stop check, `moves` and the doctor all ask here, so that none of them advises waiting for
 * something that only an operator can bring about.
 */
import { createAdvice, manualStep, type AdvisedStep } from '../base/text/advice.ts'
import { formatList } from '../base/text/format-list.ts'
import { sortUnique } from '../base/collections/sort-unique.ts'
import type { HostId } from '../gossip/identity.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import {
  adviseStoreChange,
  getStoreKinds,
  listStreamProgress,
  type NodeStreamProgress,
} from '../cluster/changes/wire/streaming-metadata.ts'
import { getAffectedReplicas } from '../cluster/plan/affected-ranges.ts'
import { findRequiredAbsentNodes } from '../cluster/plan/barriers.ts'
import type { BlockedChange } from '../cluster/plan/planner-result.ts'
import { createCommandStep, NO_ABANDONED_NODES } from '../cluster/plan/step.ts'
import { describeAwaited } from '../cluster/plan/wait-reasons.ts'
import { toMoveId } from '../cluster/record/batch.ts'
import { getNodeName, type RingRecord } from '../cluster/record/record.ts'
import { getCommandLineName } from '../cluster/recovery-advice.ts'
import { adviseOnBlockedLink } from './blocked-links.ts'
import { findBuild } from './build-info.ts'
import { listDownMembers } from './cluster-description.ts'
import { withVerb } from './findings/definition.ts'
import { describeDownStores } from './findings/range-findings.ts'
import { adviseStoreStart } from './findings/store-findings.ts'
import { checkBrokenLinks } from './partial-partition.ts'
import type { RingView } from './ring-view.ts'
import { findDownStores } from './metadata/store-metadata.ts'

/** Something that holds up a change until an operator acts. */
export interface ChangeObstacle {
  readonly kind: 'nodes-down' | 'no-space' | 'stores-down' | 'link-blocked' | 'corrupt' | 'planner'
  /** The cause as a clause, such as `n4 is down`. */
  readonly why: string
  /** What lets the change continue. */
  readonly steps: readonly AdvisedStep[]
}

export interface ExplainedChange extends BlockedChange {
  /** The nodes that the change waits for, with those that they need in turn and that are down. */
  readonly awaited: readonly HostId[]
  /** `why` as the object of "waits for", if it is a wait for other nodes. */
  readonly waitsFor: string | undefined
  /** Undefined if the change proceeds by itself, as far as this node knows. */
  readonly obstacle: ChangeObstacle | undefined
}

export function listBlockedChanges(view: GossipView, ring: RingView): readonly ExplainedChange[] {
  const record = ring.current?.record
  if (record === undefined || ring.blockedChanges.length === 0) return []
  const down = new Set(listDownMembers(record, view).map(({ hostId }) => hostId))
  const downStores = [...findDownStores(view)]
  return ring.blockedChanges.map((blocked) => {
    const awaited = listAwaitedMembers(blocked, record, down)
    const storesDown = downStores
      .filter((hostId) => isStoreNeeded(record, blocked, hostId))
      .map((hostId) => getNodeName(record, hostId))
    const nodesDown = record.members
      .filter(({ hostId }) => down.has(hostId) && awaited.includes(hostId))
      .map((member) => getCommandLineName(record, member))
    const obstacle = findObstacle(blocked, { awaited, nodesDown, storesDown }, record, view)
    const note = storesDown.length === 0 ? '' : `; ${describeDownStores(storesDown)}`
    const waitsFor = describeAwaited(blocked.reason)
    return {
      ...blocked,
      // The planner's own advice is the more specific.
      ...(obstacle && blocked.steps === undefined && createAdvice(...obstacle.steps)),
      why: blocked.why + note,
      waitsFor: waitsFor && waitsFor + note,
      awaited,
      obstacle,
    }
  })
}

interface Needs {
  readonly awaited: readonly HostId[]
  /** The names of the needed nodes that are down, and of those whose store is. */
  readonly nodesDown: readonly string[]
  readonly storesDown: readonly string[]
}

/** Returns the obstacle to deal with first. */
function findObstacle(
  { id, why, steps = [] }: BlockedChange,
  { awaited, nodesDown, storesDown }: Needs,
  record: RingRecord,
  view: GossipView,
): ChangeObstacle | undefined {
  if (nodesDown.length > 0) {
    const start = { do: 'start', nodes: nodesDown } as const
    return { kind: 'nodes-down', why: `${withVerb(nodesDown)} down`, steps: [start] }
  }
  const streams = listStreamProgress(view).filter(({ move }) => toMoveId(move) === id)
  const listStalled = (...wanted: readonly string[]): string[] =>
    sortUnique(
      streams
        .filter(({ causes = [] }) => causes.some((cause) => wanted.includes(cause)))
        .map(({ name }) => name),
    )
  const full = listStalled('full')
  if (full.length > 0) {
    const step = manualStep(
      `Free or add disk space on ${formatList(full)}. The change then continues`,
    )
    return { kind: 'no-space', why: `${withVerb(full)} out of disk space`, steps: [step] }
  }
  if (storesDown.length > 0) {
    const step = adviseStoreStart(storesDown)
    return { kind: 'stores-down', why: describeDownStores(storesDown), steps: [step] }
  }
  const linkSteps = adviseOnBlockedLink(view, awaited)
  if (linkSteps !== undefined)
    return { kind: 'link-blocked', why: 'a TCP link is blocked', steps: linkSteps }
  const corrupt = listStalled('damaged', 'row')
  if (corrupt.length > 0) {
    const step = createCommandStep('for the cause and the fix, under copy.waits', 'doctor')
    return { kind: 'corrupt', why: `${withVerb(corrupt)} stalled by corrupt data`, steps: [step] }
  }
  return steps.length > 0 ? { kind: 'planner', why, steps } : findBrokenLink(streams, record, view)
}

/** Unlike a request, a stream has no relay. Finds a broken link between one that waits and an old replica. */
function findBrokenLink(
  streams: readonly NodeStreamProgress[],
  record: RingRecord,
  view: GossipView,
): ChangeObstacle | undefined {
  const waiting = streams.filter(({ waitsFor }) => waitsFor.length > 0)
  const move = record.moves.find(({ id }) => waiting.some((each) => toMoveId(each.move) === id))
  if (move === undefined) return undefined
  const { oldReplicas } = getAffectedReplicas(record, move)
  const needs = (target: MemberView, source: MemberView): boolean =>
    waiting.some(({ hostId }) => hostId === target.hostId) && oldReplicas.includes(source.hostId)
  const [finding] = checkBrokenLinks(view, ({ ends: [a, b] }) => needs(a, b) || needs(b, a))
  return finding && { kind: 'link-blocked', why: finding.what, steps: finding.steps }
}

/**
 * The planner names the members that a movement waits for next. If those are up, they may in turn
 * need members that are down: the sources of their rows, or the previous lock voters.
 */
function listAwaitedMembers(
  { id, missing }: BlockedChange,
  record: RingRecord,
  down: ReadonlySet<HostId>,
): readonly HostId[] {
  const move = record.moves.find((other) => other.id === id)
  const isDown = (hostId: HostId): boolean => down.has(hostId)
  if (move === undefined || down.size === 0 || missing.some(isDown)) return missing
  const required = findRequiredAbsentNodes(record, move, isDown, {
    getAppliedEpoch: () => move.since,
    hasStreamed: (_, hostId) => !missing.includes(hostId),
    abandoned: NO_ABANDONED_NODES,
  })
  return [...missing, ...required]
}

/** A store applies epochs, streams ranges in, and is the source for other stores that do. */
function isStoreNeeded(
  record: RingRecord,
  { id, reason, missing }: BlockedChange,
  hostId: HostId,
): boolean {
  const move = record.moves.find((each) => each.id === id)
  if (move === undefined) return false
  if (reason?.code === 'wait.epoch') return missing.includes(hostId)
  if (reason?.code !== 'wait.streaming') return false
  const { oldGroups } = getAffectedReplicas(record, move)
  return missing.includes(hostId) || oldGroups.some((group) => group.includes(hostId))
}

/**
 * Returns what an operator must do before a running agent can even request its join, or undefined
 * if nothing.
 */
export function adviseOnJoinObstacle(
  joiner: MemberView,
  record: RingRecord,
  view: GossipView,
): readonly AdvisedStep[] | undefined {
  const level = findBuild(joiner)?.featureLevel ?? record.features
  if (level < record.features)
    return [
      manualStep(
        `Upgrade ${joiner.name} to the version that the other nodes run: it supports feature level ${level}, and the ring uses ${record.features}`,
      ),
    ]
  const storeByHost = getStoreKinds(view)
  const ringStores = new Set(record.members.flatMap(({ hostId }) => storeByHost.get(hostId) ?? []))
  const store = storeByHost.get(joiner.hostId) ?? ''
  const [ringStore] = ringStores
  if (ringStore !== undefined && !ringStores.has(store))
    return [manualStep(adviseStoreChange(store, ringStore))]
  return adviseOnBlockedLink(view, [joiner.hostId])
}
