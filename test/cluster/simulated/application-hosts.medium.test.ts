/** Application hosts come and go unattended, and do the members no harm. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { at } from '../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { findStopObjections } from '../../../src/reports/stop-safety.ts'
import { findEvents, getGossipView } from '../../gossip/simulated/cluster-helpers.ts'
import { checkChurn } from './application-host-churn.ts'
import { checkDetection, HOST_FAULTS, MINUTE_MS, startRingWithHosts } from './application-hosts.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import {
  getRingEpoch,
  getRingRecord,
  getRingView,
  healPartition,
  listRingMembers,
  partitionHosts,
  startJoiningHost,
  waitForRingRecord,
} from './ring-helpers.ts'

test('hosts that are replaced all the time leave no trace', async () => {
  await expect(checkChurn(1, 20, 8)).resolves.toBeUndefined()
})

test.each(HOST_FAULTS)('a dead member is noticed within 10 s while all hosts %s', (fault) => {
  expect(checkDetection(1, 30, fault)).toBeLessThan(10_000)
})

test.each([3, 8])(
  'each of %i members is monitored by other members, as every view shows',
  (size) => {
    const { world, members } = startRingWithHosts(2, 20, { size })
    const { members: seen } = getGossipView(world, at(members, 0))
    for (const { hostId } of members) {
      const observers = members.filter((each) =>
        getGossipView(world, each).members.some((it) => it.hostId === hostId && it.phi !== null),
      )
      expect(observers.length).toBeGreaterThan(0)
      const listed = seen.find((each) => each.hostId === hostId)?.observers ?? []
      expect(members.filter((each) => listed.includes(each.hostId))).toEqual(observers)
    }
  },
)

test.each([2, -2, 2 * 365 * 24])(
  'hosts whose clocks are off by %i hours follow a single member',
  (hours) => {
    const { world, members, launch, isSeenAs } = startRingWithHosts(3, 0, { size: 1 })
    const offset = (at(members, 0).node?.time(world.now) ?? 0) - world.now
    const hosts = Array.from({ length: 10 }, () => launch(hours * 60 * MINUTE_MS))
    world.run(20 * MINUTE_MS)
    for (const host of [...members, ...hosts]) {
      expect((host.node?.time(world.now) ?? 0) - world.now).toBeCloseTo(offset, -3)
      expect(isSeenAs('alive', host)).toBe(true)
    }
  },
)

test.each([1, 12])(
  'a host that was cut off for %i minutes returns with its metadata',
  (minutes) => {
    const { world, members, webHosts, isSeenAs } = startRingWithHosts(4, 10)
    const host = at(webHosts, 0)
    const { hostId } = host
    world.sendCommand(host, { kind: 'publish', key: 'role', value: encodeUtf8('web') })
    partitionHosts(world, [host])
    world.run(minutes * MINUTE_MS)
    expect(isSeenAs(minutes > 6 ? 'unknown' : 'down', host)).toBe(true)
    expect(diagnoseAt(world, at(members, 0))).toEqual([])
    healPartition(world)
    const isBack = () =>
      [...members, ...webHosts].every(({ node }) => node?.getMetadata('role').has(hostId)) &&
      [...members, ...webHosts].every((each) => isSeenAs('alive', each, [host, ...members]))
    expect(world.until(isBack, MINUTE_MS)).toBeLessThan(10_000)
    expect(diagnoseAt(world, host)).toEqual([])
  },
)

test('hosts that fill the table lock out other hosts, but no member', () => {
  const { world, members, launch, isSeenAs } = startRingWithHosts(5, 5, {
    settings: { maxMembers: 8 },
  })
  const surplus = launch()
  world.run(5000)
  expect(isSeenAs('unknown', surplus)).toBe(true)
  const joiner = startJoiningHost(world, 'n4')
  waitForRingRecord(world, [...members, joiner], (record) => record.members.length === 4)
  expect(isSeenAs('alive', joiner)).toBe(true)
})

test("a host at a dead member's address does not replace it", () => {
  const { world, members } = startRingWithHosts(6, 0)
  const first = at(members, 0)
  const dead = at(members, 2)
  const epoch = getRingEpoch(first)
  world.crash(dead)
  const host = world.add('web')
  host.address = dead.address
  world.network.attach(host)
  world.start(host, [first.address])
  world.run(5 * MINUTE_MS)
  expect([first, host].map(getRingEpoch)).toEqual([epoch, epoch])
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2', 'n3'])
  expect(first.node?.ringView().pendingRequests).toEqual([])
})

test('a member that restarts does not wait for hosts that have vanished', () => {
  const { world, members, webHosts } = startRingWithHosts(7, 5)
  const member = at(members, 0)
  world.crash(member)
  injectFault(world, { kind: 'outage', nodes: webHosts.map(({ name }) => name) })
  world.run(MINUTE_MS)
  const restartedAt = world.now
  world.start(member, world.seedsOf(member))
  world.run(2 * MINUTE_MS)
  expect(findEvents(world, 'member.down', restartedAt)).toEqual([])
  expect(diagnoseAt(world, member)).toEqual([])
})

test("a failing host is not given as a reason against a member's stop", () => {
  const { world, members, webHosts, isSeenAs } = startRingWithHosts(9, 2, { size: 2 })
  const member = at(members, 0)
  const listObjections = () => findStopObjections(getGossipView(world, member), getRingView(member))
  const before = listObjections()
  injectFault(world, { kind: 'outage', nodes: ['web1'] })
  expect(world.until(() => isSeenAs('suspect', at(webHosts, 0), [member]), 10_000)).toBeDefined()
  expect(before).not.toEqual([])
  expect(listObjections()).toEqual(before)
})
