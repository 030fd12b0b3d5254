/**
 * The lock subsystem of one node. `claims.ts` is the proposer, which acquires locks for local
 * callers. `voter.ts` is the acceptor, which stores registers for the whole cluster if the ring
 * record makes this node a lock voter. This file dispatches incoming messages to them, adds headers
 * to outgoing ones, and collects the effects of each step.
 */
import { NEVER } from '../../base/machine.js'
import type { Address, Effect, Millis, Ticket } from '../../base/machine.js'
import { grouped } from '../../base/grouped.js'
import { utf8Length } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import type { RecordDigest } from '../record/digest.js'
import { handoverName, oldLocksOf } from '../plan/committee.js'
import { hasFeature } from '../record/features.js'
import { majority, type LockVoters } from '../record/record.js'
import { Claims, type ClaimsOptions } from './claims.js'
import type { ListedLock, LockClaim, LockCommand, LockEvent, VoterSight } from './lock-event.js'
import { Fragments, isFragment, readFragment } from './fragments.js'
import { lockBytes, readLockMessage } from './lock-message.js'
import type { LockAsk, BodyOf, LockBody, LockMessage } from './lock-message.js'
import { LockOutbox, type Letter, type LetterWay } from './lock-outbox.js'
import { LOCK_NAME_BYTES, type LockValue } from './lock.js'
import { Texts } from './texts.js'
import { DRIFT, quietFor } from './times.js'
import { Voter, type VoterMembers, type VoterOptions } from './voter.js'

export interface LocksOptions extends VoterOptions, ClaimsOptions {
  /** The longest TTL that agents are assumed to use. Defaults to the TTL of older releases. */
  readonly usualTtl?: Millis | undefined
  /** Maximum size of a datagram, in bytes. */
  readonly datagram: number
  readonly members: LockMembers
}

export interface LockMembers extends VoterMembers {
  addressOf(hostId: HostId): Address | undefined
  /** Whether a member is present in the cluster, according to the local view. */
  isPresent(hostId: HostId): boolean
}

/**
 * The epoch of a ring record with a newer voter configuration than this node has, and a node that
 * has that record.
 */
interface Later {
  readonly epoch: number
  readonly by: HostId
}

export interface LastWord {
  readonly to: Address
  readonly bytes: Uint8Array
}

/** A node's status as a lock voter. */
export interface LockStanding {
  /** Whether the node is a lock voter and is responding to requests. */
  readonly votes: boolean
  /**
   * Whether the node is a lock voter with a stale disk. It then votes only in a later
   * configuration.
   */
  readonly muted: boolean
}

/** Each message carries this prefix of the cluster ID: 48 bits. */
const CLUSTER_DIGITS = 12
/** This many requests fit in a frame even with the longest names and notes. */
const TOGETHER = 1000

/**
 * The messages that voters send. Their header carries the sender's write count; the header of any
 * other message carries the highest write count that the sender has seen from the receiver.
 */
const OF_VOTERS: readonly LockBody['kind'][] = [
  'renewed',
  'answers',
  'silence',
  'free',
  'newer',
  'copied',
  'listed',
  'looked',
  'text',
]

export class Locks {
  private readonly self: HostId
  private readonly members: LockMembers
  private readonly outbox = new LockOutbox()
  private readonly voter: Voter
  private readonly claims: Claims
  private readonly queries = new Queries(this.outbox)
  private readonly texts: Texts
  private readonly fragments: Fragments
  /** The ring's feature level. */
  private features = 0
  private seats: LockVoters | undefined
  private cluster = 0
  /** The last result of `takeNews`, so that it is not reported twice. */
  private told = ''
  /** The highest write count seen from each voter; bounded by the voters of two configurations. */
  private readonly writes = new Map<HostId, number>()

  constructor(options: LocksOptions, now: Millis) {
    const { self, ttl, isNew, random, members } = options
    const { outbox } = this
    this.self = self
    this.members = members
    this.voter = new Voter(options, outbox, isNew ? 0 : quietFor(ttl, options.usualTtl), now)
    this.claims = new Claims(options, outbox, now)
    this.texts = new Texts(self, outbox, random.fork('texts'))
    this.fragments = new Fragments(outbox, options.datagram, random.fork('fragments'))
  }

  get wakeAt(): Millis {
    const { claims, voter, queries, texts, fragments } = this
    const others = Math.min(queries.wakeAt, texts.wakeAt, fragments.wakeAt)
    return Math.min(claims.wakeAt, voter.wakeAt, others)
  }

  /**
   * Whether messages or events are waiting in the outbox. A new generation ends all locks of this
   * agent, and the callers must be notified before the voters learn of it and grant the locks to
   * others.
   */
  get hasNews(): boolean {
    return !this.outbox.empty
  }

  /** When this agent's lease expires unless it is renewed, or when it expired. */
  get heldUntil(): Millis {
    return this.claims.heldUntil
  }

  /**
   * The epoch of the configuration for which this voter has completed state transfer, or 0 if none.
   */
  get copied(): number {
    return this.voter.copied
  }

  /**
   * Returns what this voter has to report to the ring: that it has completed state transfer, or
   * that its disk is stale. Returns '' if there is nothing new since the last call.
   */
  takeNews(): string {
    const { copied, needsReplacement } = this.voter
    const { seats: locks = null, features } = this
    const old = needsReplacement ? oldLocksOf({ locks, features }) : undefined
    const news = copied > 0 ? handoverName(copied) : (old ?? '')
    if (news === this.told) return ''
    this.told = news
    return news
  }

  /** Whether this node is a lock voter that has just restarted and does not respond yet. */
  isQuiet(now: Millis): boolean {
    return this.voter.isQuiet(now)
  }

  get standing(): LockStanding {
    const { voters = [], before = [] } = this.seats ?? {}
    const isAcceptor = voters.includes(this.self) || before.includes(this.self)
    return { votes: this.voter.votes, muted: isAcceptor && this.voter.muted }
  }

  /**
   * Sets the agent's generation, which changes at startup and after the agent was declared dead.
   */
  live(generation: number, now: Millis): void {
    this.claims.live(generation, now)
    this.texts.live(generation)
  }

  /**
   * Called when the node rejoins under a new identity. Its locks are lost and its pending queries
   * fail.
   *
   * @returns the resulting events, and the requests that are still waiting
   */
  resign(now: Millis): {
    readonly events: readonly Effect<LockEvent>[]
    readonly claims: readonly LockClaim[]
  } {
    const claims = this.claims.resign(now)
    this.queries.work(NEVER)
    this.texts.work(NEVER)
    const events = this.outbox.drain().effects.filter(({ kind }) => kind === 'event')
    return { events, claims }
  }

  /**
   * Applies a new ring record, which may name different lock voters.
   * @param features the ring's feature level
   */
  seat(seats: LockVoters | null, features: number, now: Millis, clusterId: RecordDigest): void {
    this.features = features
    if (seats === null) return
    this.cluster = parseInt(clusterId.slice(0, CLUSTER_DIGITS), 16)
    // A node that becomes a voter again receives a full state transfer, so its earlier write count
    // no longer matters.
    if (seats.since !== this.seats?.since)
      for (const host of this.writes.keys())
        if (!seats.before.includes(host)) this.writes.delete(host)
    this.seats = seats
    this.voter.seat(seats, features, now)
    this.claims.seat(seats, now)
    this.texts.seat(seats, now)
  }

  /**
   * Handles a lock protocol message or fragment.
   * @returns the newer configuration that the message reveals, if any, or 'junk' if it is malformed
   */
  receive(from: Address, bytes: Uint8Array, now: Millis): Later | 'junk' | undefined {
    if (!isFragment(bytes)) return this.read(bytes, 'stream', now)
    const fragment = readFragment(bytes)
    if (fragment === undefined) return 'junk'
    const whole = this.fragments.hear(from, fragment, now)
    return whole && this.read(whole, 'fragments', now)
  }

  private read(bytes: Uint8Array, via: LetterWay, now: Millis): Later | 'junk' | undefined {
    const message = readLockMessage(bytes)
    return message === undefined ? 'junk' : this.hear(message, via, now)
  }

  private hear(message: LockMessage, via: LetterWay, now: Millis): Later | undefined {
    const { head, body } = message
    const { seats } = this
    if (seats === undefined || head.cluster !== this.cluster) return undefined
    if (head.since > seats.since) return { epoch: head.since, by: head.sender }
    const isOfVoter = OF_VOTERS.includes(body.kind)
    if (isOfVoter && (head.since === seats.since || seats.before.includes(head.sender)))
      this.writes.set(head.sender, Math.max(this.writes.get(head.sender) ?? 0, head.writes))
    if (head.since < seats.since) {
      if (!isOfVoter) this.outbox.say(head.sender, { kind: 'newer' })
      return undefined
    }
    this.claims.expire(now)
    if (!isOfVoter || body.kind === 'copied') this.voter.hear(message, via, now)
    else if (body.kind === 'newer') this.voter.handleProbeReply(head.sender)
    else if (body.kind === 'listed' || body.kind === 'looked') this.queries.hear(head.sender, body)
    else if (seats.voters.includes(head.sender)) {
      this.claims.hear(head.sender, body, now)
      this.texts.hear(head.sender, body, now)
    }
    return undefined
  }

  /** @returns the reason if the command is rejected */
  command(command: LockCommand, now: Millis): string | undefined {
    this.claims.expire(now)
    switch (command.kind) {
      case 'lock.acquire':
        return this.claims.acquire(command.claims, now)
      case 'lock.release':
        for (const claim of command.claims) this.claims.release(claim, now)
        return undefined
      case 'lock.list':
      case 'lock.look':
        this.queries.ask(command, this.seats?.voters ?? [], now)
        return undefined
      case 'lock.read':
      case 'lock.write':
        return this.texts.command(command, now)
      case 'lock.end':
        this.claims.end(now)
        return undefined
    }
  }

  stored(ticket: Ticket, ok: boolean, now: Millis): void {
    this.voter.wrote(ticket, ok, now)
  }

  /**
   * Creates the messages that end this agent's session and free its locks. They may be sent only by
   * a process on the same host that knows for certain that the agent is dead.
   */
  lastWords(): readonly LastWord[] {
    const { self: sender, cluster, seats } = this
    if (seats === undefined) return []
    const head = { sender, cluster, since: seats.since, writes: 0 }
    const bytes = lockBytes({ head, body: { kind: 'end', session: this.claims.lastSession } })
    return seats.voters.flatMap((voter) => {
      const to = voter === sender ? undefined : this.addressOf(voter)
      return to === undefined || bytes === undefined ? [] : [{ to, bytes }]
    })
  }

  /** Runs due timers and handles messages to this node itself, until no output is left. */
  turn(now: Millis): readonly Effect<LockEvent>[] {
    const effects: Effect<LockEvent>[] = []
    for (;;) {
      this.claims.expire(now)
      this.voter.work(now)
      this.claims.work(now)
      this.queries.work(now)
      this.texts.work(now)
      this.fragments.work(now)
      if (this.outbox.empty) return effects
      const { asks, letters, effects: own } = this.outbox.drain()
      effects.push(...own)
      for (const letter of [...this.toVoters(asks), ...letters]) this.post(letter, effects, now)
    }
  }

  private *toVoters(asks: readonly LockAsk[]): Iterable<Letter> {
    const life = this.claims.generation
    for (let from = 0; from < asks.length; from += TOGETHER) {
      const body = { kind: 'asks', life, asks: asks.slice(from, from + TOGETHER) } as const
      for (const to of this.seats?.voters ?? []) yield { to, body, via: 'stream' }
    }
  }

  /**
   * Returns undefined if `to` is gone and another voter now has its address, because that voter
   * would mistake the message for its own.
   */
  private addressOf(to: HostId): Address | undefined {
    const { members } = this
    const address = members.addressOf(to)
    const isTaken = (by: HostId): boolean =>
      members.isPresent(by) && members.addressOf(by) === address
    if (members.isPresent(to)) return address
    const { voters = [], before = [] } = this.seats ?? {}
    return voters.some(isTaken) || before.some(isTaken) ? undefined : address
  }

  private post(letter: Letter, effects: Effect<LockEvent>[], now: Millis): void {
    const { to, body, via, since = this.seats?.since ?? 0 } = letter
    const writes = OF_VOTERS.includes(body.kind) ? this.voter.writes : (this.writes.get(to) ?? 0)
    const { self: sender, cluster } = this
    const message = { head: { sender, cluster, since, writes }, body }
    if (to === this.self) {
      this.hear(message, via, now)
      return
    }
    const address = this.addressOf(to)
    const bytes = address === undefined ? undefined : lockBytes(message)
    if (address === undefined || bytes === undefined) return
    if (via === 'fragments' && hasFeature(this.features, 'lockFragments'))
      this.fragments.send(address, bytes, now)
    else effects.push({ kind: via === 'datagram' ? 'send' : 'stream', to: address, bytes })
  }
}

// ---- Inspection ----

type Asked = Extract<LockCommand, { kind: 'lock.list' | 'lock.look' }>
type Heard = BodyOf<'listed' | 'looked'>

interface Query {
  readonly asked: Asked
  readonly voters: readonly HostId[]
  /** At most one per voter. */
  readonly answers: Map<HostId, Heard>
  readonly endsAt: Millis
}

/** How long a query waits for replies. A live voter responds within this time. */
const PATIENCE: Millis = 1000
/** Beyond this limit, the oldest query is finished early to make room for a new one. */
const QUERIES_MAX = 256
const PAGE = 1000

/** Queries for operators: lists the held locks, and shows each voter's state of one lock. */
export class Queries {
  private readonly outbox: LockOutbox
  /** Keyed by query ID, oldest first; at most `QUERIES_MAX`. */
  private readonly queries = new Map<number, Query>()

  constructor(outbox: LockOutbox) {
    this.outbox = outbox
  }

  get wakeAt(): Millis {
    const [oldest] = this.queries.values()
    return oldest?.endsAt ?? NEVER
  }

  ask(asked: Asked, voters: readonly HostId[], now: Millis): void {
    const { query } = asked
    if (voters.length === 0)
      return this.outbox.event({ kind: 'lock.unanswered', query, why: 'ring' })
    // A prefix longer than any name matches nothing, and the voters could not decode it.
    if (asked.kind === 'lock.list' && utf8Length(asked.prefix) > LOCK_NAME_BYTES)
      return this.outbox.event({ kind: 'lock.listed', query, locks: [], next: null })
    const [oldest] = this.queries.keys()
    if (oldest !== undefined && this.queries.size === QUERIES_MAX) this.end(oldest)
    this.queries.set(query, { asked, voters, answers: new Map(), endsAt: now + PATIENCE })
    const body: LockBody =
      asked.kind === 'lock.look'
        ? { kind: 'look', query, name: asked.name }
        : { ...asked, kind: 'list', most: Math.min(asked.most, PAGE) }
    for (const voter of voters) this.outbox.say(voter, body)
  }

  hear(from: HostId, answer: Heard): void {
    const query = this.queries.get(answer.query)
    if (query === undefined) return
    query.answers.set(from, answer)
    if (isAnswered(query)) this.end(answer.query)
  }

  work(now: Millis): void {
    for (const [query, { endsAt }] of this.queries) {
      if (now < endsAt) return
      this.end(query)
    }
  }

  private end(number: number): void {
    const query = this.queries.get(number)
    if (query === undefined) return
    this.queries.delete(number)
    const { asked, voters, answers } = query
    const needed = majority(voters.length)
    const silent = voters.length - answers.size
    if (asked.kind === 'lock.list') {
      if (answers.size < needed)
        return this.outbox.event({ kind: 'lock.unanswered', query: number, why: 'majority' })
      const { grants, next } = pageIn(answers.values())
      const locks = [...grants.values()].flatMap((each) => latest(each, needed - silent) ?? [])
      locks.sort((a, b) => (a.name < b.name ? -1 : 1))
      return this.outbox.event({ kind: 'lock.listed', query: number, locks, next })
    }
    const sights = [...answers.values()].flatMap((answer): VoterSight[] =>
      answer.kind === 'looked' ? [answer.sight] : [],
    )
    const { name } = asked
    const value = valueIn(sights, needed - silent)
    this.outbox.event({ kind: 'lock.seen', query: number, name, value, sights, voters })
  }
}

/**
 * Whether a query can finish. Inspecting one lock needs all voters; a listing needs only enough
 * that the missing replies cannot change the result.
 */
function isAnswered({ asked, voters, answers }: Query): boolean {
  const needed = majority(voters.length)
  const silent = voters.length - answers.size
  if (silent === 0) return true
  if (asked.kind === 'lock.look' || answers.size < needed) return false
  const { grants } = pageIn(answers.values())
  return [...grants.values()].every(
    (each) => latest(each, needed) === latest(each, needed - silent),
  )
}

/** Groups the listed locks by name, up to the last name that every voter's page covers. */
function pageIn(answers: Iterable<Heard>): {
  readonly grants: ReadonlyMap<string, readonly ListedLock[]>
  readonly next: string | null
} {
  const lists = [...answers].flatMap((answer) => (answer.kind === 'listed' ? [answer] : []))
  const ends = lists.flatMap(({ more, locks }) => (more ? [locks.at(-1)?.name ?? ''] : []))
  const next = ends.sort()[0] ?? null
  const locks = lists.flatMap((list) => list.locks)
  const seen = next === null ? locks : locks.filter(({ name }) => name <= next)
  return { grants: grouped(seen, ({ name }) => name), next }
}

/**
 * Returns the latest grant that at least `needed` voters report. A single voter may have missed a
 * release, or lost it in a restart, and still report the old holder.
 */
function latest<G extends { readonly token: number }>(
  grants: readonly G[],
  needed: number,
): G | undefined {
  const [first, ...others] = [...grants].sort((a, b) => b.token - a.token)
  if (first === undefined) return undefined
  const older = others.filter(({ token }) => token < first.token)
  return grants.length - older.length >= needed ? first : latest(older, needed)
}

/**
 * Derives the value of a lock from the voters' reports.
 * @param needed number of voters that must agree on a grant
 */
function valueIn(sights: readonly VoterSight[], needed: number): LockValue {
  const values = sights.map(({ value }) => value)
  const grant = latest(
    values.filter(({ holder }) => holder !== null),
    needed,
  )
  // One voter that saw the release is enough, because only the holder can release a grant, and only
  // once.
  const isBack = values.some(({ token, holder }) => holder === null && token === grant?.token)
  // A holder whose lease has expired has lost the lock, even if no other agent has requested it
  // since.
  const lasting = sights.filter((sight) => sight.value.token === grant?.token && isHeldBy(sight))
  if (grant !== undefined && !isBack && lasting.length >= needed) return grant
  return { token: Math.max(0, ...values.map(({ token }) => token)), holder: null }
}

/** Whether a voter reports a holder whose lease has not expired. */
function isHeldBy({ value, silence }: VoterSight): boolean {
  return value.holder !== null && (silence ?? 0) < value.holder.session.ttl * (1 + DRIFT)
}
