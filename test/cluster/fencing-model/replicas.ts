/**
 * The replicas of one row during one round trip. The shipped `Coordinator`, `Replica` and write
 * rules make all decisions. This file stands in for `KeyValue` and `VersionedStore`, which are
 * asynchronous; `test/features/kv/core/datacenter-fencing.test.ts` checks that they behave the same.
 */
import { at, assertDefined } from '../../../src/base/assert.ts'
import { findRingMember } from '../../../src/cluster/record/record.ts'
import type { RangeStreamTask } from '../../../src/cluster/ring-event.ts'
import type { HostId } from '../../../src/gossip/identity.ts'
import { selectNextSource } from '../../../src/features/kv/core/streaming/source-selection.ts'
import { MIN_HLC_TIME } from '../../../src/features/kv/core/hybrid-clock.ts'
import { Coordinator } from '../../../src/features/kv/core/requests/coordinator.ts'
import type {
  ReplicaOperation,
  RowOperationOutcome,
} from '../../../src/features/kv/core/requests/coordinator.ts'
import { isRestorableRemotely } from '../../../src/features/kv/core/requests/datacenter-fencing.ts'
import { Replica, type StoreReadResult } from '../../../src/features/kv/core/requests/replica.ts'
import type {
  ReplicaResponse,
  ReplicaRowRequest,
} from '../../../src/features/kv/core/requests/request.ts'
import {
  findRejectingFence,
  withPresentedToken,
} from '../../../src/features/kv/core/store/row-fence.ts'
import { decideWrite, HOLDER_OF_LOST_ROW } from '../../../src/features/kv/core/store/write-rules.ts'
import type { WriteOrigin, WriteResult } from '../../../src/features/kv/core/store/write-rules.ts'
import { hasGuardOrToken, type FenceToken } from '../../../src/features/kv/core/version.ts'
import type { Phase, Timeline } from './timeline.ts'

export interface Disk {
  /** The stored version of the row; null if there is none or it is corrupt. */
  readonly version: Uint8Array | null
  readonly isCorrupt: boolean
  /** See `VersionedStore.knowsGuards`. */
  readonly knowsGuards: boolean
}

export const EMPTY_DISK: Disk = { version: null, isCorrupt: false, knowsGuards: false }

const NO_BOUNDS = { writeBarrier: 0, purgeWatermark: 0 }
const DEADLINE = 1000
const SERVING = { history: [], trusted: true, rule: () => ({ kind: 'serve' }) as const }

export class Replicas {
  /** In the order of `Timeline.hostIds`. */
  readonly disks: Disk[]
  private readonly timeline: Timeline
  private readonly phase: Phase
  private readonly reachable: readonly HostId[]
  /** While a row is being restored, other corrupt replicas do not start restoring it too. */
  private isRestoring = false

  constructor(timeline: Timeline, phase: Phase, disks: readonly Disk[], reachable: HostId[]) {
    this.timeline = timeline
    this.phase = phase
    this.disks = [...disks]
    this.reachable = reachable
  }

  /** Runs one operation to its end. Requests to unreachable replicas are lost. */
  coordinate(operation: ReplicaOperation, self: HostId, dc: string): RowOperationOutcome {
    const { record, down } = this.phase
    const ring = { self, dc, record, isPresent: (hostId: HostId) => !down.includes(hostId) }
    const coordinator = new Coordinator(operation, ring, DEADLINE)
    const effects = [...coordinator.begin(0)]
    // Lost requests are reported last, as timeouts would be.
    const lost: { to: HostId; attempt: number }[] = []
    let outcome: RowOperationOutcome | undefined
    while (effects.length > 0 || outcome === undefined) {
      const effect = effects.shift()
      if (effect === undefined) {
        const call = lost.shift()
        if (call === undefined) effects.push(...coordinator.tick(DEADLINE))
        else effects.push(...coordinator.handleResponse(call.to, call.attempt, undefined, 0))
      } else if (effect.kind === 'done') outcome = effect.outcome
      else if (effect.kind === 'call') {
        const { request, attempt } = effect
        if (!this.reachable.includes(request.to)) lost.push({ to: request.to, attempt })
        else
          effects.push(...coordinator.handleResponse(request.to, attempt, this.handle(request), 0))
      }
    }
    return outcome
  }

  /** Streams the row to `target`. Returns false if the reachable sources are not enough. */
  stream(target: HostId, task: RangeStreamTask): boolean {
    const done = new Set<HostId>()
    const isDown = (hostId: HostId): boolean =>
      !this.reachable.includes(hostId) || this.restore(hostId) !== 'readable'
    for (;;) {
      const next = selectNextSource(task, done, isDown)
      if (next.kind !== 'stream') return next.kind === 'complete'
      const { version } = this.getDisk(next.hostId)
      if (version !== null && this.write(target, version, 'copy') === undefined) return false
      done.add(next.hostId)
    }
  }

  private handle(request: ReplicaRowRequest): ReplicaResponse {
    const { to } = request
    const replica = new Replica<null>(to, SERVING)
    const task = at(replica.handleRequest(null, request, 0), 0)
    let effects
    if (task.kind === 'moment') effects = replica.onTimestampRead(task.ticket, MIN_HLC_TIME)
    else if (task.kind === 'read') effects = replica.onReadDone(task.ticket, this.read(to))
    else if (task.kind === 'bid') effects = replica.onReadDone(task.ticket, this.bid(to, task.bid))
    else if (task.kind === 'write') {
      const result = this.write(to, task.entry.value, task.origin)
      effects = result
        ? replica.onWriteDone(task.ticket, result)
        : replica.onWriteFailed(task.ticket)
    }
    const reply = effects?.[0]
    if (reply?.kind !== 'reply') throw new Error(`${to} did not reply to ${request.ask.kind}`)
    return reply.answer
  }

  private read(hostId: HostId): StoreReadResult {
    return this.restore(hostId) === 'readable' ? this.getDisk(hostId).version : 'damaged'
  }

  private bid(hostId: HostId, bid: FenceToken): StoreReadResult {
    const disk = this.getDisk(hostId)
    if (disk.isCorrupt) this.setDisk(hostId, { ...disk, knowsGuards: true })
    const state = this.restore(hostId)
    if (state !== 'readable') return state === 'lost' ? 'damaged' : undefined
    const { version } = this.getDisk(hostId)
    if (version !== null && findRejectingFence(version, bid) !== undefined) return version
    this.store(hostId, withPresentedToken(version, bid))
    return this.getDisk(hostId).version
  }

  /** Returns undefined if the write fails. */
  private write(hostId: HostId, value: Uint8Array, origin: WriteOrigin): WriteResult | undefined {
    const state = this.restore(hostId)
    const { version, knowsGuards } = this.getDisk(hostId)
    if (state === 'unknown' && knowsGuards) return undefined
    const decision =
      state !== 'readable' && origin === 'holder'
        ? HOLDER_OF_LOST_ROW
        : decideWrite(value, version ?? undefined, NO_BOUNDS, origin)
    if (decision.value !== undefined) this.store(hostId, decision.value)
    return decision.result
  }

  /** Restores a corrupt row from the other replicas, as `KeyValue` and `CorruptRowRepairer` do. */
  private restore(hostId: HostId): 'readable' | 'lost' | 'unknown' {
    const { isCorrupt, knowsGuards } = this.getDisk(hostId)
    if (!isCorrupt) return 'readable'
    if (this.isRestoring) return 'unknown'
    const { record } = this.phase
    const { dc } = assertDefined(findRingMember(record, hostId), 'a member')
    const command = { kind: 'read', key: this.timeline.key } as const
    const read = { level: 'QUORUM', command, restoresLocalRow: true } as const
    this.isRestoring = true
    let outcome = this.coordinate(read, hostId, dc)
    if (isLost(outcome) && knowsGuards) {
      const remote = this.coordinate({ ...read, globalQuorumOnly: true }, hostId, dc)
      if (remote.kind !== 'row' || isRestorableRemotely(remote.value)) outcome = remote
    }
    this.isRestoring = false
    if (outcome.kind !== 'row') return isLost(outcome) ? 'lost' : 'unknown'
    this.store(hostId, outcome.value)
    return 'readable'
  }

  private store(hostId: HostId, version: Uint8Array | null): void {
    const knowsGuards =
      this.getDisk(hostId).knowsGuards || (version !== null && hasGuardOrToken(version))
    this.setDisk(hostId, { version, isCorrupt: false, knowsGuards })
  }

  private getDisk(hostId: HostId): Disk {
    return at(this.disks, this.timeline.hostIds.indexOf(hostId))
  }

  private setDisk(hostId: HostId, disk: Disk): void {
    this.disks[this.timeline.hostIds.indexOf(hostId)] = disk
  }
}

function isLost(outcome: RowOperationOutcome): boolean {
  return outcome.kind === 'failed' && outcome.trouble === 'lost'
}
