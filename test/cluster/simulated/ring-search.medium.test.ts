/** Tests how often a node without a record asks for one. */
import { expect, test } from '@jest/globals'
import type { Millis } from '../../../src/base/machine.ts'
import { decodeRingMessage, isRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapCluster, healPartition, partitionHosts } from './ring-helpers.ts'

test('the search for a ring backs off, and starts over after a partition', () => {
  const { world } = bootstrapCluster(3, { seed: 1 })
  const joining = world.add('n4')
  let askedAt: Millis[] = []
  world.network.onSent = ({ at, from, bytes }) => {
    if (from === joining && decodeRingMessage(bytes)?.body.kind === 'fetchRecords') askedAt.push(at)
  }
  const node = world.start(joining, world.seedsOf(joining))
  // Gossip arrives, but every ring message is lost.
  const receive = node.receive.bind(node)
  node.receive = (from, bytes, via, now) =>
    isRingMessage(bytes) ? [] : receive(from, bytes, via, now)
  const getGap = (index: number): Millis =>
    Math.round(nth(askedAt, index + 1) - nth(askedAt, index))
  world.run(30_000)
  expect([getGap(0), getGap(6)]).toEqual([1000, 8000])

  partitionHosts(world, [joining])
  world.run(30_000)
  askedAt = []
  healPartition(world)
  world.run(30_000)
  expect(getGap(0)).toBe(1000)
})
