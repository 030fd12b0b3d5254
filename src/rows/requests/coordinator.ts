/**
 * Coordinates one read or write, as a state machine. The coordinator sends requests to the replicas
 * in the ring record, counts their responses, and retries under a newer record, all within one
 * deadline. Any node can coordinate, whether or not it is a replica of the key. Before finishing,
 * the coordinator checks the record again: if the row's replicas have changed, the responses do not
 * count.
 *
 * Each attempt runs under one record, and decides which replicas to contact and when their
 * responses suffice:
 *
 * - `lookAttempt` reads the replicas' latest timestamp or their version of the row before a write,
 *   or presents a fencing token to them.
 * - `writeAttempt` sends a version to all replicas.
 * - `ReadAttempt` reads from as many replicas as the consistency level needs, and repairs outdated
 *   ones.
 * - `MendAttempt` reads a row that is corrupt on this node from the other replicas.
 */
import { assert } from '../../base/assert.js'
import type { Level } from '../../base/level.js'
import { NEVER, type Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Member } from '../../ring/member.js'
import { majority, type RingRecord } from '../../cluster/record/record.js'
import {
  addGlobalQuorum,
  lastingNeedsOf,
  needsOf,
  needsToMend,
  Tally,
  type Need,
  type Shortfall,
} from './consistency.js'
import {
  keeps,
  placesOf,
  samePlaces,
  type Copies,
  type Places,
  type RowPlace,
} from '../../cluster/plan/places.js'
import { hasFeature } from '../../cluster/record/features.js'
import { rowPlace } from '../row.js'
import {
  DAMAGED,
  describeRejection,
  keyOf,
  type Answer,
  type Ask,
  type Behind,
  type Request,
} from './request.js'
import { compareVersions, endOf, type Guard } from '../version.js'
import { isSameWrite, joined } from '../store/guard.js'
import { later, NO_MOMENT, type Moment } from '../hybrid-clock.js'

/** A command for the replicas of a row, with its consistency level. */
export interface Operation {
  readonly level: Level
  /** With LOCAL_QUORUM: a majority of all replicas must respond too. */
  readonly alsoGlobal?: true
  readonly ask: Ask
  /** For a read: the local row is corrupt, and is to be restored from the other replicas. */
  readonly mends?: boolean
  /**
   * With `mends`: consider only writes acknowledged by a global majority, which includes all fenced
   * writes.
   */
  readonly ofMajority?: true
  /**
   * For a read that replays a hint: the replica that missed a write, and must end up with the
   * newest version.
   */
  readonly fills?: HostId
  /**
   * For a read or token presentation before a write. The result is not returned to a client, so no
   * read repair is needed, and a corrupt replica counts as having responded.
   */
  readonly looks?: true
}

/** The coordinator's view of the ring, which it rereads at every step. */
export interface RingReader {
  readonly self: HostId
  readonly dc: string
  /** undefined before the node belongs to a cluster. */
  readonly record: RingRecord | undefined
  /** Overrides how a row's replicas are derived from the ring record. */
  placesOf?(place: RowPlace): Places | undefined
  isPresent(hostId: HostId): boolean
  /**
   * Whether a replica may be missing writes, so that reads contact it last. If absent, no replica
   * is behind.
   */
  isBehind?(hostId: HostId): boolean
}

/** Why a read or a write failed. */
export type Trouble =
  /** Too few replicas are up for the consistency level, so no request was sent. */
  | 'unavailable'
  /** Too many replicas rejected the request or were unreachable. */
  | 'refused'
  | 'timeout'
  /**
   * A write was retried so late that it may have been applied and then deleted, with the tombstone
   * already purged.
   */
  | 'forgotten'
  /** The row is corrupt on so many replicas that it cannot be recovered. */
  | 'lost'
  /** The keyspace does not exist, or the node has no ring record yet. */
  | 'no keyspace'
  /**
   * A lock guards the row, and the client presented no fencing token, a lower one, or another
   * lock's.
   */
  | 'guarded'
  /** The cluster's feature level is too low for row fencing. */
  | 'level'

/** A read or write that did not meet its consistency level. */
export interface Failure {
  readonly kind: 'failed'
  readonly trouble: Trouble
  /** The epoch of the last attempt's ring record; 0 if there was none. */
  readonly epoch: number
  /**
   * For each replica set with too few acknowledgements: how many were needed, and which replicas
   * did not send one.
   */
  readonly short: readonly Shortfall[]
  /**
   * The replicas' reasons for rejecting the request, at most one each, prefixed with the host ID.
   */
  readonly said: readonly string[]
  /** The lock that guards the row, if a replica rejected the client because of it. */
  readonly guard?: Guard
  /**
   * The write barrier that rejected the write: replicas accept no new write up to this time (epoch
   * ms).
   */
  readonly late?: Millis
  /** Some replicas may have stored the write, though fewer than the level requires. */
  readonly doubt?: true
  /**
   * Why the request needed replicas beyond its consistency level: it presented the first fencing
   * token of the row, or wrote a fenced row at LOCAL_QUORUM. See `datacenter-fencing.ts`.
   */
  readonly escalation?: 'first-token' | 'fenced-row'
}

/** The result of a read or write. */
export type Outcome = (Success & Reached) | Failure

interface Reached {
  readonly epoch: number
  /** How many attempts it took. */
  readonly attempts: number
}

export type CoordinatorEffect =
  | {
      readonly kind: 'call'
      /**
       * Must be passed back with the response, because responses to earlier attempts are ignored.
       */
      readonly attempt: number
      readonly request: Request
    }
  | Behind
  | { readonly kind: 'done'; readonly outcome: Outcome }

/**
 * How long a read waits for its first replicas before contacting the rest (speculative retry). Also
 * how long a request rejected by a row fence waits for the remaining replicas. Longer than a
 * healthy replica takes, but short compared with a client's timeout.
 */
const HEDGE_AFTER: Millis = 50

interface Current {
  readonly attempt: Attempt
  readonly places: Places
  readonly epoch: number
  /** When the attempt stops waiting for slow replicas. */
  readonly hedgeAt: Millis
}

export class Coordinator {
  private readonly operation: Operation
  private readonly ring: RingReader
  private readonly until: Millis
  private current: Current | undefined
  /** The number of attempts started, which also identifies the current one. */
  private attempts = 0
  /**
   * The highest epoch reported in a stale-ring rejection. The next attempt waits until this node
   * has reached it.
   */
  private goal = 0
  private over = false
  /** Each replica's last reason for rejection; bounded by the replicas contacted. */
  private readonly said = new Map<HostId, string>()
  private guard: Guard | undefined
  /**
   * After a rejection by a row fence, the time at which the attempt stops waiting for the remaining
   * replicas.
   */
  private refusedAt: Millis = NEVER
  private late: Millis | undefined
  /**
   * The number of replicas that were sent the write and have not confirmed that they did not store
   * it.
   */
  private doubts = 0
  /** The number of replicas that were sent the write and have not responded yet. */
  private unheard = 0
  /** Bounded by the effects of one step. */
  private effects: CoordinatorEffect[] = []

  constructor(operation: Operation, ring: RingReader, until: Millis) {
    this.operation = operation
    this.ring = ring
    this.until = until
  }

  get wakeAt(): Millis {
    if (this.over) return NEVER
    return Math.min(this.until, this.refusedAt, this.current?.attempt.wakeAt ?? NEVER)
  }

  begin(now: Millis): readonly CoordinatorEffect[] {
    assert(this.attempts === 0, 'an operation begins once')
    this.attempt(now)
    return this.drain()
  }

  /**
   * Handles a replica's response.
   * @param answer undefined if the replica was unreachable or the connection broke
   */
  answered(
    by: HostId,
    attempt: number,
    answer: Answer | undefined,
    now: Millis,
  ): readonly CoordinatorEffect[] {
    const { current } = this
    if (answer !== undefined && NOT_TAKEN.has(answer.kind)) this.doubts--
    this.unheard--
    if (this.over || current === undefined || attempt !== this.attempts) return []
    if (answer === undefined) this.said.set(by, 'unreachable')
    else if (answer.kind === 'stale') this.lag(answer.epoch, by)
    else if (answer.kind === 'refused') this.said.set(by, describeRejection(answer.why))
    else if (answer.kind === 'guarded') this.refusedBy(answer.guard, current.hedgeAt)
    else if (answer.kind === 'late') this.late = Math.max(this.late ?? 0, answer.upTo)
    this.send(current.attempt.heard(by, answer))
    return this.settle(now)
  }

  /** Advances the operation after a ring change or when a timer is due. */
  work(now: Millis): readonly CoordinatorEffect[] {
    const { current } = this
    if (this.over) return []
    if (now >= this.until) {
      this.fail('timeout', current)
      return this.drain()
    }
    if (current !== undefined && now >= current.attempt.wakeAt)
      this.send(current.attempt.hedge?.() ?? [])
    if (now >= this.refusedAt) {
      this.refusedAt = NEVER
      current?.attempt.tally.refuseRest()
    }
    return this.settle(now)
  }

  /** Finishes the operation, starts another attempt, or keeps waiting. */
  private settle(now: Millis): readonly CoordinatorEffect[] {
    const { current, ring } = this
    if (current === undefined) return this.drain()
    const { tally } = current.attempt
    const epoch = ring.record?.epoch ?? 0
    const outdated = this.goal > current.epoch
    if (outdated ? epoch >= this.goal : !this.stands(current)) this.attempt(now)
    else if (tally.met)
      this.end({ ...current.attempt.success(), epoch: current.epoch, attempts: this.attempts })
    else if (tally.hopeless && !outdated && !this.mayGoOn) this.giveUp('refused', current)
    return this.drain()
  }

  /**
   * Whether to wait for the pending replicas, because the write can be retried with a later
   * timestamp if none of them stores it.
   */
  private get mayGoOn(): boolean {
    return this.late !== undefined && this.unheard > 0 && this.doubts === this.unheard
  }

  /** Whether the current ring record still gives the row the same replicas as this attempt. */
  private stands({ places, epoch }: Current): boolean {
    const { record } = this.ring
    return record?.epoch === epoch || samePlaces(places, this.placesNow())
  }

  private attempt(now: Millis): void {
    const { ring } = this
    const places = this.placesNow()
    this.attempts++
    this.current = undefined
    this.refusedAt = NEVER
    if (ring.record === undefined || places === undefined) return this.fail('no keyspace')
    const { epoch } = ring.record
    const hedgeAt = now + HEDGE_AFTER
    const attempt = this.attemptAt(places, hedgeAt)
    this.current = { attempt, places, epoch, hedgeAt }
    const errands = attempt.begin()
    if (attempt.tally.hopeless) this.giveUp('unavailable', this.current)
    else this.send(errands)
  }

  private attemptAt(places: Places, hedgeAt: Millis): Attempt {
    const { ask, level, looks = false, alsoGlobal = false } = this.operation
    const { dc } = this.ring
    const { writes, reads } = places
    const needsIn = (copies: Copies): Need[] => {
      const needs = needsOf(level, copies, dc)
      return alsoGlobal ? addGlobalQuorum(needs, copies) : needs
    }
    const audienceOf = (order: readonly Member[]): Replicas => ({
      order: order.map(({ id }) => id),
      isPresent: (hostId) => this.ring.isPresent(hostId),
      hedgeAt,
    })
    if (ask.kind === 'moment' || (ask.kind === 'read' && looks))
      return lookAttempt(ask, needsIn(reads), audienceOf(reads.members), looks)
    if (ask.kind !== 'read') {
      const needs = writes.flatMap(needsIn)
      const audience = audienceOf(nearFirst(everybodyIn(writes), dc))
      return ask.kind === 'write'
        ? writeAttempt(ask, needs, audience)
        : lookAttempt(ask, needs, audience, looks)
    }
    if (this.operation.mends === true) {
      const { self } = this.ring
      const rest = reads.members.filter(({ id }) => id !== self)
      const needs = needsToMend(reads, self, this.operation.ofMajority ? undefined : dc)
      return new MendAttempt(ask, needs, audienceOf(rest))
    }
    const others = writes.filter((copies) => copies !== reads)
    const { fills } = this.operation
    const needs = {
      answers: [...needsIn(reads), ...this.holdersOf(reads)],
      elsewhere: [
        ...others.flatMap((copies) => lastingNeedsOf(level, copies, dc)),
        ...filling(fills, others),
      ],
    }
    // A replica that keeps the range counts towards both the old and the new set. Reading those
    // first means that the read rarely has to push its version to other replicas.
    const stay = reads.members.filter(({ id }) => others.every((copies) => keeps(copies, id)))
    const go = reads.members.filter((member) => !stay.includes(member))
    const near = nearFirst([...stay, ...go], dc)
    const isBehind = ({ id }: Member): boolean => this.ring.isBehind?.(id) ?? false
    const order = firstThose(near, (member) => !isBehind(member))
    return new ReadAttempt(ask, needs, audienceOf(order))
  }

  /**
   * Hint replay needs a response from the hinted replica and from every live replica, because a
   * write at ONE may exist on a single replica that a quorum could miss.
   */
  private holdersOf({ members }: Copies): Need[] {
    const { fills } = this.operation
    if (fills === undefined) return []
    const needed = members.filter(({ id }) => id === fills || this.ring.isPresent(id))
    return needed.map(({ id }) => ({ count: 1, from: [id] }))
  }

  private placesNow(): Places | undefined {
    return findPlaces(this.ring, keyOf(this.operation.ask))
  }

  private lag(epoch: number, by: HostId): void {
    this.goal = Math.max(this.goal, epoch)
    if ((this.ring.record?.epoch ?? 0) < epoch) this.effects.push({ kind: 'behind', epoch, by })
  }

  private send(errands: readonly ReplicaRequest[]): void {
    const { current, attempts, ring } = this
    if (current === undefined) return
    const { epoch } = current
    const by = ring.self
    const isOld = !hasFeature(ring.record?.features ?? 0, 'rowFencing')
    for (const { to, ask: wanted } of errands) {
      if (wanted.kind === 'write' && wanted.repairs !== true) {
        this.doubts++
        this.unheard++
      }
      const ask = isOld ? asReleased(wanted) : wanted
      this.effects.push({ kind: 'call', attempt: attempts, request: { epoch, by, to, ask } })
    }
  }

  private giveUp(trouble: Trouble, current: Current): void {
    if (trouble === 'refused' && this.guard !== undefined) return this.fail('guarded', current)
    this.fail(current.attempt.isLost === true ? 'lost' : trouble, current)
  }

  private fail(trouble: Trouble, current?: Current): void {
    const epoch = current?.epoch ?? this.ring.record?.epoch ?? 0
    const short = current?.attempt.tally.short ?? []
    const said = [...this.said].sort().map(([hostId, why]) => `${hostId}: ${why}`)
    const { guard, late, doubts } = this
    const more = {
      ...(guard && { guard }),
      ...(late !== undefined && { late }),
      ...(doubts > 0 && { doubt: true as const }),
    }
    this.end({ kind: 'failed', trouble, epoch, short, said, ...more })
  }

  /**
   * Records a rejection by a row fence, keeping the highest token because that one eventually wins.
   */
  private refusedBy(guard: Guard, hedgeAt: Millis): void {
    this.refusedAt = hedgeAt
    if (this.guard === undefined || guard.token > this.guard.token) this.guard = guard
  }

  private end(outcome: Outcome): void {
    this.over = true
    this.effects.push({ kind: 'done', outcome })
  }

  private drain(): readonly CoordinatorEffect[] {
    const { effects } = this
    this.effects = []
    return effects
  }
}

/** The current replicas of a row; undefined if the ring has no such keyspace. */
export function findPlaces(ring: RingReader, key: Uint8Array): Places | undefined {
  const place = rowPlace(key)
  if (ring.record === undefined || place === undefined) return undefined
  return ring.placesOf ? ring.placesOf(place) : placesOf(ring.record, place)
}

/** Responses that prove that the replica did not store the write. */
const NOT_TAKEN: ReadonlySet<Answer['kind']> = new Set(['late', 'guarded', 'open'])

/**
 * Converts a command for agents at feature level 1, which do not distinguish repairs from client
 * writes. They need not, because no row is fenced at that level.
 */
function asReleased(ask: Ask): Ask {
  const isRepair = ask.kind === 'write' && ask.repairs === true
  return isRepair ? { kind: 'write', entry: ask.entry } : ask
}

/** Requires a hinted replica to hold the version, if it belongs to one of these replica sets. */
function filling(hostId: HostId | undefined, sets: readonly Copies[]): Need[] {
  const isKeeper = hostId !== undefined && sets.some((copies) => keeps(copies, hostId))
  return isKeeper ? [{ count: 1, from: [hostId] }] : []
}

function everybodyIn(sets: readonly Copies[]): readonly Member[] {
  const [first, ...others] = sets
  if (first !== undefined && others.length === 0) return first.members
  const members = new Map<HostId, Member>()
  for (const copies of sets) for (const member of copies.members) members.set(member.id, member)
  return [...members.values()]
}

/** Members in the coordinator's datacenter first, otherwise in the order given. */
function nearFirst(members: readonly Member[], dc: string): readonly Member[] {
  return firstThose(members, (member) => member.dc === dc)
}

function firstThose(
  members: readonly Member[],
  isFirst: (member: Member) => boolean,
): readonly Member[] {
  if (members.every(isFirst)) return members
  return [...members.filter(isFirst), ...members.filter((member) => !isFirst(member))]
}

// ---- Attempts ----

interface ReplicaRequest {
  readonly to: HostId
  readonly ask: Ask
}

interface Replicas {
  /** All replicas of the row, in the order in which a read prefers them. */
  readonly order: readonly HostId[]
  isPresent(hostId: HostId): boolean
  /** When a read stops waiting for slow replicas and contacts the rest (monotonic time). */
  readonly hedgeAt: Millis
}

/** The result of an operation that met its consistency level. */
type Success =
  | {
      readonly kind: 'written'
      /**
       * Replicas that are down or rejected the write. Those that have not responded yet may still
       * receive it.
       */
      readonly missed: readonly HostId[]
      /** The encoded version that the replicas stored, including the row's fence. */
      readonly version: Uint8Array
    }
  /**
   * The replicas recorded the write's fencing token, but its lock did not yet guard the row on all
   * of them. The write must be sent again.
   */
  | { readonly kind: 'open' }
  | {
      readonly kind: 'row'
      readonly value: Uint8Array | null
      readonly repaired: readonly HostId[]
      /**
       * For a pre-write read: a corrupt replica was counted, so the row may have had a newer
       * version.
       */
      readonly isDamaged?: true
    }
  /** At least as late as every timestamp acknowledged or read before the operation began. */
  | { readonly kind: 'moment'; readonly latest: Moment }

interface Attempt {
  /** The responses so far. The attempt succeeds once the tally's requirements are met. */
  readonly tally: Tally
  /** When to call `hedge`; `NEVER` if no replicas are left to contact. */
  readonly wakeAt: Millis
  begin(): readonly ReplicaRequest[]
  /**
   * Handles a response, and returns any follow-up requests.
   * @param answer undefined if the replica did not respond
   */
  heard(by: HostId, answer: Answer | undefined): readonly ReplicaRequest[]
  /**
   * Called when the replicas contacted first are slow, so that the attempt can proceed without
   * them.
   */
  hedge?(): readonly ReplicaRequest[]
  success(): Success
  /** Whether the row is corrupt on too many replicas to be recovered. */
  readonly isLost?: boolean
}

type WriteAsk = Extract<Ask, { kind: 'write' }>
type LookAsk = Exclude<Ask, { kind: 'write' }>
type ReadAsk = Extract<Ask, { kind: 'read' }>

/** Sends a write to all replicas, and counts those that have stored it durably. */
function writeAttempt(ask: WriteAsk, needs: readonly Need[], audience: Replicas): Attempt {
  const tally = new Tally(needs)
  let isOpen = false
  return {
    tally,
    wakeAt: NEVER,
    begin: () => askPresent(ask, audience, (hostId) => tally.refuse(hostId)),
    heard: (by, answer) => {
      isOpen ||= answer?.kind === 'open'
      if (answer?.kind === 'written' || answer?.kind === 'open') tally.accept(by)
      else tally.refuse(by)
      return []
    },
    success: () =>
      isOpen
        ? { kind: 'open' }
        : { kind: 'written', missed: tally.refused, version: ask.entry.value },
  }
}

/**
 * Queries all replicas and merges their responses. Once the consistency level is met, the result
 * reflects every acknowledged write. If the query presents a fencing token, the replicas reject
 * lower tokens from then on.
 */
function lookAttempt(
  ask: LookAsk,
  needs: readonly Need[],
  audience: Replicas,
  countsDamaged: boolean,
): Attempt {
  const tally = new Tally(needs)
  let newest: Uint8Array | null = null
  let latest = NO_MOMENT
  let hasDamaged = false
  return {
    tally,
    wakeAt: NEVER,
    begin: () => askPresent(ask, audience, (hostId) => tally.refuse(hostId)),
    heard: (by, answer) => {
      if (answer?.kind === 'moment') latest = later(latest, answer.latest)
      if (answer?.kind === 'row' && answer.value !== null)
        newest = newest === null ? answer.value : joined(newest, answer.value)
      // Counting a corrupt replica is safe: it accepts only writes later than any version that the
      // corrupt row could have had.
      const isDamaged = answer?.kind === 'refused' && answer.why === DAMAGED && countsDamaged
      hasDamaged ||= isDamaged
      const isTold = isDamaged || answer?.kind === 'row' || answer?.kind === 'moment'
      if (isTold) tally.accept(by)
      else tally.refuse(by)
      return []
    },
    success: () =>
      ask.kind === 'moment'
        ? { kind: 'moment', latest }
        : { kind: 'row', value: newest, repaired: [], ...(hasDamaged && { isDamaged: true }) },
  }
}

/**
 * Creates a request for each live replica.
 * @param absent called for each replica that is down
 */
function askPresent(
  ask: Ask,
  audience: Replicas,
  absent: (hostId: HostId) => void,
): readonly ReplicaRequest[] {
  const errands: ReplicaRequest[] = []
  for (const to of audience.order)
    if (audience.isPresent(to)) errands.push({ to, ask })
    else absent(to)
  return errands
}

/**
 * How many replicas must respond to a read, and how many must then hold the version that it
 * returns.
 */
interface ReadNeeds {
  /** For the replicas that are read from, which must respond and end up holding the version. */
  readonly answers: readonly Need[]
  /**
   * For the replicas on the other side of a range movement, which must end up holding the version.
   */
  readonly elsewhere: readonly Need[]
}

/**
 * Reads the newest version of a row. Contacts as many replicas as the level needs, nearest first,
 * and the rest if those are slow.
 *
 * Read repair is blocking: the read completes only once enough replicas hold the newest version
 * that no later read at the same level can return an older one. During a range movement this
 * applies to both the old and the new replicas, because later reads go to the new ones, or to the
 * old ones if the movement is cancelled.
 */
class ReadAttempt implements Attempt {
  tally: Tally
  wakeAt: Millis
  private readonly ask: ReadAsk
  private readonly needs: ReadNeeds // bounded by the datacenters
  private readonly audience: Replicas
  /** The newest version received so far. */
  private newest: Uint8Array | null = null
  /** Replicas that were sent the read; bounded by the replicas. */
  private readonly asked = new Set<HostId>()
  /** Replicas that are down, did not respond, or rejected the request; bounded by the replicas. */
  private readonly silent = new Set<HostId>()
  /**
   * The newest version that each replica is known to hold, or null if it lacks the row; bounded by
   * the replicas.
   */
  private readonly versions = new Map<HostId, Uint8Array | null>()
  /**
   * The unacknowledged read repair sent to each replica; bounded by the replicas. At most one is in
   * flight per replica, so that an acknowledgement identifies the version.
   */
  private readonly repairs = new Map<HostId, Uint8Array>()
  /** Replicas that returned an older version; bounded by the replicas. */
  private readonly outdated = new Set<HostId>()
  /**
   * The last version that a replica rejected as a read repair because it knows the row to be
   * deleted.
   */
  private deleted: Uint8Array | null = null
  /**
   * Set once enough replicas have responded. From then on, only replicas that hold the newest
   * version count.
   */
  private repairing = false

  constructor(ask: ReadAsk, needs: ReadNeeds, audience: Replicas) {
    this.ask = ask
    this.needs = needs
    this.audience = audience
    this.wakeAt = audience.hedgeAt
    this.tally = new Tally(needs.answers)
  }

  success(): Success {
    return { kind: 'row', value: this.newest, repaired: [...this.outdated].sort() }
  }

  begin(): readonly ReplicaRequest[] {
    const { needs, audience } = this
    const keepers = needs.elsewhere.flatMap(({ from }) => from)
    for (const hostId of [...audience.order, ...keepers])
      if (!audience.isPresent(hostId)) this.silent.add(hostId)
    this.count()
    const present = audience.order.filter((hostId) => audience.isPresent(hostId))
    const wanted = new Set(
      needs.answers.flatMap(({ count, from }) =>
        present.filter((hostId) => from.includes(hostId)).slice(0, count),
      ),
    )
    return this.askOnce(present.filter((hostId) => wanted.has(hostId)))
  }

  heard(by: HostId, answer: Answer | undefined): readonly ReplicaRequest[] {
    switch (answer?.kind) {
      case 'row':
        return this.holds(by, answer.value)
      case 'written': {
        const repair = this.repairs.get(by) ?? null
        this.repairs.delete(by)
        return this.holds(by, repair)
      }
      case 'gone':
        return this.saysDeleted(by)
      case 'stale':
      case 'refused':
      case 'guarded':
      case 'late':
      case 'open':
      case 'moment':
      case undefined:
        return this.without(by)
    }
  }

  hedge(): readonly ReplicaRequest[] {
    this.wakeAt = NEVER
    const { order } = this.audience
    return this.askOnce(order.filter((hostId) => this.audience.isPresent(hostId)))
  }

  /**
   * Records that a replica holds a version, which it either returned or acknowledged as a read
   * repair.
   */
  private holds(by: HostId, version: Uint8Array | null): readonly ReplicaRequest[] {
    // The response to the read may arrive after the acknowledgement of the repair, so keep the
    // newer version.
    const held = this.versions.get(by) ?? null
    this.versions.set(by, compareVersions(version, held) > 0 ? version : held)
    if (compareVersions(version, this.newest) > 0) this.newest = version
    if (this.isDeleted) return this.deleteAgain()
    this.count()
    if (!this.repairing && !this.tally.met) return []
    this.repairing = true
    this.count()
    return this.repair()
  }

  /** Handles a replica that rejected a read repair because it knows the row to be deleted. */
  private saysDeleted(by: HostId): readonly ReplicaRequest[] {
    this.deleted = this.repairs.get(by) ?? null
    if (compareVersions(this.deleted, this.newest) < 0) {
      // Another replica has returned a newer version meanwhile, so send that one instead.
      this.repairs.delete(by)
      return this.repair()
    }
    this.silent.add(by)
    return this.isDeleted ? this.deleteAgain() : this.without(by)
  }

  /** Continues without a replica, and contacts all remaining replicas immediately. */
  private without(hostId: HostId): readonly ReplicaRequest[] {
    this.silent.add(hostId)
    this.count()
    return this.hedge()
  }

  /**
   * Whether the newest version was deleted and then resurrected by a stale disk. One replica's
   * report of the deletion is trusted as long as fewer than a majority can hold the version. If a
   * majority does, that replica's disk has lost the row instead.
   */
  private get isDeleted(): boolean {
    const { newest, deleted, versions } = this
    if (deleted === null || compareVersions(deleted, newest) !== 0) return false
    const { order } = this.audience
    const holders = order.filter((hostId) => {
      const held = versions.get(hostId)
      return held === undefined || (held !== null && isSameWrite(held, deleted))
    })
    return holders.length < majority(order.length)
  }

  /**
   * Repairs the replicas with a tombstone that has the resurrected version's timestamp, and so
   * supersedes it.
   */
  private deleteAgain(): readonly ReplicaRequest[] {
    if (this.newest !== null) this.newest = endOf(this.newest)
    this.deleted = null
    // Replicas that rejected the version will accept its tombstone, so they count again.
    for (const hostId of this.versions.keys())
      if (this.silent.delete(hostId)) this.repairs.delete(hostId)
    this.repairing = true
    this.count()
    return this.repair()
  }

  /**
   * Rebuilds the tally from the replicas that have responded or, during read repair, those that
   * hold the newest version.
   */
  private count(): void {
    const { needs, repairing, newest } = this
    // If no replica has the row, no later read can return an older version.
    const isKept = repairing && newest !== null
    this.tally = new Tally(isKept ? [...needs.answers, ...needs.elsewhere] : needs.answers)
    for (const [hostId, version] of this.versions)
      if (!repairing || compareVersions(version, newest) === 0) this.tally.accept(hostId)
    for (const hostId of this.silent) this.tally.refuse(hostId)
  }

  /**
   * Sends the newest version to all outdated replicas, and to those on the other side of a range
   * movement until enough of them hold it.
   */
  private repair(): ReplicaRequest[] {
    const { newest, ask, versions, repairs, silent, tally } = this
    if (newest === null) return []
    const outdated = [...versions.keys()].filter(
      (hostId) => compareVersions(versions.get(hostId) ?? null, newest) < 0,
    )
    for (const hostId of outdated) this.outdated.add(hostId)
    const lacking = this.needs.elsewhere.filter((need) => !tally.meets(need))
    const unheard = lacking.flatMap(({ from }) =>
      from.filter((hostId) => !versions.has(hostId) && !silent.has(hostId)),
    )
    const idle = [...new Set([...outdated, ...unheard])].filter((hostId) => !repairs.has(hostId))
    for (const hostId of idle) repairs.set(hostId, newest)
    const entry = { key: ask.key, value: newest }
    return idle.map((to) => ({ to, ask: { kind: 'write', entry, repairs: true } }))
  }

  private askOnce(hostIds: readonly HostId[]): ReplicaRequest[] {
    const fresh = hostIds.filter((hostId) => !this.asked.has(hostId))
    for (const hostId of fresh) this.asked.add(hostId)
    return fresh.map((to) => ({ to, ask: this.ask }))
  }
}

/**
 * Reads a row that is corrupt on this node from all other replicas, waiting for slow ones until
 * `hedgeAt`. Returns the newest version once enough replicas have responded to cover every write
 * acknowledged by a majority.
 */
class MendAttempt implements Attempt {
  tally: Tally
  wakeAt: Millis
  private readonly ask: ReadAsk
  private readonly needs: readonly Need[] // at most two, see `needsToMend`
  private readonly audience: Replicas
  /**
   * The newest version received, with the highest presented token; null if no replica has returned
   * the row.
   */
  private newest: Uint8Array | null = null
  /**
   * The state of the row on each replica; `away` if the replica is down or did not respond. Bounded
   * by the replicas.
   */
  private readonly copies = new Map<HostId, 'whole' | 'damaged' | 'away'>()
  /**
   * Whether the attempt still waits for more replicas than it needs, because they may have a newer
   * version.
   */
  private waitsForAll = true

  /** @param audience the other replicas */
  constructor(ask: ReadAsk, needs: readonly Need[], audience: Replicas) {
    this.ask = ask
    this.needs = needs
    this.audience = audience
    this.wakeAt = audience.hedgeAt
    this.tally = new Tally(needs)
  }

  get isLost(): boolean {
    const isWhole = (hostId: HostId): boolean => this.copies.get(hostId) !== 'damaged'
    return this.needs.some(({ count, from }) => from.filter(isWhole).length < count)
  }

  success(): Success {
    return { kind: 'row', value: this.newest, repaired: [] }
  }

  begin(): readonly ReplicaRequest[] {
    const errands = askPresent(this.ask, this.audience, (hostId) => this.copies.set(hostId, 'away'))
    this.count()
    return errands
  }

  heard(by: HostId, answer: Answer | undefined): readonly ReplicaRequest[] {
    if (answer?.kind === 'row') {
      this.copies.set(by, 'whole')
      const { value } = answer
      if (value !== null) this.newest = this.newest === null ? value : joined(this.newest, value)
    } else {
      const isDamaged = answer?.kind === 'refused' && answer.why === DAMAGED
      this.copies.set(by, isDamaged ? 'damaged' : 'away')
    }
    this.count()
    return []
  }

  hedge(): readonly ReplicaRequest[] {
    this.wakeAt = NEVER
    this.waitsForAll = false
    this.count()
    return []
  }

  private count(): void {
    const { needs, audience, copies } = this
    const from = audience.order.filter((hostId) => (copies.get(hostId) ?? 'whole') === 'whole')
    const all = { count: from.length, from }
    this.tally = new Tally(this.waitsForAll ? [...needs, all] : needs)
    for (const [hostId, copy] of copies)
      if (copy === 'whole') this.tally.accept(hostId)
      else this.tally.refuse(hostId)
  }
}
