/** Tests that phi tolerates a member for longer while it is irregular, and only that member. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { createGossipTable } from '../../../src/agent/api/responses/gossip-table.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  findEvents,
  findMemberView,
  formCluster,
  getGossipView,
  listHostNames,
  listMarkedDown,
  nth,
} from './cluster-helpers.ts'

const PAUSE_MS = 4500
/** Longer than `phiWindow` heartbeat periods. */
const RECOVERY_MS = 200_000

/** Pauses a host, and returns whether any node marked it down. */
function isMarkedDownInPause(world: World, host: VirtualHost): boolean {
  const since = world.now
  world.stall(host, PAUSE_MS)
  world.run(15_000)
  return listMarkedDown(world, since).includes(host.name)
}

/** Forms eight nodes, one of which then pauses five times. */
function createWithIrregularMember() {
  const { world, hosts } = formCluster(8, { seed: 1 })
  const irregular = nth(hosts, 7)
  const markedDown = Array.from({ length: 5 }, () => isMarkedDownInPause(world, irregular))
  return { world, hosts, irregular, markedDown }
}

test('a member with recurring pauses is tolerated, until it has been regular for a while (seed 1)', () => {
  const { world, hosts, irregular, markedDown } = createWithIrregularMember()
  expect([markedDown.at(0), markedDown.at(-1)]).toEqual([true, false])
  expect(isMarkedDownInPause(world, nth(hosts, 3))).toBe(true)
  world.run(RECOVERY_MS)
  expect(isMarkedDownInPause(world, irregular)).toBe(true)
})

test('every node learns that a member is irregular, also those that do not monitor it (seed 1)', () => {
  const { world, hosts, irregular } = createWithIrregularMember()
  const views = hosts.slice(0, 7).map((host) => findMemberView(world, host, irregular.hostId))
  expect(views.some((view) => view?.phi === null)).toBe(true)
  for (const view of views) expect(view?.extraTolerance).toBeGreaterThan(PAUSE_MS / 2)
})

test.each([1, 2, 3])('a partition gives no member extra tolerance (seed %i)', (seed) => {
  const { world, hosts } = formCluster(12, { seed })
  const names = listHostNames(hosts)
  injectFault(world, {
    kind: 'partition',
    sides: [names.slice(0, 6), names.slice(6)],
    span: 18_000,
  })
  world.run(45_000)
  expect(listMarkedDown(world)).toEqual(names)
  const views = hosts.flatMap((host) => getGossipView(world, host).members)
  expect(Math.max(...views.map(({ extraTolerance = 0 }) => extraTolerance))).toBeLessThan(100)
})

test('the view, the node and the evidence show one phi, below the threshold until it decides (seed 1)', () => {
  const { world, hosts } = formCluster(4, { seed: 1 })
  const observer = nth(hosts, 0)
  const { hostId, name } = nth(hosts, 3)
  const node = assertDefined(observer.node, 'the running node')
  injectFault(world, { kind: 'outage', nodes: [name] })
  const readView = () => assertDefined(findMemberView(world, observer, hostId), 'the member')
  let highest = 0
  for (let view = readView(); view.liveness !== 'down'; view = readView()) {
    expect(node.phi(hostId, world.now)).toBe(view.phi)
    if (view.liveness === 'up') expect(view.phi).toBe(0)
    highest = Math.max(highest, view.phi ?? 0)
    world.run(20)
  }
  expect(highest).toBeCloseTo(8, 0)
  const logged = node.evidence(hostId).flatMap(({ phi }) => phi ?? [])
  expect(logged).toEqual([0, expect.any(Number), expect.any(Number)])
  expect(Math.max(...logged)).toBeLessThan(highest)
})

test('the gossip table shows the rising phi of a suspect, and then that phi decided (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1, settings: { phiThreshold: 12 } })
  const observer = nth(hosts, 0)
  const victim = nth(hosts, 1)
  const readEntry = () => {
    const node = assertDefined(observer.node, 'the running node')
    const table = createGossipTable(getGossipView(world, observer), node.ringView(), (id) =>
      node.evidence(id),
    )
    return table.members.find(({ hostId }) => hostId === victim.hostId)
  }
  injectFault(world, { kind: 'outage', nodes: [victim.name] })
  world.until(() => findEvents(world, 'member.suspect').length > 0, 10_000, 1)
  world.run(1400)
  expect(readEntry()).toMatchObject({ liveness: 'suspect', phi: expect.closeTo(8, 1) })
  world.run(710)
  expect(readEntry()).toMatchObject({
    liveness: 'down',
    downReason: expect.stringMatching(/12\.0.*2\.1 s/),
  })
})
