/**
 * Bounds what outages cost each node. A node believes only first-hand evidence, so it exchanges a few
 * datagrams with each member that has failed or returned. Nothing else may grow with the cluster.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { TrafficMeter } from '../../harness/traffic.ts'
import { areViewsRight, createZonedCluster, OUTAGE_EVENTS, type OutageEvent } from './outages.ts'

/** The mean per node: a constant, and an amount for each member of the cluster. */
type Bound = readonly [constant: number, perMember: number]

const BOUNDS: Record<OutageEvent, { messages: Bound; bytes: Bound; maxConnections: number }> = {
  'a zone loses power': { messages: [250, 1.3], bytes: [5000, 600], maxConnections: 12 },
  'the zone returns': { messages: [90, 0.7], bytes: [10_000, 320], maxConnections: 10 },
  'a partition starts': { messages: [400, 1.8], bytes: [10_000, 700], maxConnections: 22 },
  'the partition heals': { messages: [70, 0.7], bytes: [3000, 220], maxConnections: 10 },
  'all restart after a power cut': { messages: [110, 2], bytes: [12_000, 850], maxConnections: 10 },
  'every member publishes a large value': {
    messages: [130, 0],
    bytes: [5000, 600],
    maxConnections: 20,
  },
}

/** Returns the list to which the reports of running, reachable members as down are added. */
function watchFalseReports(world: World): string[] {
  const reports: string[] = []
  world.onEvent = ({ by, event }) => {
    if (event.kind !== 'member.down') return
    const member = world.host(event.member.name)
    if (member.hasProcess && world.network.passes(world.host(by), member))
      reports.push(`${by}: ${member.name}`)
  }
  return reports
}

/** Runs an event until all views are right, and for five more seconds. */
function runEvent(world: World, event: OutageEvent): { readonly tookMs: number } {
  const start = world.now
  OUTAGE_EVENTS[event](world)
  const isRight = world.until(() => areViewsRight(world), 60_000, 500)
  assertDefined(isRight, `right views after ${event}`)
  const tookMs = world.now - start
  world.run(5000)
  return { tookMs }
}

const EVENTS = Object.keys(OUTAGE_EVENTS).filter((name): name is OutageEvent => name in BOUNDS)

export function defineOutageCostTests(...sizes: readonly number[]): void {
  describe.each(sizes)('a cluster of %i in three zones (seed 1)', (size) => {
    let world: World | undefined

    // Each event follows the one before it.
    test.each(EVENTS)(
      'sends a bounded amount when %s',
      (event) => {
        world ??= createZonedCluster(size, 1)
        const falseReports = watchFalseReports(world)
        const meter = new TrafficMeter(world)
        runEvent(world, event)
        const { messages, bytes, maxConnections } = BOUNDS[event]
        expect(meter.mean.messages).toBeLessThanOrEqual(messages[0] + messages[1] * size)
        expect(meter.mean.bytes).toBeLessThanOrEqual(bytes[0] + bytes[1] * size)
        expect(meter.max.connections).toBeLessThanOrEqual(maxConnections)
        expect(falseReports).toEqual([])
      },
      600_000,
    )
  })
}
