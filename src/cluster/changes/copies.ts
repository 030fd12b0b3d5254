/**
 * Decides which ranges this node streams in and which it deletes after a range movement, and when.
 * The data plane does the actual streaming and deleting.
 *
 * Streaming starts after the first barrier. Once all rows of a movement are on the local disk, the
 * node acknowledges the movement.
 *
 * An external store validates requests against its own ring record, and accepts writes by the old
 * ring until it applies the new record. Barriers therefore count a node only up to the epoch of its
 * store. That epoch is persisted, because the store may keep running while the agent restarts.
 *
 * Ranges that the node no longer owns may be deleted, like `nodetool cleanup` in Cassandra, once
 * - the latest record assigns them to other nodes and has no movement in progress;
 * - all new owners have applied that record;
 * - a majority of the voters is up, since a partitioned node may have missed a newer record;
 * - the grace period `dropGrace` has passed since then.
 */
import { grouped } from '../../base/grouped.js'
import { NEVER, type Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Member } from '../../ring/member.js'
import { placed, placeOf } from '../../ring/placement.js'
import type { Refill } from '../../ring/refill.js'
import type { Replication } from '../../ring/replication.js'
import { sameToken } from '../../ring/token.js'
import type { Transfer } from '../../ring/transfer.js'
import { ringKeys } from '../durable-ring.js'
import type { Peers } from '../peers.js'
import { footprintOf, refillsOf, transfersOf } from '../plan/footprint.js'
import { ringOf } from '../plan/layout.js'
import { handoverOf, oldLocksOf } from '../plan/committee.js'
import { survivors } from '../plan/stages.js'
import { hasFeature } from '../record/features.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import {
  type RecordKeyspace,
  keyspaceLabelled,
  labelOf,
  majority,
  memberOf,
  type Move,
  nameIn,
  type RingRecord,
  votersOf,
} from '../record/record.js'
import type { CopyTask, Droppable, PendingCopy, Quorum, Spare } from '../ring-event.js'
import { COPIED_FACT, copiedBytes, epochBytes, SERVED_FACT } from '../ring-fact.js'
import { type RingOutbox, StoredFact } from '../ring-outbox.js'
import { appliedBy, type Own } from './acks.js'

interface CopiesOptions {
  readonly self: HostId
  /** Whether this node has no data plane, and so has nothing to stream or delete. */
  readonly empty: boolean
  /** How long rows are retained after this node has stopped owning them. */
  readonly grace: Millis
  readonly restored: { readonly copied: readonly string[]; readonly served: number | null }
}

/**
 * The ranges to delete at one epoch, once the new owners have confirmed and the grace period is
 * over.
 */
interface Due {
  readonly drop: Droppable
  /**
   * When the grace period ends; NEVER until all new owners have confirmed these ranges for the
   * first time.
   */
  readonly at: Millis
  readonly isConfirmed: boolean
}

/** The last thing that a cleanup waits for, as shown by `status` and `doctor`. */
const GRACE = 'the grace period (cleanupDelay)'

export class MovedRows {
  private readonly self: HostId
  private readonly empty: boolean
  private readonly grace: Millis
  private readonly outbox: RingOutbox
  private readonly peers: Peers

  /**
   * Streams requested from the data plane since this process started, by movement ID. Bounded by
   * the record's movements.
   */
  private readonly asked = new Map<string, PendingCopy>()
  /** IDs of the movements that this node has fully streamed. Bounded by the record's movements. */
  private readonly done: StoredFact<readonly string[]>
  /** The epoch that the store last reported. If null, barriers use the node's epoch alone. */
  private readonly served: StoredFact<number | null>
  private due: Due | undefined
  /** The ranges that the data plane was last allowed to delete. */
  private droppable: Droppable | undefined
  /**
   * Describes what the cleanup is waiting for; null if it is not waiting or has nothing to delete.
   */
  dropWaits: string | null = null

  constructor({ self, empty, grace, restored }: CopiesOptions, outbox: RingOutbox, peers: Peers) {
    this.self = self
    this.empty = empty
    this.grace = grace
    this.outbox = outbox
    this.peers = peers
    const { copied, served } = restored
    const [ofCopied, ofServed] = [
      { disk: ringKeys.copied, gossip: COPIED_FACT },
      { disk: ringKeys.served, gossip: SERVED_FACT },
    ]
    this.done = new StoredFact(outbox, ofCopied, copied, bytesOfCopied(copied))
    this.served = new StoredFact(outbox, ofServed, served, bytesOfServed(served))
  }

  get wakeAt(): Millis {
    return this.due?.isConfirmed === true ? this.due.at : NEVER
  }

  /** Called when the streamed movements or the store's epoch have been persisted under `key`. */
  stored(key: string): void {
    if (key === ringKeys.copied) return this.done.stored()
    this.served.stored()
    this.sayServed()
  }

  /**
   * Returns what this node can durably acknowledge. The epoch is the lower of the node's and the
   * store's.
   */
  own({ clusterId, epoch }: Pick<Own, 'clusterId' | 'epoch'>): Own {
    const { told, value } = this.served
    const applied = Math.min(epoch, told ?? value ?? epoch)
    return { hostId: this.self, clusterId, epoch: applied, copied: this.done.told }
  }

  // Streaming to this node.

  /** The streams that were requested from the data plane and are not complete yet. */
  get pending(): readonly PendingCopy[] {
    return [...this.asked.values()].filter(({ move }) => !this.done.value.includes(move))
  }

  /** Requests from the data plane every stream that may start under this record. */
  ask(record: RingRecord, own: Own): void {
    for (const move of record.moves) {
      if (this.asked.has(move.id) || this.done.value.includes(move.id)) continue
      if (!this.mayCopy(record, move, own) || (this.empty && this.isKept(record, move))) continue
      const tasks = this.empty ? [] : tasksOf(record, move, this.self)
      const copy = { move: move.id, epoch: move.since, tasks }
      this.asked.set(move.id, copy)
      if (tasks.length === 0) this.acknowledge(move.id)
      else this.outbox.event({ kind: 'ring.copy', ...copy })
    }
  }

  /**
   * The first barrier: a majority of the old replicas must have applied the movement's epoch. From
   * then on the epoch fence rejects writes addressed only to the old replicas, so any write that
   * the stream misses reaches the new replicas directly.
   */
  private mayCopy(record: RingRecord, move: Move, own: Own): boolean {
    if (move.stage !== 'prepare') return false
    const { targets, olds } = footprintOf(record, move)
    if (!targets.includes(this.self)) return false
    return olds.every((group) => {
      const held = move.loseData ? survivors(group, move) : group
      // All old replicas are being removed with data loss, so there is no source to wait for.
      if (held.length === 0) return true
      const ready = held.filter((hostId) => appliedBy(hostId, this.peers, own) >= move.since)
      return ready.length >= majority(held.length)
    })
  }

  /**
   * Whether any node involved in the movement has a data plane. If so, a node without one must not
   * acknowledge the movement, since it would become a replica of rows that it does not have.
   */
  private isKept(record: RingRecord, move: Move): boolean {
    return footprintOf(record, move).parties.some((hostId) => this.peers.keeps(hostId) !== '')
  }

  /** Records that all data this node gains from a movement or lock handover is on its disk. */
  acknowledge(move: string): void {
    if (!this.done.value.includes(move)) this.keep([...this.done.value, move])
  }

  /** Forgets movements that have ended, and stops waiting for streams of dropped keyspaces. */
  settle(record: RingRecord): void {
    const moves = record.moves.map(({ id }) => id)
    const ids = new Set([...moves, handoverOf(record), oldLocksOf(record)])
    for (const [id, copy] of this.asked) {
      const tasks = copy.tasks.filter(({ keyspace }) => keyspaceLabelled(record, keyspace))
      if (!ids.has(id)) this.asked.delete(id)
      else if (tasks.length < copy.tasks.length) {
        this.asked.set(id, { ...copy, tasks })
        if (tasks.length === 0) this.acknowledge(id)
      }
    }
    const left = this.done.value.filter((id) => ids.has(id))
    if (left.length < this.done.value.length) this.keep(left)
  }

  private keep(done: readonly string[]): void {
    this.done.keep(done, bytesOfCopied(done))
  }

  // The store's epoch.

  /** The persisted epoch that the store reported, or null if there is none. */
  get servedEpoch(): number | null {
    return this.served.value === null ? null : this.served.told
  }

  /**
   * Records the epoch that the store has applied.
   *
   * @param epoch null if the store stops reporting epochs
   * @param held the epoch of this node's record
   * @returns the reason if the report is rejected
   */
  serve(epoch: number | null, held: number): string | undefined {
    const { value, told } = this.served
    if (epoch !== null && epoch > held) return `this node is only at epoch ${held}`
    // Without a reported epoch, barriers have already counted this node at `held`.
    if (epoch !== null && epoch < held && value === null)
      return `the ring has advanced to epoch ${held}`
    if (epoch === value || (epoch !== null && epoch < (value ?? 0))) {
      if (value === told) this.sayServed()
      return undefined
    }
    // The first report is safe to publish before it is durable, because it can only delay barriers.
    if (value === null && told === null) this.outbox.publish(SERVED_FACT, bytesOfServed(epoch))
    this.served.keep(epoch, bytesOfServed(epoch))
    return undefined
  }

  private sayServed(): void {
    this.outbox.event({ kind: 'ring.served', epoch: this.served.value })
  }

  // Cleanup of obsolete ranges.

  /**
   * Returns what the data plane may delete under this record, or undefined if cleanup has not been
   * allowed yet.
   */
  droppableUnder(record: RingRecord | undefined): Droppable | undefined {
    return this.droppable?.epoch === record?.epoch ? this.droppable : undefined
  }

  /**
   * Allows the data plane to delete obsolete ranges, once that is safe.
   *
   * @param sure whether the record is known to be the latest and the disk not to be stale
   */
  drop(record: RingRecord, own: Own, sure: boolean, now: Millis): void {
    const { epoch } = record
    if (this.empty || this.droppable?.epoch === epoch) return
    const held = this.due
    // A node is briefly behind whenever another node gets the next record first. That must not
    // reset the grace period.
    const isPaused = held !== undefined && !sure && record.moves.length === 0
    this.due = isPaused ? { ...held, isConfirmed: false } : undefined
    this.dropWaits = this.obstacle(record, sure)
    if (this.dropWaits !== null) return
    const drop = held?.drop.epoch === epoch ? held.drop : droppableIn(record, this.self)
    const unconfirmed = this.unconfirmed(record, drop.spares, own)
    const isConfirmed = unconfirmed === null
    // Settings may change more often than the grace period lasts, so the deadline carries over to
    // records with the same obsolete ranges.
    const begun = held !== undefined && isSameDrop(held.drop, drop) ? held.at : NEVER
    const at = isConfirmed ? Math.min(begun, now + this.grace) : begun
    if (!isConfirmed || at > now) {
      this.due = { drop, at, isConfirmed }
      this.dropWaits = unconfirmed ?? GRACE
      return
    }
    this.droppable = drop
    this.outbox.event({ kind: 'ring.drop', ...this.droppable })
  }

  /** Describes what in the local state or the record blocks the cleanup; null if nothing does. */
  private obstacle(record: RingRecord, sure: boolean): string | null {
    if (!sure) return 'this node to confirm that it has the latest record'
    if (record.moves.length > 0) return 'the range movements in progress'
    return memberOf(record, this.self)?.state === 'normal' ? null : 'this node to be a full member'
  }

  /** Describes the nodes whose confirmation the cleanup still needs; null if there are none. */
  private unconfirmed(record: RingRecord, spares: readonly Spare[], own: Own): string | null {
    const voters = votersOf(record).map(({ hostId }) => hostId)
    const there = voters.filter((id) => id === this.self || this.peers.isPresent(id))
    if (there.length < majority(voters.length)) return 'a majority of the voters'
    const owners = new Set(spares.flatMap((spare) => spare.owners))
    const late = [...owners].filter((id) => appliedBy(id, this.peers, own) < record.epoch)
    const names = late.map((id) => this.peers.nameNow(id) ?? nameIn(record, id)).sort()
    return late.length === 0 ? null : `${names.join(', ')} to apply epoch ${record.epoch}`
  }
}

function droppableIn(record: RingRecord, self: HostId): Droppable {
  const { epoch, keyspaces } = record
  return { epoch, spares: sparesOf(record, self), keyspaces: keyspaces.map(labelOf) }
}

function isSameDrop(a: Droppable, b: Droppable): boolean {
  const said = ({ spares, keyspaces }: Droppable): string => JSON.stringify([spares, keyspaces])
  return a === b || said(a) === said(b)
}

function bytesOfCopied(moves: readonly string[]): Uint8Array | null {
  return moves.length === 0 ? null : copiedBytes(moves)
}

function bytesOfServed(epoch: number | null): Uint8Array | null {
  return epoch === null ? null : epochBytes(epoch)
}

/**
 * Returns the stream tasks of one node in a movement. Each task names a range and either one source
 * replica or the quorums of replicas to merge.
 */
export function tasksOf(record: RingRecord, move: Move, self: HostId): CopyTask[] {
  const isOwn = ({ target }: { readonly target: Member }): boolean => target.id === self
  const requireSurvivingQuorum = (task: CopyTask, olds: readonly Member[]): CopyTask =>
    move.loseData && hasFeature(record.features, 'datacenterFencing')
      ? addOverlapQuorum(task, olds, move)
      : task
  return record.keyspaces.flatMap((keyspace) => [
    ...transfersOf(record, move, keyspace)
      .filter(isOwn)
      .map((transfer) => {
        const olds = [transfer.source ?? [], transfer.others].flat()
        return requireSurvivingQuorum(transferTask(keyspace, transfer, move), olds)
      }),
    ...refillsOf(record, move, keyspace)
      .filter(isOwn)
      .map((refill) => requireSurvivingQuorum(refillTask(keyspace, refill, move), refill.olds)),
  ])
}

function transferTask(keyspace: RecordKeyspace, transfer: Transfer, move: Move): CopyTask {
  const { range, source, others, share } = transfer
  const rest = others.filter((member) => isLeft(member, move))
  const from = source !== undefined && isLeft(source, move) ? source : undefined
  const olds = from === undefined ? rest : [from, ...rest]
  return {
    keyspace: labelOf(keyspace),
    range,
    source: from?.id ?? null,
    others: rest.map(({ id }) => id),
    quorums: quorumsOf(olds, keyspace.replication),
    share,
  }
}

/**
 * Creates the task for a node that already replicates the range but may have missed writes. The
 * node counts as one of the merged replicas, so fewer sources are needed.
 */
function refillTask(keyspace: RecordKeyspace, refill: Refill, move: Move): CopyTask {
  const { range, target, share } = refill
  const olds = refill.olds.filter((member) => isLeft(member, move))
  const quorums = quorumsOf(olds, keyspace.replication).map(({ of, needed }) =>
    of.includes(target.id)
      ? { of: of.filter((hostId) => hostId !== target.id), needed: of.length - needed }
      : { of, needed },
  )
  const others = olds.flatMap(({ id }) => (id === target.id ? [] : [id]))
  return { keyspace: labelOf(keyspace), range, source: null, others, quorums, share, refills: true }
}

/**
 * Makes a task merge enough replicas to overlap every QUORUM write, if a quorum of the old replicas
 * survives. A majority in each datacenter is too few once a whole datacenter is lost: of five
 * replicas, the two lost ones and a single survivor may have acknowledged a write or fencing token.
 */
function addOverlapQuorum(task: CopyTask, olds: readonly Member[], move: Move): CopyTask {
  const survivorCount = olds.filter((member) => isLeft(member, move)).length
  if (survivorCount < majority(olds.length)) return task
  // The target of a refill is an old replica itself, and counts as merged.
  const needed = olds.length - majority(olds.length) + (task.refills === true ? 0 : 1)
  const merged = task.quorums.reduce((sum, quorum) => sum + quorum.needed, 0)
  if (merged >= needed) return task
  return { ...task, quorums: [...task.quorums, { of: task.others, needed }] }
}

/**
 * Whether a replica can serve as a stream source. A movement with `loseData` never streams from the
 * nodes that it removes.
 */
function isLeft({ id }: Member, move: Move): boolean {
  return !move.loseData || !move.nodes.includes(id)
}

/**
 * Requires a majority in each datacenter, because a LOCAL_QUORUM write may have reached only a
 * majority of one datacenter.
 */
function quorumsOf(members: readonly Member[], replication: Replication): Quorum[] {
  const places = grouped(members, (member) => placeOf(member, replication).dc)
  return Array.from(places.values(), (group) => {
    return { of: group.map(({ id }) => id), needed: majority(group.length) }
  })
}

/**
 * Returns the ranges that a member does not replicate, ordered by keyspace and range. Adjacent
 * ranges with the same owners are merged.
 */
export function sparesOf(record: RingRecord, self: HostId): Spare[] {
  return record.keyspaces.flatMap((keyspace) => {
    const placement = placed(ringOf(record), keyspace.replication)
    const { ring, width } = placement
    const spares: Spare[] = []
    // The keyspace has no replicas anywhere: these rows may be the only copy, so they stay.
    if (width === 0) return spares
    for (let i = 0; i < ring.size; i++) {
      const owners = placement.replicasAt(i).map(({ id }) => id)
      if (owners.includes(self)) continue
      const range = ring.rangeAt(i)
      const last = spares.at(-1)
      const goesOn = last !== undefined && sameToken(last.range.right, range.left)
      if (goesOn && hasOwners(last, owners))
        spares[spares.length - 1] = {
          ...last,
          range: { left: last.range.left, right: range.right },
        }
      else spares.push({ keyspace: labelOf(keyspace), range, owners })
    }
    return spares
  })
}

function hasOwners({ owners }: Spare, others: readonly HostId[]): boolean {
  return owners.every((id) => others.includes(id))
}

// Notifications for an external data plane. A listener that reconnects receives the current state,
// not the history.

/**
 * Delay before a data plane that has not finished its cleanup is reminded, so that failed deletions
 * are retried. Doubles from `AGAIN` up to `RARELY`.
 */
const AGAIN: Millis = 30_000
const RARELY: Millis = 600_000

/** What the data plane still has to stream, and what it may delete. */
interface Owed {
  readonly copies: readonly PendingCopy[]
  readonly drop: Droppable | null
  /** The node's ring records, oldest first. */
  readonly history: readonly EncodedRecord[]
}

/**
 * Why a stream is no longer needed: this node has acknowledged it, or its movement has completed
 * ('done') or was cancelled.
 */
type CopyEnd = 'acknowledged' | 'done' | 'cancelled'

export type MoveNews =
  /** Sent again, with fewer ranges, if a keyspace is dropped during the copy. */
  | { readonly kind: 'copy'; readonly copy: PendingCopy }
  | { readonly kind: 'over'; readonly move: string; readonly why: CopyEnd }
  | { readonly kind: 'drop'; readonly drop: Droppable }

/** Tracks what one listener has been sent, and computes the notifications that it still needs. */
export class ToldMoves {
  /** The number of stream tasks last sent, by movement ID. Bounded by the record's movements. */
  private copies: ReadonlyMap<string, number> = new Map<string, number>()
  /** The epoch of the last cleanup notification. */
  private dropped = 0
  /** When the cleanup notification is repeated, unless the listener has finished by then. */
  private againAt: Millis = 0
  private pause: Millis = AGAIN

  /**
   * Returns the changes since the previous call.
   *
   * @param cleaned the latest epoch for which the data plane has finished its cleanup
   */
  news({ copies, drop, history }: Owed, cleaned: number, now: Millis): readonly MoveNews[] {
    const before = this.copies
    this.copies = new Map(copies.map(({ move, tasks }) => [move, tasks.length]))
    const news: MoveNews[] = copies
      .filter(({ move, tasks }) => before.get(move) !== tasks.length)
      .map((copy) => ({ kind: 'copy', copy }))
    for (const move of before.keys())
      if (!this.copies.has(move)) news.push({ kind: 'over', move, why: endOf(move, history) })
    if (drop !== null && this.isToBeTold(drop, cleaned, now)) news.push({ kind: 'drop', drop })
    return news
  }

  /**
   * Returns true, and schedules the next reminder, if the cleanup is new or is unfinished and due
   * for a reminder.
   */
  private isToBeTold({ epoch }: Droppable, cleaned: number, now: Millis): boolean {
    const isNew = epoch !== this.dropped
    if (!isNew && (cleaned >= epoch || now < this.againAt)) return false
    this.dropped = epoch
    this.pause = isNew ? AGAIN : Math.min(2 * this.pause, RARELY)
    this.againAt = now + this.pause
    return true
  }
}

/**
 * Infers why a stream ended from the last recorded stage of its movement. Only a movement that
 * reached `read-new` has completed.
 */
function endOf(move: string, history: readonly EncodedRecord[]): CopyEnd {
  const held = history.findLast(({ record }) => record.moves.some(({ id }) => id === move))
  if (held !== undefined && held === history.at(-1)) return 'acknowledged'
  const stage = held?.record.moves.find(({ id }) => id === move)?.stage
  return stage === 'read-new' ? 'done' : 'cancelled'
}
