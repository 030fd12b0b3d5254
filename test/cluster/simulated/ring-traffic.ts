/**
 * Bounds the ring messages per member for a cold start and for restarts. Each bound holds for every
 * cluster size, so a cost that grows with the square of the size fails.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { decodeRingMessage, isRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import { getRingVoters, isVoter } from '../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import { World } from '../../../simulations/engine/world.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { TrafficMeter } from '../../harness/traffic.ts'
import { getRingEpoch, getRingRecord } from './ring-helpers.ts'

/** Several times the first retry interval of each request. */
const SLOW_REPLY_MS: Millis = 8000
/** A member turns to a datacenter of 100 after seven seconds, whatever the voters do. */
export const BEFORE_DATACENTER_CHECK_MS: Millis = 6000
export const POLL_INTERVAL_MS: Millis = 100

export function isFetch(bytes: Uint8Array): boolean {
  return decodeRingMessage(bytes)?.body.kind === 'fetchRecords'
}

export function defineRingTrafficTests(...sizes: readonly number[]): void {
  describe.each(sizes)('among %i members', (size) => {
    test('a cold start with one slow disk sends each member the first record about once', () => {
      const world = new World({ seed: 1, expect: size, tokens: 4 })
      const planners = new Set<VirtualHost>()
      const meter = new TrafficMeter(world, ({ from, bytes }) => {
        if (!isRingMessage(bytes)) return false
        // A node that has no vote to repeat has computed the record itself.
        const isRequest = decodeRingMessage(bytes)?.body.kind === 'bootstrapRequest'
        if (isRequest && !from.disk.has(ringKeys.bootstrapVote)) planners.add(from)
        return true
      })
      const hosts = world.boot(size)
      world.run(POLL_INTERVAL_MS)
      nth(hosts, 7).maxExtraWriteLatency = SLOW_REPLY_MS
      const hasRing = (): boolean => hosts.every((host) => getRingEpoch(host) === 1)
      expect(world.until(hasRing, 60_000, POLL_INTERVAL_MS)).toBeDefined()

      const recordBytes = assertDefined(nth(hosts, 0).node?.record, 'a record').bytes.length
      const { messages, bytes, connections } = meter.mean
      expect(planners.size).toBe(1)
      expect(messages).toBeLessThan(6)
      // A small ring also pushes the chosen record.
      expect(bytes / recordBytes).toBeLessThan(3)
      expect(connections).toBeLessThan(4)
    })

    // Up to 50 members all vote, so there the voters are the whole datacenter.
    test('a member that restarts while the voters are slow asks only them, and a few times', () => {
      const world = createWorldWithRing({ nodes: size, tokens: 1 })
      world.run(POLL_INTERVAL_MS)
      const record = getRingRecord(nth(world.hosts, 0))
      const restarted = world.hosts.slice(-3)
      const meter = new TrafficMeter(
        world,
        ({ from, bytes }) => restarted.includes(from) && isFetch(bytes),
      )
      for (const host of restarted) world.crash(host)
      for (const host of world.live)
        if (isVoter(record, host.hostId)) world.stall(host, BEFORE_DATACENTER_CHECK_MS)
      for (const host of restarted) world.start(host, world.seedsOf(host))
      const isTrusted = (): boolean => restarted.every(({ node }) => node?.trusted)
      expect(world.until(isTrusted, 60_000, POLL_INTERVAL_MS)).toBeDefined()

      const voters = getRingVoters(record).length
      // Six rounds begin before the voters reply. Each voter may also be seen to come up twice.
      expect(meter.max.messages).toBeLessThanOrEqual(8 * voters)
      expect(meter.max.connections).toBeLessThanOrEqual(voters)
    })
  })
}
