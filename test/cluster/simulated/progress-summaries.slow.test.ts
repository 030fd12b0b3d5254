/**
 * Tests how the members of a large ring learn each other's epochs without gossiping them. Whatever
 * fails, no node may overestimate a peer, and every node must eventually know the truth.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { createInitialRecord, rackForIndex } from '../../../simulations/engine/preloaded-ring.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { CLEANED_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { Random } from '../../../src/base/random.ts'
import { SUMMARY_TIMEOUT_MS } from '../../../src/cluster/changes/streaming/progress-reporter.ts'
import { restoreRing, ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { isVoter } from '../../../src/cluster/record/record.ts'
import { decodeEpoch, encodeEpoch } from '../../../src/cluster/changes/wire/ring-metadata.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  getRingEpoch,
  getRingRecord,
  getRingView,
  healPartition,
  partitionHosts,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const NODES = 52
/** Long enough for a cleanup, for the timeout of its report, and for gossip after that. */
const SETTLE_MS = SUMMARY_TIMEOUT_MS + 25_000

/** A ring whose members have external stores, which apply each record and clean up at once. */
class RingWithStores {
  readonly world: World
  /** The names of the hosts whose stores have stopped applying records. */
  readonly stuckStores = new Set<string>()
  private readonly cleanedEpochs = new Map<string, number>()
  private changeCount = 0

  constructor(seed: number) {
    const world = (this.world = new World({ seed, tokens: 1, keepsData: true }))
    for (let i = 0; i < NODES; i++) world.add(`n${i}`, { rack: rackForIndex(i) })
    const founders = world.hosts.map(({ name, hostId, address, dc, rack }) => {
      return { hostId, name, address, dc, rack, tokens: 1, features: MAX_FEATURE_LEVEL }
    })
    const { bytes } = createInitialRecord(founders)
    world.onEvent = ({ by, event }) => {
      if (event.kind === 'ring.changed') world.after(20, () => this.serve(world.host(by)))
      if (event.kind === 'ring.drop') world.after(20, () => this.clean(world.host(by), event.epoch))
    }
    for (const host of world.hosts) host.disk.set(ringKeys.record, bytes)
    world.settle(world.hosts)
    world.run(2000)
    for (const host of world.hosts) this.serve(host)
    for (const host of world.hosts) this.clean(host, 1)
    world.run(4000)
  }

  /** The hosts that are up, in the order of the record, which determines their roles. */
  listMembers(role: 'voter' | 'non-voter'): VirtualHost[] {
    const record = getRingRecord(nth(this.world.live, 0))
    return this.world.live
      .filter(({ hostId }) => isVoter(record, hostId) === (role === 'voter'))
      .sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  }

  change(host: VirtualHost): void {
    const value = String(++this.changeCount)
    submitChange(this.world, host, { kind: 'configure', name: 'app.count', value })
  }

  serve(host: VirtualHost): void {
    if (host.node === undefined || this.stuckStores.has(host.name)) return
    this.world.sendCommand(host, { kind: 'served', epoch: getRingEpoch(host) })
  }

  private clean(host: VirtualHost, epoch: number): void {
    this.cleanedEpochs.set(host.name, epoch)
    this.world.sendCommand(host, {
      kind: 'publish',
      key: CLEANED_METADATA_KEY,
      value: encodeEpoch(epoch),
    })
  }

  /** Lists the epochs in the observers' views that `isWrong` rejects. */
  findWrongEpochs(isWrong = (seen: number, actual: number) => seen !== actual): string[] {
    const { live } = this.world
    const storeEpochs = new Map(live.map((host) => [host, getRingView(host).served ?? 0]))
    return live.flatMap((observer) => {
      const peers = new Map(getRingView(observer).peers.map((peer) => [peer.hostId, peer]))
      const cleaned = assertDefined(observer.node, 'a node').getMetadata(CLEANED_METADATA_KEY)
      return live.flatMap((host) => {
        const peer = peers.get(host.hostId)
        const cleanedBytes = cleaned.get(host.hostId)
        const epochs = [
          ['record', peer?.epoch, getRingEpoch(host)],
          ['store', peer?.served, storeEpochs.get(host)],
          ['cleanup', cleanedBytes && decodeEpoch(cleanedBytes), this.cleanedEpochs.get(host.name)],
        ] as const
        // Of a cleanup, peers need to know only whether it was for the current record.
        const isIrrelevant = ([what, seen = 0, actual = 0]: (typeof epochs)[number]): boolean =>
          what === 'cleanup' && actual < getRingEpoch(host) && (seen ?? 0) <= actual
        return epochs
          .filter((each) => !isIrrelevant(each))
          .filter(([, seen, actual]) => isWrong(seen ?? 0, actual ?? 0))
          .map(([what, seen, actual]) => `${observer.name}: ${host.name} ${what} ${seen} ${actual}`)
      })
    })
  }
}

function getMetadataVersion({ node }: VirtualHost): number | undefined {
  return node?.table.metadataVersion(0)
}

test('after a change in a large ring all nodes know all epochs and persist those of the voters, although non-voters gossip nothing', () => {
  const ring = new RingWithStores(1)
  const voters = ring.listMembers('voter')
  const nonVoters = ring.listMembers('non-voter')
  const versions = nonVoters.map(getMetadataVersion)
  ring.change(nth(voters, 0))
  ring.world.run(10_000)
  // The checks for stale disks need these.
  expect(restoreRing(nth(nonVoters, 5).disk)).toMatchObject({
    ring: { highWaterMarks: voters.map(() => ({ epoch: 2 })) },
  })
  ring.world.run(SETTLE_MS - 10_000)
  expect(ring.world.hosts.map((host) => getRingView(host).drop?.epoch)).toEqual(
    ring.world.hosts.map(() => 2),
  )
  expect(ring.findWrongEpochs()).toEqual([])
  expect(nonVoters.map(getMetadataVersion)).toEqual(versions)
})

describe('in a large ring with faults', () => {
  test('a store that lags behind blocks the cleanup on other nodes, and is shown as it is', () => {
    const ring = new RingWithStores(1)
    const observer = nth(ring.listMembers('voter'), 1)
    const slow = nth(ring.listMembers('non-voter'), 5)
    ring.change(observer)
    ring.world.run(5000)
    ring.stuckStores.add(slow.name)
    ring.change(observer)
    ring.world.run(SETTLE_MS)
    expect(getRingView(observer).drop).toBeNull()
    expect(ring.findWrongEpochs()).toEqual([])
    ring.stuckStores.clear()
    ring.serve(slow)
    ring.world.run(20_000)
    expect(getRingView(observer).drop?.epoch).toBe(3)
  })

  test('a disk that was rolled back is detected, although only a summary had the later epoch', () => {
    const ring = new RingWithStores(1)
    const { world } = ring
    const voter = nth(ring.listMembers('voter'), 1)
    const restored = nth(ring.listMembers('non-voter'), 5)
    const backup = new Map(restored.disk)
    ring.change(voter)
    world.run(5000)
    world.crash(restored)
    // These records displace the summary that lists the node.
    for (let epoch = 3; epoch <= 7; epoch++) {
      ring.change(voter)
      waitForRingRecord(world, world.live, (record) => record.epoch === epoch)
      world.run(2000)
    }
    restored.changeDisk(restored.hostId, backup)
    world.start(restored, world.seedsOf(restored))
    world.run(10_000)
    expect(getRingView(restored).votes).toBe(false)
  })

  test('a member that missed a record and cannot reach the collector fetches it elsewhere', () => {
    const ring = new RingWithStores(1)
    const { world } = ring
    const collector = nth(ring.listMembers('voter'), 0)
    const member = nth(ring.listMembers('non-voter'), 5)
    partitionHosts(world, [member])
    ring.change(collector)
    const others = world.hosts.filter((host) => host !== member)
    waitForRingRecord(world, others, (record) => record.epoch === 2)
    world.network.passes = (from, to) =>
      ![collector, member].every((it) => it === from || it === to)
    world.run(15_000)
    expect(getRingEpoch(member)).toBe(2)
  })

  test('when the collector restarts, the members report again instead of gossiping', () => {
    const ring = new RingWithStores(1)
    const { world } = ring
    const collector = nth(ring.listMembers('voter'), 0)
    const nonVoters = ring.listMembers('non-voter')
    ring.change(collector)
    world.run(20_000)
    const versions = nonVoters.map(getMetadataVersion)
    world.crash(collector)
    world.start(collector, world.seedsOf(collector))
    world.run(SETTLE_MS)
    expect(ring.findWrongEpochs()).toEqual([])
    expect(nonVoters.map(getMetadataVersion)).toEqual(versions)
  })

  test.each([1, 2, 3, 4, 5, 6])(
    'no node overestimates a peer, and all views become exact (seed %i)',
    (seed) => {
      const ring = new RingWithStores(seed)
      const { world } = ring
      const random = Random.from(seed)
      // The first members are the collector, the relay and their successors.
      const pickVictim = (): VirtualHost =>
        random.pick(ring.listMembers(random.pick(['voter', 'non-voter'] as const)).slice(0, 2))
      const restartAll = (): void => {
        for (const host of world.hosts) if (!host.node) world.start(host, world.seedsOf(host))
      }
      const faults = [
        () => world.crash(pickVictim()),
        () => world.stall(pickVictim(), 4000),
        () => partitionHosts(world, [pickVictim(), ...ring.listMembers('non-voter').slice(-5)]),
        () => healPartition(world),
        restartAll,
      ]
      for (let step = 0; step < 8; step++) {
        ring.change(random.pick(world.live))
        world.run(random.between(500, 2500))
        random.pick(faults)()
        world.run(random.between(0, 3000))
        expect(ring.findWrongEpochs((seen, actual) => seen > actual)).toEqual([])
      }
      healPartition(world)
      restartAll()
      world.run(SETTLE_MS)
      for (const host of world.hosts) ring.serve(host)
      world.run(SETTLE_MS)
      expect(new Set(world.hosts.map(getRingEpoch)).size).toBe(1)
      expect(ring.findWrongEpochs()).toEqual([])
    },
  )
})
