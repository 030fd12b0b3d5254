/**
 * An exhaustive model of one movement of one range. It explores every order in which nodes apply
 * ring records, one write is delivered, the range is streamed, a replica crashes and the old data
 * is deleted.
 *
 * The old replicas are O = {a, b, c} and the new ones N = {a, b, y}: y replaces c. The production
 * planner decides when a stage may end, so the model checks the real barriers. The last group of
 * tests disables parts of the protocol and shows that a write is then lost.
 *
 * `fencing-model.slow.test.ts` adds fencing tokens, several datacenters and lost disks, and
 * `batch-movement-model.medium.test.ts` several nodes that join or leave together.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { checkBarrier } from '../../src/cluster/plan/barriers.ts'
import { NO_ABANDONED_NODES, type AckLookup } from '../../src/cluster/plan/step.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { findRingMember, type Move } from '../../src/cluster/record/record.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from './fixture.ts'

type Stage = 'O' | 'PREPARE' | 'READ_NEW' | 'BACK' | 'N'

interface Rules {
  /** The stages in commit order. A return to O is an abort. */
  readonly path: readonly Stage[]
  /**
   * The epoch check on replicas. `strict` rejects any request older than the applied epoch;
   * `adjacent` also admits the previous epoch.
   */
  readonly fence: 'strict' | 'adjacent' | 'none'
  /**
   * The acks that a write needs: a quorum in both O and N, two in their union, or three in their
   * union.
   */
  readonly level: 'both' | 'union' | 'one more'
  /** The old replicas that the range is streamed from. */
  readonly source: 'replaced' | 'majority' | 'any'
  /** Whether streaming waits until a majority of the old replicas has applied the movement. */
  readonly streamingBarrier: boolean
  /** Whether a source streams only after it has applied the movement. */
  readonly sourceWaits: boolean
  /** Whether a replica repeats the epoch check after the disk write, before it acknowledges. */
  readonly rechecksFence: boolean
  /** With `slow`, other steps can occur between accepting a write and persisting it. */
  readonly disk: 'at once' | 'slow'
  /** Whether the stages after `PREPARE` end only once their barrier has passed. */
  readonly dropBarrier: boolean
  /**
   * When c deletes the range: once all new replicas have confirmed the final record, or right after
   * streaming.
   */
  readonly cleanup: 'confirmed' | 'streamed'
  /** Whether c may crash permanently at any moment. */
  readonly crash: boolean
}

const FULL_PROTOCOL: Rules = {
  path: ['O', 'PREPARE', 'READ_NEW', 'N'],
  fence: 'strict',
  level: 'both',
  source: 'replaced',
  streamingBarrier: true,
  sourceWaits: true,
  rechecksFence: true,
  disk: 'at once',
  dropBarrier: true,
  cleanup: 'confirmed',
  crash: false,
}

/** The replicas a, b, c and y have the indexes 0 to 3. */
const O = [0, 1, 2] as const
const N = [0, 1, 3] as const
const ALL = [0, 1, 2, 3] as const
const NAMES = ['n1', 'n2', 'n3', 'n4'] as const

/** The planner's movement for n4 replacing n3 in a ring of three nodes. */
const prepared = prepareMovement()

function prepareMovement(): { readonly parent: EncodedRecord; readonly move: Move } {
  const first = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const change = {
    kind: 'replace',
    hostId: hostIdFor('n3'),
    by: createJoiningNode('n4'),
    loseData: false,
  } as const
  const parent = applyChanges(first, [change])
  return { parent, move: assertDefined(parent.record.moves[0], 'a movement') }
}

interface State {
  /** The epoch that each node has applied, as an index into `Rules.path`. */
  readonly applied: readonly number[]
  readonly crashed: boolean
  /** The latest epoch that the voters have chosen. */
  readonly committed: number
  /** Whether each node has stored the write. */
  readonly hasWrite: readonly boolean[]
  readonly streamed: boolean
  readonly cleaned: boolean
  /** The epoch at which the write started, or -1 if it has not started. */
  readonly write: number
  /** Whether each node has a disk write in flight. */
  readonly writing: readonly boolean[]
  readonly acks: readonly boolean[]
  readonly acknowledged: boolean
}

const START: State = {
  applied: [0, 0, 0, 0],
  crashed: false,
  committed: 0,
  hasWrite: [false, false, false, false],
  streamed: false,
  cleaned: false,
  write: -1,
  writing: [false, false, false, false],
  acks: [false, false, false, false],
  acknowledged: false,
}

/**
 * Explores all reachable states.
 * @returns the first violation, if any, and the number of states visited
 */
function explore(overrides: Partial<Rules>): {
  readonly violation: string | undefined
  states: number
} {
  const model = new Model({ ...FULL_PROTOCOL, ...overrides })
  const seen = new Set([encodeState(START)])
  const pending = [START]
  for (let state = pending.pop(); state !== undefined; state = pending.pop()) {
    const violation = model.findViolation(state)
    if (violation !== undefined) return { violation, states: seen.size }
    for (const next of model.successors(state)) {
      const key = encodeState(next)
      if (seen.has(key)) continue
      seen.add(key)
      pending.push(next)
    }
  }
  return { violation: undefined, states: seen.size }
}

/** Packs a state into one number. Epochs are below 8, so it takes 34 of the 53 available bits. */
function encodeState(state: State): number {
  let key = 0
  for (const epoch of state.applied) key = key * 8 + epoch
  key = (key * 8 + state.committed) * 8 + state.write + 1
  for (const flags of [state.hasWrite, state.writing, state.acks])
    for (const flag of flags) key = key * 2 + Number(flag)
  const { crashed, streamed, cleaned, acknowledged } = state
  for (const flag of [crashed, streamed, cleaned, acknowledged]) key = key * 2 + Number(flag)
  return key
}

class Model {
  private readonly rules: Rules
  private readonly barrierCache = new Map<string, boolean>()

  constructor(rules: Rules) {
    this.rules = rules
  }

  *successors(state: State): Generator<State> {
    if (this.rules.crash && !state.crashed) yield { ...state, crashed: true }
    for (const i of ALL)
      if (this.isUp(state, i) && at(state.applied, i) < state.committed)
        yield { ...state, applied: withElement(state.applied, i, at(state.applied, i) + 1) }
    yield* this.commitSteps(state)
    yield* this.streamingSteps(state)
    if (this.mayClean(state))
      yield { ...state, cleaned: true, hasWrite: withElement(state.hasWrite, 2, false) }
    yield* this.writeSteps(state)
  }

  findViolation(state: State): string | undefined {
    if (!state.acknowledged) return undefined
    if (this.stageAt(state.committed) === 'N' && state.cleaned && !N.some((i) => state.hasWrite[i]))
      return 'lost for good'
    for (let epoch = 0; epoch <= state.committed; epoch++) {
      const readers = this.readSet(epoch).filter(
        (i) => this.isUp(state, i) && this.accepts(state, i, epoch) && state.hasWrite[i] === false,
      )
      if (readers.length >= 2) return `missed by a read at ${this.stageAt(epoch)}`
    }
    return undefined
  }

  private *commitSteps(state: State): Generator<State> {
    const next = this.rules.path[state.committed + 1]
    if (next === undefined) return
    const stage = this.stageAt(state.committed)
    const needsNoBarrier = stage === 'O' || (stage === 'PREPARE' && next === 'O') || next === 'BACK'
    if (needsNoBarrier || this.isBarrierPassed(state))
      yield { ...state, committed: state.committed + 1 }
  }

  /** Whether the planner would advance the movement from its current stage. */
  private isBarrierPassed(state: State): boolean {
    const { record } = prepared.parent
    const here = this.stageAt(state.committed)
    const stage = here === 'PREPARE' ? 'prepare' : here === 'READ_NEW' ? 'read-new' : 'back'
    if (stage !== 'prepare' && !this.rules.dropBarrier) return true
    const epochs = state.applied.map((epoch) => (epoch >= state.committed ? 1000 : 1))
    const cacheKey = `${stage} ${epochs.join()} ${state.streamed}`
    const cached = this.barrierCache.get(cacheKey)
    if (cached !== undefined) return cached
    const streamed = state.streamed
    const acks: AckLookup = {
      getAppliedEpoch: (hostId) => epochs[NAMES.indexOf(getNodeName(hostId))] ?? 0,
      abandoned: NO_ABANDONED_NODES,
      hasStreamed: () => streamed,
    }
    const move = { ...prepared.move, stage, since: 1000 } as const
    // Without the first barrier, finished streaming alone advances the stage.
    const skipsBarrier = !this.rules.streamingBarrier && stage === 'prepare' && streamed
    const isPassed = skipsBarrier || checkBarrier(record, move, acks) === undefined
    this.barrierCache.set(cacheKey, isPassed)
    return isPassed
  }

  private *streamingSteps(state: State): Generator<State> {
    if (this.stageAt(state.committed) !== 'PREPARE' || state.streamed || !this.isUp(state, 3))
      return
    const ready = (i: number): boolean => this.isUp(state, i) && at(state.applied, i) >= 1
    const barrier = !this.rules.streamingBarrier || O.filter(ready).length >= 2
    if (!barrier || at(state.applied, 3) < 1) return
    for (const sources of this.sources()) {
      const usable = (i: number): boolean =>
        this.rules.sourceWaits ? ready(i) : this.isUp(state, i)
      if (!sources.every(usable)) continue
      const gained = state.hasWrite[3] === true || sources.some((i) => state.hasWrite[i])
      yield { ...state, streamed: true, hasWrite: withElement(state.hasWrite, 3, gained) }
    }
  }

  private sources(): (readonly number[])[] {
    switch (this.rules.source) {
      case 'replaced':
        return [[2]]
      case 'any':
        return O.map((i) => [i])
      case 'majority':
        return [
          [0, 1],
          [0, 2],
          [1, 2],
        ]
    }
  }

  private mayClean(state: State): boolean {
    if (state.cleaned || !this.isUp(state, 2)) return false
    if (this.rules.cleanup === 'streamed') return state.streamed
    const haveAllApplied = [...N, 2].every((i) => at(state.applied, i) >= state.committed)
    return this.stageAt(state.committed) === 'N' && haveAllApplied
  }

  private *writeSteps(state: State): Generator<State> {
    if (state.write < 0) {
      for (let epoch = 0; epoch <= state.committed; epoch++) yield { ...state, write: epoch }
      return
    }
    if (state.acknowledged) return
    for (const i of this.writeSet(state.write)) {
      if (!this.isUp(state, i) || state.acks[i] === true) continue
      if (state.writing[i] === true) yield this.completeDiskWrite(state, i)
      else if (this.accepts(state, i, state.write)) {
        // A replica with an older epoch than the request catches up before it accepts the write.
        const applied = withElement(state.applied, i, Math.max(at(state.applied, i), state.write))
        const accepted = { ...state, applied, writing: withElement(state.writing, i, true) }
        yield this.rules.disk === 'slow' ? accepted : this.completeDiskWrite(accepted, i)
      }
    }
  }

  /** Completes the disk write on replica `i`. */
  private completeDiskWrite(state: State, i: number): State {
    const stored = {
      ...state,
      writing: withElement(state.writing, i, false),
      hasWrite: withElement(state.hasWrite, i, true),
    }
    if (this.rules.rechecksFence && !this.accepts(state, i, state.write)) return stored
    const acks = withElement(state.acks, i, true)
    return { ...stored, acks, acknowledged: this.hasEnoughAcks(state.write, acks) }
  }

  private hasEnoughAcks(epoch: number, acks: readonly boolean[]): boolean {
    const count = (set: readonly number[]): number => set.filter((i) => acks[i]).length
    const stage = this.stageAt(epoch)
    if (stage === 'O') return count(O) >= 2
    if (stage === 'N') return count(N) >= 2
    if (this.rules.level === 'both') return count(O) >= 2 && count(N) >= 2
    return count(ALL) >= (this.rules.level === 'one more' ? 3 : 2)
  }

  private accepts(state: State, i: number, epoch: number): boolean {
    const applied = at(state.applied, i)
    if (this.rules.fence === 'none') return true
    return epoch >= applied - (this.rules.fence === 'adjacent' ? 1 : 0)
  }

  private isUp(state: State, i: number): boolean {
    return !(state.crashed && i === 2)
  }

  private stageAt(epoch: number): Stage {
    return assertDefined(this.rules.path[epoch], 'a stage for the epoch')
  }

  private writeSet(epoch: number): readonly number[] {
    const stage = this.stageAt(epoch)
    return stage === 'O' ? O : stage === 'N' ? N : ALL
  }

  private readSet(epoch: number): readonly number[] {
    const stage = this.stageAt(epoch)
    return stage === 'READ_NEW' || stage === 'N' ? N : O
  }
}

function at(list: readonly number[], i: number): number {
  return assertDefined(list[i], 'a replica')
}

function withElement<T>(list: readonly T[], i: number, value: T): T[] {
  return list.map((old, j) => (i === j ? value : old))
}

function getNodeName(hostId: string): (typeof NAMES)[number] {
  const { record } = prepared.parent
  const key = findRingMember(record, hostId)?.name
  return assertDefined(
    NAMES.find((each) => each === key),
    'one of the four',
  )
}

const NO_FENCE_RECHECK = { rechecksFence: false, disk: 'slow' } as const
const ABORT = ['O', 'PREPARE', 'O'] as const
const ABORT_LATE = ['O', 'PREPARE', 'READ_NEW', 'BACK', 'O'] as const

describe('a range movement loses no acknowledged write', () => {
  test.each<[string, Partial<Rules>]>([
    ['with the full protocol', {}],
    ['with the full protocol and slow disks', { disk: 'slow' }],
    ['when the replica that is replaced crashes', { crash: true }],
    ['when a majority of the old replicas is merged', { source: 'majority' }],
    ['when a majority is merged and one old replica crashes', { source: 'majority', crash: true }],
    ['when aborted before the new replicas serve reads', { path: ABORT }],
    ['when aborted in two steps after the new replicas serve reads', { path: ABORT_LATE }],
    // The barrier and waiting sources are redundant: either ensures that a source rejects old
    // epochs before it streams.
    ['without the barrier before streaming, as long as sources wait', { streamingBarrier: false }],
    [
      'without the barrier before streaming, when a majority is merged',
      { streamingBarrier: false, source: 'majority' },
    ],
    ["under Cassandra's rule of one more acknowledgement", { level: 'one more' }],
  ])('%s', (_, rules) => {
    const { violation, states } = explore(rules)
    expect(violation).toBeUndefined()
    expect(states).toBeGreaterThan(1000)
  })
})

describe('a weakened range movement loses a write', () => {
  test.each<[string, Partial<Rules>]>([
    ['without the fence', { fence: 'none' }],
    ['when the fence lets the last epoch through', { fence: 'adjacent' }],
    [
      'when a source may be streamed from before it has applied the movement',
      { sourceWaits: false },
    ],
    [
      'when neither the source nor the target waits',
      { streamingBarrier: false, sourceWaits: false },
    ],
    ['without the barrier before the old replicas are dropped', { dropBarrier: false }],
    ['when a replica does not repeat the epoch check after a slow write', NO_FENCE_RECHECK],
    ['when any one replica is the source', { source: 'any' }],
    ['when the old replica deletes the range as soon as it was streamed', { cleanup: 'streamed' }],
    ['when acknowledgements are counted over the union', { level: 'union' }],
    [
      'when aborted in one step after the new replicas serve reads',
      { path: ['O', 'PREPARE', 'READ_NEW', 'O'] },
    ],
    ['by an abort in two steps without the barrier', { path: ABORT_LATE, dropBarrier: false }],
  ])('%s', (_, rules) => {
    expect(explore(rules).violation).toMatch(/^(missed|lost)/)
  })
})
