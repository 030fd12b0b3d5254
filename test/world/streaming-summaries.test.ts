/**
 * Tests a movement in which most members of a large ring stream. They must not all gossip about it,
 * and whatever fails, no node may count a member as having streamed what it has not.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/host.js'
import { createWorldWithRing } from '../../simulations/preloaded-ring.js'
import { runTimedStreams } from '../../simulations/timed-streams.js'
import type { World } from '../../simulations/world.js'
import { createMovesReport } from '../../src/agent/api/ring-reports.js'
import type { ApiSources } from '../../src/agent/api/sources.js'
import { assertDefined } from '../../src/base/assert.js'
import { STORE_KIND_METADATA_KEY, STREAMING_METADATA_KEY } from '../../src/base/metadata-keys.js'
import { Random } from '../../src/base/random.js'
import { SUMMARY_TIMEOUT_MS } from '../../src/cluster/changes/progress-reporter.js'
import { encodeStreamProgress } from '../../src/cluster/changes/streaming-metadata.js'
import { isVoter } from '../../src/cluster/record/record.js'
import { networkTopologyStrategy } from '../../src/ring/replication.js'
import { soaking } from '../soak.js'
import { nth } from './cluster-helpers.js'
import {
  getRingEpoch,
  getRingRecord,
  getRingView,
  healPartition,
  partitionHosts,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.js'

const NODES = 52
/** Long enough for the timeout of a report, and for gossip after that. */
const SETTLE_MS = SUMMARY_TIMEOUT_MS + 10_000

function createRing(seed = 1): World {
  const world = createWorldWithRing({ nodes: NODES, seed, tokens: 2, keepsData: true })
  world.run(2000)
  return world
}

function raiseReplicationFactor(world: World): void {
  const replication = networkTopologyStrategy({ dc1: 4 })
  submitChange(world, nth(listMembers(world, 'voter'), 0), {
    kind: 'alter',
    name: 'shop',
    replication,
  })
  const hasStarted = (): boolean => world.live.every((host) => getRingEpoch(host) > 1)
  assertDefined(world.until(hasStarted, 20_000), 'a started movement')
}

/** The hosts that are up, in the order of the record, which determines their roles. */
function listMembers(world: World, role: 'voter' | 'non-voter'): VirtualHost[] {
  const record = getRingRecord(nth(world.live, 0))
  return world.live
    .filter(({ hostId }) => isVoter(record, hostId) === (role === 'voter'))
    .sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}

function waitForCompletion(world: World): void {
  waitForRingRecord(world, world.live, ({ moves }) => moves.length === 0)
}

function countMetadataUpdates(hosts: readonly VirtualHost[]): number {
  return hosts.reduce((sum, { node }) => sum + (node?.table.metadataVersion(0) ?? 0), 0)
}

test('when most members of a large ring stream, they gossip less than one update each', () => {
  const world = createRing()
  const nonVoters = listMembers(world, 'non-voter')
  const before = countMetadataUpdates(nonVoters)
  runTimedStreams(world, { min: 3000, max: 5000 })
  raiseReplicationFactor(world)
  world.run(2000)
  const targets = nonVoters.filter(isStreaming)
  expect(targets.length).toBeGreaterThan(NODES / 2)
  waitForCompletion(world)
  expect(countMetadataUpdates(nonVoters) - before).toBeLessThan(targets.length)
})

function isStreaming(host: VirtualHost): boolean {
  return getRingView(host).copies.length > 0
}

function finishStreams(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts)
    for (const { move } of getRingView(host).copies) world.tell(host, { kind: 'copied', move })
}

/** Returns a ring in which the targets have been asked to stream, and none has finished. */
function startStreaming(seed?: number): World {
  const world = createRing(seed)
  raiseReplicationFactor(world)
  world.run(5000)
  return world
}

/** The members that the movement waits for, as `murmur moves` shows them on this node. */
function listAwaited(observer: VirtualHost): readonly string[] {
  const { id } = assertDefined(getRingRecord(observer).moves[0], 'a movement')
  return getRingView(observer).blockedChanges.find((each) => each.id === id)?.missing ?? []
}

function expectAllToAwait(world: World, hosts: readonly VirtualHost[]): void {
  const expected = hosts.map(({ hostId }) => hostId).sort()
  expect(world.live.map(listAwaited)).toEqual(world.live.map(() => expected))
}

/** Returns the streams in `GET /v1/moves` by node name, on a node that does not stream itself. */
function listReportedStreams(world: World, observer: VirtualHost) {
  const sources: Partial<ApiSources> = {
    ring: () => getRingView(observer),
    view: () => assertDefined(observer.node, 'a running node').view(world.now),
    dataPlane: () => undefined,
  }
  const { copies } = nth(createMovesReport(sources as ApiSources).moves, 0)
  return new Map(copies.map((stream) => [stream.node, stream]))
}

if (soaking)
  describe('while most members of a large ring stream', () => {
    test('every node knows who still streams, although non-voters gossip nothing', () => {
      const world = startStreaming()
      const nonVoters = listMembers(world, 'non-voter')
      const before = countMetadataUpdates(nonVoters)
      finishStreams(world, world.live.slice(0, NODES / 2))
      world.run(SETTLE_MS)
      expectAllToAwait(world, world.live.filter(isStreaming))
      expect(countMetadataUpdates(nonVoters)).toBe(before)
    })

    test('the API lists every node that streams, and at once what a stream waits for', () => {
      const world = createRing()
      const value = new TextEncoder().encode('kv')
      for (const host of world.hosts)
        world.tell(host, { kind: 'publish', key: STORE_KIND_METADATA_KEY, value })
      raiseReplicationFactor(world)
      world.run(5000)
      const targets = listMembers(world, 'non-voter').filter(isStreaming)
      const [observer, healthy, blocked] = [nth(targets, 0), nth(targets, 20), nth(targets, 21)]
      const { move } = nth(getRingView(healthy).copies, 0)
      const publish = (host: VirtualHost, waitsFor: string[]): void => {
        const progress = { move, ranges: 2, rangesDone: 1, fraction: 0.5, bytes: 1, waitsFor }
        const value = encodeStreamProgress([{ ...progress, bytesLeft: 1, secondsLeft: 1 }])
        world.tell(host, { kind: 'publish', key: STREAMING_METADATA_KEY, value })
      }
      finishStreams(world, [observer])
      publish(healthy, [])
      publish(blocked, ['n1 to come back'])
      world.run(15_000)
      const streams = listReportedStreams(world, observer)
      expect(new Set(streams.keys())).toEqual(
        new Set(world.live.filter(isStreaming).map(({ name }) => name)),
      )
      expect(streams.get(blocked.name)).toMatchObject({ waitsFor: ['n1 to come back'] })
      expect(streams.get(healthy.name)).toMatchObject({ ranges: 0, fraction: 0, bytesLeft: null })
      publish(healthy, [])
      world.run(3000)
      expect(listReportedStreams(world, observer).get(healthy.name)?.fraction).toBe(0.5)
    })

    test.each(['during', 'before'])(
      'a member whose disk is restored to a backup from %s the movement no longer counts',
      (backupTime) => {
        const world = createRing()
        const earlyDisks = new Map(world.hosts.map((host) => [host, new Map(host.disk)]))
        raiseReplicationFactor(world)
        world.run(5000)
        const targets = listMembers(world, 'non-voter').filter(isStreaming)
        const [restored, slow] = [nth(targets, 5), nth(targets, 6)]
        const backup = backupTime === 'before' ? earlyDisks.get(restored) : new Map(restored.disk)
        finishStreams(
          world,
          world.live.filter((host) => host !== slow),
        )
        world.run(15_000)
        expectAllToAwait(world, [slow])
        world.crash(restored)
        restored.changeDisk(restored.hostId, assertDefined(backup, 'a backup'))
        world.start(restored, world.seedsOf(restored))
        world.run(5000)
        finishStreams(world, [slow])
        world.run(SETTLE_MS)
        const observer = nth(listMembers(world, 'voter'), 0)
        expect(getRingRecord(observer).moves).toMatchObject([{ stage: 'prepare' }])
        expect(listAwaited(observer)).toEqual([restored.hostId])
      },
    )

    test('the movement completes after all voters have restarted and the relay has died', () => {
      const world = startStreaming()
      const slow = nth(listMembers(world, 'non-voter').filter(isStreaming), 5)
      finishStreams(
        world,
        world.live.filter((host) => host !== slow),
      )
      world.run(10_000)
      const relay = nth(
        world.live.toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1)),
        0,
      )
      for (const voter of listMembers(world, 'voter')) {
        world.crash(voter)
        world.start(voter, world.seedsOf(voter))
      }
      world.run(SETTLE_MS)
      world.crash(relay)
      finishStreams(world, [slow])
      waitForCompletion(world)
    })

    test.each([1, 2, 3])('no node counts an unfinished stream despite faults (seed %i)', (seed) => {
      const world = startStreaming(seed)
      const random = Random.from(seed)
      const slow = nth(listMembers(world, 'non-voter').filter(isStreaming), 5)
      const unfinished = new Set(world.live.filter(isStreaming))
      // The first members are the collector, the relay and their successors.
      const pickVictim = (): VirtualHost =>
        random.pick(listMembers(world, random.pick(['voter', 'non-voter'] as const)).slice(0, 2))
      const restartAll = (): void => {
        for (const host of world.hosts) if (!host.node) world.start(host, world.seedsOf(host))
      }
      const faults = [
        () => world.crash(pickVictim()),
        () => partitionHosts(world, [pickVictim(), ...listMembers(world, 'non-voter').slice(-5)]),
        () => healPartition(world),
        () =>
          submitChange(world, pickVictim(), {
            kind: 'configure',
            name: 'app.time',
            value: String(world.now),
          }),
        restartAll,
      ]
      for (let step = 0; step < 8; step++) {
        const candidates = world.live.filter((host) => host !== slow && isStreaming(host))
        const finishing = candidates.filter(() => random.between(0, 100) < 25)
        finishStreams(world, finishing)
        for (const host of finishing) unfinished.delete(host)
        random.pick(faults)()
        world.run(random.between(500, 4000))
        for (const { blockedChanges } of world.live.map(getRingView))
          for (const { reason, missing } of blockedChanges)
            if (reason?.code === 'wait.streaming')
              expect([...unfinished].filter(({ hostId }) => !missing.includes(hostId))).toEqual([])
      }
      healPartition(world)
      restartAll()
      world.run(SETTLE_MS)
      expectAllToAwait(world, world.live.filter(isStreaming))
      finishStreams(world, world.live)
      waitForCompletion(world)
    })
  })
