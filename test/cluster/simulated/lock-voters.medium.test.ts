/**
 * Tests locks on complete simulated nodes while the set of lock voters in the ring record changes.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { recoverRing } from '../../../src/cluster/changes/recovery/recovery.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { encodeLockMessage } from '../../../src/locks/lock-message.ts'
import { getClusterId, type RingRecord } from '../../../src/cluster/record/record.ts'
import { toBallotTime, toClockBallot } from '../../../src/locks/clock-ballot.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import {
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

let lastRequestId = 0

/** @returns the ID of the lock request */
function requestLock(world: World, host: VirtualHost, name: string): number {
  const requestId = ++lastRequestId
  world.sendCommand(host, {
    kind: 'lock.acquire',
    claims: [{ claim: requestId, name, note: host.name }],
  })
  return requestId
}

function releaseLock(world: World, host: VirtualHost, requestId: number): void {
  world.sendCommand(host, { kind: 'lock.release', claims: [requestId] })
}

function findFencingToken(world: World, requestId: number): number | undefined {
  return findEvents(world, 'lock.granted').find(({ event }) => event.claim === requestId)?.event
    .token
}

/** Runs the simulation until the request is granted, and returns its fencing token. */
function waitForGrant(world: World, requestId: number, timeoutMs: number): number {
  world.until(() => findFencingToken(world, requestId) !== undefined, timeoutMs)
  return assertDefined(findFencingToken(world, requestId), `a grant within ${timeoutMs} ms`)
}

test('locks stay safe and available while the lock voters are reconfigured', () => {
  const { world, hosts } = bootstrapCluster(1, { seed: 3 })
  const first = nth(hosts, 0)
  const longHeldRequest = requestLock(world, first, 'kept')
  let lastToken = waitForGrant(world, requestLock(world, first, 'passed on'), 5000)
  const all = [first]
  let heldRequest = lastRequestId
  for (const name of ['n2', 'n3', 'n4', 'n5']) {
    all.push(startJoiningHost(world, name))
    for (let i = 0; i < 10; i++) {
      const requester = nth(all, i % (all.length - 1))
      const next = requestLock(world, requester, 'passed on')
      for (const host of all) releaseLock(world, host, heldRequest)
      const token = waitForGrant(world, next, 20_000)
      expect(token).toBeGreaterThan(lastToken)
      lastToken = token
      heldRequest = next
    }
    waitForRingRecord(world, all, ({ members }) => members.length === all.length, 60_000)
  }
  waitForRingRecord(
    world,
    all,
    ({ locks }) => locks?.voters.length === 5 && locks.before.length === 0,
    60_000,
  )
  submitChange(world, nth(all, 1), { kind: 'leave', hostId: nth(all, 4).hostId, force: false })
  const isVoterRemoved = ({ locks }: RingRecord): boolean =>
    locks?.voters.includes(nth(all, 4).hostId) === false && locks.before.length === 0
  waitForRingRecord(world, all.slice(0, 4), isVoterRemoved, 60_000)
  expect(findEvents(world, 'lock.lost')).toEqual([])
  const waitingRequest = requestLock(world, nth(all, 1), 'kept')
  world.run(30_000)
  expect(findFencingToken(world, waitingRequest)).toBeUndefined()
  releaseLock(world, first, longHeldRequest)
  waitForGrant(world, waitingRequest, 5000)
})

test('after a manual recovery, locks are granted only once old leases expire, with higher fencing tokens', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 4 })
  const survivors = hosts.slice(0, 2)
  const heldRequest = requestLock(world, nth(hosts, 0), 'report')
  const before = waitForGrant(world, heldRequest, 5000)
  const record = assertDefined(nth(hosts, 0).node?.record, 'a record')
  for (const host of hosts) world.crash(host)
  const ids = survivors.map(({ hostId }) => hostId)
  const recovery = recoverRing(record, ids)
  if (recovery.kind === 'refused') throw new Error(recovery.why)
  for (const host of survivors) {
    host.disk.set(ringKeys.record, recovery.encoded.bytes)
    world.start(host, world.seedsOf(host))
  }
  const next = requestLock(world, nth(hosts, 1), 'report')
  // The longest possible earlier lease must expire first.
  world.run(55_000)
  expect(findFencingToken(world, next)).toBeUndefined()
  // The lost voters may have granted any token that the clock allowed.
  const floor = toClockBallot(toBallotTime(before) + 55_000)
  expect(waitForGrant(world, next, 60_000)).toBeGreaterThan(floor)
})

test.each([
  { count: 2, how: 'founded' },
  { count: 3, how: 'founded' },
  { count: 3, how: 'grown' },
])(
  'in a ring of $count ($how), a lock voter restored from a backup resumes voting',
  ({ count, how }) => {
    const { world, hosts: founders } = bootstrapCluster(how === 'grown' ? 1 : count, { seed: 5 })
    const hosts = [...founders]
    while (hosts.length < count) hosts.push(startJoiningHost(world, `n${hosts.length + 1}`))
    const isReconfigured = ({ locks }: RingRecord): boolean =>
      locks?.voters.length === (count === 2 ? 1 : 3) && locks.before.length === 0
    waitForRingRecord(world, hosts, isReconfigured, 60_000)
    const voter = assertDefined(
      hosts.find(({ node }) => node?.lockVoterStatus?.votes),
      'a voter of the locks',
    )
    const other = assertDefined(
      hosts.find((host) => host !== voter),
      'another node',
    )
    const acquireAndRelease = (timeoutMs: number): number => {
      const token = waitForGrant(world, requestLock(world, other, 'passed on'), timeoutMs)
      releaseLock(world, other, lastRequestId)
      world.run(1500)
      return token
    }
    const backup = new Map(voter.disk)
    for (let i = 0; i < 5; i++) acquireAndRelease(5000)
    const before = acquireAndRelease(5000)
    world.crash(voter)
    voter.disk = backup
    world.run(3000)
    world.start(voter, world.seedsOf(voter))
    // If this node was the only voter, lock state is reset after all earlier leases have expired.
    expect(acquireAndRelease(count === 2 ? 90_000 : 15_000)).toBeGreaterThan(before)
    waitForRingRecord(world, hosts, isReconfigured, 10_000)
    const countVoters = (): number =>
      hosts.filter(({ node }) => node?.lockVoterStatus?.votes).length
    expect(world.until(() => countVoters() === (count === 2 ? 1 : 3), 10_000)).toBeDefined()
    const hasStaleDisk = hosts.some(({ node }) => node?.lockVoterStatus?.muted === true)
    const {
      voters,
      before: previousVoters,
      resets,
    } = assertDefined(voter.node?.record?.record.locks, 'the voters')
    expect([hasStaleDisk, voters.length, previousVoters, resets]).toEqual([
      false,
      count === 2 ? 1 : 3,
      [],
      count === 2 ? 1 : 0,
    ])
  },
)

test("a replacement at a lock voter's address is not mistaken for that voter with a stale disk", () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 5 })
  const dead = nth(hosts, 0)
  const requester = nth(hosts, 1)
  const acquireAndRelease = (): void => {
    const before = lastRequestId
    waitForGrant(world, requestLock(world, requester, 'passed on'), 5000)
    releaseLock(world, requester, before + 1)
  }
  for (let i = 0; i < 20; i++) acquireAndRelease()
  world.crash(dead)
  const replacement = world.add('heir')
  const { address } = dead
  world.move(dead, replacement.address)
  world.move(replacement, address)
  replacement.replaces = dead.hostId
  world.start(replacement, [requester.address])
  const isReconfigured = (): boolean => {
    const locks = replacement.node?.record?.record.locks
    return locks?.voters.includes(replacement.hostId) === true && locks.before.length === 0
  }
  for (const until = world.now + 60_000; world.now < until && !isReconfigured(); world.run(200))
    acquireAndRelease()
  expect(isReconfigured()).toBe(true)
  world.run(5000)
  expect(replacement.node?.lockVoterStatus).toEqual({ votes: true, muted: false })
  // Agents of older releases keep sending requests for the former voter to this address, with its
  // last known write count.
  const { record, digest } = assertDefined(replacement.node?.record, 'a record')
  const cluster = parseInt(getClusterId(record, digest).slice(0, 12), 16)
  const head = {
    sender: requester.hostId,
    cluster,
    configurationEpoch: record.locks?.since ?? 0,
    writeCount: 1e6,
  }
  const request = assertDefined(
    encodeLockMessage({ head, body: { kind: 'fetchRegisters', after: '' } }),
    'a message',
  )
  world.drive(replacement, (node, now) => node.receive(requester.address, request, 'stream', now))
  expect(replacement.node?.lockVoterStatus).toEqual({ votes: true, muted: false })
  world.crash(replacement)
  world.start(replacement, [requester.address])
  world.drive(replacement, (node, now) => node.receive(requester.address, request, 'stream', now))
  expect(replacement.node?.lockVoterStatus).toMatchObject({ muted: true })
})

test.each([1, 2, 3, 4, 5, 6])(
  'a lock is granted without waiting for a retry timer while the voters change (seed %i)',
  (seed) => {
    const { world, hosts } = bootstrapCluster(2, { seed })
    const requester = nth(hosts, seed % 2)
    waitForGrant(world, requestLock(world, requester, 'before'), 5000)
    startJoiningHost(world, 'n3')
    const isChanging = () => requester.node?.record?.record.locks?.voters.length === 3
    expect(world.until(isChanging, 60_000, 1)).toBeDefined()
    expect(waitForGrant(world, requestLock(world, requester, 'during'), 100)).toBeGreaterThan(0)
  },
)
