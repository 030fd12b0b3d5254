/**
 * Explores every execution of a script of requests to one row. Each round trip may reach any subset
 * of the replicas. Between any two round trips the range movement may advance and disks may lose
 * the row. All nodes use the same ring record here; `../range-movement-model.medium.test.ts` covers
 * differing epochs.
 */
import { at } from '../../../src/base/assert.ts'
import { readUtf8 } from '../../../src/base/utf8.ts'
import type { HostId } from '../../../src/gossip/identity.ts'
import type {
  ReplicaOperation,
  RowOperationOutcome,
} from '../../../src/features/kv/core/requests/coordinator.ts'
import { mergeVersions } from '../../../src/features/kv/core/store/row-fence.ts'
import { decodeRowVersion } from '../../../src/features/kv/core/version.ts'
import { hostIdFor } from '../fixture.ts'
import { EMPTY_DISK, Replicas, type Disk } from './replicas.ts'
import { COORDINATOR, getWrittenValue, internVersion, RequestStep } from './requests.ts'
import type { ClientRequest } from './requests.ts'
import { buildTimeline, type Timeline, type Topology } from './timeline.ts'

export interface Scenario {
  readonly topology: Topology
  /** Groups of requests. The groups run one after another; those of a group run concurrently. */
  readonly script: readonly (readonly ClientRequest[])[]
  /** Nodes whose disks corrupt the row, all at the same arbitrary moment. */
  readonly corrupts?: readonly string[]
  /** How many requests at the start of the script reach all replicas. It shortens the search. */
  readonly flawlessRequests?: number
}

export type Violation = 'lost write' | 'stale token accepted'

export interface Exploration {
  readonly violation: Violation | undefined
  /** Whether the last request is acknowledged in some execution. */
  readonly canSucceed: boolean
}

/** `excused`: an acknowledged write whose local quorum was lost, so that it may be lost too. */
type Progress = RequestStep | 'acknowledged' | 'failed' | 'excused'

interface State {
  readonly phase: number
  readonly disks: readonly Disk[]
  readonly hasCorrupted: boolean
  /** One entry for each request of the script. */
  readonly progress: readonly Progress[]
}

interface RoundTrip {
  readonly outcome: RowOperationOutcome
  readonly disks: readonly Disk[]
}

export function explore(scenario: Scenario): Exploration {
  const model = new Model(scenario, buildTimeline(scenario.topology))
  const seen = new Set<string>()
  const pending = [model.start]
  let canSucceed = false
  for (let state = pending.pop(); state !== undefined; state = pending.pop()) {
    canSucceed ||= state.progress.at(-1) === 'acknowledged'
    const violation = model.findViolation(state)
    if (violation !== undefined) return { violation, canSucceed }
    for (const next of model.successors(state)) {
      const progress = next.progress.map((each) => (typeof each === 'string' ? each[0] : each.id))
      const name = `${next.phase} ${next.hasCorrupted} ${formatDisks(next.disks)} ${progress.join()}`
      if (seen.has(name)) continue
      seen.add(name)
      pending.push(next)
    }
  }
  return { violation: undefined, canSucceed }
}

class Model {
  readonly start: State
  private readonly timeline: Timeline
  private readonly requests: readonly (ClientRequest & { readonly group: number })[]
  private readonly flawlessRequests: number
  private readonly corrupts: readonly HostId[]
  /** For each phase, every subset of the nodes that are up. The complete set is the last. */
  private readonly reachableSets: readonly HostId[][][]
  private readonly roundTrips = new Map<string, readonly RoundTrip[]>()
  private readonly operationNames = new Map<ReplicaOperation, string>()

  constructor({ script, corrupts = [], flawlessRequests = 0 }: Scenario, timeline: Timeline) {
    const { hostIds, key, phases } = timeline
    const { record } = at(phases, 0)
    this.timeline = timeline
    this.flawlessRequests = flawlessRequests
    this.requests = script.flatMap((all, group) => all.map((request) => ({ ...request, group })))
    this.corrupts = corrupts.map(hostIdFor)
    this.reachableSets = phases.map((phase) => {
      const members = phase.record.members.map(({ hostId }) => hostId)
      return listSubsets(members.filter((hostId) => !phase.down.includes(hostId)))
    })
    this.start = {
      phase: 0,
      disks: hostIds.map(() => EMPTY_DISK),
      hasCorrupted: corrupts.length === 0,
      progress: this.requests.map((request, index) => {
        return new RequestStep({ request, index, key, record })
      }),
    }
  }

  *successors(state: State): Generator<State> {
    if (!state.hasCorrupted) yield this.corrupt(state)
    yield* this.advanceMovement(state)
    const group = this.findCurrentGroup(state)
    for (const [index, step] of state.progress.entries())
      if (typeof step !== 'string' && at(this.requests, index).group === group)
        yield* this.advanceRequest(state, index, step)
  }

  findViolation(state: State): Violation | undefined {
    const acknowledged = this.requests.filter((_, i) => state.progress[i] === 'acknowledged')
    const isStale = ({ token = Infinity, group }: (typeof acknowledged)[number]): boolean =>
      acknowledged.some((other) => other.group < group && (other.token ?? 0) > token)
    if (acknowledged.some(isStale)) return 'stale token accepted'

    // The value that all replicas converge on must be that of the last acknowledged write, of a
    // later one, or of one that has not succeeded, which may take effect at any time.
    const last = acknowledged.findLast(({ kind }) => kind !== 'read')
    if (last === undefined) return undefined
    const winner = findWinningValue(state.disks)
    const current = this.findCurrentGroup(state)
    const isExplained = this.requests.some((request, i) => {
      if (request.kind === 'read' || request.group > current) return false
      const progress = state.progress[i]
      const mayWin = progress !== 'acknowledged' || request.group >= last.group
      // Once a later write is lost with its disks, the row may show any earlier value.
      const isVoid = progress === 'excused' && request.group >= last.group
      return isVoid || (mayWin && getWrittenValue(request, i) === winner)
    })
    return isExplained ? undefined : 'lost write'
  }

  private findCurrentGroup({ progress }: State): number {
    return this.requests.find((_, i) => typeof progress[i] !== 'string')?.group ?? Infinity
  }

  private *advanceRequest(state: State, index: number, step: RequestStep): Generator<State> {
    if (typeof step.next === 'string') return
    const { record } = at(this.timeline.phases, state.phase)
    const { dc } = at(this.requests, index)
    const all = this.listRoundTrips(state, step.next, dc)
    for (const { outcome, disks } of index < this.flawlessRequests ? all.slice(-1) : all) {
      const next = step.advance(outcome, record)
      const progress = state.progress.with(index, typeof next.next === 'string' ? next.next : next)
      yield { ...state, disks, progress }
    }
  }

  /** The result of an operation for each set of reachable replicas. */
  private listRoundTrips(
    state: State,
    operation: ReplicaOperation,
    dc: string,
  ): readonly RoundTrip[] {
    const name = `${state.phase} ${formatDisks(state.disks)} ${dc} ${this.formatOperation(operation)}`
    let roundTrips = this.roundTrips.get(name)
    if (roundTrips === undefined) {
      roundTrips = this.listReplicas(state).map((replicas) => {
        const outcome = replicas.coordinate(operation, COORDINATOR, dc)
        return { outcome, disks: replicas.disks }
      })
      this.roundTrips.set(name, roundTrips)
    }
    return roundTrips
  }

  private formatOperation(operation: ReplicaOperation): string {
    let name = this.operationNames.get(operation)
    if (name === undefined) {
      name = JSON.stringify(operation, (field, value: unknown) => {
        if (field === 'key') return undefined
        return ArrayBuffer.isView(value) ? internVersion(value as Uint8Array) : value
      })
      this.operationNames.set(operation, name)
    }
    return name
  }

  private *advanceMovement(state: State): Generator<State> {
    const phase = state.phase + 1
    const next = this.timeline.phases[phase]
    if (next === undefined) return
    const { streaming } = at(this.timeline.phases, state.phase)
    if (streaming !== undefined) {
      for (const replicas of this.listReplicas(state))
        if (replicas.stream(streaming.target, streaming.task))
          yield { ...state, phase, disks: replicas.disks }
      return
    }
    const remains = (hostId: HostId): boolean =>
      !next.down.includes(hostId) && next.record.members.some((each) => each.hostId === hostId)
    const disks = this.timeline.hostIds.map((hostId, i) => {
      return remains(hostId) ? at(state.disks, i) : EMPTY_DISK
    })
    const destroys = state.phase === 0 && next.down.length > 0
    yield { ...state, phase, disks, progress: destroys ? this.excuse(state) : state.progress }
  }

  private corrupt(state: State): State {
    const disks = state.disks.map((disk, i) => {
      const isHit = this.corrupts.includes(at(this.timeline.hostIds, i))
      return isHit ? { ...disk, version: null, isCorrupt: true } : disk
    })
    return { ...state, disks, hasCorrupted: true, progress: this.excuse(state) }
  }

  /**
   * A LOCAL_QUORUM write to a row that was never fenced may be lost with its datacenter's disks.
   */
  private excuse({ progress }: State): Progress[] {
    const fencedBy = this.requests.find(({ token }, i) => {
      return token !== undefined && progress[i] === 'acknowledged'
    })
    return this.requests.map(({ token, group }, i) => {
      const isLocal = token === undefined && group <= (fencedBy?.group ?? Infinity)
      return isLocal && progress[i] === 'acknowledged' ? 'excused' : at(progress, i)
    })
  }

  private listReplicas({ phase, disks }: State): Replicas[] {
    const { timeline } = this
    return at(this.reachableSets, phase).map((reachable) => {
      return new Replicas(timeline, at(timeline.phases, phase), disks, reachable)
    })
  }
}

function findWinningValue(disks: readonly Disk[]): string | null | undefined {
  const versions = disks.flatMap(({ version }) => (version === null ? [] : [version]))
  const value =
    versions.length === 0 ? null : decodeRowVersion(versions.reduce(mergeVersions))?.value
  return value && readUtf8(value)
}

function formatDisks(disks: readonly Disk[]): string {
  let name = ''
  for (const { version, isCorrupt, knowsGuards } of disks)
    name += `${4 * internVersion(version) + 2 * Number(isCorrupt) + Number(knowsGuards)},`
  return name
}

function listSubsets<T>(items: readonly T[]): T[][] {
  return items.reduce<T[][]>((sets, item) => [...sets, ...sets.map((set) => [...set, item])], [[]])
}
