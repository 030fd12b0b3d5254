/**
 * Tracks which replicas may have missed writes that this node coordinated. A replica that was down
 * while nothing was written to it has missed nothing. An entry is removed once the replica has
 * caught up, through hints or a movement that streamed all its ranges again, or when the replica or
 * keyspace is gone.
 */
import type { HostId } from '../../gossip/identity.js'
import type { Missed } from '../../cluster/reports/missed-fact.js'
import { ownershipOf } from '../../ring/ownership.js'
import type { NodeEvent } from '../../cluster/node.js'
import { placementsOf, refillsOf, transfersOf } from '../../cluster/plan/footprint.js'
import {
  keyspaceLabelled,
  memberOf,
  type Move,
  type RingRecord,
} from '../../cluster/record/record.js'
import type { Answer } from './request.js'

/** Tolerance for rounding errors when ring ownership fractions are summed. */
const SLACK = 1e-9

export class Misses {
  /** By replica and keyspace; bounded by the members and keyspaces in the ring record. */
  private readonly held = new Map<string, Missed>()
  /** When each member that is down went down; bounded by the members. */
  private readonly downSince = new Map<HostId, number>()
  private record: RingRecord | undefined
  /**
   * The epoch at which each movement began, if this node saw it begin; bounded by the movements.
   */
  private begun = new Map<string, number>()

  constructor(restored: readonly Missed[]) {
    for (const each of restored) this.held.set(keyOf(each), each)
  }

  get all(): readonly Missed[] {
    return [...this.held.values()]
  }

  /**
   * Records that a replica missed a write while it was down.
   * @returns whether an entry changed
   */
  missedWhileDown(hostId: HostId, keyspace: string, now: number): boolean {
    const found = this.held.get(keyOf({ hostId, keyspace }))
    const isAway = found !== undefined && found.since > 0
    const since = isAway ? found.since : Math.min(now, this.downSince.get(hostId) ?? now)
    return this.missed(hostId, keyspace, since, since)
  }

  /**
   * Records that a live replica missed an acknowledged write, for example because its ring record
   * differed from the coordinator's.
   *
   * @returns whether an entry changed
   */
  missedWhileUp(hostId: HostId, keyspace: string, now: number): boolean {
    const since = this.held.get(keyOf({ hostId, keyspace }))?.since ?? 0
    return this.missed(hostId, keyspace, since, now)
  }

  /** @param start the entry's `from` time, if the entry is new */
  private missed(hostId: HostId, keyspace: string, since: number, start: number): boolean {
    const key = keyOf({ hostId, keyspace })
    const epoch = this.record?.epoch ?? 0
    const found = this.held.get(key)
    if (found?.epoch === epoch && found.since === since) return false
    const { from = start, away = 0, hinted = found === undefined } = found ?? {}
    this.held.set(key, { hostId, keyspace, epoch, from, away, since, hinted })
    return true
  }

  down(hostId: HostId, now: number): void {
    this.downSince.set(hostId, now)
  }

  /**
   * Records that a replica is up again or has accepted a write.
   * @returns whether an entry changed
   */
  back(hostId: HostId, now: number): boolean {
    this.downSince.delete(hostId)
    if (this.held.size === 0) return false
    const away = this.all.filter((each) => each.hostId === hostId && each.since > 0)
    for (const each of away) {
      const length = Math.max(0, now - each.since)
      this.held.set(keyOf(each), { ...each, away: each.away + length, since: 0 })
    }
    return away.length > 0
  }

  /**
   * Records that all hints for a replica were delivered.
   * @returns whether an entry was removed
   */
  filled(hostId: HostId): boolean {
    const over = this.all.filter((each) => each.hostId === hostId && each.hinted === true)
    for (const each of over) this.held.delete(keyOf(each))
    return over.length > 0
  }

  /**
   * Handles a node event, given the current ring record.
   *
   * @returns whether an entry changed
   */
  hear(event: NodeEvent, record: RingRecord | undefined, now: number): boolean {
    const isBack = event.kind === 'member.up' && this.back(event.member.hostId, now)
    if (event.kind === 'member.down') this.down(event.member.hostId, now)
    const isOver = record !== undefined && this.under(record)
    return isBack || isOver
  }

  /**
   * Applies a new ring record, removing the entries that it resolves.
   * @returns whether an entry was removed
   */
  under(record: RingRecord): boolean {
    const { record: former } = this
    if (former?.epoch === record.epoch) return false
    this.record = record
    const over = this.all.filter(
      (each) =>
        memberOf(record, each.hostId) === undefined ||
        keyspaceLabelled(record, each.keyspace) === undefined ||
        (former !== undefined && this.isCopied(each, former, record)),
    )
    for (const each of over) this.held.delete(keyOf(each))
    const isNew = ({ id }: Move): boolean => former?.moves.every((move) => move.id !== id) ?? false
    this.begun = new Map(
      record.moves.flatMap((move) => {
        const epoch = isNew(move) ? record.epoch : this.begun.get(move.id)
        return epoch === undefined ? [] : [[move.id, epoch] as const]
      }),
    )
    for (const hostId of this.downSince.keys())
      if (memberOf(record, hostId) === undefined) this.downSince.delete(hostId)
    return over.length > 0
  }

  /**
   * Whether a movement that began after the last missed write has streamed all of the replica's
   * ranges again.
   */
  private isCopied(missed: Missed, former: RingRecord, record: RingRecord): boolean {
    const keyspace = keyspaceLabelled(former, missed.keyspace)
    if (keyspace === undefined) return false
    return former.moves.some((move) => {
      const isDone = move.stage === 'read-new' && record.moves.every(({ id }) => id !== move.id)
      if (!isDone || (this.begun.get(move.id) ?? 0) <= missed.epoch) return false
      const copied = [
        ...transfersOf(former, move, keyspace),
        ...refillsOf(former, move, keyspace),
      ].filter(({ target }) => target.id === missed.hostId)
      const [, after] = placementsOf(former, move, keyspace)
      const place = after.ring.members.findIndex(({ id }) => id === missed.hostId)
      const kept = ownershipOf(after).effective[place] ?? 0
      return copied.reduce((sum, { share }) => sum + share, 0) >= kept - SLACK
    })
  }
}

/**
 * Responses that do not show a missed write: the coordinator retries, or the write was rightly
 * rejected.
 */
const SILENT: readonly Answer['kind'][] = ['stale', 'guarded', 'late', 'gone', 'open']

/**
 * Whether a replica accepted a write; undefined if its response is inconclusive.
 *
 * @param answer undefined if no response arrived
 */
export function tookWrite(answer: Answer | undefined): boolean | undefined {
  if (answer?.kind === 'written') return true
  return answer === undefined || !SILENT.includes(answer.kind) ? false : undefined
}

function keyOf({ hostId, keyspace }: Pick<Missed, 'hostId' | 'keyspace'>): string {
  return `${hostId} ${keyspace}`
}
