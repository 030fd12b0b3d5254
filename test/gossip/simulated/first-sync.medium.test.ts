/** A node that claims to know its cluster has every service, and it makes that claim soon. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { startRingWithHosts } from '../../cluster/simulated/application-hosts.ts'
import { bootstrapCluster } from '../../cluster/simulated/ring-helpers.ts'

const knowsCluster = ({ node }: VirtualHost): boolean => assertDefined(node, 'a node').knowsCluster

const cases = ['web', 'joining', 'restarted'].flatMap((kind) =>
  [1, 2, 3].map((seed) => ({ kind, seed })),
)

test.each(cases)('a $kind node denies nothing that exists (seed $seed)', ({ kind, seed }) => {
  const { world, members, webHosts } = startRingWithHosts(seed, 6)
  const publish = (host: VirtualHost, key: string, value: number): void =>
    world.sendCommand(host, { kind: 'publish', key, value: Uint8Array.of(value) })
  const publishers = [...members.slice(0, 2), ...webHosts]
  for (const host of publishers) publish(host, 'service', 1)
  world.run(5000)

  const subject = kind === 'restarted' ? at(members, 2) : world.add(`${kind}-new`)
  if (kind === 'restarted') world.crash(subject)
  // Its only contact at first is a host that knows as little.
  const neighbour = world.add('web-neighbour')
  injectFault(world, {
    kind: 'partition',
    sides: [[subject.name, neighbour.name]],
    span: 20_000,
  })
  const seeds = [neighbour, at(members, 0)].map(({ address }) => address)
  world.start(neighbour, seeds)
  world.start(subject, seeds)
  world.run(19_999)
  expect(knowsCluster(subject)).toBe(false)

  // With these changes, two tables are hardly ever equal.
  for (let step = 0; step < 6000 && !knowsCluster(subject); step++) {
    publish(at(publishers, step % publishers.length), 'churn', step % 256)
    world.run(10)
  }
  expect(knowsCluster(subject)).toBe(true)
  expect(subject.node?.getMetadata('service').size).toBe(publishers.length)

  for (const host of publishers) world.crash(host)
  world.run(30_000)
  expect(knowsCluster(subject)).toBe(true)
})

test('a node with nobody to synchronize with knows its cluster at once', () => {
  const world = new World({ seed: 1 })
  const seedless = world.add('a')
  const ownSeed = world.add('b')
  world.start(seedless, [])
  world.start(ownSeed, [ownSeed.address])
  expect([seedless, ownSeed].map(knowsCluster)).toEqual([true, true])
})

test.each([
  { size: 1, knows: true },
  { size: 2, knows: false },
])('the only survivor of a ring of $size knows its cluster: $knows', ({ size, knows }) => {
  const { world, hosts } = bootstrapCluster(size, { seed: 1 })
  world.run(5000)
  for (const host of hosts) world.crash(host)
  world.start(at(hosts, 0), size === 1 ? [world.add('silent').address] : [])
  world.run(30_000)
  expect(knowsCluster(at(hosts, 0))).toBe(knows)
})
