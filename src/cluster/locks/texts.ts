/**
 * Texts that the voters of the locks keep, as callers on one agent read and change them. A text has a
 * register like a lock, and nobody holds it: its token is that of its last change.
 *
 * - To read, the agent asks the voters what their registers say, and each answers once its disk has that.
 *   What a majority has from one ballot is the text, for it was the newest that stood when the first of
 *   them answered. Where no majority has the same a change is under way; if that goes on for a few looks,
 *   a ballot of this agent completes it. A ballot also decides on a text that new voters have only copied.
 * - To wait for a change, the agent names the text that it knows, and voters answer only once they have
 *   another.
 * - To change, the agent proposes another text in place of the one whose token its caller has seen.
 *   That is a ballot of Paxos: `prepare` and `accept`. The promise for the next one comes with
 *   each, so the agent that made the last change needs `accept` alone, unless others wait.
 * - Agents change a text in turn. A voter that has promised a ballot to one keeps the questions of the
 *   others until that change is made. Where voters have heard several agents in another order, the first
 *   voter of the committee decides: whoever has its turn there insists on it at the others.
 * - A change may have been made although the answers to it were lost. So each change has a number, and
 *   the text lists the last change of every agent: an agent that finds its own there is done.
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

/** Most reads and changes under way on one agent. */
const ASKED_MAX = 256
/** After this time a caller is told that too few voters answer. */
const LIMIT: Millis = 3000
/** How long a read waits for a change; then it is answered with the text as it is. */
const WAIT: Millis = 5000
/** How long voters have to answer before they are asked again, and the first of them counts as silent. */
const PATIENCE: Millis = 300
/** The pause before voters that differ are asked again. */
const APART: Millis = 10
/** How often differing voters are asked again before a ballot makes them agree. */
const LOOKS = 3

interface Reading {
  readonly query: number
  /**
   * Its number for the voters. One query may be read for twice, each time with another text to compare with, and what
   * answers the first is wrong for the second.
   */
  readonly question: number
  readonly name: string
  /** The token of the text that the caller has. */
  readonly seen: number
  readonly beganAt: Millis
  /** Until then voters answer only if they have a newer text. */
  waitsUntil: Millis
  /** The highest ballot that a voter named for the text: an answer from an earlier ballot is too old. */
  floor: number
  /** Whether a voter has ended the waiting with a newer text. */
  isWoken: boolean
  /** At most one for each voter. */
  readonly answers: Map<HostId, BodyOf<'text'>>
  looks: number
  /** How often too few voters answered in time. */
  silences: number
  /** When the read is given up, for want of answers. */
  endsAt: Millis
  askAt: Millis
}

interface Writing {
  readonly query: number
  readonly name: string
  /** The token of the text to be replaced; null: the ballot only makes voters agree on the present text. */
  readonly after: number | null
  readonly text: string
  readonly change: RegisterChange
  phase: 'queued' | 'prepare' | 'accept'
  ballot: number
  /** Whether it is this agent's turn: voters are to promise the ballot though another one waits there. */
  insists: boolean
  /** Whether the value that is proposed contains the change. */
  made: boolean
  proposed: LockValue
  proposedAt: Millis
  /**
   * Once the change was proposed, which may have succeeded unnoticed: the changes that the replaced text lists, the
   * newest first.
   */
  tried: readonly RegisterChange[] | undefined
  /** The last ballot that proposed it; 0 before. */
  triedIn: number
  /** At most one for each voter, like the next two. */
  readonly states: Map<HostId, AnswerOf<'state'>>
  readonly accepted: Map<HostId, AnswerOf<'accepted'>>
  /** Voters at which another agent has the turn, or a higher ballot. */
  readonly outranked: Set<HostId>
  vain: number
  readonly endsAt: Millis
  runAt: Millis
}

/** The promise of the next ballot of a text, which came with the last one: phase 1 can be left out. */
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
  /** The highest ballot that this agent has heard of, over all texts. */
  private top = 0
  /** Reads by number of the query; together with the changes at most ASKED_MAX. */
  private readonly readings = new Map<number, Reading>()
  /** Changes by name of the text, the first under way; together with the reads at most ASKED_MAX. */
  private readonly writings = new Map<string, Writing[]>()
  /** Promises that this agent has, by name of the text; bounded by the texts. */
  private readonly promised = new Map<string, Promised>()
  /** Voters that did not answer when a majority did; bounded by the voters. */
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

  /** A new committee: all questions are asked again. */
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

  /** @returns why the command is refused */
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
    // An answer to an earlier life of this agent counts for nothing.
    if ('life' in body && body.life !== this.generation) return
    if (body.kind === 'text') this.told(from, body, now)
    else if (body.kind === 'answers')
      for (const answer of body.answers) this.answered(from, answer, now)
  }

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

  // ---- Reading ----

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
    // A text without a ballot is one that its voter has inherited.
    const said = [...answers.values()].filter(
      ({ at, value }) => at > 0 || (value?.token ?? reading.seen) === 0,
    )
    const found = said.find(({ at }) => said.filter((each) => each.at === at).length >= this.needed)
    if (found !== undefined && found.at >= reading.floor) {
      // That voter has a change that was never made, and would end each waiting at once until a ballot replaces it.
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
   * Lets a ballot find the text. Its voters write that again, also one that does not answer because its disk has refused
   * the last change.
   */
  private settle({ query, name, endsAt }: Reading, now: Millis): void {
    this.readings.delete(query)
    if (this.changeOf(query, name) === undefined)
      this.write({ query, name, after: null, text: '' }, now, endsAt)
  }

  private soon(now: Millis): Millis {
    return now + this.random.between(APART, APART * 2)
  }

  /** A majority has the text from the ballot `at`. @param value null: the caller has the present text already */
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

  /** The change that a caller asked for, where that waits for its turn. */
  private changeOf(query: number, name: string): Writing | undefined {
    return this.writings.get(name)?.find((each) => each.query === query)
  }

  // ---- Changing ----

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

  /** Too few voters have answered in time. The others are asked the same once more: they answer as they would have. */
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
    // Also where the ballot is over: a slow voter with a higher promise would be left out of all that follow.
    this.top = Math.max(this.top, answer.kind === 'accepted' ? answer.ballot + 1 : answer.top)
    const writing = this.writings.get(answer.name)?.[0]
    if (writing === undefined) {
      // It is this agent's turn, which has nothing to change any more.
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
      // The missing voters decide the ballot, and may be down.
      writing.runAt = Math.min(writing.runAt, this.soon(now))
    }
  }

  /** Goes on if it is this agent's turn, and a majority has promised the ballot. */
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

  /** While another agent changes the text, this one looks at it: after that change there is nothing left to replace. */
  private watch({ query, name, after, endsAt }: Writing, now: Millis): void {
    if (!this.readings.has(query))
      this.read({ query, name, seen: after ?? 0, floor: 0, waitsUntil: endsAt }, now)
  }

  /** Phase 2: this agent knows the value and has the promise, so it proposes the change. */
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
      // Another agent was first. The caller is told its text, once a majority is known to have that. If this
      // change was proposed before, a voter may still have it, and another agent may complete it. Then this
      // ballot decides on the text of the other agent first.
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
    // Where others wait to change the text, it is their turn now.
    if (![...accepted.values()].some(({ wanted }) => wanted))
      this.promised.set(name, { ballot: ballot + 1, at: ballot, value: proposed })
    this.outbox.event({ kind: 'lock.text', query, name, made, token, text: kept?.text ?? '' })
    for (const reading of this.readings.values()) {
      if (reading.name !== name || now >= reading.waitsUntil || reading.seen === token) continue
      // Before a read that came after the proposal, another agent may have changed the text again.
      if (reading.beganAt <= writing.proposedAt) this.answer(reading, ballot, proposed, now)
    }
    this.end(writing, now)
  }

  /** Others have a higher ballot. After the first failure there is no pause: only the number was too low. */
  private giveWay(writing: Writing, now: Millis): void {
    writing.runAt = now + (writing.vain === 0 ? 0 : this.random.between(0, backOff(writing.vain)))
    writing.vain++
    writing.ballot = 0
  }

  /** There is nothing to change: it is the next agent's turn. */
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
    const writings = known(this.writings.get(writing.name), 'the changes of a text')
    const place = writings.indexOf(writing)
    writings.splice(place, 1)
    // A voter keeps one question of each agent that waits for a change. That of `watch` takes its place, and a change of that
    // agent ends it.
    for (const reading of this.readings.values())
      if (reading.name === writing.name && now < reading.waitsUntil) this.ask(reading, now)
    const [next] = writings
    if (next === undefined) this.writings.delete(writing.name)
    else if (place === 0) this.begin(next, now)
  }
}

/**
 * What has become of a change, by a text from the ballot `at`. While the text is from before the change was proposed, a
 * voter may still have that proposal, and another agent may complete it.
 */
function fateOf(
  { change, tried, triedIn }: Writing,
  at: number,
  value: LockValue | null,
): 'made' | 'open' | 'forgotten' | 'not made' {
  const changes = value?.kept?.changes ?? []
  if (changes.some((each) => isSame(each, change))) return 'made'
  if (tried === undefined) return 'not made'
  // After changes by CHANGES_MAX other agents this one's own may be made, and forgotten. While the text lists a change
  // from before it, it would list this one too.
  const isSeen = changes.some((each) => tried.some((earlier) => isSame(each, earlier)))
  if (!isSeen && changes.length === CHANGES_MAX) return 'forgotten'
  // Voters do not store that they have agreed on no text: only another text rules the change out.
  return at > triedIn && value !== null ? 'not made' : 'open'
}
