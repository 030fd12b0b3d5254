/** Tests that the verdicts in a node's status depend only on membership and the ring. */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'
import { LOAD_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { Random } from '../../../src/base/random.ts'
import { encodeLoad } from '../../../src/cluster/changes/wire/load-metadata.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  startJoiningHost,
} from './ring-helpers.ts'

test.each([1, 2])('load reports never unsettle the status (seed %i)', (seed) => {
  const { world, hosts } = bootstrapCluster(8, { seed, tokens: 1 })
  const random = Random.from(seed)
  world.run(15_000)
  for (let i = 1; i <= 40; i++) {
    const value = encodeLoad(1e6 * i)
    world.sendCommand(random.pick(hosts), { kind: 'publish', key: LOAD_METADATA_KEY, value })
    world.run(random.between(0, 1000))
    expect(hosts.flatMap(({ node }) => node?.status(world.now).waitingFor ?? [])).toEqual([])
  }
})

test('the status waits for members that have not learned of a new one', () => {
  const world = new World({ seed: 1 })
  const hosts = world.boot(8)
  world.run(15_000)
  startJoiningHost(world, 'n9')
  const isWaiting = () => hosts.some(({ node }) => node?.status(world.now).settled === false)
  expect(world.until(isWaiting, 5000, 1)).toBeDefined()
  expect(world.until(() => !isWaiting(), 10_000)).toBeDefined()
})

test('voters and other members agree that a ring is frozen while a join streams', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1, tokens: 1, keepsData: true })
  createShopKeyspace(world, hosts)
  startJoiningHost(world, 'n6')
  world.run(10_000)
  expect(getRingRecord(world.host('n1')).moves).toHaveLength(1)
  const listVerdicts = () => new Set(world.live.map((host) => getRingView(host).frozen))
  const lost = hosts.slice(2)
  for (const host of lost) world.crash(host)
  world.run(20_000)
  expect(listVerdicts()).toEqual(new Set([true]))
  for (const host of lost) world.start(host, world.seedsOf(host))
  world.run(10_000)
  expect(listVerdicts()).toEqual(new Set([false]))
})
