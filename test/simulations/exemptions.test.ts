/** Tests that the exemptions of the ring and lock checkers excuse no more than they must. */
import { expect, test } from '@jest/globals'
import { createLossPredicate, locateRow } from '../../simulations/swarm/ring/checkers/data-loss.ts'
import { ClientHistory } from '../../simulations/swarm/ring/checkers/history.ts'
import { needsLostNode } from '../../simulations/swarm/ring/checkers/moved-ranges.ts'
import { OutageLog } from '../../simulations/swarm/ring/checkers/outage-log.ts'
import { RequestedChangeCheck } from '../../simulations/swarm/ring/checkers/requested-changes.ts'
import { KEYSPACE } from '../../simulations/swarm/ring/keyspace.ts'
import { LockChecks } from '../../simulations/swarm/locks/checkers/lock-checks.ts'
import { injectFault, type Fault } from '../../simulations/engine/fault.ts'
import { World } from '../../simulations/engine/world.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { compareBytes } from '../../src/base/wire/byte-order.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { createChangeRequest, NO_AUTHOR } from '../../src/cluster/change-request.ts'
import { encodeRowEntry } from '../../src/features/kv/core/row.ts'
import {
  applyChanges,
  bootstrapRing,
  createJoiningNode,
  hostIdFor,
  withKeyspace,
} from '../cluster/fixture.ts'

const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const { record } = ring

function encodeVersion(millis: number): Uint8Array {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n1') }
  return encodeRowEntry({
    keyspace: KEYSPACE,
    key: encodeUtf8('cart'),
    value: encodeUtf8('milk'),
    stamp,
  }).value
}

test('an accepted data loss excuses only the writes that no surviving replica holds', () => {
  const held = encodeVersion(1000)
  const lost = encodeVersion(2000)
  const history = new ClientHistory(KEYSPACE, ['dc1'])
  for (const version of [held, lost])
    history.recordAck('cart', 'QUORUM', { dc: 'dc1', record }, version)
  const replicas = assertDefined(locateRow(record, 'cart'), 'a row').plan.reads.members
  const survivor = at(replicas, 0).id
  const abandoned = new Set(replicas.slice(1).map(({ id }) => id))
  history.acceptDataLoss(
    createLossPredicate(record, abandoned, {
      hasSeenVersion: (id, _, version) => compareBytes(id === survivor ? held : lost, version) >= 0,
    }),
  )
  expect(history.getQuorumVersion('cart')).toEqual(held)
  expect(history.checkAfterRepair('cart', held)).toBeUndefined()
  expect(history.checkAfterRepair('cart', null)).toBeDefined()
})

test('a read during a loss must reflect the versions that survive it', () => {
  const held = encodeVersion(1000)
  const lost = encodeVersion(2000)
  const history = new ClientHistory(KEYSPACE, ['dc1'])
  const coordinator = { dc: 'dc1', record }
  for (const version of [held, lost]) history.recordAck('cart', 'ALL', coordinator, version)
  const atOne = history.getLowerBound('cart', 'ONE', coordinator)
  const atQuorum = history.getLowerBound('cart', 'QUORUM', coordinator)
  history.acceptDataLoss((_, version) => version === lost)
  for (const bound of [atOne, atQuorum]) {
    expect(history.checkRead('cart', bound, held)).toBeUndefined()
    expect(history.checkRead('cart', bound, null)).toBeDefined()
    expect(history.checkNotShadowed('cart', bound, encodeVersion(500))).toBeDefined()
  }
  history.recordReplicaLoss()
  expect(history.checkRead('cart', atOne, null)).toBeUndefined()
  expect(history.checkRead('cart', atQuorum, null)).toBeDefined()
})

test('an accepted data loss excuses nothing in a range that lost no replica', () => {
  const isLost = createLossPredicate(record, new Set([hostIdFor('n9')]), {
    hasSeenVersion: () => false,
  })
  expect(isLost('cart', encodeVersion(1000))).toBe(false)
})

test.each([
  [[], false],
  [['n1'], false],
  [['n1', 'n2'], true],
  [['n4'], true],
])('the join of n4 to three replicas is impossible without %j: %s', (names, isImpossible) => {
  const joining = applyChanges(ring, [{ kind: 'join', who: createJoiningNode('n4') }]).record
  const gone = names.map(hostIdFor)
  expect(needsLostNode(joining, at(joining.moves, 0), (id) => gone.includes(id))).toBe(isImpossible)
})

test('a change that a node may request by itself does not excuse another one in the same record', () => {
  const check = new RequestedChangeCheck()
  const requests = [
    createChangeRequest(NO_AUTHOR, 0, 0, { kind: 'replaceVoters', hostIds: [hostIdFor('n1')] }),
    createChangeRequest(NO_AUTHOR, 0, 0, { kind: 'drop', name: KEYSPACE }),
  ]
  const settled = requests.map(({ id }) => ({ ...at(record.settled, 0), id }))
  const context = { parent: record, hosts: [], unchangedFor: 0, getDowntime: () => 0 }
  const countViolations = (): number => check.findViolations({ ...record, settled }, context).length
  expect(countViolations()).toBe(2)
  check.recordRequests(requests)
  expect(countViolations()).toBe(1)
  check.recordOperatorRequest(at(requests, 1).id)
  expect(countViolations()).toBe(0)
})

test.each<Fault>([
  { kind: 'partition', sides: [['n3']], span: 10_000 },
  { kind: 'cpu contention', nodes: ['n3'], cores: 0.001, span: 10_000 },
])('a $kind counts as the downtime of its victim alone, until soon after its end', (fault) => {
  const world = new World({ seed: 1 })
  const hosts = ['n1', 'n2', 'n3'].map((name) => world.add(name))
  for (const host of hosts) world.start(host, world.seedsOf(host))
  const voters = hosts.map(({ hostId }) => hostId)
  const log = new OutageLog()
  const measureAfter = (time: number): number[] => {
    world.run(time)
    log.sample(world, voters)
    return voters.map((hostId) => log.getDowntime(hostId, world.now))
  }
  injectFault(world, fault)
  expect(measureAfter(0)).toEqual([0, 0, 0])
  expect(measureAfter(9000)).toEqual([0, 0, 9000])
  expect(measureAfter(2000)).toEqual([0, 0, 11_000])
  expect(measureAfter(31_000)).toEqual([0, 0, 0])
})

test('clock drift excuses two holders of a lock, but not a falling fencing token', () => {
  const checks = new LockChecks(
    () => 0,
    { hasAccurateClocks: false, hasNoStaleDisks: true },
    () => true,
  )
  for (const token of [2, 1])
    checks.recordGrant({ host: `n${token}`, claim: token, name: 'till', token, isCommand: false })
  expect(checks.violations.map(({ check }) => check)).toEqual(['tokens'])
})
