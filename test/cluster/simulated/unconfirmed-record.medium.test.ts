/**
 * A ring record that skips epochs is accepted only after its ring voters confirm it, because the
 * sender may have an old disk from a divergent history.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { getClusterId, type RingRecord } from '../../../src/cluster/record/record.ts'
import { encodeRecord, type EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { seeds } from '../../harness/soak.ts'
import { nth, findEvents, getGossipView } from '../../gossip/simulated/cluster-helpers.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'

/** Creates a record for the same cluster and members, at epoch 50, that was never decided. */
function createDivergentRecord(host: VirtualHost, change: Partial<RingRecord> = {}): EncodedRecord {
  const current = assertDefined(host.node?.record, 'a record')
  const clusterId = getClusterId(current.record, current.digest)
  const parent = 'ab'.repeat(32)
  const record = { ...current.record, epoch: 50, parent, clusterId, ...change }
  return assertDefined(encodeRecord(record), 'a record that fits')
}

function createConfigChange(
  host: VirtualHost,
  i: number,
): [VirtualHost, Parameters<typeof submitChange>[2]] {
  return [host, { kind: 'configure', name: 'rebalancePause', value: `${100 + i}` }]
}

describe.each(seeds(1, 2))(
  'a node that restarts with a record from a divergent history (seed %i)',
  (seed) => {
    const { world, hosts } = bootstrapCluster(5, { seed })
    createShopKeyspace(world, hosts)
    const divergent = nth(hosts, 4)
    const others = hosts.slice(0, 4)
    world.crash(divergent)
    divergent.disk.set(ringKeys.record, createDivergentRecord(nth(hosts, 0)).bytes)
    world.start(divergent, world.seedsOf(divergent))
    world.run(20_000)

    test('is reported by its peers, which do not adopt the record', () => {
      expect(others.map(getRingEpoch)).toEqual([2, 2, 2, 2])
      const reports = findEvents(world, 'ring.doubted').map(({ event }) => event)
      expect(reports.length).toBeGreaterThan(0)
      expect(new Set(reports.map(({ epoch, by }) => `${epoch} ${by}`))).toEqual(
        new Set([`50 ${divergent.hostId}`]),
      )
      for (const host of others) {
        const ring = assertDefined(host.node, 'a node').ringView()
        const findings = diagnose(getGossipView(world, host), ring, 0)
        expect(findings.find(({ code }) => code === 'record.doubted')).toMatchObject({
          evidence: { confirmed: 1, needed: 3 },
        })
      }
    })

    test('does not block ring changes', () => {
      submitChange(world, ...createConfigChange(nth(hosts, 0), 1))
      waitForRingRecord(world, others, ({ epoch }) => epoch === 3, 60_000)
    })

    test('does not block joins', () => {
      const newHost = startJoiningHost(world, 'n6')
      waitForRingRecord(world, [...others, newHost], ({ members }) => members.length === 6, 60_000)
    })

    test('is no longer reported once it is down', () => {
      world.crash(divergent)
      const isReportCleared = (): boolean =>
        others.every((host) => getRingView(host).unconfirmedRecords.length === 0)
      expect(world.until(isReportCleared, 60_000)).toBeDefined()
    })
  },
)

test('a lagging node does not adopt an undecided record, even if it sees that one first (seed 3)', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 3 })
  const lagging = nth(hosts, 3)
  const divergent = nth(hosts, 4)
  const others = hosts.slice(0, 3)
  world.crash(lagging)
  world.crash(divergent)
  for (let i = 0; i < 3; i++) {
    submitChange(world, ...createConfigChange(nth(hosts, i), i))
    waitForRingRecord(world, others, ({ epoch }) => epoch === i + 2)
  }
  divergent.disk.set(ringKeys.record, createDivergentRecord(nth(hosts, 0)).bytes)
  // At first these two nodes can reach only each other.
  const isolated = new Set([lagging, divergent])
  world.network.passes = (from, to) => isolated.has(from) === isolated.has(to)
  world.start(divergent, world.seedsOf(divergent))
  world.start(lagging, [divergent.address])
  world.run(20_000)
  expect(getRingEpoch(lagging)).toBe(1)
  world.network.passes = () => true
  waitForRingRecord(world, [...others, lagging], ({ epoch }) => epoch === 4, 60_000)
})

test('a record after an unfillable epoch gap is adopted once its voters confirm it (seed 4)', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 4 })
  const lagging = nth(hosts, 4)
  const others = hosts.slice(0, 4)
  world.crash(lagging)
  for (let i = 0; i < 4; i++) {
    submitChange(world, ...createConfigChange(nth(hosts, 0), i))
    waitForRingRecord(world, others, ({ epoch }) => epoch === i + 2)
  }
  // After a restart these nodes hold only the latest record.
  for (const host of others) {
    world.crash(host)
    world.start(host, world.seedsOf(host))
  }
  world.run(5000)
  world.start(lagging, world.seedsOf(lagging))
  waitForRingRecord(world, hosts, ({ epoch }) => epoch === 5)
  expect(findEvents(world, 'ring.doubted')).toEqual([])
  expect(getRingRecord(lagging).config).toHaveLength(1)
})

test('in a ring of three, two nodes are a majority that can confirm a record after a gap (seed 5)', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 5 })
  const remaining = nth(hosts, 0)
  const departing = nth(hosts, 1)
  const lagging = nth(hosts, 2)
  world.crash(lagging)
  for (let i = 0; i < 3; i++) {
    submitChange(world, ...createConfigChange(remaining, i))
    waitForRingRecord(world, [remaining, departing], ({ epoch }) => epoch === i + 2)
  }
  world.crash(departing)
  world.crash(remaining)
  world.start(remaining, world.seedsOf(remaining))
  world.start(lagging, world.seedsOf(lagging))
  waitForRingRecord(world, [remaining, lagging], ({ epoch }) => epoch === 4, 40_000)
})
