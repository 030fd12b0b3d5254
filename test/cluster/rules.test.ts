/**
 * Tests the change requests that a node makes automatically. It repeats them while their cause
 * persists, unless an operator cancels them.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { createAutoReplaceExemption, ChangeRequests } from '../../src/cluster/changes/requests.js'
import { AutomaticRules } from '../../src/cluster/changes/rules.js'
import { Peers, type MemberEntry, type Membership } from '../../src/cluster/peers.js'
import { RingOutbox } from '../../src/cluster/ring-outbox.js'
import { VoterHighWaterMarks } from '../../src/cluster/changes/ring-acceptor.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import {
  EMPTY_PLANNER_INPUTS,
  computePlan,
  type BlockedChange,
} from '../../src/cluster/plan/plan.js'
import { encodeRecord } from '../../src/cluster/record/record-codec.js'
import { after, founders, idOf, newcomer, withKeyspace } from './fixture.js'

const ring = founders('n1', 'n2')

/**
 * Creates a gossip entry.
 * @param downSince undefined if the node is up
 */
function entryOf(called: string, downSince?: number): MemberEntry {
  const { tokens, ...who } = newcomer(called)
  const numbers = { generation: 1, tag: 0, hostTag: 0, tokenCount: tokens, tokenDigest: 0 }
  const state = downSince === undefined ? 'alive' : 'down'
  return { identity: { ...who, ...numbers }, state, since: downSince ?? 0 }
}

const PATIENCE = 600_000

/**
 * Sets up the automatic rules of a node that supports feature level 2.
 * @param others the other members that it knows from gossip
 */
function asking(called: string, replaces = '', others: readonly MemberEntry[] = []) {
  const hostId = idOf(called)
  const all = [entryOf(called), ...others]
  const member = (id: string) => all.find(({ identity }) => identity.hostId === id)
  const roll: Membership = {
    member,
    state: (id) => member(id)?.state,
    getMetadata: () => [],
    presentMembers: () =>
      all.filter(({ state }) => state === 'alive').map(({ identity }) => identity),
  }
  const outbox = new RingOutbox()
  const peers = new Peers(roll, new VoterHighWaterMarks(outbox, []))
  const requests = new ChangeRequests(hostId, { outbox, peers }, [])
  const times = { silentFor: 0, joinerPatience: PATIENCE, lockTtl: 0 }
  const settings = { replaces, expect: 0, features: 2, ...times }
  const rules = new AutomaticRules(hostId, { outbox, peers, requests }, settings)
  const own = { hostId, clusterId: '', epoch: 0, copied: [] }
  const kinds = (
    now: number,
    votes = true,
    current = ring,
    blocked: BlockedChange[] = [],
  ): string[] => {
    requests.tick(current.record, [], now)
    rules.tick({
      current,
      record: current.record,
      localAcks: own,
      canVote: votes,
      isDiskStale: false,
      blocked,
      hasForeignRing: false,
      now,
    })
    return requests.localPending.map(({ wish }) => wish.kind)
  }
  return { requests, kinds, rules, outbox }
}

test('a node with a stale disk does not request a join, and withdraws a pending one', () => {
  const { kinds } = asking('n3')
  expect(kinds(0, false)).toEqual([])
  expect(kinds(0)).toEqual(['join'])
  expect(kinds(1000, false)).toEqual([])
})

test('a join that an operator cancelled is not requested again', () => {
  const { requests, kinds } = asking('n3')
  expect(kinds(0)).toEqual(['join'])
  const [join] = requests.refreshPending(ring.record, 0)
  expect(requests.cancel(join?.id ?? '', ring.record, 0)).toBe(true)
  for (const now of [0, 40_000, 400_000]) expect(kinds(now)).toEqual([])
})

test('a cancelled report of the supported feature level is resubmitted after the next record', () => {
  const { requests, kinds } = asking('n1')
  expect(kinds(0)).toEqual(['understand'])
  const [told] = requests.refreshPending(ring.record, 0)
  requests.cancel(told?.id ?? '', ring.record, 0)
  expect([kinds(0), kinds(40_000)]).toEqual([[], []])
  const next = after(ring, [{ kind: 'configure', name: 'autoReplace', value: 'true' }])
  requests.applyRecord(next.record, 50_000)
  expect(kinds(50_000, true, next)).toEqual(['understand'])
})

test('an ambiguous replacement name is reported without needing any further input', () => {
  const members = ['n1', 'n2'].map((each) => ({ ...newcomer(each), name: 'twin' }))
  const twins = createFirstRecord(members, 0)
  const { kinds, rules, outbox } = asking('n3', 'twin')
  for (let now = 0; now < 10_000; now = rules.wakeAt) kinds(now, true, twins)
  const events = outbox.drain().flatMap((task) => (task.kind === 'event' ? [task.event] : []))
  expect(events).toMatchObject([{ reason: '2 ring members are named twin' }])
})

test('autoReplace removes a node on time, even if a node that died earlier is exempt', () => {
  const five = founders('n1', 'n2', 'n3', 'n4', 'n5')
  const replacing = after(five, [{ kind: 'configure', name: 'autoReplace', value: 'true' }])
  const intents = [createAutoReplaceExemption(replacing.record, idOf('n5'), 1)]
  const next = computePlan(replacing, { ...EMPTY_PLANNER_INPUTS, intents })
  const current = assertDefined(
    next.kind === 'next' ? encodeRecord(next.record) : undefined,
    'a record',
  )
  const hour = 3_600_000
  const others = [entryOf('n2'), entryOf('n3'), entryOf('n4', hour), entryOf('n5', 0)]
  const { kinds, rules, requests } = asking('n1', '', others)
  for (let now = hour; now <= 2 * hour; now = rules.wakeAt) kinds(now, true, current)
  const removals = requests.localPending
    .map(({ wish }) => wish)
    .filter(({ kind }) => kind === 'remove')
  expect(removals).toMatchObject([{ hostIds: [idOf('n4')] }])
})

test('the join of a node unknown to gossip is cancelled after a timeout if it blocks another change', () => {
  const current = after(withKeyspace(ring), [{ kind: 'join', who: newcomer('n3') }])
  const behind = assertDefined(current.record.moves[0], 'a movement').id
  const blocked = [{ id: 'another join', why: '', missing: [], behind }]
  const { kinds, rules } = asking('n1', '', [entryOf('n2')])
  // The node may be new and not yet known through gossip.
  expect(kinds(PATIENCE, true, current, blocked)).not.toContain('cancel')
  expect(rules.wakeAt).toBe(2 * PATIENCE)
  expect(kinds(rules.wakeAt, true, current, blocked)).toContain('cancel')
})

test('a node with an empty disk replaces its former identity, even after gossip has forgotten that identity', () => {
  const former = { ...newcomer('n3'), hostId: idOf('n9') }
  const current = createFirstRecord([newcomer('n1'), newcomer('n2'), former], 0)
  const { kinds } = asking('n3', '', [entryOf('n1'), entryOf('n2')])
  expect([kinds(0, true, current), kinds(5000, true, current)]).toEqual([[], ['replace']])
})
