/**
 * Collects the evidence for each step of the changes that move ranges, from the reports of one
 * agent. Nothing is inferred: a step for which no report has evidence stays unobserved. The live
 * view and the dashboard both use it.
 */
import { decodeChangeLabel } from '../../../base/text/change-labels.ts'
import { getShownShare } from '../../../cli/layout/ownership.ts'
import type { MovesResponse } from '../../../client/api/change-schemas.ts'
import type { ClusterStatus, NodeStatus } from '../../../reports/status.ts'

type EpochVotes = NonNullable<MovesResponse['votes']>[number]
type ReportedNode = Pick<
  NodeStatus,
  'hostId' | 'name' | 'load' | 'owns' | 'ownsEffective' | 'ownership' | 'fairShare'
>

/** What an agent reports at one moment. */
export interface ChangeReport {
  readonly status: Pick<ClusterStatus, 'clusterId' | 'epoch' | 'balance' | 'rebalanceThreshold'> & {
    readonly nodes: readonly ReportedNode[]
  }
  readonly moves: Pick<MovesResponse, 'epoch' | 'moves' | 'intents' | 'views' | 'votes'>
}

/** Calls `GET /v1/changes/:id`. Resolves to undefined if the agent does not know the outcome. */
export type OutcomeFetcher = (
  id: string,
) => Promise<{ readonly id: string; readonly state: string; readonly epoch: number } | undefined>

/** A node's ownership on both sides of a change; 0 while it is not in the ring. */
export interface OwnershipChange {
  readonly name: string
  /** Undefined if no report from before the change was seen. */
  readonly before: number | undefined
  readonly after: number
  /** The node's fair share on each side, if it has one. */
  readonly fairBefore: number | undefined
  readonly fairAfter: number | undefined
}

/** An optional field is undefined until its step has been observed. */
export interface ChangeSteps {
  /** The ID of the request, and later of its movement. */
  readonly id: string
  /** The change's label in the API, such as `leave n2`. */
  readonly what: string
  readonly phase: 'pending' | 'moving' | 'done' | 'abandoned'
  /** When this phase was first seen, in epoch milliseconds. */
  readonly since: number
  /** Set once the agent has had the request by gossip, or has gossiped it. */
  readonly request?: { readonly by?: string | undefined } | undefined
  readonly autoRebalance?: EpochVotes['autoRebalance']
  readonly views?: MovesResponse['views']
  /** The epoch that started the change. */
  readonly epoch?: number | undefined
  readonly votes?: EpochVotes | undefined
  readonly streams?: readonly { readonly node: string; readonly fraction: number }[] | undefined
  /** The last status before any range was handed over. */
  readonly before?: ChangeReport['status'] | undefined
  readonly result?: { readonly epoch: number; readonly nodes: readonly OwnershipChange[] }
}

const KINDS_THAT_MOVE_RANGES = [
  'join',
  'leave',
  'exchange',
  'remove',
  'replace',
  'rebalance',
  'reweight',
  'alter',
]
/** Hundreds of nodes may join at once, and the outcome of each costs a request. */
const MAX_FOLLOWED = 4
/** A smaller difference in ownership is a rounding error. */
const MIN_SHARE_CHANGE = 1e-6

export class StepTracker {
  /** Bounded by the changes that the agent reports, and the last one that was completed. */
  private changes: readonly ChangeSteps[] = []
  private lastStatus: ChangeReport['status'] | undefined

  /** The running movements, and then the pending or completed changes, the newest first. */
  get visible(): ChangeSteps[] {
    return this.changes
      .filter(({ phase }) => phase !== 'abandoned')
      .sort(
        (a, b) =>
          Number(b.phase === 'moving') - Number(a.phase === 'moving') ||
          b.since - a.since ||
          (b.result?.epoch ?? Infinity) - (a.result?.epoch ?? Infinity) ||
          0,
      )
  }

  /** Adds a report. Calls must not overlap. */
  async update(report: ChangeReport, fetchOutcome: OutcomeFetcher, now: number): Promise<void> {
    const { status, moves } = report
    if (status.epoch !== moves.epoch) return
    const previous = this.lastStatus?.clusterId === status.clusterId ? this.lastStatus : undefined
    const reported = listReportedChanges(moves)
    const changes = new Map((previous ? this.changes : []).map((change) => [change.id, change]))
    for (const { id, what } of reported)
      if (!changes.has(id)) changes.set(id, { id, what, phase: 'pending', since: now })
    this.changes = await Promise.all(
      [...changes.values()].map(async (known) => {
        const voted = addVotes(known, moves, previous)
        const steps = addProgress(voted, report) ?? (await addOutcome(voted, status, fetchOutcome))
        return { ...steps, since: steps.phase === known.phase ? known.since : now }
      }),
    )
    const lastDone = this.visible.find(({ phase }) => phase === 'done')
    // An ended change that the agent still mentions must stay, or it would be found again.
    this.changes = this.changes.filter(
      (change) =>
        !hasEnded(change) || change === lastDone || reported.some(({ id }) => id === change.id),
    )
    this.lastStatus = status
  }
}

function hasEnded({ phase }: ChangeSteps): boolean {
  return phase === 'done' || phase === 'abandoned'
}

function listReportedChanges({ moves, intents, votes }: ChangeReport['moves']) {
  const decided = votes.flatMap(({ requests = [], autoRebalance }) =>
    autoRebalance ? [{ id: autoRebalance.id, what: 'rebalance' }, ...requests] : requests,
  )
  return [moves, intents, decided.toReversed()].flatMap(
    (changes: readonly { readonly id: string; readonly what: string }[]) =>
      changes
        .filter(({ what }) => KINDS_THAT_MOVE_RANGES.includes(decodeChangeLabel(what).kind))
        .slice(0, MAX_FOLLOWED),
  )
}

/** Adds what the voters report about the epoch that started the change, and only about that one. */
function addVotes(
  steps: ChangeSteps,
  { moves, votes: all }: ChangeReport['moves'],
  previous: ChangeReport['status'] | undefined,
): ChangeSteps {
  const isOwn = (each: { readonly id: string } | undefined): boolean => each?.id === steps.id
  const epoch =
    steps.epoch ??
    all.find(({ requests = [], autoRebalance }) => [...requests, autoRebalance].some(isOwn))
      ?.epoch ??
    moves.find((move) => isOwn(move) && move.stage === 'prepare')?.since
  if (epoch === undefined) return steps
  const seen = all.find((each) => each.epoch === epoch)
  // A voter forgets its vote when it restarts, and after a few more epochs.
  const votes = countVotes(seen) < countVotes(steps.votes) ? steps.votes : (seen ?? steps.votes)
  const request = votes?.requests?.find(isOwn)
  return {
    ...steps,
    epoch,
    votes,
    request: request ?? steps.request,
    autoRebalance: isOwn(votes?.autoRebalance) ? votes?.autoRebalance : undefined,
    views: selectAgreement(steps.views, request && votes?.views),
    before: previous?.epoch === epoch - 1 ? previous : steps.before,
  }
}

function countVotes(votes: EpochVotes | undefined): number {
  return votes === undefined ? 0 : votes.verifiedBy.length + votes.acceptedBy.length
}

/** Returns the count with more agreeing voters, if they are a majority. */
function selectAgreement(
  known: ChangeSteps['views'],
  seen: ChangeSteps['views'],
): ChangeSteps['views'] {
  const isMajority = seen !== undefined && seen.agreeing > seen.voters / 2
  return isMajority && seen.agreeing >= (known?.agreeing ?? 0) ? seen : known
}

/** @returns undefined if the change is neither pending nor moving */
function addProgress(steps: ChangeSteps, { status, moves }: ChangeReport): ChangeSteps | undefined {
  const pending = moves.intents.find(({ id }) => id === steps.id)
  if (pending !== undefined) {
    const isGossiped = (pending.state ?? 'told') === 'told'
    const views = selectAgreement(steps.views, moves.views)
    const request = steps.request ?? (isGossiped ? {} : undefined)
    return { ...steps, phase: 'pending', request, views, before: status }
  }
  const move = moves.moves.find(({ id }) => id === steps.id)
  if (move === undefined) return undefined
  if (move.stage === 'back') return { ...steps, phase: 'abandoned' }
  const moving = { ...steps, phase: 'moving', what: move.what } as const
  if (move.stage !== 'prepare')
    return { ...moving, streams: steps.streams?.map(({ node }) => ({ node, fraction: 1 })) }
  return {
    ...moving,
    before: status,
    streams: move.copies.length > 0 ? move.copies : steps.streams,
  }
}

/** A change that is no longer listed may have been completed, refused or cancelled. */
async function addOutcome(
  steps: ChangeSteps,
  status: ChangeReport['status'],
  fetchOutcome: OutcomeFetcher,
): Promise<ChangeSteps> {
  if (hasEnded(steps)) return steps
  const outcome = await fetchOutcome(steps.id)
  if (outcome?.id !== steps.id || ['cancelled', 'refused'].includes(outcome.state))
    return { ...steps, phase: 'abandoned' }
  const epochsSince = (status.epoch ?? 0) - outcome.epoch
  if (outcome.state !== 'done' || epochsSince < 0) return steps
  // A change of the lock voters may follow at once. Further epochs may have moved other ranges.
  const before = epochsSince > 1 ? undefined : steps.before
  const result = { epoch: outcome.epoch, nodes: compareOwnership(before?.nodes, status.nodes) }
  return { ...steps, phase: 'done', before, result }
}

function compareOwnership(
  before: readonly ReportedNode[] | undefined,
  after: readonly ReportedNode[],
): OwnershipChange[] {
  const toShares = (nodes: readonly ReportedNode[]) =>
    new Map(
      nodes.map((node) => [node.hostId, { share: getShownShare(node), fair: node.fairShare }]),
    )
  const earlier = toShares(before ?? [])
  const later = toShares(after)
  const names = new Map([...(before ?? []), ...after].map(({ hostId, name }) => [hostId, name]))
  return [...names].map(([hostId, name]) => ({
    name,
    before: before && (earlier.get(hostId)?.share ?? 0),
    after: later.get(hostId)?.share ?? 0,
    fairBefore: earlier.get(hostId)?.fair ?? undefined,
    fairAfter: later.get(hostId)?.fair ?? undefined,
  }))
}

/** While a node is down, a view gives that more room than the steps. One that has left is no failure. */
export function isAnyNodeDown(nodes: readonly Pick<NodeStatus, 'liveness' | 'state'>[]): boolean {
  return nodes.some(({ liveness, state }) => liveness === 'down' && state !== 'left')
}

export function hasGained({ before, after }: OwnershipChange): boolean {
  return after - (before ?? after) > MIN_SHARE_CHANGE
}

export function hasHandedOver({ before, after }: OwnershipChange): boolean {
  return (before ?? after) - after > MIN_SHARE_CHANGE
}
