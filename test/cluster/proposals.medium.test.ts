/**
 * Tests the objections of voters to changes, based on what the deterministic planner cannot see:
 * which nodes are alive, at which address, and how long they have been down.
 */
import { describe, expect, test } from '@jest/globals'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { withDefaults } from '../../src/base/settings/settings.ts'
import { Random } from '../../src/base/random.ts'
import { ChangeRequests } from '../../src/cluster/changes/requests/requests.ts'
import {
  createChangeRequest,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../src/cluster/change-request.ts'
import { Peers, type GossipMembers } from '../../src/cluster/changes/state/peers.ts'
import { EMPTY_PLANNER_INPUTS, computePlan } from '../../src/cluster/plan/plan.ts'
import type { RingMessageBody } from '../../src/cluster/changes/wire/message.ts'
import { Proposals } from '../../src/cluster/changes/proposals/proposals.ts'
import {
  RingProposer,
  type BallotOutcome,
  type Proposal,
} from '../../src/cluster/changes/paxos/ring-proposer.ts'
import { ProposalValidator } from '../../src/cluster/changes/proposals/proposal-validator.ts'
import { MAX_RECORD_BYTES } from '../../src/cluster/record/fields.ts'
import { getRingVoters } from '../../src/cluster/record/record.ts'
import { createRequestCancellation } from '../../src/cluster/changes/requests/cancel-requests.ts'
import {
  encodeRecord,
  measureRecord,
  type EncodedRecord,
} from '../../src/cluster/record/record-codec.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { ringSettings } from '../../src/cluster/ring-settings.ts'
import { applyAccept, applyPrepare } from '../../src/cluster/changes/paxos/ring-acceptor.ts'
import { VoterHighWaterMarks } from '../../src/cluster/changes/stale-disks/high-water-marks.ts'
import {
  createEmptyAcceptorState,
  type RingAcceptorState,
} from '../../src/cluster/changes/wire/durable-ring.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { Identity } from '../../src/gossip/identity.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from './fixture.ts'

const HOUR = 3_600_000
const fourNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4')

/** Uses n1's view: n4 has been down since time 0, and all other nodes are alive. */
function createProposals(
  changes: readonly RingChange[] = [],
  localAcks: readonly ChangeRequest[] = [],
  outbox = new RingOutbox(),
): Proposals {
  return createVoter(changes, localAcks, outbox).proposals
}

function createValidator(requests: readonly ChangeRequest[] = []): ProposalValidator {
  return createVoter([], requests, new RingOutbox()).validator
}

function createVoter(
  changes: readonly RingChange[],
  localAcks: readonly ChangeRequest[],
  outbox: RingOutbox,
) {
  const state = (hostId: string) => (hostId === hostIdFor('n4') ? 'down' : 'alive')
  const membership: GossipMembers = {
    member: (hostId) => ({ identity: createIdentity(hostId), state: state(hostId), since: 0 }),
    state,
    getMetadata: () => [],
    untilForgotten: new MemberLifetime<string>(),
    presentMembers: () => [],
  }
  const peers = new Peers(membership, new VoterHighWaterMarks(outbox, []))
  peers.downtime.setCountdowns([hostIdFor('n4')], [], Infinity, 0)
  const requests = new ChangeRequests(hostIdFor('n1'), { outbox, peers }, [])
  for (const change of changes)
    requests.local.add(createChangeRequest(hostIdFor('n1'), 1, 0, change), 0)
  for (const request of localAcks) requests.local.add(request, 0)
  const proposer = new RingProposer(hostIdFor('n1'), outbox)
  const acceptor = { hasAccepted: () => false }
  const settings = withDefaults(ringSettings, {})
  const validator = new ProposalValidator({ peers, requests }, settings)
  const deps = {
    outbox,
    peers,
    requests,
    acceptor,
    proposer,
    validator,
    peerSearch: { isUnknown: () => false },
    random: Random.from(1),
  }
  return { ...deps, proposals: new Proposals(hostIdFor('n1'), deps, settings, 200) }
}

function createIdentity(hostId: string): Identity {
  const name = `n${Number(hostId.slice(-4))}`
  const { address, dc, rack } = createJoiningNode(name)
  const numbers = { generation: 1, tag: 0, hostTag: 0, tokenCount: 8, tokenDigest: 0 }
  return { hostId, name, address, dc, rack, role: 'storing', ...numbers }
}

function getBlockReasons(change: RingChange): string {
  const proposals = createProposals([change])
  const localAcks = {
    hostId: hostIdFor('n1'),
    clusterId: fourNodeRing.digest,
    epoch: 1,
    streamedMoves: [],
  }
  proposals.tick(fourNodeRing, localAcks, true, HOUR)
  return proposals.blocked.map(({ why }) => why).join('; ')
}

/** Creates a single-node ring whose record is padded with settings and banned nodes to the given size. */
function createRingOfSize(bytes: number): EncodedRecord {
  const config = Array.from({ length: 1000 }, (_, i) => {
    return { name: `app.${String(i).padStart(3, '0')}`, value: 'x'.repeat(3990) }
  })
  const founded = createFirstRecord([createJoiningNode('n1', 8, MAX_FEATURE_LEVEL)], 0)
  const record = { ...withKeyspace(founded, 1).record, config }
  const createBan = (index: number, name: string) =>
    ({ hostId: hostIdFor(`n${index + 100}`), name, as: 'left', epoch: 1 }) as const
  const minBanBytes =
    measureRecord({ ...record, banned: [createBan(0, 'n')] }) - measureRecord(record)
  const longBanCount = Math.floor((bytes - measureRecord(record)) / (minBanBytes + 63)) - 1
  const banned = Array.from({ length: longBanCount }, (_, i) => createBan(i, 'n'.repeat(64)))
  const rest = bytes - measureRecord({ ...record, banned }) - 2 * minBanBytes
  const last = ['n'.repeat(1 + Math.floor(rest / 2)), 'n'.repeat(1 + Math.ceil(rest / 2))]
  const all = [...banned, ...last.map((name, i) => createBan(longBanCount + i, name))]
  return assertDefined(encodeRecord({ ...record, banned: all }), 'a record that fits')
}

test('a change that would exceed the record size limit is blocked without blocking others', () => {
  const replication = { kind: 'simple', factor: { all: 1, transient: 0 } } as const
  const full = createRingOfSize(MAX_RECORD_BYTES - 450)
  const outbox = new RingOutbox()
  const create = { kind: 'create', name: 'long'.repeat(16), replication } as const
  const { proposals, proposer } = createVoter([create, { kind: 'drop', name: 'shop' }], [], outbox)
  const localAcks = { hostId: hostIdFor('n1'), clusterId: full.digest, epoch: 2, streamedMoves: [] }
  for (
    let now = HOUR;
    !proposer.isBallotInFlight && now < HOUR + 20_000;
    now = Math.max(now + 1, proposals.wakeAt)
  )
    proposals.tick(full, localAcks, true, now)
  proposals.tick(full, localAcks, true, HOUR + 20_000)
  const events = outbox.drain().flatMap((task) => (task.kind === 'event' ? [task.event] : []))
  expect(events).toMatchObject([{ kind: 'ring.proposed', why: ['keyspace shop dropped'] }])
  expect(proposals.blocked).toMatchObject([
    { why: 'it would exceed the size limit of the ring record' },
  ])
})

test('with lagging voters, a request that supersedes another just before the proposal is still proposed', () => {
  const set = (value: string): RingChange => ({ kind: 'configure', name: 'app.mode', value })
  const { proposals, requests, peers, proposer } = createVoter([set('a')], [], new RingOutbox())
  const { digest } = fourNodeRing
  for (const sender of [hostIdFor('n2'), hostIdFor('n3')]) {
    const head = { sender, clusterId: digest, epoch: 1, digest, voteCount: 0 }
    peers.handleDirectAck(head, { kind: 'ack', generation: 1, streamedMoves: [] })
  }
  const localAcks = { hostId: hostIdFor('n1'), clusterId: digest, epoch: 1, streamedMoves: [] }
  proposals.tick(fourNodeRing, localAcks, true, HOUR)
  const late = proposals.wakeAt - 1
  requests.local.add(createChangeRequest(hostIdFor('n1'), 1, 1, set('b')), late)
  // There is no other input, so the node runs only at the deadlines that it sets itself.
  for (let now = late; !proposer.isBallotInFlight && now < late + HOUR; now = proposals.wakeAt)
    proposals.tick(fourNodeRing, localAcks, true, now)
  expect(proposer.isBallotInFlight).toBe(true)
})

describe('while a node joins', () => {
  const joining = applyChanges(withKeyspace(fourNodeRing), [
    { kind: 'join', who: createJoiningNode('n5') },
  ])
  const localAcks = {
    hostId: hostIdFor('n1'),
    clusterId: fourNodeRing.digest,
    epoch: 3,
    streamedMoves: [],
  }
  const set: RingChange = { kind: 'configure', name: 'autoRebalance', value: 'false' }

  test('a waiting removal that voters would object to is not proposed together with other changes', () => {
    const remove = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: false } as const
    const proposals = createProposals([set], [createChangeRequest(NO_AUTHOR, 1, 0, remove)])
    proposals.tick(joining, localAcks, true, HOUR)
    proposals.tick(joining, localAcks, true, HOUR + 100)
    expect(proposals.blocked.map(({ why }) => why)).toContain('autoReplace is off')
  })

  test('an objection is attributed to the only change in the proposal, not to a waiting one', () => {
    const alone = applyChanges(withKeyspace(bootstrapRing('n1'), 1), [
      { kind: 'join', who: createJoiningNode('n5') },
    ])
    const outbox = new RingOutbox()
    const proposals = createProposals([set, { kind: 'rebalance', bar: 1050 }], [], outbox)
    const proposed = () =>
      outbox.drain().some((task) => task.kind === 'event' && task.event.kind === 'ring.proposed')
    let now = HOUR
    while (!proposed() && now < HOUR + 20_000) proposals.tick(alone, localAcks, true, (now += 50))
    proposals.handleLostBallot({ cause: 'objection', reason: 'a reason' }, 3, now)
    proposals.tick(alone, localAcks, true, now + 50)
    expect(proposals.blocked.map(({ why }) => why)).toContain('voters object: a reason')
  })
})

test('a join or replacement from the address of a live member is blocked, with the reason', () => {
  const joiner = { ...createJoiningNode('n9'), address: createJoiningNode('n3').address }
  const reason = 'n9 is at 10.0.0.3:7946, the address of n3, which is alive'
  expect(getBlockReasons({ kind: 'join', who: joiner })).toBe(reason)
  expect(
    getBlockReasons({ kind: 'replace', hostId: hostIdFor('n4'), by: joiner, loseData: false }),
  ).toBe(reason)
})

test('a join or replacement from the address of a down member is allowed', () => {
  const by = { ...createJoiningNode('n9'), address: createJoiningNode('n4').address }
  expect(getBlockReasons({ kind: 'replace', hostId: hostIdFor('n4'), by, loseData: false })).toBe(
    '',
  )
  expect(getBlockReasons({ kind: 'join', who: by })).toBe('')
})

test.each<[string, RingChange]>([
  ['removed', { kind: 'remove', hostIds: [hostIdFor('n3')], loseData: false }],
  [
    'replaced',
    { kind: 'replace', hostId: hostIdFor('n3'), by: createJoiningNode('n9'), loseData: false },
  ],
])('a live node cannot be %s', (_, change) => {
  expect(getBlockReasons(change)).toBe(
    'n3 still answers, or did a moment ago; only nodes that are down can be removed or replaced',
  )
})

/**
 * Returns n1's objection to an automatic change, one without an author, that another node proposes.
 */
function findObjection(parent: EncodedRecord, change: RingChange, now: number): string | undefined {
  const request = createChangeRequest(NO_AUTHOR, parent.record.epoch, 7, change)
  const { value, inputs } = createProposal(parent, request)
  return createValidator().findObjection(parent, value, inputs, now)
}

test('an automatic removal requires autoReplace, and that the voter has seen the node down long enough', () => {
  const remove = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: false } as const
  const withAutoReplace = applyChanges(fourNodeRing, [
    { kind: 'configure', name: 'autoReplace', value: 'true' },
  ])
  expect(findObjection(fourNodeRing, remove, 2 * HOUR)).toBe('autoReplace is off')
  expect(findObjection(withAutoReplace, remove, HOUR / 2)).toBe(
    'n4 has not been down long enough, as seen by this voter',
  )
  expect(findObjection(withAutoReplace, remove, HOUR)).toBeUndefined()
})

test('voters object to a request without an author that no automatic policy makes', () => {
  const drop = { kind: 'drop', name: 'shop' } as const
  const ringWithKeyspace = applyChanges(fourNodeRing, [
    {
      kind: 'create',
      name: 'shop',
      replication: { kind: 'simple', factor: { all: 1, transient: 0 } },
    },
  ])
  expect(findObjection(ringWithKeyspace, drop, HOUR)).toBe(
    'the request has no author, and no automatic policy requests drop',
  )
})

/** Voters that object according to n1's view. The proposer's own voter never objects. */
class Voters {
  private readonly parent: EncodedRecord
  private readonly validator: ProposalValidator
  private readonly votes: Map<string, RingAcceptorState>

  constructor(parent: EncodedRecord, cancels: readonly ChangeRequest[]) {
    this.parent = parent
    this.validator = createValidator(cancels)
    this.votes = new Map(
      getRingVoters(parent.record).map(({ hostId }) => [hostId, createEmptyAcceptorState(2, 0)]),
    )
  }

  get accepted(): number {
    return [...this.votes.values()].filter((vote) => vote.accepted !== null).length
  }

  runBallot(by: string, round: number, proposal: Proposal): BallotOutcome | undefined {
    const messages: [string, RingMessageBody][] = []
    const proposer = new RingProposer(by, { send: (to, body) => void messages.push([to, body]) })
    proposer.observeBallot({ round, proposer: by })
    proposer.startBallot(proposal, [...this.votes.keys()], { extraPromises: 5, timeout: 10 })
    for (let message = messages.shift(); message !== undefined; message = messages.shift()) {
      const outcome = proposer.handleReply(message[0], this.handleRequest(by, ...message))
      if (outcome !== undefined) return outcome
    }
    return undefined
  }

  private handleRequest(by: string, to: string, body: RingMessageBody): RingMessageBody {
    const vote = this.votes.get(to)
    if (vote === undefined || (body.kind !== 'prepare' && body.kind !== 'accept'))
      throw new Error(`${body.kind} to ${to}`)
    const { ballot } = body
    if (body.kind === 'accept' && body.inputs !== null && to !== by) {
      const reason = this.validator.findObjection(this.parent, body.value, body.inputs, HOUR / 2)
      if (reason !== undefined) return { kind: 'objection', ballot, reason }
    }
    const result =
      body.kind === 'prepare' ? applyPrepare(vote, ballot) : applyAccept(vote, ballot, body.value)
    if (result.kind === 'nack') return { kind: 'nack', ballot, promised: result.promised }
    this.votes.set(to, result.vote)
    return body.kind === 'prepare'
      ? { kind: 'promise', ballot, accepted: vote.accepted }
      : { kind: 'accepted', ballot }
  }
}

describe('a proposal that most voters object to fails and is not adopted by a later ballot, if', () => {
  const n1 = hostIdFor('n1')
  const remove = (name: string): RingChange => {
    return { kind: 'remove', hostIds: [hostIdFor(name)], loseData: false }
  }
  const joinerAtLiveAddress = {
    ...createJoiningNode('n9'),
    address: createJoiningNode('n3').address,
  }
  const largeRing = bootstrapRing(...Array.from({ length: 51 }, (_, i) => `n${i + 1}`))
  const committeeMember = assertDefined(largeRing.record.committee[1], 'a member of the committee')
  const ringWithKeyspace = withKeyspace(fourNodeRing)
  const withAutoReplace = applyChanges(ringWithKeyspace, [
    { kind: 'configure', name: 'autoReplace', value: 'true' },
  ])
  const cancelledRemoval = createChangeRequest(n1, 1, 0, remove('n4'))

  test.each<{ title: string; parent: EncodedRecord; request: ChangeRequest; reason: RegExp }>([
    {
      title: 'a live node is removed',
      parent: fourNodeRing,
      request: createChangeRequest(n1, 1, 0, remove('n3')),
      reason: /n3 still answers/,
    },
    {
      title: 'a live node is replaced',
      parent: fourNodeRing,
      request: createChangeRequest(n1, 1, 0, {
        kind: 'replace',
        hostId: hostIdFor('n3'),
        by: createJoiningNode('n9'),
        loseData: false,
      }),
      reason: /n3 still answers/,
    },
    {
      title: 'a live member of the committee is replaced as a voter',
      parent: largeRing,
      request: createChangeRequest(NO_AUTHOR, 1, 0, {
        kind: 'replaceVoters',
        hostIds: [committeeMember],
      }),
      reason: /still answers/,
    },
    {
      title: 'a node joins at the address of a live one',
      parent: fourNodeRing,
      request: createChangeRequest(n1, 1, 0, { kind: 'join', who: joinerAtLiveAddress }),
      reason: /the address of n3, which is alive/,
    },
    {
      title: 'a node replaces another at the address of a live one',
      parent: fourNodeRing,
      request: createChangeRequest(n1, 1, 0, {
        kind: 'replace',
        hostId: hostIdFor('n4'),
        by: joinerAtLiveAddress,
        loseData: false,
      }),
      reason: /the address of n3, which is alive/,
    },
    {
      title: 'a node is removed automatically while autoReplace is off',
      parent: fourNodeRing,
      request: createChangeRequest(NO_AUTHOR, 1, 0, remove('n4')),
      reason: /autoReplace is off/,
    },
    {
      title: 'autoReplace removes a node too early',
      parent: withAutoReplace,
      request: createChangeRequest(NO_AUTHOR, 1, 0, remove('n4')),
      reason: /n4 has not been down long enough/,
    },
    {
      title: 'a request has neither an author nor an automatic policy',
      parent: ringWithKeyspace,
      request: createChangeRequest(NO_AUTHOR, 1, 0, { kind: 'drop', name: 'shop' }),
      reason: /has no author/,
    },
    {
      title: 'the request was cancelled',
      parent: fourNodeRing,
      request: cancelledRemoval,
      reason: /remove n4 was cancelled/,
    },
  ])('$title', ({ parent, request, reason }) => {
    const voters = new Voters(parent, [createRequestCancellation(cancelledRemoval)])
    const lost = voters.runBallot(n1, 1, createProposal(parent, request))
    expect(lost).toEqual({
      kind: 'lost',
      reason: expect.stringMatching(reason),
      cause: 'objection',
    })
    expect(voters.accepted).toBe(0)
    const other = createProposal(
      parent,
      createChangeRequest(n1, parent.record.epoch, 1, {
        kind: 'configure',
        name: 'autoRebalance',
        value: 'false',
      }),
    )
    const next = voters.runBallot(hostIdFor('n2'), 2, other)
    expect(next).toEqual({ kind: 'chosen', value: other.value })
  })

  test('the record does not follow from its inputs', () => {
    const voters = new Voters(fourNodeRing, [])
    const { inputs } = createProposal(fourNodeRing, cancelledRemoval)
    const lost = voters.runBallot(n1, 1, { value: ringWithKeyspace.bytes, inputs })
    const reason = "the proposal's inputs produce a different record on this voter"
    expect(lost).toEqual({ kind: 'lost', reason, cause: 'objection' })
    expect(voters.accepted).toBe(0)
  })
})

function createProposal(parent: EncodedRecord, request: ChangeRequest): Proposal {
  const inputs = { ...EMPTY_PLANNER_INPUTS, requests: [request] }
  const result = computePlan(parent, inputs)
  if (result.kind === 'nothing') throw new Error('the planner produced no record')
  return { value: assertDefined(encodeRecord(result.record), 'a record that fits').bytes, inputs }
}
