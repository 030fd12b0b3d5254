/**
 * One read or write, coordinated as a state machine: the coordinator asks the replicas that the
 * ring record names, counts their answers, and begins anew under a newer record, all within one
 * deadline. Any node can coordinate, also one that is no replica of the key. Before the operation
 * ends, the coordinator looks at the record once more: if other replicas own the row by then, the
 * answers do not count.
 *
 * Each attempt is made under one record, and knows which replicas it asks and when their answers are enough.
 * There are five kinds:
 *
 * - `lookAttempt` learns how late a majority's stamps are, or what version of the row it has, before a write is stamped.
 * - `writeAttempt` sends a version to all replicas.
 * - `bidAttempt` shows the fencing token of a lock to all replicas, before the holder reads or writes the row.
 * - `ReadAttempt` asks as many replicas as the level needs, and repairs those that have an older version.
 * - `MendAttempt` reads a row from the other replicas that the disk of this node has damaged.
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

/** What is to be read or written, and at which consistency level. */
export interface Operation {
  readonly level: Level
  /** With LOCAL_QUORUM: a majority of all replicas must respond too. */
  readonly alsoGlobal?: true
  readonly ask: Ask
  /** For a read: this node's copy is damaged, and the others are to say what the row was. */
  readonly mends?: boolean
  /** With `mends`: only writes count that a majority of all replicas has taken, as every write with a token. */
  readonly ofMajority?: true
  /** For a read: a replica that missed a write of the row, and must hold the newest version in the end. */
  readonly fills?: HostId
  /**
   * For a read or a bid before a write: the version is not shown to anybody, so the replicas need not have the same in the
   * end, and a damaged copy counts as an answer.
   */
  readonly looks?: true
}

/** The ring as a coordinator needs it; read anew at each step. */
export interface RingReader {
  readonly self: HostId
  readonly dc: string
  /** undefined before the node belongs to a cluster. */
  readonly record: RingRecord | undefined
  /** The replicas of a row, where they come from elsewhere than the record. */
  placesOf?(place: RowPlace): Places | undefined
  isPresent(hostId: HostId): boolean
  /** Whether a replica may lack writes, so that reads ask it last. Absent: none does. */
  isBehind?(hostId: HostId): boolean
}

/** Why a read or a write failed. */
export type Trouble =
  /** Too few replicas are up for the level, so none was asked. */
  | 'unavailable'
  /** Too many replicas refused, or could not be reached. */
  | 'refused'
  | 'timeout'
  /** A write that is repeated so late that nobody can say whether it was done, and deleted since. */
  | 'forgotten'
  /** So many copies of the row are damaged that it cannot be recovered. */
  | 'lost'
  /** The record holds no such keyspace, or the node has no record yet. */
  | 'no keyspace'
  /**
   * A lock guards the row, and the client showed no token, a lower one, or that of another lock.
   */
  | 'guarded'
  /** The feature level of the cluster is too low for locks that guard rows. */
  | 'level'

/** A read or a write that did not reach its level, and why. */
export interface Failure {
  readonly kind: 'failed'
  readonly trouble: Trouble
  /** Of the record under which the last attempt was made; 0 without one. */
  readonly epoch: number
  /** For each set of replicas that fell short: how many answers it lacked, and whose. */
  readonly short: readonly Shortfall[]
  /** Why replicas refused, one sentence for each at most, after its host id. */
  readonly said: readonly string[]
  /** The lock that guards the row, where a replica refused the client for it. */
  readonly guard?: Guard
  /** Replicas have promised to take no new write stamped at or before this time (epoch ms). */
  readonly late?: Millis
  /** Some replica may have taken the write, though not as many as the level needs. */
  readonly doubt?: true
  /**
   * Why the request needed replicas beyond its consistency level: it presented the first fencing
   * token of the row, or wrote a fenced row at LOCAL_QUORUM. See `datacenter-fencing.ts`.
   */
  readonly escalation?: 'first-token' | 'fenced-row'
}

/** How a read or a write ended. */
export type Outcome = (Success & Reached) | Failure

interface Reached {
  readonly epoch: number
  /** How many attempts it took. */
  readonly attempts: number
}

export type CoordinatorEffect =
  | {
      readonly kind: 'call'
      /** To be handed back with the answer: answers to earlier attempts do not count. */
      readonly attempt: number
      readonly request: Request
    }
  | Behind
  | { readonly kind: 'done'; readonly outcome: Outcome }

/**
 * How long a read waits for the replicas that it asked first before it asks the others too
 * (speculative retry), and a client that a lock has refused for those that may not know the lock: longer than a replica in
 * good health takes, short beside a client's patience.
 */
const HEDGE_AFTER: Millis = 50

interface Current {
  readonly attempt: Attempt
  readonly places: Places
  readonly epoch: number
  /** When it stops waiting for slow replicas alone. */
  readonly hedgeAt: Millis
}

export class Coordinator {
  private readonly operation: Operation
  private readonly ring: RingReader
  private readonly until: Millis
  private current: Current | undefined
  /** How many attempts have begun; the number of the current one. */
  private attempts = 0
  /** The highest epoch that a replica refused a request with: the next attempt waits for it. */
  private goal = 0
  private over = false
  /** Why each replica refused last; bounded by the replicas asked. */
  private readonly said = new Map<HostId, string>()
  private guard: Guard | undefined
  /** When this attempt ends without the replicas that are slow, because a lock has refused it at another one. */
  private refusedAt: Millis = NEVER
  private late: Millis | undefined
  /** How many replicas were sent the write, and have not said that they did not take it. */
  private doubts = 0
  /** How many of these have not answered yet. */
  private unheard = 0
  /** Bounded by what one step causes. */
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

  /** @param answer undefined: the request did not reach the replica, or the connection broke before the answer */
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

  /** A new record is here, or time has passed. */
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

  /** Ends the operation, begins another attempt, or goes on waiting. */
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

  /** Whether the write may get a later stamp once all replicas have said that none of them has taken it. */
  private get mayGoOn(): boolean {
    return this.late !== undefined && this.unheard > 0 && this.doubts === this.unheard
  }

  /** Whether the record still names the replicas of this attempt. */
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
    // A replica that keeps the range counts among the old and the new ones: with these asked first,
    // the read seldom has to give its version to others.
    const stay = reads.members.filter(({ id }) => others.every((copies) => keeps(copies, id)))
    const go = reads.members.filter((member) => !stay.includes(member))
    const near = nearFirst([...stay, ...go], dc)
    const isBehind = ({ id }: Member): boolean => this.ring.isBehind?.(id) ?? false
    const order = firstThose(near, (member) => !isBehind(member))
    return new ReadAttempt(ask, needs, audienceOf(order))
  }

  /**
   * To fill a replica, it and every other replica that is up have to answer: a write at ONE may be on
   * a single one, which a quorum could leave out.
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

  /** Keeps the highest of the tokens that refused the client: it wins in the end. */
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

/** The answers of a replica that has not taken the write. */
const NOT_TAKEN: ReadonlySet<Answer['kind']> = new Set(['late', 'guarded', 'open'])

/**
 * A request as builds of feature level 1 know it: they do not tell repairs from writes of clients.
 * They need not, for as long as they may be members no lock guards a row.
 */
function asReleased(ask: Ask): Ask {
  const isRepair = ask.kind === 'write' && ask.repairs === true
  return isRepair ? { kind: 'write', entry: ask.entry } : ask
}

/** The need that a replica which missed a write holds the version, as far as it keeps the row. */
function filling(hostId: HostId | undefined, sets: readonly Copies[]): Need[] {
  const isKeeper = hostId !== undefined && sets.some((copies) => keeps(copies, hostId))
  return isKeeper ? [{ count: 1, from: [hostId] }] : []
}

/** The members of all sets, each once. */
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

// ---- The attempts ----

interface ReplicaRequest {
  readonly to: HostId
  readonly ask: Ask
}

interface Replicas {
  /** All replicas of the row, in the order in which a read prefers them. */
  readonly order: readonly HostId[]
  isPresent(hostId: HostId): boolean
  /** When a read stops waiting for slow replicas alone (monotonic time). */
  readonly hedgeAt: Millis
}

/** What an operation returns that has reached its level. */
type Success =
  | {
      readonly kind: 'written'
      /** Replicas that are down or refused. The write may still reach those that have not answered yet. */
      readonly missed: readonly HostId[]
      /** The version that the replicas took; its guard is the one that the row had. */
      readonly version: Uint8Array
    }
  /** The replicas know the token that the write shows, but its lock did not guard the row everywhere: it is to be sent anew. */
  | { readonly kind: 'open' }
  | {
      readonly kind: 'row'
      readonly value: Uint8Array | null
      readonly repaired: readonly HostId[]
      /** Of a look: a damaged copy has counted among the answers, so the row may have had a newer version. */
      readonly isDamaged?: true
    }
  /** No stamp that was acknowledged or read before the operation began is later. */
  | { readonly kind: 'moment'; readonly latest: Moment }

interface Attempt {
  /** The replicas that accepted and refused so far. The attempt succeeds once its needs are met. */
  readonly tally: Tally
  /** When `hedge` is to be called; NEVER if the attempt has nobody left to ask. */
  readonly wakeAt: Millis
  begin(): readonly ReplicaRequest[]
  /** @param answer undefined: the replica gives none */
  heard(by: HostId, answer: Answer | undefined): readonly ReplicaRequest[]
  /** The replicas that were asked first are slow: the attempt continues without them. */
  hedge?(): readonly ReplicaRequest[]
  success(): Success
  /** Whether the row cannot be recovered, because too many copies are damaged. */
  readonly isLost?: boolean
}

type WriteAsk = Extract<Ask, { kind: 'write' }>
type LookAsk = Exclude<Ask, { kind: 'write' }>
type ReadAsk = Extract<Ask, { kind: 'read' }>

/** Sends a write to all replicas, and counts those that have it on their disk. */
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
 * Asks all replicas, and joins what they say. Once as many as the level needs have answered, that includes every write that
 * was acknowledged. If the question shows the token of a lock, lower ones are refused for good from then on.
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
      // Over a damaged row the replica takes only what comes after all that it can have been.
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

/** Asks all replicas that are up. @param absent is told of each that is down */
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

/** How many replicas must answer a read, and how many must then hold the version that it returns. */
interface ReadNeeds {
  /** Among the replicas that are read from: they answer, and hold the version in the end. */
  readonly answers: readonly Need[]
  /** Among the replicas on the other side of a movement: they hold the version in the end. */
  readonly elsewhere: readonly Need[]
}

/**
 * Reads the newest version of a row. The attempt asks as many replicas as the level needs, near ones first, and the others
 * when those are slow.
 *
 * Read repair blocks: the reader is answered once enough replicas hold the newest version for no later read of the same
 * level to return an older one. While a range moves, this counts in the old and in the new replicas, because later reads
 * go to the new ones, or to the old ones if the movement is cancelled.
 */
class ReadAttempt implements Attempt {
  tally: Tally
  wakeAt: Millis
  private readonly ask: ReadAsk
  private readonly needs: ReadNeeds // bounded by the datacenters
  private readonly audience: Replicas
  /** The newest version that a replica has answered with. */
  private newest: Uint8Array | null = null
  /** Replicas that were asked for the row; bounded by the replicas, as the next four. */
  private readonly asked = new Set<HostId>()
  /** Replicas that are down, gave no answer or refused; bounded likewise. */
  private readonly silent = new Set<HostId>()
  /** By replica, the newest version that it has said it holds; null: no row. Bounded likewise. */
  private readonly versions = new Map<HostId, Uint8Array | null>()
  /**
   * By replica, the version that it was sent as a repair and has not confirmed; bounded likewise.
   * At most one is under way to each, so that its answer tells which version it has.
   */
  private readonly repairs = new Map<HostId, Uint8Array>()
  /** Replicas that answered with an older version; bounded likewise. */
  private readonly outdated = new Set<HostId>()
  /** The last version that some replica refused as a repair because it knows the row as deleted. */
  private deleted: Uint8Array | null = null
  /** Whether enough replicas have answered. From then on those count that hold the newest version. */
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

  /** A replica holds a version: it has answered with that, or has confirmed it as a repair. */
  private holds(by: HostId, version: Uint8Array | null): readonly ReplicaRequest[] {
    // A replica may read the old row, take the repair, and have its two answers arrive swapped.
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

  /** A replica refuses the repair that it was sent, because it knows the row as deleted. */
  private saysDeleted(by: HostId): readonly ReplicaRequest[] {
    this.deleted = this.repairs.get(by) ?? null
    if (compareVersions(this.deleted, this.newest) < 0) {
      // Another replica has answered with a newer version meanwhile: this one is sent that.
      this.repairs.delete(by)
      return this.repair()
    }
    this.silent.add(by)
    return this.isDeleted ? this.deleteAgain() : this.without(by)
  }

  /** Continues without a replica, and asks the others at once. */
  private without(hostId: HostId): readonly ReplicaRequest[] {
    this.silent.add(hostId)
    this.count()
    return this.hedge()
  }

  /**
   * Whether the newest version was deleted, and an old disk has brought it back. One replica says
   * so; it is believed as long as fewer than a majority can hold the version. Where a majority
   * does, the disk of that one replica has lost the row instead.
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

  /** Sends all replicas a tombstone with the stamp of the deleted version, over which it wins. */
  private deleteAgain(): readonly ReplicaRequest[] {
    if (this.newest !== null) this.newest = endOf(this.newest)
    this.deleted = null
    // Replicas that refused the version take its tombstone, so they count again.
    for (const hostId of this.versions.keys())
      if (this.silent.delete(hostId)) this.repairs.delete(hostId)
    this.repairing = true
    this.count()
    return this.repair()
  }

  /** Counts the replicas that have answered, or, while repairing, those that hold the newest version. */
  private count(): void {
    const { needs, repairing, newest } = this
    // Where no replica has a version, no later read can return an older one.
    const isKept = repairing && newest !== null
    this.tally = new Tally(isKept ? [...needs.answers, ...needs.elsewhere] : needs.answers)
    for (const [hostId, version] of this.versions)
      if (!repairing || compareVersions(version, newest) === 0) this.tally.accept(hostId)
    for (const hostId of this.silent) this.tally.refuse(hostId)
  }

  /**
   * Sends the newest version to all replicas that have an older one, and to those on the other side
   * of a movement until enough of them hold it.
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
 * Learns from the other replicas what a row was that the disk of this node has damaged. The attempt
 * asks all of them, waits for slow ones until `hedgeAt`, and takes the newest version once enough
 * replicas have answered to include every write that a majority acknowledged.
 */
class MendAttempt implements Attempt {
  tally: Tally
  wakeAt: Millis
  private readonly ask: ReadAsk
  private readonly needs: readonly Need[] // at most two, see `needsToMend`
  private readonly audience: Replicas
  /** The newest version among the answers, with the highest bid; null: no replica has the row. */
  private newest: Uint8Array | null = null
  /** The copy of each replica; `away` if the replica is down or gave no answer. Bounded by the replicas. */
  private readonly copies = new Map<HostId, 'whole' | 'damaged' | 'away'>()
  /** Whether the attempt also waits for replicas that are not needed, because they may have a newer version. */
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
