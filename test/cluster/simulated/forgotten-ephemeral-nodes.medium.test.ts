/**
 * A dead ephemeral node that no ring lists is forgotten, so the member table returns to its level. One
 * that was only cut off comes to no harm by that.
 */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { World } from '../../../simulations/engine/world.ts'
import { Node } from '../../../src/node/node.ts'
import {
  findEvents,
  getGossipView,
  getObservedState,
  hasGossipConverged,
  listHostNames,
  nth,
} from '../../gossip/simulated/cluster-helpers.ts'

const MIN_TOMBSTONE_AGE_MS = 20_000
/** Covers the detection, the wait before a node is forgotten, and the life of its tombstone. */
const QUIET_MS = 3 * MIN_TOMBSTONE_AGE_MS

const isNotNamedDisk = (name: string): boolean => name !== 'disk'

/** Starts three nodes, which are the seeds of all. */
function startCluster(seed: number, initialSize: number, isEphemeral = isNotNamedDisk) {
  const world = new World({
    seed,
    expect: initialSize,
    settings: { minTombstoneAge: MIN_TOMBSTONE_AGE_MS },
    make: (options, now, { name }) => new Node({ ...options, ephemeral: isEphemeral(name) }, now),
  })
  const hosts = ['a', 'b', 'c'].map((name) => world.add(name))
  const seeds = hosts.map(({ address }) => address)
  for (const host of hosts) world.start(host, seeds)
  world.run(5000)
  const deploy = (name: string): VirtualHost => {
    const host = world.add(name)
    world.start(host, seeds)
    return host
  }
  return { world, hosts, deploy }
}

/** Bans are kept for ever, and do not count against the member limit. */
function listUnbanned(world: World, observer: VirtualHost): string[] {
  const { members } = getGossipView(world, observer)
  return members.flatMap(({ name, gone }) => (gone === 'removed' ? [] : name)).sort()
}

test.each([
  ['without a ring', 0],
  ['with a ring', 3],
])('%s, ephemeral nodes that crash at any time of their start leave no entry', (_, initialSize) => {
  const { world, hosts, deploy } = startCluster(1, initialSize)
  for (const uptimeMs of [8, 10, 15, 30, 60, 120, 250, 500, 1000]) {
    const crashing = deploy(`crashes-after-${uptimeMs}`)
    world.run(uptimeMs)
    world.crash(crashing)
    world.run(2000)
  }
  world.run(QUIET_MS)
  for (const host of hosts) expect(listUnbanned(world, host)).toEqual(listHostNames(hosts))
  expect(findEvents(world, 'self.reborn')).toEqual([])
})

test('a dead node with a disk is not forgotten', () => {
  const { world, hosts, deploy } = startCluster(2, 0)
  const disk = deploy('disk')
  world.run(2000)
  world.crash(disk)
  world.run(QUIET_MS)
  expect(getObservedState(world, nth(hosts, 0), disk)).toBe('down')
})

test('members that cannot forget a node themselves learn that it is forgotten', () => {
  const { world, hosts, deploy } = startCluster(3, 0)
  const library = world.add('library', { gossipOnly: true })
  world.start(library, [nth(hosts, 0).address])
  const disk = deploy('disk')
  const crashing = deploy('crashing')
  world.run(2000)
  // A stored member has no metadata, so it is not known to be ephemeral after the restart.
  for (const host of [disk, crashing]) world.crash(host)
  world.run(MIN_TOMBSTONE_AGE_MS / 2)
  world.start(disk, [nth(hosts, 0).address])
  world.run(QUIET_MS)
  const names = listHostNames(world.live).toSorted()
  for (const host of world.live) expect(listUnbanned(world, host)).toEqual(names)
})

/** In tombstone ages: around the moments at which the other side is forgotten, retired and dropped. */
const CUT_LENGTHS = [1.1, 1.2, 1.3, 1.4, 1.8, 2.3, 3]
const CUT_OFF_SIDES = [['disk'], ['d'], ['disk', 'd']]

test.each(
  CUT_LENGTHS.flatMap((length) => CUT_OFF_SIDES.map((side) => ({ side, length }))).map(
    (cut, seed) => ({ ...cut, seed }),
  ),
)(
  'after $side is cut off for $length tombstone ages, all reunite, and nobody has left for its own side',
  ({ side, length, seed }) => {
    const { world, deploy } = startCluster(seed, 0)
    for (const name of ['d', 'disk']) deploy(name)
    world.run(2000)
    const span = length * MIN_TOMBSTONE_AGE_MS
    injectFault(world, { kind: 'partition', sides: [side], span })
    world.run(span + MIN_TOMBSTONE_AGE_MS)
    const withinSide = findEvents(world, 'member.left').filter(
      ({ by, event }) => side.includes(by) === side.includes(event.member.name),
    )
    expect(withinSide).toEqual([])
    expect(findEvents(world, 'self.reborn')).toEqual([])
    expect(hasGossipConverged(world)).toBe(true)
  },
)

test('a ring member keeps its lock when a node returns that has missed its join and forgotten it', () => {
  const { world, hosts, deploy } = startCluster(4, 3, (name) => name === 'joiner')
  const cutOff = nth(hosts, 2)
  const joiner = deploy('joiner')
  world.until(() => getObservedState(world, cutOff, joiner) === 'up', 1000)
  world.until(() => cutOff.node?.hasEphemeralMembers() === true, 1000)
  const span = 1.8 * MIN_TOMBSTONE_AGE_MS
  injectFault(world, { kind: 'partition', sides: [[cutOff.name]], span })
  world.run(MIN_TOMBSTONE_AGE_MS)
  const claims = [{ claim: 1, name: 'leader', note: '' }]
  world.sendCommand(joiner, { kind: 'lock.acquire', claims })
  world.run(0.7 * MIN_TOMBSTONE_AGE_MS)
  expect(getObservedState(world, cutOff, joiner)).toBe('left')
  expect(findEvents(world, 'lock.granted')).toHaveLength(1)
  world.run(MIN_TOMBSTONE_AGE_MS)
  expect(findEvents(world, 'lock.lost')).toEqual([])
  expect(findEvents(world, 'member.left').map(({ by }) => by)).toEqual([cutOff.name])
  expect(hasGossipConverged(world)).toBe(true)
})
