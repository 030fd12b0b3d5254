/** Tests that metadata which only informs never competes with metadata that decides. */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { findMetadataValue } from '../../../src/base/metadata-keys.ts'
import { encodeLoad } from '../../../src/cluster/changes/wire/load-metadata.ts'
import { encodeStreamProgress } from '../../../src/cluster/changes/wire/streaming-metadata.ts'
import { createFinding } from '../../../src/reports/finding.ts'
import { encodeFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { encodeRepairMetadata } from '../../../src/reports/metadata/repair-metadata.ts'
import { encodeVotes } from '../../../src/reports/metadata/vote-metadata.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import { findMetadataEntry } from '../../../src/gossip/wire/metadata-set.ts'
import { findMemberView, nth, sumCounter } from './cluster-helpers.ts'

type Entry = readonly [key: string, value: Uint8Array | null]

const CHANGE_INTERVAL_MS = 2000
/** Longer than any informing update may take in these clusters. */
const LONGEST_DELAY_MS = 45_000
const STREAM = { move: 'm', ranges: 2, rangesDone: 1, fraction: 0.5, bytes: 1, waitsFor: [] }
const NO_ESTIMATE = { bytesLeft: null, secondsLeft: null }

/** Returns a value for each informing key. The findings are too large for a rumor. */
function createInformingEntries({ hostId }: VirtualHost, count: number): Entry[] {
  const stalled = createFinding('node.stalled', { pauses: count, longestMs: 2000 })
  const progress = { keyspace: 'shop', upTo: null, since: 0, marks: count, waitsFor: [] }
  const vote = { epoch: count, digestPrefix: 0, proposer: hostId, isVerified: true }
  return [
    ['findings', encodeFindings([stalled])],
    ['load', encodeLoad(count)],
    ['repair', encodeRepairMetadata({ keyspaces: [progress], hints: [] })],
    ['copying', encodeStreamProgress([{ ...STREAM, ...NO_ESTIMATE, bytes: count }])],
    ['murmur.votes', encodeVotes([{ ...vote, isAccepted: true }])],
  ]
}

function createCluster(size: number, seed = 1): World {
  const world = new World({ seed })
  world.settle(Array.from({ length: size }, (_, i) => world.add(`n${i + 1}`)))
  world.run(3000)
  return world
}

function publish(world: World, host: VirtualHost, [key, value]: Entry): void {
  world.sendCommand(host, { kind: 'publish', key, value })
}

/** Makes every member change all informing keys constantly, each at its own phase. */
function startNoise(world: World) {
  const noise = { isOn: true, latest: new Map<VirtualHost, Entry[]>() }
  const change = (host: VirtualHost, count: number): void => {
    if (!noise.isOn) return
    const entries = createInformingEntries(host, count)
    for (const entry of entries) publish(world, host, entry)
    noise.latest.set(host, entries)
    world.after(CHANGE_INTERVAL_MS, () => change(host, count + 1))
  }
  for (const [i, host] of world.hosts.entries())
    world.after((i * CHANGE_INTERVAL_MS) / world.hosts.length, () => change(host, 1))
  return noise
}

function hasArrived(world: World, owner: VirtualHost, [key, value]: Entry): boolean {
  return world.live.every(({ node }) => {
    const entries = node?.table.metadata(node.table.indexOfHost(owner.hostId)) ?? []
    return findMetadataEntry(entries, key)?.value?.join() === value?.join()
  })
}

/** Returns the time until all members have an update. */
function measureDelay(world: World, owner: VirtualHost, entry: Entry): number {
  publish(world, owner, entry)
  return world.until(() => hasArrived(world, owner, entry), LONGEST_DELAY_MS, 50) ?? Infinity
}

/** Returns the mean delay of a user's key, over updates at all phases of the noise. */
function measureUserDelay(world: World): number {
  const delays = world.hosts.slice(0, 12).map((owner) => {
    world.run(2000)
    return measureDelay(world, owner, ['role', Uint8Array.of(1)])
  })
  return mean(delays)
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value) / values.length
}

/** Returns what a member receives per second, on average. */
function measureRates(world: World, durationMs: number) {
  const updatesBefore = sumCounter(world, 'facts.heard')
  let messages = 0
  world.network.onSent = () => messages++
  world.run(durationMs)
  const memberSeconds = (world.hosts.length * durationMs) / 1000
  const updates = sumCounter(world, 'facts.heard') - updatesBefore
  return { updates: updates / memberSeconds, messages: messages / memberSeconds }
}

describe.each([20, 80])('while %i members change all informing keys constantly', (size) => {
  const world = createCluster(size)
  const quiet = { ...measureRates(world, 10_000), delay: measureUserDelay(createCluster(size)) }
  const noise = startNoise(world)
  world.run(20_000)

  test('the updates and messages per member do not grow with the cluster', () => {
    const { updates, messages } = measureRates(world, 65_536)
    expect(updates).toBeLessThanOrEqual(13)
    expect(messages).toBeLessThanOrEqual(quiet.messages + 4)
  })

  test("a user's key is as prompt as in a quiet cluster", () => {
    expect(measureUserDelay(world)).toBeLessThanOrEqual(quiet.delay + 150)
  })

  test("a member's own view has its latest values at once", () => {
    for (const [host, entries] of noise.latest) {
      const { facts = [] } = findMemberView(world, host, host.hostId) ?? {}
      for (const [key, value] of entries) expect(findMetadataValue(facts, key)).toEqual(value)
    }
  })

  test('the latest values arrive once the changes end', () => {
    noise.isOn = false
    world.run(LONGEST_DELAY_MS)
    for (const [host, entries] of noise.latest)
      expect(entries.filter((entry) => !hasArrived(world, host, entry))).toEqual([])
  })

  test('a single informing update is then prompt again', () => {
    world.run(LONGEST_DELAY_MS)
    expect(measureDelay(world, nth(world.hosts, 0), ['load', encodeLoad(0)])).toBeLessThan(5000)
  })
})

describe('while the budget for informing updates is exhausted', () => {
  const world = createCluster(48)
  const noise = startNoise(world)
  world.run(40_000)
  noise.isOn = false
  const { name, hostId, address } = nth(world.hosts, 0)
  const links = [{ name, hostId, address, connection: 'silent' as const }]
  const blocked = createFinding('tcp.blocked', { links })
  const failing = createFinding('disk.failing', { error: 'EIO' })
  const hints = [{ hostId, count: 1, lastUnhintedMissAt: 0 }]
  const stalledStream = { ...STREAM, ...NO_ESTIMATE, waitsFor: ['space'] }

  test.each<[string, Entry]>([
    ['a blocked link', ['findings', encodeFindings([blocked])]],
    ['a failing disk', ['findings', encodeFindings([failing])]],
    ['a member with hints', ['repair', encodeRepairMetadata({ keyspaces: [], hints })]],
    ['a lack of space', ['load', encodeLoad(1, new Map(), 1000)]],
    [
      'a stalled stream',
      ['copying', encodeStreamProgress([{ ...stalledStream, causes: ['full'] }])],
    ],
  ])('%s, which decisions read, reaches all members within 1.5 s', (_, entry) => {
    expect(measureDelay(world, nth(world.hosts, 1), entry)).toBeLessThanOrEqual(1500)
  })

  test('other findings still wait', () => {
    const owner = nth(world.hosts, 2)
    expect(measureDelay(world, owner, ['findings', null])).toBeGreaterThan(5000)
  })
})

test.each([3, 10])(
  'among %i busy members, an informing update takes under 2 s on average',
  (size) => {
    const world = createCluster(size)
    const noise = startNoise(world)
    world.run(20_000)
    noise.isOn = false
    const delays = world.hosts.map((owner) =>
      measureDelay(world, owner, nth(createInformingEntries(owner, 0), 0)),
    )
    expect(mean(delays)).toBeLessThan(2000)
  },
)

test('an informing update starts no gossip round', () => {
  const world = createCluster(20)
  let transmissions = 0
  const owner = nth(world.hosts, 0)
  const entry: Entry = ['load', encodeLoad(1)]
  // Anti-entropy sends the entry only to members that lack it, whereas rounds repeat it.
  world.network.onSent = ({ bytes }) => {
    const message = decodeGossipMessage(bytes, bytes.length)
    if ('rumors' in message && message.rumors.some(({ kind }) => kind === 'metadata'))
      transmissions++
  }
  expect(measureDelay(world, owner, entry)).toBeLessThan(5000)
  world.run(5000)
  expect(transmissions).toBeLessThan(2 * world.hosts.length)
})
