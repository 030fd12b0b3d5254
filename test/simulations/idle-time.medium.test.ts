/** Tests that a jump over idle time has the same effect on a cluster as simulating that time. */
import { describe, expect, test } from '@jest/globals'
import type { Millis } from '../../src/base/machine.ts'
import { injectFault } from '../../simulations/engine/fault.ts'
import { skipIdleTime } from '../../simulations/engine/idle-time.ts'
import type { World } from '../../simulations/engine/world.ts'
import { listStartFaults, LONG_SPAN_KINDS } from '../../simulations/swarm/long-spans.ts'
import {
  bootstrapCluster,
  getRingRecord,
  listRingMembers,
  submitChange,
  waitForRingRecord,
} from '../cluster/simulated/ring-helpers.ts'
import { findEvents, formCluster, getGossipView, nth } from '../gossip/simulated/cluster-helpers.ts'

const MINUTE_MS = 60_000
const DAY_MS = 1440 * MINUTE_MS

function skip(world: World, duration: Millis): void {
  skipIdleTime(world, world.now, world.now + duration)
  world.run(duration)
}

/** What the nodes have reported, and what each knows of the others, with ages in whole minutes. */
function describeCluster(world: World) {
  const toMinutes = (age: Millis): number => Math.round(age / MINUTE_MS)
  const kinds = ['member.up', 'member.down', 'member.left', 'node.stalled'] as const
  const events = kinds.flatMap((kind) =>
    findEvents(world, kind).map(({ at, by }) => `${toMinutes(at)} ${by} ${kind}`),
  )
  const views = world.live.map((host) => {
    const time = host.node?.time(world.now) ?? NaN
    return getGossipView(world, host).members.map(({ name, liveness, gone, since, silence }) => ({
      name,
      liveness,
      gone,
      age: toMinutes(time - since),
      silence: silence === undefined ? null : toMinutes(silence),
    }))
  })
  return { events: events.sort(), views, now: world.now }
}

describe.each(LONG_SPAN_KINDS)('during a span of the kind %s', (kind) => {
  const span = 10 * MINUTE_MS

  function run(passTime: (world: World) => void) {
    const { world } = formCluster(4, { seed: 1, settings: { minTombstoneAge: 2 * MINUTE_MS } })
    injectFault(world, { kind: 'leave', nodes: ['n4'] })
    world.run(5000)
    for (const fault of listStartFaults({ kind, nodes: ['n3'], span: 2 * span }))
      injectFault(world, fault)
    passTime(world)
    return { state: describeCluster(world), steps: world.steps }
  }

  test('jumps give the same events, tombstones, ages and silences as a full run, in fewer steps', () => {
    const full = run((world) => world.run(span))
    const jumped = run((world) => skip(world, span))
    expect(jumped.state).toEqual(full.state)
    expect(jumped.steps).toBeLessThan(full.steps / 3)
  })
})

test('four weeks of jumps cause no suspicion, pause or change of local health', () => {
  const { world } = formCluster(5, { seed: 2 })
  world.events.length = 0
  skip(world, 28 * DAY_MS)
  expect(world.events).toEqual([])
})

test('a paused node measures its whole pause, including the jumps', () => {
  const { world, hosts } = formCluster(3, { seed: 3 })
  world.stall(nth(hosts, 2), DAY_MS)
  skip(world, DAY_MS)
  const stalls = findEvents(world, 'node.stalled')
  expect(stalls.map(({ by }) => by)).toEqual(['n3'])
  expect(nth(stalls, 0).event.millis).toBeGreaterThan(DAY_MS - 2000)
})

test("jumps count towards a dead member's downtime, so autoReplace removes it in time", () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 4 })
  const first = nth(hosts, 0)
  submitChange(world, first, { kind: 'configure', name: 'autoReplace', value: 'true' })
  submitChange(world, first, { kind: 'configure', name: 'autoReplaceAfter', value: '86400' })
  waitForRingRecord(world, hosts, ({ config }) => config.length === 2)
  injectFault(world, { kind: 'outage', nodes: ['n4'] })

  skip(world, DAY_MS - MINUTE_MS)
  expect(listRingMembers(getRingRecord(first))).toHaveLength(4)
  world.run(2 * MINUTE_MS)
  expect(listRingMembers(getRingRecord(first))).toHaveLength(3)
})
