/**
 * Tests one Paxos instance with competing proposers, lost, duplicated and reordered messages,
 * crashes and restarts, and objections that come and go. At most one value may be chosen (Lamport,
 * Paxos Made Simple, P2), and never one that a majority objected to throughout.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import type {
  AcceptedRecord,
  Ballot,
  RingMessageBody,
} from '../../src/cluster/changes/wire/message.ts'
import {
  findPossiblyChosenValue,
  RingProposer,
} from '../../src/cluster/changes/paxos/ring-proposer.ts'
import {
  applyAccept,
  discardAcceptedValue,
  isHigherBallot,
  applyPrepare,
  toValidationBallot,
} from '../../src/cluster/changes/paxos/ring-acceptor.ts'
import {
  createEmptyAcceptorState,
  type RingAcceptorState,
} from '../../src/cluster/changes/wire/durable-ring.ts'
import { NO_AUTHOR } from '../../src/cluster/change-request.ts'
import { EMPTY_PLANNER_INPUTS } from '../../src/cluster/plan/plan.ts'
import { majority } from '../../src/cluster/record/record.ts'
import { sample } from '../harness/soak.ts'

interface Envelope {
  readonly from: string
  readonly to: string
  readonly body: RingMessageBody
}

/** Nodes that are both acceptors and proposers, and the messages in flight between them. */
class PaxosCluster {
  readonly names: readonly string[]
  readonly chosen = new Set<number>()
  readonly inFlight: Envelope[] = []
  /** The persisted acceptor state, which survives a crash. */
  readonly votes = new Map<string, RingAcceptorState>()
  /** The values that each acceptor objects to. */
  readonly objections = new Map<string, ReadonlySet<number>>()
  private readonly proposers = new Map<string, RingProposer>()
  private now = 0
  /** Whether a proposer knows after a restart which ballots it has used. */
  private readonly remembersBallots: boolean

  constructor(size: number, remembersBallots = true) {
    this.remembersBallots = remembersBallots
    this.names = Array.from({ length: size }, (_, i) => `voter ${i}`)
    for (const name of this.names) {
      this.votes.set(name, createEmptyAcceptorState(2, 0))
      this.restart(name)
    }
  }

  /** Discards the proposer's state and keeps the acceptor's. */
  restart(name: string): void {
    const send = (to: string, body: RingMessageBody): void =>
      void this.inFlight.push({ from: name, to, body })
    const proposer = new RingProposer(name, { send })
    const { promised } = assertDefined(this.votes.get(name), name)
    if (promised !== null && this.remembersBallots) proposer.observeBallot(promised)
    this.proposers.set(name, proposer)
  }

  propose(name: string, value: number): void {
    const proposal = { value: Uint8Array.of(value), inputs: EMPTY_PLANNER_INPUTS }
    this.proposer(name).startBallot(proposal, this.names, this.deadlines)
  }

  /**
   * Starts a ballot without a value of its own, to resolve any value that an earlier ballot left.
   */
  proposeNoop(name: string): void {
    this.proposer(name).startBallot(null, this.names, this.deadlines)
  }

  /** Times out proposers that wait for replies beyond a majority. */
  advanceTime(): void {
    this.now += 5
    for (const name of this.names) this.proposer(name).handleDeadlines(this.now)
  }

  /**
   * Delivers all messages among these nodes, drops the rest, and lets the waits for other nodes
   * time out.
   */
  deliverAllAmong(available: readonly string[]): void {
    for (let rounds = 0; rounds < 3; rounds++) {
      for (
        let envelope = this.inFlight.shift();
        envelope !== undefined;
        envelope = this.inFlight.shift()
      )
        if (available.includes(envelope.to) && available.includes(envelope.from))
          this.deliver(envelope)
      this.advanceTime()
    }
  }

  deliver({ from, to, body }: Envelope): void {
    const proposer = this.proposer(to)
    const vote = assertDefined(this.votes.get(to), to)
    const reply = (response: RingMessageBody): void =>
      void this.inFlight.push({ from: to, to: from, body: response })
    if (body.kind === 'prepare' || body.kind === 'accept') {
      proposer.observeBallot(body.ballot)
      const { ballot } = body
      if (body.kind === 'accept' && body.inputs !== null) {
        const value = body.value[0] ?? -1
        if (this.objections.get(to)?.has(value) === true)
          return reply({ kind: 'objection', ballot, reason: 'no' })
      }
      const result =
        body.kind === 'prepare' ? applyPrepare(vote, ballot) : applyAccept(vote, ballot, body.value)
      if (result.kind === 'nack') return reply({ kind: 'nack', ballot, promised: result.promised })
      this.votes.set(to, result.vote)
      const { accepted } = vote
      reply(
        body.kind === 'prepare'
          ? { kind: 'promise', ballot, accepted }
          : { kind: 'accepted', ballot },
      )
    } else this.handleReply(from, to, body)
  }

  private handleReply(from: string, to: string, body: RingMessageBody): void {
    const outcome = this.proposer(to).handleReply(from, body)
    if (outcome?.kind === 'chosen') this.chosen.add(outcome.value[0] ?? -1)
    if (outcome?.kind === 'none-chosen')
      this.votes.set(
        to,
        discardAcceptedValue(assertDefined(this.votes.get(to), to), outcome.ballot),
      )
  }

  private get deadlines(): { extraPromises: number; timeout: number } {
    return { extraPromises: this.now + 5, timeout: this.now + 1000 }
  }

  private proposer(name: string): RingProposer {
    return assertDefined(this.proposers.get(name), name)
  }
}

/** The value that a majority objects to in every run. */
const OPPOSED_VALUE = 200

/** Runs 500 random proposals, deliveries and faults. */
function runRandomSchedule(seed: number, remembersBallots = true): PaxosCluster {
  const random = Random.from(seed)
  const cluster = new PaxosCluster(3 + random.int(3), remembersBallots)
  const opposed = cluster.names.slice(0, majority(cluster.names.length))
  for (const name of opposed) cluster.objections.set(name, new Set([OPPOSED_VALUE]))
  const { inFlight, names } = cluster
  const proposing = names.slice(0, 1 + random.int(names.length))
  const faultInterval = 30 + random.int(60)
  for (let step = 0; step < 500; step++) {
    const action = random.int(faultInterval)
    const name = random.pick(proposing)
    if (action === 0) cluster.propose(name, random.int(4) === 0 ? OPPOSED_VALUE : random.int(5))
    else if (action === 1) {
      if (random.int(3) === 0) cluster.proposeNoop(name)
      else cluster.advanceTime()
    } else if (random.int(40) === 0) {
      const voter = random.pick(names)
      const alwaysOpposed = opposed.includes(voter) ? [OPPOSED_VALUE] : []
      cluster.objections.set(voter, new Set([...alwaysOpposed, random.int(5)]))
    } else if (action < 5) {
      cluster.restart(name)
      cluster.propose(name, random.int(5))
    } else if (inFlight.length > 0) {
      // Prefer the newest message, so that ballots make progress.
      const index = random.int(4) > 0 ? inFlight.length - 1 : random.int(inFlight.length)
      const envelope = assertDefined(inFlight[index], 'a message')
      if (random.int(8) > 0) inFlight.splice(index, 1)
      if (random.int(6) > 0) cluster.deliver(envelope)
    }
  }
  return cluster
}

const RUNS = sample(3000, 500)

describe('a Paxos ballot', () => {
  test('chooses at most one value despite message loss, duplication and crashes', () => {
    const chosen = Array.from({ length: RUNS }, (_, seed) => {
      const values = runRandomSchedule(seed).chosen
      if (values.size > 1) throw new Error(`seed ${seed} chose ${[...values].join()}`)
      if (values.has(OPPOSED_VALUE))
        throw new Error(`seed ${seed} chose what a majority objected to`)
      return values.size
    })
    // Guards against a vacuous test: enough runs must choose a value.
    expect(chosen.filter((size) => size === 1).length).toBeGreaterThan(RUNS / 3)
  })

  test('chooses a value once a majority is connected and has no objection, after any history', () => {
    for (let seed = 0; seed < RUNS / 3; seed++) {
      const cluster = runRandomSchedule(seed)
      const { names, chosen } = cluster
      const available = names.slice(-majority(names.length))
      const name = assertDefined(available[0], 'a proposer')
      for (const each of available) {
        cluster.objections.delete(each)
        cluster.restart(each)
      }
      cluster.inFlight.length = 0
      // The first attempt may be rejected and only learn of a higher ballot.
      for (let tries = 0; tries < 3; tries++) {
        cluster.propose(name, 77)
        cluster.deliverAllAmong(available)
      }
      if (chosen.size !== 1) throw new Error(`seed ${seed}: ${chosen.size} values chosen`)
    }
  })

  test('without a proposal either completes or discards every previously accepted value', () => {
    for (let seed = 0; seed < RUNS / 3; seed++) {
      const cluster = runRandomSchedule(seed)
      const { names, votes, chosen } = cluster
      cluster.inFlight.length = 0
      for (const name of [...names, ...names]) {
        cluster.restart(name)
        if ((votes.get(name)?.accepted ?? null) === null) continue
        for (let tries = 0; tries < 2; tries++) {
          cluster.proposeNoop(name)
          cluster.deliverAllAmong(names)
        }
      }
      const pendingValues = [...votes.values()].filter(({ accepted }) => accepted !== null)
      if (chosen.size === 0 && pendingValues.length > 0)
        throw new Error(`seed ${seed} left an accepted value undecided`)
    }
  })

  test('can choose two values if reused after a restart, which shows that the test detects violations', () => {
    const seeds = Array.from({ length: 3000 }, (_, seed) => seed)
    expect(seeds.find((seed) => runRandomSchedule(seed, false).chosen.size > 1)).toBeDefined()
  })

  test('is totally ordered by round and proposer', async () => {
    const ballot = fc.record({ round: fc.nat(5), proposer: fc.constantFrom('a', 'b', 'c') })
    await fc.assert(
      fc.property(ballot, ballot, (a: Ballot, b: Ballot) => {
        const same = a.round === b.round && a.proposer === b.proposer
        expect(Number(isHigherBallot(a, b)) + Number(isHigherBallot(b, a)) + Number(same)).toBe(1)
      }),
    )
  })

  test('is sent to other acceptors only after the local acceptor has persisted its promise', () => {
    const sent: string[] = []
    const send = (to: string, body: RingMessageBody): void => void sent.push(`${body.kind} ${to}`)
    const proposer = new RingProposer('a', { send })
    const proposal = { value: Uint8Array.of(1), inputs: EMPTY_PLANNER_INPUTS }
    const ballot = proposer.startBallot(proposal, ['a', 'b', 'c'], {
      extraPromises: 5,
      timeout: 10,
    })
    expect(sent).toEqual(['prepare a'])
    proposer.handleReply('a', { kind: 'promise', ballot, accepted: null })
    expect(sent).toEqual(['prepare a', 'prepare b', 'prepare c'])
  })

  test('adopts a value that may have been chosen, after timing out on the remaining promises', () => {
    const sent: RingMessageBody[] = []
    const send = (_: string, body: RingMessageBody): void => void sent.push(body)
    const proposer = new RingProposer('c', { send })
    const proposal = { value: Uint8Array.of(9), inputs: EMPTY_PLANNER_INPUTS }
    const voters = ['a', 'b', 'c', 'd', 'e']
    const ballot = proposer.startBallot(proposal, voters, { extraPromises: 5, timeout: 10 })
    proposer.handleReply('c', { kind: 'promise', ballot, accepted: null })
    proposer.handleReply('a', { kind: 'promise', ballot, accepted: createAccepted(2, 'b', 2) })
    proposer.handleReply('b', { kind: 'promise', ballot, accepted: createAccepted(1, 'a', 1) })
    expect(sent.at(-1)).toEqual({ kind: 'prepare', ballot })
    expect(proposer.wakeAt).toBe(5)
    proposer.handleDeadlines(5)
    expect(sent.at(-1)).toEqual({ kind: 'accept', ballot, value: Uint8Array.of(2), inputs: null })
  })

  test('discards a value that cannot have been chosen, and polls for objections before proposing its own', () => {
    const sent: RingMessageBody[] = []
    const send = (_: string, body: RingMessageBody): void => void sent.push(body)
    const proposer = new RingProposer('c', { send })
    const proposal = { value: Uint8Array.of(9), inputs: EMPTY_PLANNER_INPUTS }
    const ballot = proposer.startBallot(proposal, ['a', 'b', 'c'], {
      extraPromises: 5,
      timeout: 10,
    })
    proposer.handleReply('c', { kind: 'promise', ballot, accepted: createAccepted(1, 'c', 1) })
    proposer.handleReply('a', { kind: 'promise', ballot, accepted: null })
    expect(sent.at(-1)?.kind).toBe('prepare')
    proposer.handleReply('b', { kind: 'promise', ballot, accepted: null })
    const validationBallot = { round: ballot.round, proposer: NO_AUTHOR }
    expect(sent.at(-1)).toEqual({ kind: 'accept', ballot: validationBallot, ...proposal })
    proposer.handleReply('c', { kind: 'nack', ballot: validationBallot, promised: ballot })
    proposer.handleReply('a', { kind: 'nack', ballot: validationBallot, promised: ballot })
    const { value } = proposal
    expect(sent.at(-1)).toEqual({ kind: 'accept', ballot, value, inputs: null })
  })

  test('polls for objections with a ballot that no acceptor that promised can accept', () => {
    const ballot = { round: 3, proposer: '00000000-0000-0000-0000-000000000001' }
    const promised = applyPrepare(createEmptyAcceptorState(2, 0), ballot)
    if (promised.kind !== 'granted') throw new Error('no promise')
    const result = applyAccept(promised.vote, toValidationBallot(ballot), Uint8Array.of(1))
    expect(result).toEqual({ kind: 'nack', promised: ballot })
  })

  test('is abandoned once objections rule out a majority', () => {
    const proposer = new RingProposer('a', { send: () => undefined })
    const proposal = { value: Uint8Array.of(1), inputs: EMPTY_PLANNER_INPUTS }
    const ballot = proposer.startBallot(proposal, ['a', 'b', 'c'], {
      extraPromises: 5,
      timeout: 10,
    })
    const validationBallot = toValidationBallot(ballot)
    expect(
      proposer.handleReply('b', { kind: 'objection', ballot: validationBallot, reason: 'no' }),
    ).toBeUndefined()
    expect(
      proposer.handleReply('c', { kind: 'objection', ballot: validationBallot, reason: 'never' }),
    ).toEqual({
      kind: 'lost',
      reason: 'never',
      cause: 'objection',
    })
    expect(proposer.isBallotInFlight).toBe(false)
  })
})

describe('whether a value of an earlier ballot may have been chosen, if', () => {
  const reports = (...each: (AcceptedRecord | null)[]): Map<string, AcceptedRecord | null> =>
    new Map(each.map((report, i) => [`voter ${i}`, report]))

  test.each<{
    situation: string
    promises: (AcceptedRecord | null)[]
    voters: number
    adopted: number | undefined
  }>([
    {
      situation: 'no acceptor reports a value',
      promises: [null, null],
      voters: 3,
      adopted: undefined,
    },
    {
      situation: 'one acceptor reports it and one has not replied',
      promises: [createAccepted(1, 'a', 7), null],
      voters: 3,
      adopted: 7,
    },
    {
      situation: 'all replied and only one accepted it',
      promises: [createAccepted(1, 'a', 7), null, null],
      voters: 3,
      adopted: undefined,
    },
    {
      situation: 'two accepted it in different ballots',
      promises: [createAccepted(1, 'a', 7), createAccepted(2, 'b', 7), null],
      voters: 3,
      adopted: 7,
    },
    {
      situation: 'two values are reported, the higher ballot wins',
      promises: [createAccepted(1, 'a', 7), createAccepted(2, 'b', 8)],
      voters: 3,
      adopted: 8,
    },
    {
      situation: 'three of five report no value',
      promises: [createAccepted(1, 'a', 7), null, null, null],
      voters: 5,
      adopted: undefined,
    },
  ])('$situation', ({ promises, voters, adopted }) => {
    expect(findPossiblyChosenValue(reports(...promises), voters)?.[0]).toBe(adopted)
  })
})

function createAccepted(round: number, by: string, value: number): AcceptedRecord {
  return { ballot: { round, proposer: by }, value: Uint8Array.of(value) }
}
