/**
 * Requests that are delayed at one agent while the operator goes on at another. The planner
 * rejects them.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import {
  bootstrapCluster,
  healPartition,
  submitChange,
  createShopKeyspace,
  listRingMembers,
  partitionHosts,
  getRingRecord,
  getRingView,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

const drop = { kind: 'drop', name: 'shop' } as const
const create = {
  kind: 'create',
  name: 'shop',
  replication: networkTopologyStrategy({ dc1: 3 }),
} as const
const setSchema = (value: string) => ({ kind: 'configure', name: 'app.schema', value }) as const

/** A ring with a keyspace, whose nodes never finish streaming. */
function start(nodes: number) {
  const { world, hosts } = bootstrapCluster(nodes, {
    seed: 1,
    keepsData: true,
  })
  createShopKeyspace(world, hosts)
  const submit = (host: VirtualHost, change: RingChange): void => {
    submitChange(world, host, change)
    world.run(10_000)
  }
  const countPending = (): number =>
    world.live.flatMap((host) => getRingView(host).localRequests).length
  return { world, hosts, n1: nth(hosts, 0), n2: nth(hosts, 1), submit, countPending }
}

test('a delayed drop spares the recreated keyspace, even after all agents restarted', () => {
  const { world, hosts, n1, n2, submit, countPending } = start(3)
  partitionHosts(world, [n1])
  submit(n1, drop)
  submit(n2, drop)
  submit(n2, create)
  const { keyspaces } = getRingRecord(n2)
  expect(keyspaces).toHaveLength(1)
  for (const host of hosts) world.crash(host)
  healPartition(world)
  for (const host of hosts) world.start(host, world.seedsOf(host))
  world.run(30_000)
  expect([getRingRecord(n1).keyspaces, countPending()]).toEqual([keyspaces, 0])
})

test('a delayed value of a setting does not overwrite a later one', () => {
  const { world, n1, n2, submit, countPending } = start(3)
  partitionHosts(world, [n1])
  submit(n1, setSchema('7'))
  submit(n2, setSchema('8'))
  healPartition(world)
  world.run(40_000)
  expect([getRingRecord(n1).config, countPending()]).toEqual([
    [{ name: 'app.schema', value: '8' }],
    0,
  ])
})

test('a removal that was requested twice does not restart after a cancel', () => {
  const { world, hosts, n1, n2, submit, countPending } = start(5)
  const remove = { kind: 'remove', hostIds: [nth(hosts, 4).hostId], loseData: false } as const
  world.crash(nth(hosts, 4))
  world.run(10_000)
  submit(n1, remove)
  submit(n2, remove)
  submit(n1, { kind: 'cancel', move: nth(getRingRecord(n1).moves, 0).id })
  expect([getRingRecord(n1).moves, countPending()]).toEqual([[], 0])
})

test('voters resubmit a decommission that was rolled back to remove its own agent', () => {
  const { world, hosts, n1, n2, submit } = start(6)
  submit(n1, { kind: 'leave', hostId: nth(hosts, 5).hostId, force: false })
  world.crash(n1)
  world.run(10_000)
  submit(n2, { kind: 'remove', hostIds: [n1.hostId], loseData: false })
  const isDone = (): boolean => {
    for (const { id } of getRingRecord(n2).moves)
      for (const host of world.live) world.sendCommand(host, { kind: 'copied', move: id })
    return getRingRecord(n2).members.length === 4
  }
  world.until(isDone, 60_000, 1000)
  expect(listRingMembers(getRingRecord(n2))).toEqual(['n2', 'n3', 'n4', 'n5'])
})

test('an agent that is cut off does not claim that a cancel has succeeded', () => {
  const { world, n1, n2, submit } = start(3)
  submitChange(world, n1, drop)
  const { id } = nth(getRingView(n1).localRequests, 0)
  assertDefined(
    world.until(() => getRingView(n2).pendingRequests.length > 0, 5000, 1),
    'the request at n2',
  )
  partitionHosts(world, [n1])
  world.run(10_000)
  submit(n1, { kind: 'cancel', move: id })
  healPartition(world)
  world.run(40_000)
  const codes = findEvents(world, 'ring.withdrawn').map(({ event }) => event.code)
  expect(codes).toEqual(['cancel-too-late'])
})
