/**
 * Tests a movement in which most members of a large ring stream. They must not all gossip about it,
 * and whatever fails, no node may count a member as having streamed what it has not.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import {
  createWorldWithRing,
  type PreloadedRingOptions,
} from '../../../simulations/engine/preloaded-ring.ts'
import { runTimedStreams } from '../../../simulations/engine/timed-streams.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { createMovesReport } from '../../../src/agent/api/responses/moves-report.ts'
import type { ApiSources } from '../../../src/agent/api/sources.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { STORE_KIND_METADATA_KEY, STREAMING_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { Random } from '../../../src/base/random.ts'
import { usesMemberGroups } from '../../../src/cluster/changes/state/member-groups.ts'
import { findJoinMove } from '../../../src/cluster/changes/preview/preview.ts'
import { SUMMARY_TIMEOUT_MS } from '../../../src/cluster/changes/streaming/progress-reporter.ts'
import { encodeStreamProgress } from '../../../src/cluster/changes/wire/streaming-metadata.ts'
import { getKeyspaceRings } from '../../../src/cluster/plan/replica-plan.ts'
import { getKeyspaceLabel, isVoter } from '../../../src/cluster/record/record.ts'
import { getPlacement } from '../../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { computeTransfers } from '../../../src/ring/transfer.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  getRingEpoch,
  getRingRecord,
  getRingView,
  healPartition,
  partitionHosts,
  startJoiningHost,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'

const NODES = 52
/** Long enough for the timeout of a report, and for gossip after that. */
const SETTLE_MS = SUMMARY_TIMEOUT_MS + 10_000

function createRing(options: Partial<PreloadedRingOptions> = {}): World {
  const world = createWorldWithRing({ nodes: NODES, tokens: 2, keepsData: true, ...options })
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
  const hasStarted = (): boolean => world.live.every((host) => getRingRecord(host).moves.length > 0)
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

test('when most members of a large ring stream, each publishes only the start and the end of its stream', () => {
  const world = createRing()
  const nonVoters = listMembers(world, 'non-voter')
  const before = countMetadataUpdates(nonVoters)
  runTimedStreams(world, { min: 3000, max: 5000 })
  raiseReplicationFactor(world)
  world.run(2000)
  const targets = nonVoters.filter(isStreaming)
  expect(targets.length).toBeGreaterThan(NODES / 2)
  waitForCompletion(world)
  expect(countMetadataUpdates(nonVoters) - before).toBeLessThanOrEqual(2 * targets.length)
})

function isStreaming(host: VirtualHost): boolean {
  return getRingView(host).copies.length > 0
}

function finishStreams(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts)
    for (const { move } of getRingView(host).copies)
      world.sendCommand(host, { kind: 'copied', move })
}

/** Returns a ring in which the targets have been asked to stream, and none has finished. */
function startStreaming(options?: Partial<PreloadedRingOptions>): World {
  const world = createRing(options)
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

  test('the API lists every node that streams, also before it has reported', () => {
    const world = createRing()
    const value = new TextEncoder().encode('kv')
    for (const host of world.hosts)
      world.sendCommand(host, { kind: 'publish', key: STORE_KIND_METADATA_KEY, value })
    raiseReplicationFactor(world)
    world.run(5000)
    const targets = listMembers(world, 'non-voter').filter(isStreaming)
    const observer = nth(targets, 0)
    const healthy = nth(targets, 20)
    const blocked = nth(targets, 21)
    const { move } = nth(getRingView(healthy).copies, 0)
    const publish = (host: VirtualHost, waitsFor: string[]): void => {
      const progress = { move, ranges: 2, rangesDone: 1, fraction: 0.5, bytes: 1, waitsFor }
      const value = encodeStreamProgress([{ ...progress, bytesLeft: 1, secondsLeft: 1 }])
      world.sendCommand(host, { kind: 'publish', key: STREAMING_METADATA_KEY, value })
    }
    finishStreams(world, [observer])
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
      const restored = nth(targets, 5)
      const slow = nth(targets, 6)
      const backup = backupTime === 'before' ? earlyDisks.get(restored) : new Map(restored.disk)
      finishStreams(
        world,
        world.live.filter((host) => host !== slow),
      )
      world.run(15_000)
      expectAllToAwait(world, [slow])
      world.crash(restored)
      restoreDisk(world, restored, backup)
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
    const world = startStreaming({ seed })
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

/** Finishes all streams but one, and returns a non-voter that has finished and the one left. */
function finishAllButOne(world: World): Record<'finished' | 'slow', VirtualHost> {
  const targets = listMembers(world, 'non-voter').filter(isStreaming)
  const finished = nth(targets, 5)
  const slow = nth(targets, 6)
  finishStreams(
    world,
    world.live.filter((host) => host !== slow),
  )
  world.run(15_000)
  return { finished, slow }
}

/** Makes the ring decide more records than a node retains summaries for. */
function decideUnrelatedRecords(world: World): void {
  const voter = nth(listMembers(world, 'voter'), 0)
  const before = getRingEpoch(voter)
  for (let i = 0; i < 4; i++) {
    submitChange(world, voter, { kind: 'configure', name: 'app.count', value: String(i) })
    world.run(4000)
  }
  world.run(SETTLE_MS)
  expect(getRingEpoch(voter)).toBe(before + 4)
}

function restartInTurn(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) {
    world.crash(host)
    world.start(host, world.seedsOf(host))
    world.run(2000)
  }
}

function restoreDisk(world: World, host: VirtualHost, backup: VirtualHost['disk'] | undefined) {
  host.changeDisk(host.hostId, assertDefined(backup, 'a backup'))
  world.start(host, world.seedsOf(host))
}

describe('a target that has finished streaming and then dies', () => {
  test('counts after more records and the restart of all voters but one', () => {
    const world = startStreaming()
    const { finished, slow } = finishAllButOne(world)
    world.crash(finished)
    decideUnrelatedRecords(world)
    expectAllToAwait(world, [slow])
    restartInTurn(world, listMembers(world, 'voter').slice(0, -1))
    finishStreams(world, [slow])
    waitForCompletion(world)
  })

  test.each(['start', 'cancel'])(
    'blocks the movement once all voters have restarted, until the operator uses %s',
    (action) => {
      const world = startStreaming()
      const { finished, slow } = finishAllButOne(world)
      world.crash(finished)
      decideUnrelatedRecords(world)
      restartInTurn(world, listMembers(world, 'voter'))
      finishStreams(world, [slow])
      world.run(SETTLE_MS)
      const voter = nth(listMembers(world, 'voter'), 0)
      const { id, missing, steps } = nth(getRingView(voter).blockedChanges, 0)
      expect(missing).toEqual([finished.hostId])
      expect(steps).toContainEqual({ do: 'start', nodes: [finished.name] })
      const findings = diagnoseAt(world, voter)
      expect(findings.find(({ code }) => code === 'movement.waits')?.steps).toMatchObject([
        { do: 'start', nodes: [finished.name] },
        { argv: ['murmur', 'cancel', id] },
      ])
      if (action === 'start') world.start(finished, world.seedsOf(finished))
      else submitChange(world, voter, { kind: 'cancel', move: id })
      waitForCompletion(world)
      expect(nth(getRingRecord(voter).keyspaces, 0).replication).toEqual(
        networkTopologyStrategy({ dc1: action === 'start' ? 4 : 3 }),
      )
    },
  )

  test('no longer counts if it returns with a backup from during the movement', () => {
    const world = startStreaming()
    const backups = new Map(world.hosts.map((host) => [host, new Map(host.disk)]))
    const { finished, slow } = finishAllButOne(world)
    world.crash(finished)
    decideUnrelatedRecords(world)
    restoreDisk(world, finished, backups.get(finished))
    world.run(SETTLE_MS)
    expectAllToAwait(world, [finished, slow])
  })

  test('serves no rows with an earlier backup while it reaches no voter', () => {
    const world = createRing()
    const backups = new Map(world.hosts.map((host) => [host, new Map(host.disk)]))
    raiseReplicationFactor(world)
    world.run(5000)
    const { finished, slow } = finishAllButOne(world)
    world.crash(finished)
    const voters = listMembers(world, 'voter')
    world.network.passes = (from, to) =>
      !(from === finished && voters.includes(to)) && !(to === finished && voters.includes(from))
    restoreDisk(world, finished, backups.get(finished))
    finishStreams(world, [slow])
    const servesRows = (): boolean => finished.node?.trusted === true
    expect(world.until(servesRows, 15_000)).toBeUndefined()
    healPartition(world)
    expect(world.until(servesRows, 10_000)).toBeUndefined()
    expect(findEvents(world, 'ring.muted').map(({ by }) => by)).toEqual([finished.name])
  })

  test('is found stale if it returns with an earlier backup after all voters restarted', () => {
    const world = createRing()
    const backups = new Map(world.hosts.map((host) => [host, new Map(host.disk)]))
    raiseReplicationFactor(world)
    world.run(5000)
    const { finished, slow } = finishAllButOne(world)
    world.crash(finished)
    finishStreams(world, [slow])
    waitForCompletion(world)
    world.run(20_000)
    restartInTurn(world, listMembers(world, 'voter'))
    restoreDisk(world, finished, backups.get(finished))
    world.run(5000)
    expect(findEvents(world, 'ring.muted').map(({ by }) => by)).toEqual([finished.name])
    expect(finished.node?.trusted).toBe(false)
  })
})

describe('finished streams count, and unfinished ones do not,', () => {
  test.each([
    { direction: 'grows beyond', nodes: 50 },
    { direction: 'shrinks to', nodes: 51 },
  ])('when the ring $direction 50 members during the movement', ({ nodes }) => {
    const world = createRing({ nodes })
    // These two share no range, so their movements run side by side.
    const leaving = nth(world.hosts, 10)
    const distant = nth(world.hosts, 35)
    submitChange(world, leaving, { kind: 'leave', hostId: leaving.hostId, force: false })
    world.run(10_000)
    const targets = world.live.filter(isStreaming)
    expect(targets.length).toBeGreaterThan(1)
    finishStreams(world, targets.slice(0, 1))
    expect(usesMemberGroups(getRingRecord(leaving))).toBe(nodes > 50)
    if (nodes > 50)
      submitChange(world, distant, { kind: 'leave', hostId: distant.hostId, force: false })
    else startJoiningHost(world, 'joiner')
    world.run(15_000)
    finishStreams(
      world,
      world.live.filter((host) => !targets.includes(host)),
    )
    world.run(SETTLE_MS)
    // The agent of a decommissioned node stops.
    if (nodes > 50) world.crash(distant)
    expect(usesMemberGroups(getRingRecord(leaving))).toBe(nodes <= 50)
    expectAllToAwait(world, targets.slice(1))
    finishInSteps(world)
  })

  test('after a joining node is withdrawn from a batch', () => {
    const world = createRing({ tokens: 8, config: [{ name: 'batchWindow', value: '5' }] })
    const joiners = Array.from({ length: 12 }, (_, i) => startJoiningHost(world, `j${i}`))
    world.run(20_000)
    expect(joiners.filter(isStreaming)).toHaveLength(joiners.length)
    const slow = findJoinerWithHeir(joiners)
    finishStreams(
      world,
      joiners.filter((host) => host !== slow),
    )
    world.run(SETTLE_MS)
    expectAllToAwait(world, [slow])
    withdraw(world, slow)
    finishInSteps(world)
  })
})

/** Returns a joining node without which another of them would get more ranges. */
function findJoinerWithHeir(joiners: readonly VirtualHost[]): VirtualHost {
  const record = getRingRecord(nth(joiners, 0))
  const keyspace = nth(record.keyspaces, 0)
  const { replication } = keyspace
  const ring = nth(getKeyspaceRings(record, getKeyspaceLabel(keyspace)), 1)
  const hasHeir = ({ hostId }: VirtualHost): boolean =>
    computeTransfers(
      getPlacement(ring, replication),
      getPlacement(ring.without(hostId), replication),
    ).some(({ target }) => joiners.some((joiner) => joiner.hostId === target.id))
  return assertDefined(joiners.find(hasHeir), 'a joining node with an heir')
}

function withdraw(world: World, joiner: VirtualHost): void {
  const voter = nth(listMembers(world, 'voter'), 0)
  const { id } = assertDefined(findJoinMove(getRingRecord(voter), joiner.hostId), 'a join')
  world.crash(joiner)
  submitChange(world, voter, { kind: 'cancel', move: id })
  world.run(15_000)
}

/** Finishes the remaining streams, and checks before each step that all nodes know who is left. */
function finishInSteps(world: World): void {
  let streaming = world.live.filter(isStreaming)
  expect(streaming.length).toBeGreaterThan(0)
  while (streaming.length > 0) {
    expectAllToAwait(world, streaming)
    finishStreams(world, streaming.slice(0, 16))
    world.run(15_000)
    streaming = world.live.filter(isStreaming)
  }
  waitForCompletion(world)
}
