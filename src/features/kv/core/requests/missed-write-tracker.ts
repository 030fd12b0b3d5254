/**
 * Tracks which replicas may have missed writes that this node coordinated. A replica that was down
 * while nothing was written to it has missed nothing. An entry is removed once the replica has
 * caught up, through hints or a movement that streamed all its ranges again, or when the replica or
 * keyspace is gone.
 */
import type { HostId } from '../../../../gossip/identity.ts'
import type { MissedWrites } from '../../../../reports/metadata/missed-writes-metadata.ts'
import { getOwnership } from '../../../../ring/ownership.ts'
import type { NodeEvent } from '../../../../node/node.ts'
import {
  getMovePlacements,
  computeMoveRefills,
  computeMoveTransfers,
} from '../../../../cluster/plan/affected-ranges.ts'
import {
  findKeyspaceByLabel,
  findRingMember,
  type Move,
  type RingRecord,
} from '../../../../cluster/record/record.ts'
import type { ReplicaResponse } from './request.ts'

/** Tolerance for rounding errors when ring ownership fractions are summed. */
const OWNERSHIP_EPSILON = 1e-9

/** `MissedWrites`, with names that say what its times mean. The API's names for them are frozen. */
interface MissedEntry extends Pick<MissedWrites, 'hostId' | 'keyspace' | 'epoch' | 'hinted'> {
  readonly firstAbsenceStart: number
  /** Undefined while the replica is up. */
  readonly currentAbsenceStart: number | undefined
  readonly endedAbsencesMs: number
}

function toEntry({ from, since, away, ...rest }: MissedWrites): MissedEntry {
  const currentAbsenceStart = since > 0 ? since : undefined
  return { ...rest, firstAbsenceStart: from, currentAbsenceStart, endedAbsencesMs: away }
}

function toMissedWrites(entry: MissedEntry): MissedWrites {
  const { firstAbsenceStart, currentAbsenceStart = 0, endedAbsencesMs, ...rest } = entry
  return { ...rest, from: firstAbsenceStart, away: endedAbsencesMs, since: currentAbsenceStart }
}

export class MissedWriteTracker {
  /** By replica and keyspace; bounded by the members and keyspaces in the ring record. */
  private readonly entries = new Map<string, MissedEntry>()
  /** When each member that is down went down; bounded by the members. */
  private readonly downSince = new Map<HostId, number>()
  private record: RingRecord | undefined
  /**
   * The epoch at which each movement began, if this node saw it begin; bounded by the movements.
   */
  private moveStartEpochs = new Map<string, number>()

  constructor(restored: readonly MissedWrites[]) {
    for (const each of restored) this.entries.set(toEntryKey(each), toEntry(each))
  }

  get all(): readonly MissedWrites[] {
    return Array.from(this.entries.values(), toMissedWrites)
  }

  /**
   * Records that a replica missed a write while it was down.
   * @returns whether an entry changed
   */
  recordMissWhileDown(hostId: HostId, keyspace: string, now: number): boolean {
    const existing = this.entries.get(toEntryKey({ hostId, keyspace }))
    const absenceStart =
      existing?.currentAbsenceStart ?? Math.min(now, this.downSince.get(hostId) ?? now)
    return this.recordMiss(hostId, keyspace, absenceStart, now)
  }

  /**
   * Records that a live replica missed an acknowledged write, for example because its ring record
   * differed from the coordinator's.
   *
   * @returns whether an entry changed
   */
  recordMissWhileUp(hostId: HostId, keyspace: string, now: number): boolean {
    const existing = this.entries.get(toEntryKey({ hostId, keyspace }))
    return this.recordMiss(hostId, keyspace, existing?.currentAbsenceStart, now)
  }

  private recordMiss(
    hostId: HostId,
    keyspace: string,
    currentAbsenceStart: number | undefined,
    now: number,
  ): boolean {
    const key = toEntryKey({ hostId, keyspace })
    const epoch = this.record?.epoch ?? 0
    const existing = this.entries.get(key)
    if (existing?.epoch === epoch && existing.currentAbsenceStart === currentAbsenceStart)
      return false
    const {
      firstAbsenceStart = currentAbsenceStart ?? now,
      endedAbsencesMs = 0,
      hinted = existing === undefined,
    } = existing ?? {}
    const times = { firstAbsenceStart, currentAbsenceStart, endedAbsencesMs }
    this.entries.set(key, { hostId, keyspace, epoch, hinted, ...times })
    return true
  }

  onReplicaDown(hostId: HostId, now: number): void {
    this.downSince.set(hostId, now)
  }

  /**
   * Records that a replica is up again or has accepted a write.
   * @returns whether an entry changed
   */
  onReplicaUp(hostId: HostId, now: number): boolean {
    this.downSince.delete(hostId)
    let hasChanged = false
    for (const [key, entry] of this.entries) {
      if (entry.hostId !== hostId || entry.currentAbsenceStart === undefined) continue
      const endedAbsencesMs = entry.endedAbsencesMs + Math.max(0, now - entry.currentAbsenceStart)
      this.entries.set(key, { ...entry, endedAbsencesMs, currentAbsenceStart: undefined })
      hasChanged = true
    }
    return hasChanged
  }

  /**
   * Records that all hints for a replica were delivered.
   * @returns whether an entry was removed
   */
  onCaughtUp(hostId: HostId): boolean {
    const resolved = this.all.filter((each) => each.hostId === hostId && each.hinted === true)
    for (const each of resolved) this.entries.delete(toEntryKey(each))
    return resolved.length > 0
  }

  /**
   * Handles a node event, given the current ring record.
   *
   * @returns whether an entry changed
   */
  handleEvent(event: NodeEvent, record: RingRecord | undefined, now: number): boolean {
    const isBack = event.kind === 'member.up' && this.onReplicaUp(event.member.hostId, now)
    if (event.kind === 'member.down') this.onReplicaDown(event.member.hostId, now)
    const hasResolved = record !== undefined && this.updateRing(record)
    return isBack || hasResolved
  }

  /**
   * Applies a new ring record, removing the entries that it resolves.
   * @returns whether an entry was removed
   */
  updateRing(record: RingRecord): boolean {
    const { record: previous } = this
    if (previous?.epoch === record.epoch) return false
    this.record = record
    const resolved = this.all.filter(
      (each) =>
        findRingMember(record, each.hostId) === undefined ||
        findKeyspaceByLabel(record, each.keyspace) === undefined ||
        (previous !== undefined && this.isRestreamed(each, previous, record)),
    )
    for (const each of resolved) this.entries.delete(toEntryKey(each))
    const isNew = ({ id }: Move): boolean =>
      previous?.moves.every((move) => move.id !== id) ?? false
    this.moveStartEpochs = new Map(
      record.moves.flatMap((move) => {
        const epoch = isNew(move) ? record.epoch : this.moveStartEpochs.get(move.id)
        return epoch === undefined ? [] : [[move.id, epoch] as const]
      }),
    )
    for (const hostId of this.downSince.keys())
      if (findRingMember(record, hostId) === undefined) this.downSince.delete(hostId)
    return resolved.length > 0
  }

  /**
   * Whether a movement that began after the last missed write has streamed all of the replica's
   * ranges again.
   */
  private isRestreamed(missed: MissedWrites, previous: RingRecord, record: RingRecord): boolean {
    const keyspace = findKeyspaceByLabel(previous, missed.keyspace)
    if (keyspace === undefined) return false
    return previous.moves.some((move) => {
      const isDone = move.stage === 'read-new' && record.moves.every(({ id }) => id !== move.id)
      if (!isDone || (this.moveStartEpochs.get(move.id) ?? 0) <= missed.epoch) return false
      const transfers = [
        ...computeMoveTransfers(previous, move, keyspace),
        ...computeMoveRefills(previous, move, keyspace),
      ].filter(({ target }) => target.id === missed.hostId)
      const [, after] = getMovePlacements(previous, move, keyspace)
      const index = after.ring.members.findIndex(({ id }) => id === missed.hostId)
      const ownedFraction = getOwnership(after).effective[index] ?? 0
      return (
        transfers.reduce((sum, { share }) => sum + share, 0) >= ownedFraction - OWNERSHIP_EPSILON
      )
    })
  }
}

/**
 * Responses that do not show a missed write: the coordinator retries, or the write was rightly
 * rejected.
 */
const INCONCLUSIVE_RESPONSES: readonly ReplicaResponse['kind'][] = [
  'stale',
  'guarded',
  'late',
  'gone',
  'open',
]

/**
 * Whether a replica accepted a write; undefined if its response is inconclusive.
 *
 * @param response undefined if no response arrived
 */
export function isWriteAccepted(response: ReplicaResponse | undefined): boolean | undefined {
  if (response?.kind === 'written') return true
  return response === undefined || !INCONCLUSIVE_RESPONSES.includes(response.kind)
    ? false
    : undefined
}

function toEntryKey({ hostId, keyspace }: Pick<MissedWrites, 'hostId' | 'keyspace'>): string {
  return `${hostId} ${keyspace}`
}
