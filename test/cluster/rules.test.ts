/**
 * Tests the change requests that a node makes automatically. It repeats them while their cause
 * persists, unless an operator cancels them.
 */
import { expect, test } from '@jest/globals'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { createAutoReplaceExemption } from '../../src/cluster/changes/requests/cancel-requests.ts'
import { ChangeRequests } from '../../src/cluster/changes/requests/requests.ts'
import { AutomaticRules } from '../../src/cluster/changes/rules/rules.ts'
import {
  Peers,
  type MemberEntry,
  type GossipMembers,
} from '../../src/cluster/changes/state/peers.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { VoterHighWaterMarks } from '../../src/cluster/changes/stale-disks/high-water-marks.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { EMPTY_PLANNER_INPUTS, computePlan } from '../../src/cluster/plan/plan.ts'
import type { BlockedChange } from '../../src/cluster/plan/planner-result.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord } from '../../src/cluster/record/record-codec.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from './fixture.ts'

const ring = bootstrapRing('n1', 'n2')

/**
 * Creates a gossip entry.
 * @param downSince undefined if the node is up
 */
function createMemberEntry(name: string, downSince?: number): MemberEntry {
  const { tokens, ...who } = createJoiningNode(name)
  const numbers = { generation: 1, tag: 0, hostTag: 0, tokenCount: tokens, tokenDigest: 0 }
  const state = downSince === undefined ? 'alive' : 'down'
  return { identity: { ...who, role: 'storing', ...numbers }, state, since: downSince ?? 0 }
}

const JOINER_TIMEOUT_MS = 600_000

/**
 * Sets up the automatic rules of a node that supports a higher feature level than the ring's.
 * @param others the other members that it knows from gossip
 */
function createRules(name: string, replaces = '', others: readonly MemberEntry[] = []) {
  const hostId = hostIdFor(name)
  const all = [createMemberEntry(name), ...others]
  const member = (id: string) => all.find(({ identity }) => identity.hostId === id)
  const membership: GossipMembers = {
    member,
    state: (id) => member(id)?.state,
    getMetadata: () => [],
    untilForgotten: new MemberLifetime<string>(),
    presentMembers: () =>
      all.filter(({ state }) => state === 'alive').map(({ identity }) => identity),
  }
  const outbox = new RingOutbox()
  const peers = new Peers(membership, new VoterHighWaterMarks(outbox, []))
  const requests = new ChangeRequests(hostId, { outbox, peers }, [])
  const timings = { minDowntime: 0, joiningNodeTimeout: JOINER_TIMEOUT_MS, lockTtl: 0 }
  const settings = { replaces, features: MAX_FEATURE_LEVEL + 1, ...timings }
  const rules = new AutomaticRules(
    hostId,
    { outbox, peers, requests, bootstrap: { offeredExpect: 0 } },
    settings,
  )
  const localAcks = { hostId, clusterId: '', epoch: 0, streamedMoves: [] }
  const runRules = (
    now: number,
    canVote = true,
    current = ring,
    blocked: BlockedChange[] = [],
  ): string[] => {
    requests.tick(current.record, [], now)
    rules.tick({
      current,
      record: current.record,
      localAcks,
      canVote,
      isDiskStale: false,
      blocked,
      hasForeignRing: false,
      now,
    })
    return requests.local.undecided.map(({ change }) => change.kind)
  }
  return { requests, runRules, rules, outbox }
}

test('a node with a stale disk does not request a join, and withdraws a pending one', () => {
  const { runRules } = createRules('n3')
  expect(runRules(0, false)).toEqual([])
  expect(runRules(0)).toEqual(['join'])
  expect(runRules(1000, false)).toEqual([])
})

test('a join that an operator cancelled is not requested again', () => {
  const { requests, runRules } = createRules('n3')
  expect(runRules(0)).toEqual(['join'])
  const [join] = requests.refreshPending(ring.record, 0)
  expect(requests.cancel(join?.id ?? '', ring.record, 0)).toBe(true)
  for (const now of [0, 40_000, 400_000]) expect(runRules(now)).toEqual([])
})

test('a cancelled report of the supported feature level is resubmitted after the next record', () => {
  const { requests, runRules } = createRules('n1')
  expect(runRules(0)).toEqual(['understand'])
  const [report] = requests.refreshPending(ring.record, 0)
  requests.cancel(report?.id ?? '', ring.record, 0)
  expect([runRules(0), runRules(40_000)]).toEqual([[], []])
  const next = applyChanges(ring, [{ kind: 'configure', name: 'autoReplace', value: 'true' }])
  requests.applyRecord(next.record, 50_000)
  expect(runRules(50_000, true, next)).toEqual(['understand'])
})

test('an address to replace is resolved only once gossip has had time to report moved members', () => {
  const { runRules, rules } = createRules('n3', '10.0.0.2', [createMemberEntry('n2', 0)])
  // n1 is not discovered yet, and may be on that host by now.
  expect(runRules(0)).toEqual([])
  let requested: readonly string[] = []
  while (requested.length === 0 && rules.wakeAt < 10_000) requested = runRules(rules.wakeAt)
  expect(requested).toEqual(['replace'])
})

test('an ambiguous replacement name is reported without needing any further input', () => {
  const members = ['n1', 'n2'].map((each) => ({ ...createJoiningNode(each), name: 'twin' }))
  const twins = createFirstRecord(members, 0)
  const { runRules, rules, outbox } = createRules('n3', 'twin')
  for (let now = 0; now < 10_000; now = rules.wakeAt) runRules(now, true, twins)
  const events = outbox.drain().flatMap((task) => (task.kind === 'event' ? [task.event] : []))
  expect(events).toMatchObject([{ reason: '2 ring members are named twin' }])
})

test('autoReplace removes a node on time, even if a node that died earlier is exempt', () => {
  const fiveNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5')
  const replacing = applyChanges(fiveNodeRing, [
    { kind: 'configure', name: 'autoReplace', value: 'true' },
  ])
  const changeRequests = [createAutoReplaceExemption(hostIdFor('n5'), 1)]
  const next = computePlan(replacing, { ...EMPTY_PLANNER_INPUTS, requests: changeRequests })
  const current = assertDefined(
    next.kind === 'next' ? encodeRecord(next.record) : undefined,
    'a record',
  )
  const hour = 3_600_000
  const others = [
    createMemberEntry('n2'),
    createMemberEntry('n3'),
    createMemberEntry('n4', hour),
    createMemberEntry('n5', 0),
  ]
  const { runRules, rules, requests } = createRules('n1', '', others)
  for (let now = hour; now <= 2 * hour; now = rules.wakeAt) runRules(now, true, current)
  const removals = requests.local.undecided
    .map(({ change }) => change)
    .filter(({ kind }) => kind === 'remove')
  expect(removals).toMatchObject([{ hostIds: [hostIdFor('n4')] }])
})

test('the join of a node unknown to gossip is cancelled after a timeout if it blocks another change', () => {
  const current = applyChanges(withKeyspace(ring), [{ kind: 'join', who: createJoiningNode('n3') }])
  const behind = assertDefined(current.record.moves[0], 'a movement').id
  const blocked = [{ id: 'another join', why: '', missing: [], behind }]
  const { runRules, rules } = createRules('n1', '', [createMemberEntry('n2')])
  // The node may be new and not yet known through gossip.
  expect(runRules(JOINER_TIMEOUT_MS, true, current, blocked)).not.toContain('cancel')
  expect(rules.wakeAt).toBe(2 * JOINER_TIMEOUT_MS)
  expect(runRules(rules.wakeAt, true, current, blocked)).toContain('cancel')
})

test('a node with an empty disk replaces its former identity, even after gossip has forgotten that identity', () => {
  const former = { ...createJoiningNode('n3'), hostId: hostIdFor('n9') }
  const current = createFirstRecord([createJoiningNode('n1'), createJoiningNode('n2'), former], 0)
  const { runRules } = createRules('n3', '', [createMemberEntry('n1'), createMemberEntry('n2')])
  expect([runRules(0, true, current), runRules(5000, true, current)]).toEqual([[], ['replace']])
})
