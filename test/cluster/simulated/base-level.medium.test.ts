/** Tests agents that start with a ring that was stored below the base level. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { createInitialRecord } from '../../../simulations/engine/preloaded-ring.ts'
import { World } from '../../../simulations/engine/world.ts'
import { decide } from '../../../src/operations/decide.ts'
import { readClusterState } from '../../../src/agent/operator/operator-sources.ts'
import { BUILD_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { encodeBuild } from '../../../src/cluster/changes/wire/build-metadata.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { BASE_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { explainUnavailableLocks } from '../../../src/features/locks/agent/lock-error.ts'
import { Node } from '../../../src/node/node.ts'
import { createVirtualAgentSources } from '../../agent/virtual-agent.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { STORED_LEVELS, storeAtLevel } from '../stored-rings.ts'
import { listRingMembers, getRingRecord, submitChange, waitForRingRecord } from './ring-helpers.ts'
import { NEXT_LEVEL } from '../feature-levels.ts'

/** Stores a ring of three members, and starts the first `running` of them. */
function startStoredRing(level: number, running: number) {
  const world = new World({
    seed: level,
    tokens: 2,
    make: (options, now, { isStandby }) =>
      new Node({ ...options, features: NEXT_LEVEL, standby: isStandby }, now),
  })
  const hosts = ['n1', 'n2', 'n3'].map((name) => world.add(name))
  const members = hosts.map(({ name, hostId, address, dc, rack }) => {
    return { hostId, name, address, dc, rack, tokens: 2, features: NEXT_LEVEL }
  })
  const { bytes } = storeAtLevel(createInitialRecord(members), level)
  for (const host of hosts) host.disk.set(ringKeys.record, bytes)
  const start = (host: VirtualHost) => world.start(host, world.seedsOf(host))
  hosts.slice(0, running).forEach(start)
  return { world, hosts, first: nth(hosts, 0), start }
}

test.each(STORED_LEVELS.flatMap((level) => [3, 2].map((running) => [level, running])))(
  'a ring of level %i rises to the base level in its first record, and stays there, if %i of 3 members run',
  (level, running) => {
    const { world, hosts, first } = startStoredRing(level, running)
    const live = hosts.slice(0, running)
    const levels = new Set<number>()
    world.until(() => getRingRecord(first).epoch > 1, 60_000)
    expect(getRingRecord(first)).toMatchObject({ epoch: 2, features: BASE_FEATURE_LEVEL })
    waitForRingRecord(world, live, ({ features, members }) => {
      levels.add(features)
      return members.filter((each) => each.features === NEXT_LEVEL).length === running
    })
    world.run(10_000)
    expect(live.map((host) => getRingRecord(host).features)).toEqual(
      live.map(() => BASE_FEATURE_LEVEL),
    )
    expect(Math.max(...levels)).toBe(BASE_FEATURE_LEVEL)
    expect(getRingRecord(first).locks).not.toBeNull()
  },
)

test('the member that was down during the rise follows, and only then can a higher level be chosen', () => {
  const { world, hosts, first, start } = startStoredRing(BASE_FEATURE_LEVEL - 1, 2)
  waitForRingRecord(world, hosts.slice(0, 2), ({ features }) => features === BASE_FEATURE_LEVEL)
  start(nth(hosts, 2))
  waitForRingRecord(world, hosts, ({ members }) =>
    members.every(({ features }) => features === NEXT_LEVEL),
  )
  submitChange(world, first, { kind: 'upgrade', features: NEXT_LEVEL })
  waitForRingRecord(world, hosts, ({ features }) => features === NEXT_LEVEL)
  expect(findEvents(world, 'ring.outgrown')).toEqual([])
})

test('a voter starts no ballot for the rise while voters of another release would outvote it', () => {
  const { world, hosts, first, start } = startStoredRing(BASE_FEATURE_LEVEL - 1, 0)
  const publishBuild = (host: VirtualHost, version: string) => {
    const value = encodeBuild({ version, commit: null, featureLevel: BASE_FEATURE_LEVEL })
    world.sendCommand(host, { kind: 'publish', key: BUILD_METADATA_KEY, value })
  }
  // All run this build's code, so two of one older version would propose the rise themselves.
  for (const [i, host] of hosts.entries()) {
    start(host)
    publishBuild(host, host === first ? '3.0.0' : `${i}.0.0`)
  }
  world.run(60_000)
  expect(findEvents(world, 'ring.proposed')).toEqual([])
  publishBuild(nth(hosts, 1), '3.0.0')
  waitForRingRecord(world, hosts, ({ features }) => features === BASE_FEATURE_LEVEL)
})

test('without a quorum, a ring of level 1 has no lock voters and says so, until a member returns', () => {
  const { world, hosts, first, start } = startStoredRing(1, 1)
  const ring = { record: () => getRingRecord(first), explainNotJoined: () => undefined }
  world.run(60_000)
  expect(getRingRecord(first)).toMatchObject({ epoch: 1, features: 1, locks: null })
  expect(explainUnavailableLocks(ring)).toMatchObject({ code: 'lock.ring' })
  world.sendCommand(first, { kind: 'lock.look', query: 1, name: 'a' })
  world.sendCommand(first, { kind: 'lock.write', query: 2, name: 'a', after: 0, text: 'one' })
  world.run(10_000)
  expect(findEvents(world, 'lock.unanswered').map(({ event }) => event)).toMatchObject([
    { query: 1, why: 'ring' },
    { query: 2, why: 'ring' },
  ])
  start(nth(hosts, 1))
  waitForRingRecord(world, hosts.slice(0, 2), ({ features }) => features === BASE_FEATURE_LEVEL)
  expect(explainUnavailableLocks(ring)).toBeUndefined()
})

test.each([1, BASE_FEATURE_LEVEL - 1])(
  'the only survivor recovers a ring of level %i, which then rises',
  (level) => {
    const { world, hosts, first } = startStoredRing(level, 1)
    world.run(60_000)
    const lost = hosts.slice(1).map(({ hostId }) => hostId)
    world.sendCommand(first, { kind: 'recover', lost: lost.sort(), datacenters: [] })
    waitForRingRecord(world, [first], ({ members }) => members.length === 1)
    expect(getRingRecord(first)).toMatchObject({
      generation: 1,
      features: BASE_FEATURE_LEVEL,
      locks: { voters: [first.hostId] },
    })
  },
)

test('a replacement that the API accepts before the rise is not too old after it', () => {
  const { world, hosts, first, start } = startStoredRing(BASE_FEATURE_LEVEL - 1, 1)
  const successor = world.add('n4', { standby: true })
  world.start(successor, [first.address])
  world.run(60_000)
  const body = { kind: 'replace', node: 'n3', by: 'n4', acceptDataLoss: false, dry: false } as const
  const decision = decide(body, readClusterState(createVirtualAgentSources(world, first)))
  const [command] = decision.kind === 'allowed' ? decision.commands : []
  if (command?.kind !== 'intend') throw new Error(JSON.stringify(decision))
  const { change } = command
  expect(getRingRecord(first).features).toBe(BASE_FEATURE_LEVEL - 1)
  start(nth(hosts, 1))
  waitForRingRecord(world, [first], ({ features }) => features === BASE_FEATURE_LEVEL)
  world.run(20_000)
  submitChange(world, first, change)
  waitForRingRecord(
    world,
    [first],
    (record) => listRingMembers(record).join() === 'n1,n2,n4',
    60_000,
  )
})
