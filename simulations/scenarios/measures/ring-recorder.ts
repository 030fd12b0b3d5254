/**
 * Records how a ring changes as its nodes see it: when each learns of the requests, who proposes,
 * and when each applies an epoch. It does not influence the run.
 */
import { assertDefined } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { REQUESTS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import {
  decodeChangeRequests,
  getRemovedHosts,
  type RingChange,
} from '../../../src/cluster/change-request.ts'
import { findRingMember, type RingRecord } from '../../../src/cluster/record/record.ts'
import { describeReasons } from '../../../src/cluster/record/record-reasons.ts'
import type { HostId } from '../../../src/gossip/identity.ts'
import { NO_MEMBER } from '../../../src/gossip/table/members.ts'
import type { Node, NodeEvent } from '../../../src/node/node.ts'
import type { Check, HostStep } from '../../checkers/check.ts'
import type { FaultStep } from '../../engine/fault.ts'
import type { VirtualHost } from '../../engine/host.ts'
import type { Override } from '../../engine/ring-requests.ts'
import type { PlannedRing } from '../../engine/scenario.ts'
import type { World } from '../../engine/world.ts'
import type { GossipRun } from '../run.ts'
import { compareRings, findChangedArcs, type RecordArcs, type RingComparison } from './ring-data.ts'
import { findSteps, type StepSpan, type TimedRecord } from './ring-steps.ts'

export type NodeRole = 'staying' | 'joining' | 'leaving' | 'dead'

/** All times of a recording count from the requests. */
export interface RingNodeHistory {
  readonly name: string
  readonly role: NodeRole
  /** When it knew of all requests, from gossip or from a record. */
  readonly informedAt: Millis | null
  /** The longest that a request took to reach it, without the time that the operator held it back. */
  readonly gossipDelay: Millis | null
  /** The epochs that it has applied, in order. It may skip some. */
  readonly applied: readonly { readonly at: Millis; readonly epoch: number }[]
  readonly stoppedAt: Millis | null
}

export interface RecordedEpoch extends RecordArcs {
  readonly epoch: number
  /** When the first node applied it. */
  readonly at: Millis
  /** What it changes, in the words of the record. */
  readonly reasons: readonly string[]
}

export interface RecordedProposal {
  readonly at: Millis
  readonly by: string
  readonly epoch: number
}

export interface RingRecording {
  readonly nodes: readonly RingNodeHistory[]
  /** From the ring at the time of the requests to the final one, or else to the latest. */
  readonly epochs: readonly RecordedEpoch[]
  /** The proposals for those epochs and, if there is no final one, for the next. */
  readonly proposals: readonly RecordedProposal[]
  readonly steps: readonly StepSpan[]
  /** The epoch from which on every requested change has begun or is complete. */
  readonly plannedEpoch: number | null
  /** The first epoch in which all are complete. */
  readonly finalEpoch: number | null
  /** What all nodes sent until the last one had the final ring; null if one never did. */
  readonly bytes: number | null
  /** Without a final ring: why the changes wait, according to the operator's node while it runs. */
  readonly waits: readonly string[]
  /** The same for the last moment of a partition, if there was no final ring by then. */
  readonly partitionWaits: readonly string[]
  readonly overrides: readonly Override[]
  /** Null without a final ring. */
  readonly comparison: RingComparison | null
}

/** The requested join, decommission or removal of one node. */
interface RequestedChange {
  readonly subject: HostId
  readonly author: HostId
  readonly kind: 'join' | 'leave' | 'remove'
  /** When each node learned of it, by name; bounded by the hosts. */
  readonly receipts: Map<string, Millis>
  /** When the author accepted it from the operator, who repeats a refused one; bounded by the run. */
  readonly submissions: Millis[]
}

interface NodeState {
  readonly role: NodeRole
  /** The changes of which it has yet to learn. */
  unknown: readonly RequestedChange[]
  informedAt: Millis | null
  readonly applied: { at: Millis; epoch: number }[]
}

/** Whether a node with this role is a member of the final ring. */
export function isFinalMember({ role }: Pick<RingNodeHistory, 'role'>): boolean {
  return role === 'staying' || role === 'joining'
}

export class RingRecorder implements Check {
  readonly name = 'ring recorder'
  private readonly ring: PlannedRing
  private actors: GossipRun['ring']
  /** Set at the time of the requests. */
  private world: World | undefined
  private changes: readonly RequestedChange[] = [] // bounded by the scenario
  /** By host index; bounded by the hosts. */
  private states: readonly NodeState[] = []
  /** Up to the final one, oldest first; bounded by the run. */
  private readonly records: TimedRecord[] = []
  private readonly proposals: RecordedProposal[] = [] // bounded by the run
  private readonly verifications: Omit<TimedRecord, 'record'>[] = [] // bounded by the run
  private readonly laggardEpochs = new Set<number>() // bounded by the run
  private finalEpoch: number | null = null
  /** The final members that lack the final ring; bounded by the hosts. */
  private readonly behind = new Set<NodeState>()
  private bytesAtRequests = 0
  private bytes: number | null = null
  private partitionWaits: readonly string[] = [] // bounded by the changes

  constructor(ring: PlannedRing) {
    this.ring = ring
  }

  /** Must be called once all hosts have been added to the world. */
  observe({ world, ring }: GossipRun, steps: readonly FaultStep[]): void {
    this.actors = ring
    world.after(this.ring.requestedAt - world.now, () => this.start(world))
    for (const { at, fault } of steps) {
      if (fault.kind !== 'partition') continue
      world.after(at + fault.span - world.now, () => {
        this.partitionWaits = this.listWaits(world)
      })
    }
  }

  /** Whether all members of the final ring have it. */
  get isComplete(): boolean {
    return this.bytes !== null
  }

  onStep({ host, node, now }: HostStep): void {
    const state = this.states[host.index]
    if (state === undefined) return
    const at = this.toElapsed(now)
    const record = node.record?.record
    if (state.informedAt === null) {
      for (const change of state.unknown)
        if (knowsOf(node, change)) change.receipts.set(host.name, at)
      state.unknown = state.unknown.filter(({ receipts }) => !receipts.has(host.name))
      if (state.unknown.length === 0) state.informedAt = at
    }
    if (record !== undefined && record.epoch !== state.applied.at(-1)?.epoch)
      this.recordEpoch(state, node, record, at)
  }

  onEvent(event: NodeEvent, { name, hostId }: VirtualHost, now: Millis): void {
    if (this.world === undefined) return
    if (event.kind === 'ring.proposed')
      this.proposals.push({ at: this.toElapsed(now), by: name, epoch: event.epoch })
    if (event.kind === 'ring.voted' && event.vote === 'verified')
      this.verifications.push({ at: this.toElapsed(now), digest: event.digest })
    if (event.kind === 'ring.laggards') this.laggardEpochs.add(event.epoch)
    if (event.kind !== 'ring.intended' || event.wish === 'join') return
    for (const { author, kind, submissions } of this.changes)
      if (author === hostId && kind === event.wish) submissions.push(this.toElapsed(now))
  }

  /** Undefined before the requests. */
  get recorded(): RingRecording | undefined {
    const { world, records, proposals, verifications, laggardEpochs, finalEpoch } = this
    const first = records[0]?.record
    if (world === undefined || first === undefined) return undefined
    const lastUnplanned = records.findLastIndex(({ record }) =>
      this.changes.some((change) => !hasBegun(change, record)),
    )
    const receipts = this.changes.map((change) => change.receipts)
    return {
      nodes: world.hosts.flatMap((host) => this.toHistory(host) ?? []),
      epochs: records.map(({ at, record }) => ({
        epoch: record.epoch,
        at,
        reasons: describeReasons(record),
        ...findChangedArcs(first, record),
      })),
      proposals: proposals.filter(({ epoch }) => epoch <= (finalEpoch ?? Infinity)),
      steps: findSteps({ records, proposals, verifications, laggardEpochs, receipts }),
      plannedEpoch: records[lastUnplanned + 1]?.record.epoch ?? null,
      finalEpoch,
      bytes: this.bytes,
      waits: this.listWaits(world),
      partitionWaits: this.partitionWaits,
      overrides: this.actors?.operator.overrides ?? [],
      comparison:
        finalEpoch === null
          ? null
          : compareRings(
              records.map(({ record }) => record),
              new Set(this.ring.dead.map((name) => world.host(name).hostId)),
            ),
    }
  }

  private toElapsed(time: Millis): Millis {
    return assertDefined(this.actors, 'an observed run').streams.toElapsed(time)
  }

  private start(world: World): void {
    const { ring } = this
    this.world = world
    this.changes = listRequestedChanges(world, ring)
    this.states = world.hosts.map(({ name }) => {
      return { role: getRole(name, ring), unknown: this.changes, informedAt: null, applied: [] }
    })
    for (const state of this.states.filter(isFinalMember)) this.behind.add(state)
    this.bytesAtRequests = this.countBytesSent()
    for (const host of world.hosts)
      if (host.node !== undefined) this.onStep({ host, node: host.node, now: ring.requestedAt })
  }

  private recordEpoch(state: NodeState, node: Node, record: RingRecord, at: Millis): void {
    state.applied.push({ at, epoch: record.epoch })
    const latest = this.records.at(-1)?.record.epoch ?? record.epoch - 1
    // A node may apply several records in one step.
    for (const { record: next, digest } of node.records) {
      if (next.epoch <= latest || this.finalEpoch !== null) continue
      this.records.push({ at, record: next, digest })
      if (this.changes.every((change) => isComplete(change, next))) this.finalEpoch = next.epoch
    }
    const hasFinalRing = record.epoch >= (this.finalEpoch ?? Infinity)
    if (hasFinalRing && this.behind.delete(state) && this.behind.size === 0)
      this.bytes = this.countBytesSent() - this.bytesAtRequests
  }

  private toHistory({ index, name, node, diedAt }: VirtualHost): RingNodeHistory | undefined {
    const state = this.states[index]
    if (state === undefined) return undefined
    const { role, informedAt, applied } = state
    const stoppedAt = node === undefined ? this.toElapsed(diedAt) : null
    const delays = this.changes.map(({ receipts, submissions }) => {
      const learnedAt = receipts.get(name) ?? Infinity
      return learnedAt - (submissions.findLast((time) => time <= learnedAt) ?? 0)
    })
    const gossipDelay = informedAt === null ? null : Math.max(0, ...delays)
    return { name, role, informedAt, gossipDelay, applied, stoppedAt }
  }

  private listWaits(world: World): string[] {
    if (this.finalEpoch !== null) return []
    const node = world.host(this.ring.operator).node ?? world.live.at(-1)?.node
    return [...new Set(node?.ringView().blockedChanges.map(({ why }) => why))]
  }

  private countBytesSent(): number {
    return (this.world?.hosts ?? []).reduce((sum, { bytesSent }) => sum + bytesSent, 0)
  }
}

function getRole(name: string, ring: PlannedRing): NodeRole {
  const roles = ['joining', 'leaving', 'dead'] as const
  return roles.find((role) => ring[role].includes(name)) ?? 'staying'
}

function listRequestedChanges(world: World, ring: PlannedRing): RequestedChange[] {
  const create = (name: string, by: string, kind: RequestedChange['kind']): RequestedChange => {
    return {
      subject: world.host(name).hostId,
      author: world.host(by).hostId,
      kind,
      receipts: new Map(),
      submissions: [],
    }
  }
  return [
    ...ring.joining.map((name) => create(name, name, 'join')),
    ...ring.leaving.map((name) => create(name, name, 'leave')),
    ...ring.dead.map((name) => create(name, ring.operator, 'remove')),
  ]
}

/** An author stops gossiping a request once it is decided, so a node may see only the record. */
function knowsOf(node: Node, change: RequestedChange): boolean {
  if (node.record !== undefined && hasBegun(change, node.record.record)) return true
  const index = node.table.indexOfHost(change.author)
  if (index === NO_MEMBER) return false
  const value = node.table.metadata(index).find(({ key }) => key === REQUESTS_METADATA_KEY)?.value
  const requests = (value && decodeChangeRequests(value)) ?? []
  return requests.some((request) => listSubjects(request.change).includes(change.subject))
}

function listSubjects(change: RingChange): readonly HostId[] {
  if (change.kind === 'join') return [change.who.hostId]
  return change.kind === 'leave' ? [change.hostId] : getRemovedHosts(change)
}

function hasBegun(change: RequestedChange, record: RingRecord): boolean {
  return isMoving(change, record) || isComplete(change, record)
}

function isMoving({ subject }: RequestedChange, { moves }: RingRecord): boolean {
  return moves.some(({ nodes }) => nodes.includes(subject))
}

function isComplete({ subject, kind }: RequestedChange, record: RingRecord): boolean {
  const member = findRingMember(record, subject)
  return kind === 'join' ? member?.state === 'normal' : member === undefined
}
