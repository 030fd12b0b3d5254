/** What a node asks for by itself, for as long as there is a reason, and unless an operator cancels it. */
import { expect, test } from '@jest/globals'
import { Requests } from '../../src/cluster/changes/requests.js'
import { Rules } from '../../src/cluster/changes/rules.js'
import { Peers, type Membership } from '../../src/cluster/peers.js'
import { RingOutbox } from '../../src/cluster/ring-outbox.js'
import { VoteMemory } from '../../src/cluster/changes/voter.js'
import { firstRecord } from '../../src/cluster/plan/first.js'
import { after, founders, newcomer } from './fixture.js'

const ring = founders('n1', 'n2')

/** What a node asks for by itself, whose program understands feature level 2. It knows nobody else. */
function asking(called: string, replaces = '') {
  const { tokens, ...who } = newcomer(called)
  const { hostId } = who
  const numbers = { generation: 1, tag: 0, hostTag: 0, tokenCount: tokens, tokenDigest: 0 }
  const identity = { ...who, ...numbers }
  const roll: Membership = {
    member: (id) => (id === hostId ? { identity, state: 'alive', since: 0 } : undefined),
    state: () => 'alive',
    facts: () => [],
    present: () => [identity],
  }
  const outbox = new RingOutbox()
  const peers = new Peers(roll, new VoteMemory(outbox, []))
  const requests = new Requests(hostId, { outbox, peers }, [])
  const times = { silentFor: 0, joinerPatience: 0, lockTtl: 0 }
  const settings = { replaces, expect: 0, features: 2, ...times }
  const rules = new Rules(hostId, { outbox, peers, requests }, settings)
  const own = { hostId, clusterId: '', epoch: 0, copied: [] }
  const kinds = (now: number, votes = true, current = ring): string[] => {
    requests.work(current.record, [], now)
    rules.work({
      current,
      record: current.record,
      own,
      votes,
      isOldCopy: false,
      blocked: [],
      isBeside: false,
      now,
    })
    return requests.mine.map(({ wish }) => wish.kind)
  }
  return { requests, kinds, rules, outbox }
}

test('a node whose disk has forgotten something stays out, and takes back that it wanted in', () => {
  const { kinds } = asking('n3')
  expect(kinds(0, false)).toEqual([])
  expect(kinds(0)).toEqual(['join'])
  expect(kinds(1000, false)).toEqual([])
})

test('a join that an operator cancelled is not asked for again', () => {
  const { requests, kinds } = asking('n3')
  expect(kinds(0)).toEqual(['join'])
  const [join] = requests.pending(ring.record, 0)
  expect(requests.cancel(join?.id ?? '', ring.record, 0)).toBe(true)
  for (const now of [0, 40_000, 400_000]) expect(kinds(now)).toEqual([])
})

test('what a program understands is told again with the next record, though an operator cancelled that', () => {
  const { requests, kinds } = asking('n1')
  expect(kinds(0)).toEqual(['understand'])
  const [told] = requests.pending(ring.record, 0)
  requests.cancel(told?.id ?? '', ring.record, 0)
  expect([kinds(0), kinds(40_000)]).toEqual([[], []])
  const next = after(ring, [{ kind: 'configure', name: 'autoReplace', value: 'true' }])
  requests.settle(next.record, 50_000)
  expect(kinds(50_000, true, next)).toEqual(['understand'])
})

test('a node that may replace either of two members is told so in time, though nobody else says anything', () => {
  const members = ['n1', 'n2'].map((each) => ({ ...newcomer(each), name: 'twin' }))
  const twins = firstRecord(members, 0)
  const { kinds, rules, outbox } = asking('n3', 'twin')
  for (let now = 0; now < 10_000; now = rules.wakeAt) kinds(now, true, twins)
  const events = outbox.drain().flatMap((task) => (task.kind === 'event' ? [task.event] : []))
  expect(events).toMatchObject([{ reason: '2 members of the ring are called twin' }])
})
