/**
 * Tests rolling upgrades. Each node advertises its supported feature level, the ring's level can be
 * raised once all support it, and a node with an older version then stops following the ring.
 */
import { expect, test } from '@jest/globals'
import { BASE_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { Node } from '../../../src/node/node.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  listRingMembers,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth, findEvents, getGossipView } from '../../gossip/simulated/cluster-helpers.ts'
import { NEXT_LEVEL } from '../feature-levels.ts'

const SEED = 5
const LEVEL_AFTER_NEXT = NEXT_LEVEL + 1

/** The feature level that each host's version supports, by host name. */
const featureLevels = new Map<string, number>()
const { world, hosts } = bootstrapCluster(3, {
  seed: SEED,
  make: (options, now, host) => new Node({ ...options, features: getFeatureLevel(host) }, now),
})
const first = nth(hosts, 0)
const second = nth(hosts, 1)

function getFeatureLevel({ name }: VirtualHost): number {
  return featureLevels.get(name) ?? BASE_FEATURE_LEVEL
}

function restartWithFeatureLevel(host: VirtualHost, features: number): void {
  world.crash(host)
  featureLevels.set(host.name, features)
  world.start(host, world.seedsOf(host))
}

function listSupportedLevels(): number[] {
  return getRingRecord(first).members.map(({ features }) => features)
}

/** Each member advertises its new feature level after an upgrade. */
function upgradeEveryMember(): void {
  expect(listSupportedLevels()).toEqual([
    BASE_FEATURE_LEVEL,
    BASE_FEATURE_LEVEL,
    BASE_FEATURE_LEVEL,
  ])
  for (const host of hosts) {
    restartWithFeatureLevel(host, NEXT_LEVEL)
    world.run(10_000)
  }
  waitForRingRecord(world, hosts, ({ members }) =>
    members.every(({ features }) => features === NEXT_LEVEL),
  )
  expect(getRingRecord(first).features).toBe(BASE_FEATURE_LEVEL)
  expect(hosts.flatMap((host) => getRingView(host).localRequests)).toEqual([])
}

/** The ring's feature level can be raised once all members support it. */
function raiseFeatureLevel(): void {
  submitChange(world, first, { kind: 'upgrade', features: NEXT_LEVEL })
  waitForRingRecord(world, hosts, ({ features }) => features === NEXT_LEVEL)
}

/** A node with an older version cannot join until it is upgraded, and reports why. */
function joinWithOlderVersion(): void {
  const old = startJoiningHost(world, 'n4')
  world.run(20_000)
  expect(getRingEpoch(old)).toBe(0)
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2', 'n3'])
  const events = findEvents(world, 'ring.outgrown').filter(({ by }) => by === 'n4')
  const epoch = getRingEpoch(first)
  expect(events.map(({ event }) => event)).toEqual([
    { kind: 'ring.outgrown', epoch, features: NEXT_LEVEL, understood: BASE_FEATURE_LEVEL },
  ])
  const [finding] = diagnose(getGossipView(world, old), getRingView(old), 0)
  expect(finding).toMatchObject({ grave: true, code: 'program.too-old' })
  restartWithFeatureLevel(old, NEXT_LEVEL)
  waitForRingRecord(world, [...hosts, old], (record) => listRingMembers(record).length === 4)
}

/** A downgraded member stays at its last supported record until it is upgraded again. */
function downgradeOneMember(): void {
  restartWithFeatureLevel(second, LEVEL_AFTER_NEXT)
  waitForRingRecord(world, hosts, () => listSupportedLevels().includes(LEVEL_AFTER_NEXT))
  const { epoch } = getRingRecord(second)
  world.crash(second)
  for (const host of hosts.filter((each) => each !== second))
    restartWithFeatureLevel(host, LEVEL_AFTER_NEXT)
  restartWithFeatureLevel(nth(world.hosts, 3), LEVEL_AFTER_NEXT)
  world.run(20_000)
  submitChange(world, first, { kind: 'upgrade', features: LEVEL_AFTER_NEXT })
  world.run(20_000)
  expect(getRingRecord(first).features).toBe(LEVEL_AFTER_NEXT)
  featureLevels.set(second.name, NEXT_LEVEL)
  world.start(second, world.seedsOf(second))
  world.run(20_000)
  expect(getRingEpoch(second)).toBeLessThan(getRingEpoch(first))
  expect(getRingEpoch(second)).toBeGreaterThanOrEqual(epoch)
  expect(getRingView(second).unsupportedRecord).toMatchObject({
    features: LEVEL_AFTER_NEXT,
    understood: NEXT_LEVEL,
  })
  restartWithFeatureLevel(second, LEVEL_AFTER_NEXT)
  waitForRingRecord(world, world.live, ({ features }) => features === LEVEL_AFTER_NEXT)
}

test('a rolling upgrade raises the feature level, and older versions then stop following the ring', () => {
  upgradeEveryMember()
  raiseFeatureLevel()
  joinWithOlderVersion()
  downgradeOneMember()
})
