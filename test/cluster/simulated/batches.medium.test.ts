/** Tests batches in a simulated cluster. The test itself finishes each stream. */
import { expect, test } from '@jest/globals'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { Node } from '../../../src/node/node.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  healPartition,
  listRingMembers,
  startJoiningHost,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const SETTINGS = withDefaults(ringSettings, { joiningNodeTimeout: 8000 })

/** Starts three joining nodes three seconds apart, and runs until they stream. */
function startBatch() {
  const { world, hosts } = bootstrapCluster(3, {
    seed: 1,
    keepsData: true,
    make: (options, now) => new Node({ ...options, ringSettings: SETTINGS }, now),
  })
  const n1 = nth(hosts, 0)
  createShopKeyspace(world, hosts)
  submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '5' })
  waitForRingRecord(world, hosts, ({ config }) => config.length === 1)
  const joiners = ['n4', 'n5', 'n6'].map((name) => {
    world.run(3000)
    return startJoiningHost(world, name)
  })
  world.run(10_000)
  const finishStreams = (targets: readonly VirtualHost[]): void => {
    for (const host of targets)
      for (const { move } of getRingView(host).copies)
        world.sendCommand(host, { kind: 'copied', move })
    world.run(2000)
  }
  const listStreams = (name: string) =>
    findEvents(world, 'ring.copy').flatMap(({ by, event }) => (by === name ? [event] : []))
  return { world, n1, joiners, finishStreams, listStreams }
}

test('nodes that start within batchWindow of each other join in one movement', () => {
  const { world, n1, joiners, finishStreams } = startBatch()
  expect(getRingRecord(n1).moves.map(({ nodes }) => nodes.length)).toEqual([3])
  finishStreams(joiners)
  waitForRingRecord(world, world.live, ({ members }) => members.length === 6)
  expect(findEvents(world, 'ring.copy')).toHaveLength(3)
})

test('a dead joiner is withdrawn after the timeout, and the others stream only affected ranges', () => {
  const { world, n1, joiners, finishStreams, listStreams } = startBatch()
  const n4 = nth(joiners, 0)
  const n5 = nth(joiners, 1)
  const n6 = nth(joiners, 2)
  finishStreams([n4])
  world.crash(n6)
  world.run(20_000)
  expect(getRingRecord(n1).banned).toMatchObject([{ name: 'n6', as: 'cancelled' }])

  // n4 had finished, and gets a second, smaller stream.
  const [first, second] = listStreams('n4').map(({ tasks }) => tasks.length)
  expect(second).toBeLessThan(first ?? 0)
  // n5 is still in its first stream, which loses the affected ranges to the second.
  const [whole, narrowed] = listStreams('n5')
  expect(narrowed?.move).toBe(whole?.move)
  expect(narrowed?.tasks.length).toBeLessThan(whole?.tasks.length ?? 0)

  finishStreams([n4, n5])
  expect(getRingRecord(n1).moves).toMatchObject([{ stage: 'prepare' }])
  // A restart does not repeat the finished stream.
  world.crash(n5)
  world.start(n5, world.seedsOf(n5))
  world.run(5000)
  expect(getRingView(n5).copies.map(({ move }) => move)).toEqual([listStreams('n4')[1]?.move])
  finishStreams([n5])
  waitForRingRecord(world, world.live, () => true)
  expect(listRingMembers(getRingRecord(n1))).toEqual(['n1', 'n2', 'n3', 'n4', 'n5'])
})

test('two joiners that die once they are read block the batch until the advice is followed', () => {
  const { world, n1, joiners, finishStreams } = startBatch()
  const n4 = nth(joiners, 0)
  const dead = [nth(joiners, 1), nth(joiners, 2)]
  finishStreams(dead)
  for (const host of dead) world.crash(host)
  finishStreams([n4])
  world.run(40_000)
  expect(getRingRecord(n1).moves).toMatchObject([{ stage: 'back' }])
  // The barrier may leave out only one joiner of a range by itself.
  const commands = getRingView(n1)
    .blockedChanges.flatMap(({ steps = [] }) => steps)
    .flatMap((step) => (step.do === 'run' ? step.argv.join(' ') : []))
  const advised = dead.filter(({ name }) =>
    commands.includes(`murmur remove ${name} --accept-data-loss`),
  )
  expect(advised).toHaveLength(1)
  const { hostId } = nth(advised, 0)

  submitChange(world, n1, { kind: 'remove', hostIds: [hostId], loseData: true })
  world.run(5000)
  finishStreams([n4])
  finishStreams([n4])
  waitForRingRecord(world, world.live, () => true)
  expect(listRingMembers(getRingRecord(n1))).toEqual(['n1', 'n2', 'n3', 'n4'])
})

/** @returns whether the leaving nodes completed the batch without the others, which the seed decides */
function leaveAsMajority(seed: number): boolean {
  const { world, hosts } = bootstrapCluster(5, { seed, keepsData: true })
  const staying = hosts.slice(0, 2)
  const leaving = hosts.slice(2)
  const n1 = nth(hosts, 0)
  createShopKeyspace(world, hosts, 2)
  for (const { hostId } of leaving) submitChange(world, n1, { kind: 'leave', hostId, force: false })
  world.run(5000)
  for (const host of staying)
    for (const { move } of getRingView(host).copies)
      world.sendCommand(host, { kind: 'copied', move })
  // The others still acknowledge the last stage, but do not learn that the batch has completed.
  world.network.passes = (_, to) =>
    !staying.includes(to) || getRingRecord(to).moves[0]?.stage !== 'read-new'
  const hasLeft = (): boolean => leaving.every((host) => getRingRecord(host).members.length === 2)
  const isCompleted = world.until(hasLeft, 20_000) !== undefined
  world.run(2000)
  expect(staying.map((host) => getRingRecord(host).members.length)).toEqual([5, 5])
  expect(findEvents(world, 'ring.decommissioned')).toEqual([])

  // Otherwise the others were marked down first, and the batch waits for them.
  if (!isCompleted) return false

  healPartition(world)
  waitForRingRecord(world, hosts, ({ members }) => members.length === 2, 60_000)
  world.run(5000)
  const stopped = findEvents(world, 'ring.decommissioned').map(({ by }) => by)
  expect(stopped.sort()).toEqual(['n3', 'n4', 'n5'])
  return true
}

test('a majority of the voters that leaves together stays until the others have the record', () => {
  expect([1, 2, 3, 4, 5, 6, 7, 8, 9, 10].map(leaveAsMajority)).toContain(true)
})

test('a member that dies during a batch is removed once the batch has completed', () => {
  const { world, n1, joiners, finishStreams } = startBatch()
  const dead = nth(world.live, 2)
  world.crash(dead)
  world.run(15_000)
  submitChange(world, n1, { kind: 'remove', hostIds: [dead.hostId], loseData: false })
  world.run(5000)
  expect(getRingRecord(n1).moves).toMatchObject([{ kind: 'join' }])
  finishStreams(joiners)
  world.run(5000)
  finishStreams(world.live)
  waitForRingRecord(world, world.live, () => true)
  expect(listRingMembers(getRingRecord(n1))).toEqual(['n1', 'n2', 'n4', 'n5', 'n6'])
})
