/**
 * A ring record that skips epochs is accepted only after its ring voters confirm it, because the
 * sender may have an old disk from a divergent history.
 */
import { describe, expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { diagnose } from '../../src/cluster/reports/doctor.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { clusterIdOf, type RingRecord } from '../../src/cluster/record/record.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-bytes.js'
import type { VirtualHost } from '../../simulations/host.js'
import { seeds } from '../soak.js'
import { nth, tales, viewOf } from './story.js'
import {
  epochOf,
  founded,
  intend,
  joiner,
  keyspace,
  recordOf,
  ringOf,
  settle,
} from './ring-story.js'

/** Creates a record for the same cluster and members, at epoch 50, that was never decided. */
function madeUp(host: VirtualHost, change: Partial<RingRecord> = {}): EncodedRecord {
  const held = known(host.node?.record, 'a record')
  const clusterId = clusterIdOf(held.record, held.digest)
  const parent = 'ab'.repeat(32)
  const record = { ...held.record, epoch: 50, parent, clusterId, ...change }
  return known(encodeRecord(record), 'a record that fits')
}

function setting(host: VirtualHost, i: number): [VirtualHost, Parameters<typeof intend>[2]] {
  return [host, { kind: 'configure', name: 'rebalancePause', value: `${100 + i}` }]
}

describe.each(seeds(1, 2))(
  'a node that restarts with a record from a divergent history (seed %i)',
  (seed) => {
    const { world, hosts } = founded(5, { seed })
    keyspace(world, hosts)
    const mistaken = nth(hosts, 4)
    const others = hosts.slice(0, 4)
    world.crash(mistaken)
    mistaken.disk.set(ringKeys.record, madeUp(nth(hosts, 0)).bytes)
    world.start(mistaken, world.seedsOf(mistaken))
    world.run(20_000)

    test('is reported by its peers, which do not adopt the record', () => {
      expect(others.map(epochOf)).toEqual([2, 2, 2, 2])
      const doubts = tales(world, 'ring.doubted').map(({ event }) => event)
      expect(doubts.length).toBeGreaterThan(0)
      expect(new Set(doubts.map(({ epoch, by }) => `${epoch} ${by}`))).toEqual(
        new Set([`50 ${mistaken.hostId}`]),
      )
      for (const host of others) {
        const ring = known(host.node, 'a node').ringView()
        const found = diagnose(viewOf(world, host), ring, 0)
        expect(found.find(({ code }) => code === 'record.doubted')).toMatchObject({
          evidence: { confirmed: 1, needed: 3 },
        })
      }
    })

    test('does not block ring changes', () => {
      intend(world, ...setting(nth(hosts, 0), 1))
      settle(world, others, ({ epoch }) => epoch === 3, 60_000)
    })

    test('does not block joins', () => {
      const fresh = joiner(world, 'n6')
      settle(world, [...others, fresh], ({ members }) => members.length === 6, 60_000)
    })

    test('is no longer reported once it is down', () => {
      world.crash(mistaken)
      const isOver = (): boolean => others.every((host) => ringOf(host).doubts.length === 0)
      expect(world.until(isOver, 60_000)).toBeDefined()
    })
  },
)

test('a lagging node does not adopt an undecided record, even if it sees that one first (seed 3)', () => {
  const { world, hosts } = founded(5, { seed: 3 })
  const [away, mistaken] = [nth(hosts, 3), nth(hosts, 4)]
  const others = hosts.slice(0, 3)
  world.crash(away)
  world.crash(mistaken)
  for (let i = 0; i < 3; i++) {
    intend(world, ...setting(nth(hosts, i), i))
    settle(world, others, ({ epoch }) => epoch === i + 2)
  }
  mistaken.disk.set(ringKeys.record, madeUp(nth(hosts, 0)).bytes)
  // At first these two nodes can reach only each other.
  const apart = new Set([away, mistaken])
  world.network.passes = (from, to) => apart.has(from) === apart.has(to)
  world.start(mistaken, world.seedsOf(mistaken))
  world.start(away, [mistaken.address])
  world.run(20_000)
  expect(epochOf(away)).toBe(1)
  world.network.passes = () => true
  settle(world, [...others, away], ({ epoch }) => epoch === 4, 60_000)
})

test('a record after an unfillable epoch gap is adopted once its voters confirm it (seed 4)', () => {
  const { world, hosts } = founded(5, { seed: 4 })
  const away = nth(hosts, 4)
  const others = hosts.slice(0, 4)
  world.crash(away)
  for (let i = 0; i < 4; i++) {
    intend(world, ...setting(nth(hosts, 0), i))
    settle(world, others, ({ epoch }) => epoch === i + 2)
  }
  // After a restart these nodes hold only the latest record.
  for (const host of others) {
    world.crash(host)
    world.start(host, world.seedsOf(host))
  }
  world.run(5000)
  world.start(away, world.seedsOf(away))
  settle(world, hosts, ({ epoch }) => epoch === 5)
  expect(tales(world, 'ring.doubted')).toEqual([])
  expect(recordOf(away).config).toHaveLength(1)
})

test('in a ring of three, two nodes are a majority that can confirm a record after a gap (seed 5)', () => {
  const { world, hosts } = founded(3, { seed: 5 })
  const [stays, goes, away] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
  world.crash(away)
  for (let i = 0; i < 3; i++) {
    intend(world, ...setting(stays, i))
    settle(world, [stays, goes], ({ epoch }) => epoch === i + 2)
  }
  world.crash(goes)
  world.crash(stays)
  world.start(stays, world.seedsOf(stays))
  world.start(away, world.seedsOf(away))
  settle(world, [stays, away], ({ epoch }) => epoch === 4, 40_000)
})
