/**
 * The rows that movements bring to this node, and those that they leave behind. The data plane beside the node copies
 * and deletes them; this file says what, and when.
 *
 * A copy begins after the first barrier. Once all rows of a movement are on the disk here, the others are told.
 *
 * A store in another process judges requests by a record of its own. Until it acts on the newest one it takes writes by
 * the old ring, so barriers count the node only up to the epoch of its store. That epoch is on the disk, for the store
 * may go on while this process restarts.
 *
 * Rows of ranges that the node has given away may be deleted, as `nodetool cleanup` does in Cassandra, once
 * - the newest record gives the range to others, and no movement is under way in it;
 * - all new owners act on that record;
 * - a majority of the voters is up, for a node cut off from them may have missed a newer record;
 * - the grace period `dropGrace` has passed since.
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
  /** Whether no data plane runs beside this node: then there is nothing to copy, and nothing to delete. */
  readonly empty: boolean
  /** How long the rows that this node gave away are kept. */
  readonly grace: Millis
  readonly restored: { readonly copied: readonly string[]; readonly served: number | null }
}

/** What may be deleted under one epoch, once all is confirmed. */
interface Due {
  readonly drop: Droppable
  /** When the grace period ends; NEVER until all new owners have confirmed these ranges once. */
  readonly at: Millis
  readonly isConfirmed: boolean
}

/** What the cleanup waits for last, in the words of status and doctor. */
const GRACE = 'the grace period (cleanupDelay)'

export class MovedRows {
  private readonly self: HostId
  private readonly empty: boolean
  private readonly grace: Millis
  private readonly outbox: RingOutbox
  private readonly peers: Peers

  /** The copies asked of the data plane since this process started, by movement; bounded by those of the record. */
  private readonly asked = new Map<string, PendingCopy>()
  /** Movements whose rows are all on the disk here; bounded likewise. */
  private readonly done: StoredFact<readonly string[]>
  /** The epoch that the store reported last; null: none, so the epoch of the node alone counts. */
  private readonly served: StoredFact<number | null>
  private due: Due | undefined
  /** What the data plane was told last that it may delete. */
  private droppable: Droppable | undefined
  /** What stands in the way of deleting, in words; null: nothing does, or there is nothing to delete. */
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

  /** The last report of the data plane is on the disk. */
  stored(key: string): void {
    if (key === ringKeys.copied) return this.done.stored()
    this.served.stored()
    this.sayServed()
  }

  /** What this node acknowledges of a record, as far as the disk has it: the epoch is that of node and store. */
  own({ clusterId, epoch }: Pick<Own, 'clusterId' | 'epoch'>): Own {
    const { told, value } = this.served
    const applied = Math.min(epoch, told ?? value ?? epoch)
    return { hostId: this.self, clusterId, epoch: applied, copied: this.done.told }
  }

  // What has to be copied to this node.

  /** The copies that were asked of the data plane and are not acknowledged yet. */
  get pending(): readonly PendingCopy[] {
    return [...this.asked.values()].filter(({ move }) => !this.done.value.includes(move))
  }

  /** Asks the data plane for the copies that may begin under this record. */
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
   * The first barrier: a majority of the old replicas acts on the epoch of the movement. From then on the fence refuses
   * writes that go to the old replicas alone, so a write that comes too late for the copy reaches the new ones directly.
   */
  private mayCopy(record: RingRecord, move: Move, own: Own): boolean {
    if (move.stage !== 'prepare') return false
    const { targets, olds } = footprintOf(record, move)
    if (!targets.includes(this.self)) return false
    return olds.every((group) => {
      const held = move.loseData ? survivors(group, move) : group
      // All old replicas are given up: there is nothing to copy, and nobody to wait for.
      if (held.length === 0) return true
      const ready = held.filter((hostId) => appliedBy(hostId, this.peers, own) >= move.since)
      return ready.length >= majority(held.length)
    })
  }

  /**
   * Whether a data plane runs beside any node that takes part in the movement. A node without one must then not
   * acknowledge the movement, for it would stand for rows that it does not have.
   */
  private isKept(record: RingRecord, move: Move): boolean {
    return footprintOf(record, move).parties.some((hostId) => this.peers.keeps(hostId) !== '')
  }

  /** All that this node gains by a movement, or by a handover of the locks, is on its disk. */
  acknowledge(move: string): void {
    if (!this.done.value.includes(move)) this.keep([...this.done.value, move])
  }

  /**
   * A new record is here. Movements that are over are forgotten, and copies of dropped keyspaces are no longer
   * waited for.
   */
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

  // By which epoch the store serves.

  /** The epoch that the store reported, once that is on the disk; null: none. */
  get servedEpoch(): number | null {
    return this.served.value === null ? null : this.served.told
  }

  /**
   * The store reports its epoch.
   *
   * @param epoch null: the store reports none any more
   * @param held the epoch of this node's record
   * @returns why the report is refused; undefined: it is taken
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
    // The first report is published before the disk has it: it can only delay barriers, never pass one.
    if (value === null && told === null) this.outbox.publish(SERVED_FACT, bytesOfServed(epoch))
    this.served.keep(epoch, bytesOfServed(epoch))
    return undefined
  }

  private sayServed(): void {
    this.outbox.event({ kind: 'ring.served', epoch: this.served.value })
  }

  // What this node may delete.

  /** What the data plane may delete under this record; undefined if it has not been told yet. */
  droppableUnder(record: RingRecord | undefined): Droppable | undefined {
    return this.droppable?.epoch === record?.epoch ? this.droppable : undefined
  }

  /**
   * Tells the data plane what it may delete, once that is safe.
   *
   * @param sure the record is known to be the newest, and the disk to be no old copy
   */
  drop(record: RingRecord, own: Own, sure: boolean, now: Millis): void {
    const { epoch } = record
    if (this.empty || this.droppable?.epoch === epoch) return
    const held = this.due
    // A node is unsure for a moment whenever others have the next record first.
    const isPaused = held !== undefined && !sure && record.moves.length === 0
    this.due = isPaused ? { ...held, isConfirmed: false } : undefined
    this.dropWaits = this.obstacle(record, sure)
    if (this.dropWaits !== null) return
    const drop = held?.drop.epoch === epoch ? held.drop : droppableIn(record, this.self)
    const unconfirmed = this.unconfirmed(record, drop.spares, own)
    const isConfirmed = unconfirmed === null
    // Settings may change more often than the grace period lasts: it goes on over records that leave the same rows.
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

  /** What in the record itself stands in the way. */
  private obstacle(record: RingRecord, sure: boolean): string | null {
    if (!sure) return 'this node to confirm that it has the latest record'
    if (record.moves.length > 0) return 'the range movements in progress'
    return memberOf(record, this.self)?.state === 'normal' ? null : 'this node to be a full member'
  }

  /** Who has still to confirm the record; null: nobody. */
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
 * The copies that a movement asks of one node: which ranges, and from which replica, or from how many if several copies
 * have to be merged.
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
 * The copy for a node that keeps the range already but may have missed writes. Its own rows count as one of the merged
 * copies, so fewer others are needed.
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

/** Whether a replica can still be copied: movements with `loseData` give up the nodes they remove. */
function isLeft({ id }: Member, move: Move): boolean {
  return !move.loseData || !move.nodes.includes(id)
}

/** A majority in each datacenter: LOCAL_QUORUM writes reached no more than that in one of them. */
function quorumsOf(members: readonly Member[], replication: Replication): Quorum[] {
  const places = grouped(members, (member) => placeOf(member, replication).dc)
  return Array.from(places.values(), (group) => {
    return { of: group.map(({ id }) => id), needed: majority(group.length) }
  })
}

/**
 * The ranges of which a member is no replica, in order of keyspace and range. Neighbours with the same owners are
 * joined to one.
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

// What a data plane in another process is told. A listener that connects anew gets the present state, and no history.

/**
 * How long until the data plane is told again what it may delete, if it has not done so: a deletion that failed needs
 * another try. The pause doubles from AGAIN up to RARELY.
 */
const AGAIN: Millis = 30_000
const RARELY: Millis = 600_000

/** The present state: what the data plane has still to copy, and what it may delete. */
interface Owed {
  readonly copies: readonly PendingCopy[]
  readonly drop: Droppable | null
  /** The records that the node holds, the newest last. */
  readonly history: readonly EncodedRecord[]
}

/**
 * Why a copy is no longer wanted: this node has acknowledged it, or the movement ended as planned (done) or was called
 * off (cancelled).
 */
type CopyEnd = 'acknowledged' | 'done' | 'cancelled'

export type MoveNews =
  /** Sent again, with fewer ranges, if a keyspace is dropped during the copy. */
  | { readonly kind: 'copy'; readonly copy: PendingCopy }
  | { readonly kind: 'over'; readonly move: string; readonly why: CopyEnd }
  | { readonly kind: 'drop'; readonly drop: Droppable }

/** What one listener was told. */
export class ToldMoves {
  /** By movement, how many ranges it was told to copy; bounded by the movements of the record. */
  private copies: ReadonlyMap<string, number> = new Map<string, number>()
  /** The epoch for which it was told last what it may delete. */
  private dropped = 0
  /** When the listener is told the same again, unless it has deleted everything by then. */
  private againAt: Millis = 0
  private pause: Millis = AGAIN

  /**
   * What has changed since the last call.
   *
   * @param cleaned the last epoch under which the data plane has deleted all that it may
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

  /** Whether the listener has not deleted all that it may, and was not told so a short while ago. */
  private isToBeTold({ epoch }: Droppable, cleaned: number, now: Millis): boolean {
    const isNew = epoch !== this.dropped
    if (!isNew && (cleaned >= epoch || now < this.againAt)) return false
    this.dropped = epoch
    this.pause = isNew ? AGAIN : Math.min(2 * this.pause, RARELY)
    this.againAt = now + this.pause
    return true
  }
}

/** Tells by the last stage of a movement how it ended: only after `read-new` it ends as planned. */
function endOf(move: string, history: readonly EncodedRecord[]): CopyEnd {
  const held = history.findLast(({ record }) => record.moves.some(({ id }) => id === move))
  if (held !== undefined && held === history.at(-1)) return 'acknowledged'
  const stage = held?.record.moves.find(({ id }) => id === move)?.stage
  return stage === 'read-new' ? 'done' : 'cancelled'
}
