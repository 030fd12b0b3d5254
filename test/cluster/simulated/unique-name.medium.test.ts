/** Tests when a node with `uniqueName` and an empty disk replaces the member that has its name. */
import { describe, expect, test } from '@jest/globals'
import { Node } from '../../../src/node/node.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  healPartition,
  listRingMembers,
  partitionHosts,
} from './ring-helpers.ts'

const MINUTE = 60_000
const UNCHANGED = { members: ['n1', 'n2', 'n3'], bans: [], hasOld: true }
const REPLACED = { members: ['n1', 'n2', 'n3'], bans: ['n3 replaced'], hasOld: false }
const JOINED_BESIDE = { members: ['n1', 'n2', 'n3', 'n3'], bans: [], hasOld: true }

interface Setup {
  readonly replicas?: number
  /** Whether n2 is named n3 too. */
  readonly isNameShared?: boolean
  /** Overrides the options of the second node that is named n3. */
  readonly namesake?: { readonly uniqueName?: boolean; readonly rack?: string }
}

/** Creates three nodes, and a host at another address whose node is also named n3. */
function createRing(seed: number, { replicas = 3, namesake, isNameShared = false }: Setup = {}) {
  const { world, hosts } = bootstrapCluster(3, {
    seed,
    make: (options, now) => {
      const overrides = options.name === 'n4' && { name: 'n3', expect: 0, ...namesake }
      const name = options.name === 'n2' && isNameShared ? 'n3' : options.name
      return new Node({ ...options, name, uniqueName: true, ...overrides }, now)
    },
  })
  createShopKeyspace(world, hosts, replicas)
  const n1 = nth(hosts, 0)
  const old = nth(hosts, 2)
  const seeds = hosts.map(({ address }) => address)
  const start = (host: VirtualHost) => world.start(host, seeds)
  const runAndSummarize = (duration: number) => {
    world.run(duration)
    const record = getRingRecord(n1)
    return {
      members: listRingMembers(record),
      bans: record.banned.map(({ name, as }) => `${name} ${as}`),
      hasOld: record.members.some(({ hostId }) => hostId === old.hostId),
    }
  }
  return { world, old, renewed: world.add('n4'), start, runAndSummarize }
}

describe.each([1, 2])('a new node with the unique name of a member (seed %i)', (seed) => {
  test.each([0, 2000, MINUTE])('replaces it if it crashed %i ms earlier', (delay) => {
    const { world, old, renewed, start, runAndSummarize } = createRing(seed)
    world.crash(old)
    world.run(delay)
    start(renewed)
    expect(runAndSummarize(25_000)).toEqual(REPLACED)
  })

  test('stays outside the ring while the member is up, and replaces it once it is down', () => {
    const { world, old, renewed, start, runAndSummarize } = createRing(seed)
    start(renewed)
    expect(runAndSummarize(2 * MINUTE)).toEqual(UNCHANGED)
    world.crash(old)
    expect(runAndSummarize(25_000)).toEqual(REPLACED)
  })

  test('does not replace a member that only the new node cannot reach', () => {
    const { world, old, renewed, start, runAndSummarize } = createRing(seed)
    world.network.passes = (from, to) => ![old, renewed].every((it) => it === from || it === to)
    start(renewed)
    expect(runAndSummarize(2 * MINUTE)).toEqual(UNCHANGED)
  })

  test('changes nothing from the minority side of a partition', () => {
    const { world, old, renewed, start, runAndSummarize } = createRing(seed)
    partitionHosts(world, [old, renewed])
    start(renewed)
    expect(runAndSummarize(MINUTE)).toEqual(UNCHANGED)
    healPartition(world)
    expect(runAndSummarize(MINUTE)).toEqual(UNCHANGED)
  })

  test('replaces a member that is cut off from the majority, and that member stays out', () => {
    const { world, old, renewed, start, runAndSummarize } = createRing(seed)
    partitionHosts(world, [old])
    start(renewed)
    expect(runAndSummarize(MINUTE)).toEqual(REPLACED)
    healPartition(world)
    expect(runAndSummarize(MINUTE)).toEqual(REPLACED)
  })

  test.each<[string, Setup, object]>([
    ['waits if the other replicas are no quorum', { replicas: 2 }, UNCHANGED],
    ['joins beside it in another rack', { namesake: { rack: 'other' } }, JOINED_BESIDE],
    ['joins beside it without the setting', { namesake: { uniqueName: false } }, JOINED_BESIDE],
    [
      'joins beside it if several members have the name',
      { isNameShared: true },
      { ...JOINED_BESIDE, members: ['n1', 'n3', 'n3', 'n3'] },
    ],
  ])('%s', (_, setup, expected) => {
    const { world, old, renewed, start, runAndSummarize } = createRing(seed, setup)
    world.crash(old)
    start(renewed)
    expect(runAndSummarize(MINUTE)).toEqual(expected)
  })
})
