/** Computes the figures of a dry run: the resulting ownership, and the data to be streamed. */
import { at } from '../../../base/assert.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { getPlacement, type Placement } from '../../../ring/placement.ts'
import { aggregateFlows, buildNodePlans, mergeFlows, type Flow } from '../../../ring/plan.ts'
import { listImportedRanges } from '../../../ring/prefill.ts'
import { rangeFraction } from '../../../ring/range.ts'
import { simpleStrategy, type Replication } from '../../../ring/replication.ts'
import { Ring } from '../../../ring/ring.ts'
import { computeTransfers, type Transfer } from '../../../ring/transfer.ts'
import { computeMoveRefills } from '../../plan/affected-ranges.ts'
import {
  getBalancedOwnership,
  getBalancedFairShares,
  type OwnershipBasis,
} from '../../plan/balanced-ownership.ts'
import {
  getRingChanges,
  findBalanceKeyspace,
  listBalancedReplications,
  replicationAfter,
  applyRingChanges,
  ringAfterMove,
  getTokenRing,
} from '../../plan/layout.ts'
import {
  getNodeName,
  type Move,
  type RecordKeyspace,
  type RingRecord,
} from '../../record/record.ts'
import type { MemberLoad } from '../wire/load-metadata.ts'
import { estimateKeyspaceBytes, type KeyspaceBytes } from './keyspace-sizes.ts'

/** The result of a dry run. The API returns it as JSON, so the field names are frozen. */
export interface ChangePreview {
  readonly epoch: number
  /** How many records the change takes: one, or three for each movement in a row. */
  readonly commits: number
  readonly nodes: readonly {
    readonly name: string
    readonly hostId: string
    /** Primary ownership of the ring, 0..1; null if the node is not in the ring. */
    readonly before: number | null
    readonly after: number | null
    /** The ownership that `status` shows now, and will show; null if not in the ring. */
    readonly ownership: BeforeAndAfter<number | null>
    /** The ownership that a perfect balance would give the node after the change. */
    readonly fairShare: number | null
  }[]
  /** The replication that `ownership` assumes. A change of a keyspace may change it. */
  readonly ownershipBasis: BeforeAndAfter<OwnershipBasis>
  /** The data to be streamed, for each keyspace. */
  readonly copies: readonly {
    readonly keyspace: string
    /** Data streamed, as a fraction of the keyspace: 1 is one full replica. */
    readonly moved: number
    readonly flows: readonly StreamFlow[]
    /** Set if the bytes of the flows rest on a guess of the keyspace's size. */
    readonly guessed?: true
  }[]
  /** Total bytes streamed, estimated from the nodes' loads; null if a node publishes no load. */
  readonly bytes: number | null
  /** The part of `bytes` that crosses between datacenters. */
  readonly interDcBytes: number | null
}

/** A record, and the next one, in which some requests begin. */
export type PredictedStep = BeforeAndAfter<RingRecord>

interface BeforeAndAfter<T> {
  readonly before: T
  readonly after: T
}

/** The source of a flow for which no replica is up. */
const NO_SOURCE = 'nobody'
/** The source of a refill, which compares several replicas. It fetches only the rows that differ, and counts as 0 bytes. */
const REFILL_SOURCE = 'replicas'

export interface StreamFlow {
  /** The source node's name, `NO_SOURCE` or `REFILL_SOURCE`. The API returns it, so it stays one string. */
  readonly from: string
  readonly to: string
  readonly share: number
  readonly bytes: number | null
}

type UnsizedFlow = Omit<StreamFlow, 'bytes'>

interface KeyspacePlan {
  readonly keyspace: RecordKeyspace
  /** The placement before the change. */
  readonly old: Placement
  readonly flows: readonly Flow[]
}

/**
 * Computes the ownership and streaming figures for a dry run.
 * @param first the record in which the change begins
 * @param loads the data sizes that the nodes publish
 * @param later the further steps, if the change takes several movements
 * @param down the members that cannot send
 */
export function createChangePreview(
  current: RingRecord,
  first: RingRecord,
  loads: ReadonlyMap<HostId, MemberLoad>,
  later: readonly PredictedStep[] = [],
  down: ReadonlySet<HostId> = new Set(),
): ChangePreview {
  const steps = [{ before: current, after: first }, ...later]
  const countCommits = ({ before, after }: PredictedStep): number =>
    listNewMoves(before, after).length > 0 ? 3 : 1
  return {
    epoch: first.epoch,
    commits: steps.reduce((sum, step) => sum + countCommits(step), 0),
    ...previewOwnership(current, at(steps, later.length)),
    ...previewStreams(steps, loads, down),
  }
}

/** Compares each node's ownership now with that once the movements of the last step have completed. */
function previewOwnership(
  current: RingRecord,
  lastStep: PredictedStep,
): Pick<ChangePreview, 'nodes' | 'ownershipBasis'> {
  const finalRecord = lastStep.after
  const lastMoves = listNewMoves(lastStep.before, finalRecord)
  const finalRing = applyMovesToRing(finalRecord, lastMoves)
  const keyspaces = finalRecord.keyspaces.map((keyspace) => {
    return { ...keyspace, replication: getFinalReplication(keyspace, lastMoves) }
  })
  const finalReplications = listBalancedReplications({ ...finalRecord, keyspaces })
  const currentOwnership = getBalancedOwnership(
    getTokenRing(current),
    listBalancedReplications(current),
    findBalanceKeyspace(current)?.name,
  )
  const finalOwnership = getBalancedOwnership(
    finalRing,
    finalReplications,
    findBalanceKeyspace(finalRecord)?.name,
  )
  const fairShares = getBalancedFairShares(applyNewWeight(finalRing, lastMoves), finalReplications)
  const nodePlans = buildNodePlans(
    getPlacement(getTokenRing(current), simpleStrategy(1)),
    getPlacement(finalRing, simpleStrategy(1)),
  )
  return {
    nodes: nodePlans.map((plan) => ({
      name: getNodeName(finalRecord, plan.member.id),
      hostId: plan.member.id,
      before: plan.before?.primary ?? null,
      after: plan.after?.primary ?? null,
      ownership: {
        before: currentOwnership.shares.get(plan.member.id) ?? null,
        after: finalOwnership.shares.get(plan.member.id) ?? null,
      },
      fairShare: fairShares.get(plan.member.id) ?? null,
    })),
    ownershipBasis: { before: currentOwnership.basis, after: finalOwnership.basis },
  }
}

/** Adds up the data that all steps stream. */
function previewStreams(
  steps: readonly PredictedStep[],
  loads: ReadonlyMap<HostId, MemberLoad>,
  down: ReadonlySet<HostId>,
): Pick<ChangePreview, 'copies' | 'bytes' | 'interDcBytes'> {
  // Only joins and leaves take several steps, so all steps have the same keyspaces.
  const plansByStep = steps.map((step) => planKeyspaces(step.before, step.after, down))
  const plans = at(plansByStep, 0).map((plan, i) => {
    const flows = plansByStep.flatMap((each) => at(each, i).flows)
    return { ...plan, flows: mergeFlows(flows) }
  })
  const { estimates, isComplete, guessed } = estimateKeyspaceBytes(plans, loads)
  const sizes = isComplete ? estimates : null
  const streams = plans.map((plan) => {
    const flows = listStreamFlows(plan, steps, sizes)
    const stream = { keyspace: plan.keyspace.name, moved: sumShares(flows), flows }
    return isComplete && guessed.has(plan.keyspace) ? { ...stream, guessed: true as const } : stream
  })
  return {
    copies: streams,
    bytes: sizes && sumBytes(plans, sizes, () => true),
    interDcBytes: sizes && sumBytes(plans, sizes, crossesDatacenters),
  }
}

/** Returns the movements that `after` starts. */
export function listNewMoves(before: RingRecord, after: RingRecord): Move[] {
  return after.moves.filter(({ id }) => before.moves.every((move) => move.id !== id))
}

/**
 * Estimates the bytes that each node receives. What a node releases does not count against that,
 * because it is deleted only after the movement.
 */
export function estimateIncomingBytes(
  before: RingRecord,
  after: RingRecord,
  loads: ReadonlyMap<HostId, MemberLoad>,
): Map<HostId, number> {
  const plans = planKeyspaces(before, after)
  const { estimates } = estimateKeyspaceBytes(plans, loads)
  const incoming = new Map<HostId, number>()
  for (const { keyspace, flows } of plans)
    for (const { to, share } of flows) {
      const bytes = Math.round(share * (estimates.get(keyspace) ?? 0))
      incoming.set(to.id, (incoming.get(to.id) ?? 0) + bytes)
    }
  return incoming
}

/** By the record after a change, and then by the one before it. The loads change more often. */
const planCache = new WeakMap<RingRecord, WeakMap<RingRecord, readonly KeyspacePlan[]>>()

function planKeyspaces(
  before: RingRecord,
  after: RingRecord,
  down: ReadonlySet<HostId> = new Set(),
): readonly KeyspacePlan[] {
  const plan = (): KeyspacePlan[] => {
    const newMoves = listNewMoves(before, after)
    const ring = applyMovesToRing(after, newMoves)
    return after.keyspaces.map((keyspace): KeyspacePlan => {
      const replication = getFinalReplication(keyspace, newMoves)
      const old = getPlacement(getTokenRing(before), keyspace.replication)
      return { keyspace, old, flows: predictFlows(old, getPlacement(ring, replication), down) }
    })
  }
  if (down.size > 0) return plan()
  const byParent = getOrCompute(planCache, after, () => new WeakMap())
  return getOrCompute(byParent, before, plan)
}

export function getFinalReplication(keyspace: RecordKeyspace, moves: readonly Move[]): Replication {
  return moves.reduce(
    (accumulated, move) => replicationAfter(move, { ...keyspace, replication: accumulated }),
    keyspace.replication,
  )
}

/** Lists the transfers of a keyspace, and then its refills. */
function listStreamFlows(
  { keyspace, flows }: KeyspacePlan,
  steps: readonly PredictedStep[],
  sizes: KeyspaceBytes | null,
): StreamFlow[] {
  const { after } = at(steps, steps.length - 1)
  const getName = (hostId: HostId): string => getNodeName(after, hostId)
  const transfers = flows.map((flow) => ({
    ...toNamedFlow(flow, getName),
    bytes: sizes && Math.round(flow.share * (sizes.get(keyspace) ?? 0)),
  }))
  const refills = computeRefillFlows(steps, keyspace, getName)
  return [...transfers, ...refills.map((flow) => ({ ...flow, bytes: sizes && 0 }))]
}

function sumBytes(
  plans: readonly KeyspacePlan[],
  sizes: KeyspaceBytes,
  isCounted: (flow: Flow) => boolean,
): number {
  let bytes = 0
  for (const { keyspace, flows } of plans)
    bytes += sumShares(flows.filter(isCounted)) * (sizes.get(keyspace) ?? 0)
  return Math.round(bytes)
}

function crossesDatacenters({ from, to }: Flow): boolean {
  return from !== undefined && from.dc !== to.dc
}

function sumShares(flows: readonly { readonly share: number }[]): number {
  return flows.reduce((sum, { share }) => sum + share, 0)
}

/**
 * Returns the flows from the nodes that the new replicas copy their rows from. Where a source is
 * down, a new replica merges a quorum of the others, of which the flow names the first.
 */
function predictFlows(before: Placement, after: Placement, down: ReadonlySet<HostId>): Flow[] {
  const transfers = computeTransfers(before, after)
  const hasLocalSource = ({ source, others, target }: Transfer): boolean =>
    source?.dc === target.dc || others.some(({ dc }) => dc === target.dc)
  const imports = listImportedRanges(before, after).flatMap(({ range, oldReplicas, targets }) =>
    targets.map((target, i) => {
      const source = i === 0 ? undefined : targets[0]
      return { source, others: oldReplicas, target, share: rangeFraction(range) }
    }),
  )
  const isImport = (transfer: Transfer): boolean => before.width > 0 && !hasLocalSource(transfer)
  const tasks = [...transfers.filter((transfer) => !isImport(transfer)), ...imports]
  return aggregateFlows(
    tasks.map(({ source, others, target, share }) => ({
      source: [source, ...others].find((each) => each !== undefined && !down.has(each.id)),
      others: [],
      target,
      share,
    })),
  )
}

function applyMovesToRing(record: RingRecord, moves: readonly Move[]): Ring {
  const [first, ...others] = moves
  if (first === undefined) return getTokenRing(record)
  const ring = ringAfterMove(record, first)
  return others.reduce(
    (accumulated, move) => applyRingChanges(accumulated, getRingChanges(record, move)),
    ring,
  )
}

/** A member gets its new weight only when the movement completes. */
function applyNewWeight(ring: Ring, moves: readonly Move[]): Ring {
  const [change] = moves.flatMap(({ reweights }) => reweights ?? [])
  if (change === undefined) return ring
  const weight = change.weight / 1000
  return Ring.of(
    ring.claims().map((each) => (each.id === change.hostId ? { ...each, weight } : each)),
  )
}

function toNamedFlow({ from, to, share }: Flow, getName: (hostId: HostId) => string): UnsizedFlow {
  return { from: from === undefined ? NO_SOURCE : getName(from.id), to: getName(to.id), share }
}

/**
 * Returns one flow per replica that keeps its range but streams the writes that it may have missed.
 */
function computeRefillFlows(
  steps: readonly PredictedStep[],
  keyspace: RecordKeyspace,
  getName: (hostId: HostId) => string,
): UnsizedFlow[] {
  const shares = new Map<HostId, number>()
  for (const { before, after } of steps)
    for (const move of listNewMoves(before, after))
      for (const { target, share } of computeMoveRefills(after, move, keyspace))
        shares.set(target.id, (shares.get(target.id) ?? 0) + share)
  return [...shares].map(([to, share]) => ({ from: REFILL_SOURCE, to: getName(to), share }))
}
