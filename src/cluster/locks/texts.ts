/**
 * The proposer side of value registers: linearizable compare-and-set values stored by the lock
 * voters. A value register is like a lock register without a holder, and its token identifies its
 * last write.
 *
 * - Read. The agent queries all voters, and each replies once its value is durable. A value that a
 *   majority
 *   accepted in the same ballot is the result, because it was the newest chosen value when the first of them
 *   replied. If no majority agrees, a write is in flight; if that persists for a few rereads, this agent
 *   completes it with a ballot. A ballot also confirms a value that new voters have only inherited.
 * - Long poll. The agent sends the token that it has, and voters reply only once theirs differs.
 * - Write. The agent proposes a new value in place of the version that its caller has seen, with
 *   Paxos
 *   `prepare` and `accept`. Each acceptance includes a promise for the next ballot, so the last writer
 *   needs only `accept` unless other agents are waiting.
 * - Contention. Writers take turns: a voter that has promised a ballot to one writer queues the
 *   requests
 *   of the others until that write is done. If voters see the writers in different orders, the first
 *   responsive voter arbitrates, and the writer whose turn it is there forces its turn at the others.
 * - Lost replies. A write may be applied although its replies were lost. Each write therefore has
 *   an ID, and
 *   the register lists the last write of every agent. An agent that finds its own ID there is done.
 */
import { assert, known } from '../../base/assert.js'
import { NEVER, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import { majority, type LockVoters } from '../record/record.js'
import type { TextCommand } from './lock-event.js'
import type { LockAnswer, LockAsk, BodyOf, LockBody } from './lock-message.js'
import type { LockOutbox } from './lock-outbox.js'
import { backOff } from './times.js'
import { FIRST_LOCK_NAME, CHANGES_MAX, FREE, isQuorum, isSame } from './lock.js'
import type { RegisterChange, LockValue } from './lock.js'

type AnswerOf<Kind extends LockAnswer['kind']> = Extract<LockAnswer, { readonly kind: Kind }>

/** Maximum number of reads and writes in flight on one agent. */
const ASKED_MAX = 256
/** After this time, the caller is notified that too few voters responded. */
const LIMIT: Millis = 3000
/** How long a read waits for a change before it returns the current value. */
const WAIT: Millis = 5000
/** Time until a request is resent, and until the arbitrating voter is considered unresponsive. */
const PATIENCE: Millis = 300
/** Delay before voters that disagree are queried again. */
const APART: Millis = 10
/** Number of rereads of disagreeing voters before a ballot is used to make them agree. */
const LOOKS = 3

interface Reading {
  readonly query: number
  /**
   * The ID sent to the voters. It differs from `query` because one query may cause two reads with
   * different `seen` tokens, and a reply to the first would be wrong for the second.
   */
  readonly question: number
  readonly name: string
  /** The token of the version that the caller already has. */
  readonly seen: number
  readonly beganAt: Millis
  /** Until this time, voters reply only if they have a newer version. */
  waitsUntil: Millis
  /**
   * The ballot of the reply that ended the long poll. A result from an earlier ballot is outdated.
   */
  floor: number
  /** Whether a voter has ended the long poll by reporting a newer version. */
  isWoken: boolean
  /** At most one per voter. */
  readonly answers: Map<HostId, BodyOf<'text'>>
  looks: number
  /** Number of times that too few voters replied in time. */
  silences: number
  /** When the read fails for lack of replies. */
  endsAt: Millis
  askAt: Millis
}

interface Writing {
  readonly query: number
  readonly name: string
  /**
   * The token of the version to replace. Null if the ballot only makes the voters agree on the
   * current value.
   */
  readonly after: number | null
  readonly text: string
  readonly change: RegisterChange
  phase: 'queued' | 'prepare' | 'accept'
  ballot: number
  /**
   * Whether it is this agent's turn, so that voters must promise even if another writer is ahead in
   * their queue.
   */
  insists: boolean
  /** Whether the proposed value includes this write. */
  made: boolean
  proposed: LockValue
  proposedAt: Millis
  /**
   * Set once the write has been proposed and so may have succeeded unnoticed: the write IDs listed
   * by the version that it replaces, newest first.
   */
  tried: readonly RegisterChange[] | undefined
  /** The last ballot that proposed this write, or 0 if none has. */
  triedIn: number
  /** At most one reply per voter, as in the next two collections. */
  readonly states: Map<HostId, AnswerOf<'state'>>
  readonly accepted: Map<HostId, AnswerOf<'accepted'>>
  /** Voters that sent a nack, because another agent has the turn or a higher ballot. */
  readonly outranked: Set<HostId>
  vain: number
  readonly endsAt: Millis
  runAt: Millis
}

/**
 * A promise for a register's next ballot, received with the last acceptance. It allows skipping
 * phase 1.
 */
interface Promised extends Accepted {
  readonly ballot: number
}

interface Accepted {
  /** The ballot in which the value was accepted. */
  readonly at: number
  readonly value: LockValue
}

export class Texts {
  private readonly self: HostId
  private readonly outbox: LockOutbox
  private readonly random: Random
  private seats: LockVoters | undefined
  private generation = 0
  private changes = 0
  private questions = 0
  /** The highest ballot that this agent has seen, across all value registers. */
  private top = 0
  /** Keyed by query ID; together with the writes at most `ASKED_MAX`. */
  private readonly readings = new Map<number, Reading>()
  /**
   * Keyed by register name, with the first write of each queue in flight; together with the reads
   * at most `ASKED_MAX`.
   */
  private readonly writings = new Map<string, Writing[]>()
  /** Keyed by register name; bounded by the value registers. */
  private readonly promised = new Map<string, Promised>()
  /** Voters that did not reply although a majority did; bounded by the voters. */
  private readonly silent = new Set<HostId>()

  constructor(self: HostId, outbox: LockOutbox, random: Random) {
    this.self = self
    this.outbox = outbox
    this.random = random
  }

  get wakeAt(): Millis {
    let at = NEVER
    for (const { askAt, endsAt } of this.readings.values()) at = Math.min(at, askAt, endsAt)
    for (const writings of this.writings.values())
      for (const { runAt, endsAt } of writings) at = Math.min(at, runAt, endsAt)
    return at
  }

  live(generation: number): void {
    this.generation = generation
  }

  /** Switches to a new voter configuration and resends all requests. */
  seat(seats: LockVoters, now: Millis): void {
    const isSeated = this.seats?.since === seats.since
    this.seats = seats
    if (isSeated) return
    this.promised.clear()
    this.silent.clear()
    for (const reading of this.readings.values()) this.ask(reading, now)
    for (const [writing] of this.writings.values())
      if (writing !== undefined) this.prepare(writing, now)
  }

  /** @returns the reason if the command is rejected */
  command(command: TextCommand, now: Millis): string | undefined {
    const { query, name } = command
    if (this.seats === undefined) {
      this.outbox.event({ kind: 'lock.unanswered', query, why: 'ring' })
      return undefined
    }
    const writings = [...this.writings.values()].reduce((sum, { length }) => sum + length, 0)
    if (this.readings.size + writings >= ASKED_MAX)
      return `this agent has reached its limit of ${ASKED_MAX} concurrent register requests`
    if (command.kind === 'lock.write') this.write({ ...command }, now)
    else {
      const { seen, waits } = command
      this.read({ query, name, seen, floor: 0, waitsUntil: waits ? now + WAIT : 0 }, now)
    }
    return undefined
  }

  work(now: Millis): void {
    for (const reading of this.readings.values()) {
      if (now >= reading.endsAt) this.unanswered(reading)
      else if (now < reading.askAt) continue
      else if (reading.answers.size >= this.needed || reading.silences++ < LOOKS)
        this.ask(reading, now)
      else this.settle(reading, now)
    }
    for (const writings of this.writings.values())
      for (const writing of [...writings]) {
        if (now >= writing.endsAt) this.abandon(writing, now)
        else if (now >= writing.runAt) this.again(writing, now)
      }
  }

  hear(from: HostId, body: LockBody, now: Millis): void {
    this.silent.delete(from)
    // Ignore replies addressed to an earlier generation of this agent.
    if ('life' in body && body.life !== this.generation) return
    if (body.kind === 'text') this.told(from, body, now)
    else if (body.kind === 'answers')
      for (const answer of body.answers) this.answered(from, answer, now)
  }

  /** The first responsive voter, whose queue decides the order of competing writers. */
  private get first(): HostId | undefined {
    return this.voters.find((voter) => !this.silent.has(voter))
  }

  private get voters(): readonly HostId[] {
    return this.seats?.voters ?? []
  }

  private say(to: HostId, body: LockBody): void {
    this.outbox.say(to, body, 'fragments')
  }

  private get needed(): number {
    return majority(this.voters.length)
  }

  private unanswered({ query }: Reading | Writing): void {
    this.readings.delete(query)
    this.outbox.event({ kind: 'lock.unanswered', query, why: 'majority' })
  }

  // ---- Reads ----

  private read(
    asked: Pick<Reading, 'query' | 'name' | 'seen' | 'floor' | 'waitsUntil'>,
    now: Millis,
  ): void {
    const endsAt = Math.max(now, asked.waitsUntil) + LIMIT
    const reading: Reading = {
      ...asked,
      question: ++this.questions,
      beganAt: now,
      isWoken: false,
      answers: new Map(),
      looks: 0,
      silences: 0,
      endsAt,
      askAt: now,
    }
    this.readings.set(asked.query, reading)
    this.ask(reading, now)
  }

  private ask(reading: Reading, now: Millis): void {
    const { question: query, name, seen, waitsUntil, answers } = reading
    answers.clear()
    const waits = now < waitsUntil
    reading.askAt = waits ? waitsUntil : now + PATIENCE
    for (const voter of this.voters)
      this.say(voter, { kind: 'read', life: this.generation, query, name, seen, waits })
  }

  private told(from: HostId, answer: BodyOf<'text'>, now: Millis): void {
    const reading = [...this.readings.values()].find(({ question }) => question === answer.query)
    if (reading === undefined) return
    const { answers } = reading
    answers.set(from, answer)
    this.top = Math.max(this.top, answer.at + 1)
    if (now < reading.waitsUntil) {
      reading.waitsUntil = 0
      reading.floor = answer.at
      reading.isWoken = true
      reading.endsAt = now + LIMIT
      reading.askAt = this.soon(now)
    }
    // A value with ballot 0 was inherited through state transfer and may not be chosen, so it does
    // not count.
    const said = [...answers.values()].filter(
      ({ at, value }) => at > 0 || (value?.token ?? reading.seen) === 0,
    )
    const found = said.find(({ at }) => said.filter((each) => each.at === at).length >= this.needed)
    if (found !== undefined && found.at >= reading.floor) {
      // The voter that ended the long poll has a write that was never chosen. It would end every
      // long poll at once until a ballot replaces that write.
      const isMisled = reading.isWoken && found.value === null
      if (isMisled && this.changeOf(reading.query, reading.name) === undefined)
        this.settle(reading, now)
      else this.answer(reading, found.at, found.value, now)
    } else if (answers.size < this.needed) return
    else if (reading.looks < LOOKS) {
      if (reading.askAt > now + APART * 2) reading.looks++
      reading.askAt = Math.min(reading.askAt, this.soon(now))
    } else this.settle(reading, now)
  }

  /**
   * Determines the value with a ballot. The voters write the value again, which also recovers a
   * voter that does not reply to reads because its last disk write failed.
   */
  private settle({ query, name, endsAt }: Reading, now: Millis): void {
    this.readings.delete(query)
    if (this.changeOf(query, name) === undefined)
      this.write({ query, name, after: null, text: '' }, now, endsAt)
  }

  private soon(now: Millis): Millis {
    return now + this.random.between(APART, APART * 2)
  }

  /**
   * Completes a read whose value a majority accepted in ballot `at`.
   * @param value null if the caller already has the current value
   */
  private answer(reading: Reading, at: number, value: LockValue | null, now: Millis): void {
    const { query, name, seen } = reading
    this.readings.delete(query)
    const writing = this.changeOf(query, name)
    const fate = writing && fateOf(writing, at, value)
    if (writing !== undefined && fate === 'forgotten') return this.abandon(writing, now)
    if (fate === 'open') return
    const token = value?.token ?? seen
    const text = value === null ? null : (value.kept?.text ?? '')
    this.outbox.event({ kind: 'lock.text', query, name, made: fate === 'made', token, text })
    if (writing !== undefined) this.end(writing, now)
  }

  /** Returns the pending write with this query ID, if there is one. */
  private changeOf(query: number, name: string): Writing | undefined {
    return this.writings.get(name)?.find((each) => each.query === query)
  }

  // ---- Writes ----

  private write(
    { query, name, after, text }: Pick<Writing, 'query' | 'name' | 'after' | 'text'>,
    now: Millis,
    endsAt = now + LIMIT,
  ): void {
    const writing: Writing = {
      query,
      name,
      after,
      text,
      change: { host: this.self, generation: this.generation, number: ++this.changes },
      phase: 'queued',
      ballot: 0,
      insists: false,
      made: false,
      proposed: FREE,
      proposedAt: NEVER,
      tried: undefined,
      triedIn: 0,
      states: new Map(),
      accepted: new Map(),
      outranked: new Set(),
      vain: 0,
      endsAt,
      runAt: NEVER,
    }
    const writings = this.writings.get(name) ?? []
    this.writings.set(name, writings)
    if (writings.push(writing) === 1) this.begin(writing, now)
  }

  private begin(writing: Writing, now: Millis): void {
    const promised = this.promised.get(writing.name)
    this.promised.delete(writing.name)
    if (promised === undefined || promised.value.token !== writing.after)
      return this.prepare(writing, now)
    writing.ballot = promised.ballot
    this.decide(writing, promised, now)
  }

  private prepare(writing: Writing, now: Millis, insists = false): void {
    writing.phase = 'prepare'
    writing.ballot = ++this.top
    writing.insists = insists
    this.put(writing, now)
  }

  private put(writing: Writing, now: Millis): void {
    const { states, accepted, outranked } = writing
    for (const heard of [states, accepted, outranked]) heard.clear()
    writing.runAt = now + this.random.between(PATIENCE, PATIENCE * 2)
    for (const voter of this.voters) this.putTo(voter, writing)
  }

  private putTo(voter: HostId, { phase, name, ballot, insists, proposed }: Writing): void {
    const ask: LockAsk =
      phase === 'prepare'
        ? { kind: 'prepare', name, ballot, insists }
        : { kind: 'accept', name, ballot, value: proposed }
    this.say(voter, { kind: 'asks', life: this.generation, asks: [ask] })
  }

  /**
   * Handles a timeout by resending the same request to the voters that have not replied. Requests
   * are idempotent.
   */
  private again(writing: Writing, now: Millis): void {
    const { ballot, phase, states, accepted, outranked } = writing
    if (ballot === 0) return this.prepare(writing, now)
    if (phase === 'accept' && outranked.size > 0) return this.giveWay(writing, now)
    writing.runAt = now + this.random.between(PATIENCE, PATIENCE * 2)
    const heard = phase === 'prepare' ? states : accepted
    for (const voter of this.voters) if (!heard.has(voter)) this.putTo(voter, writing)
    const { first } = this
    if (phase === 'accept' || first === undefined || states.has(first) || outranked.has(first))
      return
    if (states.size + outranked.size < this.needed) return
    this.silent.add(first)
    this.judge(writing, now)
  }

  private answered(from: HostId, answer: LockAnswer, now: Millis): void {
    if (answer.name >= FIRST_LOCK_NAME) return
    // Update this even for a finished ballot. Otherwise a slow voter with a higher promise would
    // reject all later ballots.
    this.top = Math.max(this.top, answer.kind === 'accepted' ? answer.ballot + 1 : answer.top)
    const writing = this.writings.get(answer.name)?.[0]
    if (writing === undefined) {
      // This agent got its turn but has nothing left to write, so it gives up the turn.
      if (answer.kind === 'state') this.leave(answer.name, [from])
      return
    }
    // Ballot 0 marks a write that is between two ballots.
    if (writing.ballot !== answer.ballot || answer.ballot === 0) return
    const { phase, states, accepted, outranked } = writing
    if (answer.kind === 'outranked') outranked.add(from)
    if (phase === 'prepare') {
      if (answer.kind === 'state') states.set(from, answer)
      this.judge(writing, now)
    } else if (answer.kind === 'accepted') {
      accepted.set(from, answer)
      if (accepted.size === this.needed) this.decided(writing, now)
    } else if (answer.kind === 'outranked') {
      if (this.voters.length - outranked.size < this.needed) return this.giveWay(writing, now)
      // The outcome depends on voters that have not replied and may be down.
      writing.runAt = Math.min(writing.runAt, this.soon(now))
    }
  }

  /** Proceeds to phase 2 if it is this agent's turn and a majority has promised the ballot. */
  private judge(writing: Writing, now: Millis): void {
    const { states, outranked } = writing
    const { first } = this
    if (first !== undefined && !states.has(first)) {
      if (outranked.has(first)) this.watch(writing, now)
      return
    }
    const promises = [...states.values()].filter(({ promised }) => promised)
    if (promises.length >= this.needed) {
      const latest = promises.reduce((best, each) => (each.at > best.at ? each : best))
      this.decide(writing, latest, now)
    } else if (promises.length < states.size) this.prepare(writing, now, true)
    else {
      writing.insists = true
      for (const voter of outranked) this.putTo(voter, writing)
      outranked.clear()
    }
  }

  /**
   * Watches the register while another agent writes it. Once that write succeeds, this
   * compare-and-set can no longer match.
   */
  private watch({ query, name, after, endsAt }: Writing, now: Millis): void {
    if (!this.readings.has(query))
      this.read({ query, name, seen: after ?? 0, floor: 0, waitsUntil: endsAt }, now)
  }

  /** Phase 2: proposes the write, now that this agent has the promises and the current value. */
  private decide(writing: Writing, { at, value }: Accepted, now: Millis): void {
    const { query, name, ballot, after, text, change } = writing
    assert(writing.phase !== 'accept' && ballot > 0, 'a ballot proposes one value, after phase 1')
    assert(this.writings.get(name)?.[0] === writing, 'one write per register is in flight')
    this.readings.delete(query)
    const fate = fateOf(writing, at, value)
    if (fate === 'forgotten') return this.abandon(writing, now)
    const changes = value.kept?.changes ?? []
    const stands = fate === 'made'
    const replaces = !stands && value.token === after
    const hasText = value.token > 0
    if (!stands && !replaces && after !== null && hasText && writing.tried === undefined) {
      // Another agent wrote first, so return its value to the caller once a majority is known to
      // have it. This shortcut is unsafe if the write was proposed before: a voter may still have
      // it and another agent may complete it. In that case this ballot first commits the other
      // agent's value.
      this.leave(name, writing.states.keys())
      this.read({ query, name, seen: 0, floor: at, waitsUntil: 0 }, now)
      return this.end(writing, now)
    }
    writing.made = stands || replaces
    if (replaces) {
      writing.tried = changes
      writing.triedIn = ballot
    }
    const others = changes.filter(({ host }) => host !== this.self).slice(0, CHANGES_MAX - 1)
    writing.proposed = replaces
      ? { token: ballot, holder: null, kept: { text, changes: [change, ...others] } }
      : value
    writing.proposedAt = now
    writing.phase = 'accept'
    this.put(writing, now)
  }

  private decided(writing: Writing, now: Millis): void {
    const { query, name, ballot, made, proposed, accepted } = writing
    assert(isQuorum(accepted, this.voters), 'a value is chosen by a quorum of acceptors')
    const { token, kept } = proposed
    // If other agents are waiting to write, leave the next turn to them.
    if (![...accepted.values()].some(({ wanted }) => wanted))
      this.promised.set(name, { ballot: ballot + 1, at: ballot, value: proposed })
    this.outbox.event({ kind: 'lock.text', query, name, made, token, text: kept?.text ?? '' })
    for (const reading of this.readings.values()) {
      if (reading.name !== name || now >= reading.waitsUntil || reading.seen === token) continue
      // A read that began after the proposal cannot use this result, because another agent may have
      // written again in between.
      if (reading.beganAt <= writing.proposedAt) this.answer(reading, ballot, proposed, now)
    }
    this.end(writing, now)
  }

  /**
   * Retries after losing to a higher ballot. The first retry is immediate, because the ballot
   * number was probably just too low.
   */
  private giveWay(writing: Writing, now: Millis): void {
    writing.runAt = now + (writing.vain === 0 ? 0 : this.random.between(0, backOff(writing.vain)))
    writing.vain++
    writing.ballot = 0
  }

  /** Passes the turn to the next writer, because this agent has nothing to write. */
  private leave(name: string, voters: Iterable<HostId>): void {
    for (const voter of voters)
      this.say(voter, { kind: 'asks', life: this.generation, asks: [{ kind: 'leave', name }] })
  }

  private abandon(writing: Writing, now: Millis): void {
    this.unanswered(writing)
    this.leave(writing.name, writing.states.keys())
    this.end(writing, now)
  }

  private end(writing: Writing, now: Millis): void {
    const writings = known(this.writings.get(writing.name), 'every pending write is in a queue')
    const place = writings.indexOf(writing)
    writings.splice(place, 1)
    // Restart the long polls. A voter keeps only one per agent, which the request from `watch`
    // replaces and this agent's own write ends.
    for (const reading of this.readings.values())
      if (reading.name === writing.name && now < reading.waitsUntil) this.ask(reading, now)
    const [next] = writings
    if (next === undefined) this.writings.delete(writing.name)
    else if (place === 0) this.begin(next, now)
  }
}

/**
 * Determines whether a write was applied, given the value chosen in ballot `at`. The outcome is
 * 'open' while that value predates the proposal, because a voter may still have the proposal and
 * another agent may complete it.
 */
function fateOf(
  { change, tried, triedIn }: Writing,
  at: number,
  value: LockValue | null,
): 'made' | 'open' | 'forgotten' | 'not made' {
  const changes = value?.kept?.changes ?? []
  if (changes.some((each) => isSame(each, change))) return 'made'
  if (tried === undefined) return 'not made'
  // After writes by `CHANGES_MAX` other agents, this write may have been applied and evicted from
  // the list. It cannot have been evicted while the list still has an older write.
  const isSeen = changes.some((each) => tried.some((earlier) => isSame(each, earlier)))
  if (!isSeen && changes.length === CHANGES_MAX) return 'forgotten'
  // Voters do not persist an agreement on an empty register, so only another value rules the write
  // out.
  return at > triedIn && value !== null ? 'not made' : 'open'
}
