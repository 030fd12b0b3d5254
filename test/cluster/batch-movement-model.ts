/**
 * An exhaustive model of one range while a batch of nodes joins, leaves or is exchanged. It extends
 * `range-movement-model.medium.test.ts` to ranges whose replicas all change, and to nodes that are
 * withdrawn from the batch. The records, barriers, replica plans and stream tasks are the
 * production ones.
 *
 * The model explores every order in which records are committed, targets stream, and one write is
 * delivered. A node applies a record only when a step needs that. This loses no violation, because
 * a node that applies a record sooner only rejects more requests. A node that dies is one that takes
 * no further step, so every death is covered too.
 */
import { assertDefined, at } from '../../src/base/assert.ts'
import { planStreams } from '../../src/cluster/changes/streaming/batch-streams.ts'
import { planStreamTasks } from '../../src/cluster/changes/streaming/stream-tasks.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getReplicaPlan, type ReplicaSet } from '../../src/cluster/plan/replica-plan.ts'
import { checkBarrier } from '../../src/cluster/plan/barriers.ts'
import { NO_ABANDONED_NODES } from '../../src/cluster/plan/step.ts'
import { listMoveParts, listStreamIds } from '../../src/cluster/record/batch.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getKeyspaceLabel, majority, type RingRecord } from '../../src/cluster/record/record.ts'
import type { RangeStreamTask } from '../../src/cluster/ring-event.ts'
import { hasPlanChangedSince } from '../../src/features/kv/core/requests/epoch-fence.ts'
import { rangeContains } from '../../src/ring/range.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  hostIdFor,
  withKeyspace,
} from './fixture.ts'

/** Nodes are numbered from 1. Each has one token, and they follow the row in this order. */
type NodeNumber = number

export interface BatchScenario {
  /** In an exchange, the last nodes join and inherit the tokens of the first, which leave. */
  readonly kind: 'join' | 'leave' | 'exchange'
  readonly nodeCount: number
  /** The first this many nodes are the batch. An exchange has as many joining nodes again. */
  readonly batchSize: number
  readonly replicationFactor: number
  /** What leads to each further record: the barrier, or the cancellation of a node's part. */
  readonly path: readonly ('advance' | NodeNumber)[]
  /** Nodes that never take a step. */
  readonly dead?: readonly NodeNumber[]
  /** Joining nodes whose removal is pending, so that barriers need not wait for them. */
  readonly abandoned?: readonly NodeNumber[]
  /** A safeguard to disable. */
  readonly fault?:
    | 'keeps what it streamed'
    | 'streams from the replaced replica only'
    | 'skips the rollback barrier'
    | 'leaves out every abandoned joiner'
}

interface State {
  /** Indexes into the records. `write` is the coordinator's record, or -1 before the write. */
  readonly committed: number
  readonly write: number
  readonly applied: readonly number[]
  /** How many of the batch's streams each node has finished. */
  readonly streams: readonly number[]
  /** Sets of nodes, as bit masks. */
  readonly holders: number
  readonly acks: number
}

const ROW_TOKEN = { hi: 0, lo: 0 }

/** Returns the ring before the batch, followed by one record for its start and for each step. */
function buildRecords({ kind, nodeCount, batchSize, replicationFactor, path }: BatchScenario) {
  const names = Array.from({ length: nodeCount }, (_, i) => `n${i + 1}`)
  const batch = names.slice(0, batchSize)
  const joiners: string[] = { join: batch, leave: [], exchange: names.slice(-batchSize) }[kind]
  const leavers = kind === 'join' ? [] : batch
  const initialMembers = names.filter((name) => !joiners.includes(name))
  const bootstrapped = createFirstRecord(
    initialMembers.map((name) => createJoiningNode(name, 1)),
    0,
  )
  const first = placeTokens(withKeyspace(bootstrapped, replicationFactor))
  const started = applyChanges(first, [
    ...joiners.map((name) => ({ kind: 'join', who: createJoiningNode(name, 1) }) as const),
    ...leavers.map((name) => ({ kind: 'leave', hostId: hostIdFor(name), force: true }) as const),
  ])
  const records = [first, kind === 'exchange' ? started : placeTokens(started)]
  for (const step of path) {
    const last = at(records, records.length - 1)
    const part = listMoveParts(last.record).find(({ nodes }) => nodes[0] === hostIdFor(`n${step}`))
    records.push(
      part === undefined
        ? applyChanges(last, [], createAllAcks(last))
        : applyChanges(last, [{ kind: 'cancel', move: part.id }]),
    )
  }
  return records.map(({ record }) => record)
}

function placeTokens({ record }: EncodedRecord): EncodedRecord {
  const place = <T extends { hostId: string; tokens: readonly unknown[] }>(owner: T): T =>
    owner.tokens.length === 0
      ? owner
      : { ...owner, tokens: [{ hi: toIndex(owner.hostId) + 1, lo: 0 }] }
  const moves = record.moves.map((move) => ({ ...move, tokens: move.tokens.map(place) }))
  const members = record.members.map(place)
  return assertDefined(encodeRecord({ ...record, members, moves }), 'a valid record')
}

function toIndex(hostId: string): number {
  return Number(hostId.slice(-12)) - 1
}

function toMask(indexes: readonly number[]): number {
  return indexes.reduce((mask, i) => mask | (1 << i), 0)
}

function listIndexes(mask: number): number[] {
  return [0, 1, 2, 3, 4, 5, 6, 7].filter((i) => (mask & (1 << i)) !== 0)
}

/** Returns the smallest subsets of `mask` that satisfy a monotonic predicate. */
function findMinimalSubsets(mask: number, isEnough: (subset: number) => boolean): number[] {
  const found: number[] = []
  for (let subset = 0; subset <= mask; subset++)
    if ((subset & ~mask) === 0 && found.every((it) => (it & ~subset) !== 0) && isEnough(subset))
      found.push(subset)
  return found
}

function memoize<Args extends number[], T>(compute: (...args: Args) => T): (...args: Args) => T {
  const cache = new Map<number, T>()
  return (...args) => {
    const key = args.reduce((sum, arg) => sum * 256 + arg, 0)
    const result = cache.get(key) ?? compute(...args)
    cache.set(key, result)
    return result
  }
}

export class BatchModel {
  private readonly scenario: BatchScenario
  private readonly records: readonly RingRecord[]
  private readonly row: { readonly keyspace: string; readonly token: typeof ROW_TOKEN }
  private readonly live: number

  constructor(scenario: BatchScenario) {
    this.scenario = scenario
    this.records = buildRecords(scenario)
    this.row = {
      keyspace: getKeyspaceLabel(at(at(this.records, 0).keyspaces, 0)),
      token: ROW_TOKEN,
    }
    this.live = (2 ** scenario.nodeCount - 1) & ~toMask((scenario.dead ?? []).map((n) => n - 1))
  }

  /** The replicas that are read under the last record, by node number. */
  get finalReplicas(): NodeNumber[] {
    return listIndexes(this.getPlan(this.records.length - 1).reads).map((i) => i + 1)
  }

  explore(): { readonly losesWrite: boolean; readonly completes: boolean } {
    const zeros = new Array<number>(this.scenario.nodeCount).fill(0)
    const pending: State[] = [
      { committed: 0, write: -1, applied: zeros, streams: zeros, holders: 0, acks: 0 },
    ]
    const seen = new Set<string>()
    let completes = false
    for (let state = pending.pop(); state !== undefined; state = pending.pop()) {
      if (this.canMissWrite(state)) return { losesWrite: true, completes }
      completes ||= state.committed === this.records.length - 1 && this.isAcknowledged(state)
      for (const next of [...this.commit(state), ...this.stream(state), ...this.deliver(state)]) {
        const { committed, write, holders, acks, applied, streams } = next
        const key = String.fromCharCode(committed, write, holders, acks, ...applied, ...streams)
        if (seen.size < seen.add(key).size) pending.push(next)
      }
    }
    return { losesWrite: false, completes }
  }

  /** Whether a quorum read under any committed record can miss the acknowledged write. */
  private canMissWrite(state: State): boolean {
    if (!this.isAcknowledged(state)) return false
    return this.records.slice(0, state.committed + 1).some((_, epoch) => {
      const replicas = listIndexes(this.getPlan(epoch).reads)
      const lacking = replicas.filter(
        (i) => (state.holders & (1 << i)) === 0 && this.accepts(at(state.applied, i), epoch),
      )
      return lacking.length >= majority(replicas.length)
    })
  }

  private isAcknowledged({ write, acks }: State): boolean {
    const hasQuorum = (set: number): boolean =>
      listIndexes(set & acks).length >= majority(listIndexes(set).length)
    return write >= 0 && this.getPlan(write).writes.every(hasQuorum)
  }

  private *commit(state: State): Generator<State> {
    const { committed, applied, streams } = state
    if (committed === this.records.length - 1) return
    const [move] = at(this.records, committed).moves
    const skipsBarrier =
      this.scenario.fault === 'skips the rollback barrier' && move?.stage === 'back'
    if (move === undefined || this.scenario.path[committed - 1] !== 'advance' || skipsBarrier) {
      yield { ...state, committed: committed + 1 }
      return
    }
    const { length } = listStreamIds(move)
    const streamed = toMask(streams.flatMap((count, i) => (count >= length ? [i] : [])))
    for (const nodes of this.findBarrierQuorums(committed, streamed))
      yield { ...state, committed: committed + 1, applied: catchUp(applied, nodes, committed) }
  }

  /** Returns the smallest sets of nodes whose acknowledgements let the planner end a stage. */
  private readonly findBarrierQuorums = memoize((epoch: number, streamed: number): number[] => {
    const record = at(this.records, epoch)
    const hostIds = new Set((this.scenario.abandoned ?? []).map((n) => hostIdFor(`n${n}`)))
    const abandoned =
      this.scenario.fault === 'leaves out every abandoned joiner'
        ? { ...NO_ABANDONED_NODES, withDataLoss: hostIds }
        : { ...NO_ABANDONED_NODES, joining: hostIds }
    const includes = (mask: number, hostId: string): boolean =>
      (mask & (1 << toIndex(hostId))) !== 0
    return findMinimalSubsets(this.live, (nodes) => {
      const wait = checkBarrier(record, at(record.moves, 0), {
        getAppliedEpoch: (hostId) => (includes(nodes, hostId) ? record.epoch : 0),
        hasStreamed: (_, hostId) => includes(streamed, hostId),
        abandoned,
      })
      return wait === undefined
    })
  });

  /** A target may run its next stream under any record from its own up to the latest. */
  private *stream(state: State): Generator<State> {
    for (const target of listIndexes(this.live))
      for (let epoch = at(state.applied, target); epoch <= state.committed; epoch++) {
        const finished = at(state.streams, target)
        for (const sources of this.listSourceSets(epoch, target, finished)) {
          const gained = (state.holders & sources) === 0 ? 0 : 1 << target
          yield {
            ...state,
            applied: catchUp(state.applied, sources | (1 << target), epoch),
            streams: state.streams.with(target, finished + 1),
            holders: state.holders | gained,
          }
        }
      }
  }

  /** Returns the sets of nodes from which a target may copy the row in one of its streams. */
  private readonly listSourceSets = memoize((epoch: number, target: number, index: number) => {
    const record = at(this.records, epoch)
    const [move] = record.moves
    if (move?.stage !== 'prepare') return []
    const self = hostIdFor(`n${target + 1}`)
    const streams = planStreams(record, move, (...version) => planStreamTasks(...version, self))
    const stream = streams[index]
    if (stream === undefined || streams.every(({ tasks }) => tasks.length === 0)) return []
    const task = stream.tasks.find(({ range }) => rangeContains(range, ROW_TOKEN))
    const hadRange = this.getPlan(1).writes.some((set) => (set & (1 << target)) !== 0)
    const skips = this.scenario.fault === 'keeps what it streamed' && index > 0 && hadRange
    return task === undefined || skips ? [0] : this.findSufficientSources(task)
  })

  private findSufficientSources({ source, others, quorums }: RangeStreamTask): number[] {
    const trustsOne = this.scenario.fault === 'streams from the replaced replica only'
    const replaced = source ?? (trustsOne ? others[0] : undefined)
    return findMinimalSubsets(this.live, (nodes) => {
      const includes = (hostId: string): boolean => (nodes & (1 << toIndex(hostId))) !== 0
      const isMerged = quorums.every(({ of, needed }) => of.filter(includes).length >= needed)
      return isMerged || (replaced !== undefined && includes(replaced))
    })
  }

  private *deliver(state: State): Generator<State> {
    const { write, applied, holders, acks } = state
    if (write < 0) {
      for (let epoch = 0; epoch <= state.committed; epoch++) yield { ...state, write: epoch }
    } else if (!this.isAcknowledged(state)) {
      const replicas = this.getPlan(write).writes.reduce((all, set) => all | set)
      for (const i of listIndexes(replicas & this.live & ~acks)) {
        if (!this.accepts(at(applied, i), write)) continue
        const node = 1 << i
        const caughtUp = catchUp(applied, node, write)
        yield { ...state, applied: caughtUp, holders: holders | node, acks: acks | node }
      }
    }
  }

  /** The epoch check of a replica that has applied the record `applied`. */
  private readonly accepts = memoize((applied: number, epoch: number): boolean => {
    const history = this.records.slice(0, Math.max(applied, epoch) + 1)
    return !hasPlanChangedSince(history, this.row, at(this.records, epoch).epoch)
  })

  private readonly getPlan = memoize((epoch: number) => {
    const plan = assertDefined(getReplicaPlan(at(this.records, epoch), this.row), 'a plan')
    const toSet = ({ members }: ReplicaSet): number => toMask(members.map(({ id }) => toIndex(id)))
    return { writes: plan.writes.map(toSet), reads: toSet(plan.reads) }
  })
}

function catchUp(applied: readonly number[], nodes: number, epoch: number): number[] {
  return applied.map((own, i) => ((nodes & (1 << i)) === 0 ? own : Math.max(own, epoch)))
}

export const COMPLETE = ['advance', 'advance'] as const
/** Nodes 1, 2 and 3 take the range from 4, 5 and 6. */
export const ALL_JOIN = { kind: 'join', nodeCount: 6, batchSize: 3, replicationFactor: 3 } as const
/** Nodes 1 and 2 take the range from 4 and 5, and node 3 stays a replica. */
export const TWO_JOIN = { kind: 'join', nodeCount: 5, batchSize: 2, replicationFactor: 3 } as const
/** Nodes 1 and 2 take the range from 4 and 5, and node 3 is next in line. */
export const SPARE_JOINER = {
  kind: 'join',
  nodeCount: 5,
  batchSize: 3,
  replicationFactor: 2,
} as const
/** Nodes 1 and 2 give the range to 4 and 5. */
export const TWO_LEAVE = {
  kind: 'leave',
  nodeCount: 5,
  batchSize: 2,
  replicationFactor: 3,
} as const
/** Node 4 becomes the only replica. */
export const ONE_STAYS = {
  kind: 'leave',
  nodeCount: 4,
  batchSize: 3,
  replicationFactor: 3,
} as const
/** Node 4 takes the place of node 1, in a ring with as many nodes as replicas. */
export const ONE_EXCHANGED = {
  kind: 'exchange',
  nodeCount: 4,
  batchSize: 1,
  replicationFactor: 3,
} as const
/** Nodes 4 and 5 take the places of nodes 1 and 2. */
export const TWO_EXCHANGED = { ...ONE_EXCHANGED, nodeCount: 5, batchSize: 2 } as const
export const LATE_WITHDRAWAL = ['advance', 1, 'advance', ...COMPLETE] as const
export const LATE_DOUBLE_WITHDRAWAL = {
  ...TWO_JOIN,
  path: ['advance', 1, 2, 'advance'],
  abandoned: [1, 2],
} as const

export type BatchCase = [title: string, scenario: BatchScenario, finalReplicas: NodeNumber[]]
