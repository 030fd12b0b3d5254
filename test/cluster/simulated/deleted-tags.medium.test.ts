/** Discarding deleted tags never stops or delays a node's gossip, whatever its disk does. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { MAX_DELETED_EXCESS_BYTES } from '../../../src/gossip/dissemination/node-metadata.ts'
import { MAX_NAME_BYTES } from '../../../src/gossip/identity.ts'
import { SELF } from '../../../src/gossip/table/members.ts'
import { metadataEntrySize } from '../../../src/gossip/wire/metadata-set.ts'
import {
  findEvents,
  formCluster,
  hasGossipConverged,
  listMarkedDown,
  nth,
} from '../../gossip/simulated/cluster-helpers.ts'

const settings = { maxMetadataBytes: 1024 }
const tagKey = (number: number): string => `tag.${number}`.padEnd(MAX_NAME_BYTES, '-')
const DELETED_TAG_BYTES = metadataEntrySize({ key: tagKey(0), version: 0, value: null })
/** So many deleted tags take more than the quota. */
const TAGS_PER_QUOTA = Math.floor(settings.maxMetadataBytes / DELETED_TAG_BYTES) + 1
/** Far below the time for which members defer their ping to a member that has just started. */
const SPREAD_MS = 3000

/** One node that sets tags, and the cluster around it. */
class TagOwner {
  readonly world: World
  readonly host: VirtualHost
  private count = 0

  constructor(world: World) {
    this.world = world
    this.host = nth(world.hosts, 0)
  }

  publish(key: string, value: Uint8Array | null): void {
    this.world.sendCommand(this.host, { kind: 'publish', key, value })
  }

  /** Replaces the previous tag with one of a new name, repeatedly. */
  replaceTag(times = 1): void {
    for (let i = 0; i < times; i++) {
      this.publish(tagKey(this.count), null)
      this.publish(tagKey(++this.count), new Uint8Array(1))
    }
  }

  /** The owner's tags in another host's table, including the deleted ones. */
  listTags({ node }: VirtualHost): { key: string; value: Uint8Array | null }[] {
    const { table } = assertDefined(node, 'a running node')
    const entries = table.metadata(table.indexOfHost(this.host.hostId))
    return entries.filter(({ key }) => key.startsWith('tag.'))
  }

  /** Runs until every host has the latest tag and no other, and returns whether that was prompt. */
  spreadsPromptly(): boolean {
    const hasOnlyLatest = (host: VirtualHost): boolean =>
      this.listTags(host)
        .flatMap(({ key, value }) => (value === null ? [] : [key]))
        .join() === tagKey(this.count)
    return this.world.until(() => this.world.live.every(hasOnlyLatest), SPREAD_MS, 50) !== undefined
  }

  get generation(): number {
    return assertDefined(this.host.node, 'a running node').table.identity(SELF).generation
  }
}

function formRingWithLock(): TagOwner {
  const world = new World({ seed: 1, expect: 3, settings })
  world.boot(3)
  world.run(15_000)
  const owner = new TagOwner(world)
  const claims = [{ claim: 1, name: 'job', note: '' }]
  world.sendCommand(owner.host, { kind: 'lock.acquire', claims })
  world.run(2000)
  expect(findEvents(world, 'lock.granted')).toHaveLength(1)
  return owner
}

test.each([
  ['is full', { diskMode: 'fails' }],
  ['hangs', { diskMode: 'hangs' }],
  ['is slow', { maxExtraWriteLatency: 30_000 }],
] as const)('while the disk %s, tags spread, and the node stays up with its lock', (_, fault) => {
  const owner = formRingWithLock()
  const { world, host } = owner
  Object.assign(host, fault)
  for (let i = 0; i < 3 * TAGS_PER_QUOTA; i++) {
    owner.replaceTag()
    expect(owner.spreadsPromptly()).toBe(true)
    world.run(1000)
  }
  expect(findEvents(world, 'store.failed').length).toBeLessThanOrEqual(1)

  // The next routine write shows that the disk works. No further tag is needed.
  Object.assign(host, { diskMode: 'works', maxExtraWriteLatency: 0 })
  const isDiscarded = (): boolean =>
    world.hosts.every((each) => owner.listTags(each).length <= TAGS_PER_QUOTA)
  expect(world.until(isDiscarded, 660_000, 1000)).toBeDefined()
  expect(owner.spreadsPromptly()).toBe(true)
  for (const kind of ['command.refused', 'member.suspect', 'member.down', 'lock.lost'] as const)
    expect(findEvents(world, kind)).toEqual([])
})

test('deleted tags are bounded on a full disk: only new keys are rejected, until it has space', () => {
  const owner = new TagOwner(formCluster(1, { seed: 1, settings }).world)
  const { world, host } = owner
  const countRejections = (): number => findEvents(world, 'command.refused').length
  host.diskMode = 'fails'
  owner.publish('tag.role', Uint8Array.of(1))
  const limit = settings.maxMetadataBytes + MAX_DELETED_EXCESS_BYTES
  owner.replaceTag(Math.floor(limit / DELETED_TAG_BYTES) + 1)
  world.run(1000)
  expect(countRejections()).toBe(0)
  owner.replaceTag()
  owner.publish('tag.role', Uint8Array.of(2))
  owner.publish('tag.role', null)
  world.run(1000)
  expect(countRejections()).toBe(1)

  // The rejected tag itself prompts the next attempt.
  host.diskMode = 'works'
  owner.replaceTag()
  world.run(1000)
  owner.replaceTag()
  expect(countRejections()).toBe(2)
  expect(owner.spreadsPromptly()).toBe(true)
})

test('the tables converge if a deletion is the last update before the new generation', () => {
  const owner = new TagOwner(formCluster(3, { seed: 1, settings }).world)
  owner.replaceTag(TAGS_PER_QUOTA)
  owner.publish(tagKey(TAGS_PER_QUOTA), null)
  owner.world.run(SPREAD_MS)
  expect(findEvents(owner.world, 'self.reborn')).toHaveLength(1)
  expect(hasGossipConverged(owner.world)).toBe(true)
})

test('a node that crashes after any step of the discarding returns with a higher generation', () => {
  const outcomes = new Set<number>()
  for (let steps = 0; steps < 12; steps++) {
    const owner = new TagOwner(formCluster(3, { seed: 1, settings }, 0).world)
    const { world, host } = owner
    // Generations that are ahead of the clock leave only the disk to order them.
    for (let i = 0; i < 5; i++) {
      owner.replaceTag(TAGS_PER_QUOTA + 1)
      if (i < 4) world.run(10)
    }
    if (steps > 0) world.run(1000, steps)
    const { generation } = owner
    outcomes.add(findEvents(world, 'self.reborn').length)
    world.crash(host)
    world.start(host, world.seedsOf(host))
    expect(owner.generation).toBeGreaterThan(generation)
    expect(world.until(() => hasGossipConverged(world), 15_000, 250)).toBeDefined()
    expect(findEvents(world, 'identity.conflict')).toEqual([])
  }
  expect([...outcomes]).toEqual([4, 5])
})

test.each(['leave', 'drain', 'rejoin'] as const)('a %s overtakes the pending write', (kind) => {
  const owner = new TagOwner(formCluster(3, { seed: 1, settings }).world)
  const { world, host } = owner
  owner.replaceTag(TAGS_PER_QUOTA + 1)
  world.sendCommand(host, { kind })
  world.run(SPREAD_MS)
  expect(findEvents(world, 'self.left')).toHaveLength(kind === 'rejoin' ? 0 : 1)
  expect(findEvents(world, 'self.reborn')).toHaveLength(kind === 'rejoin' ? 1 : 0)
})

test('a tag spreads promptly across the new generation in a large cluster', () => {
  const owner = new TagOwner(formCluster(30, { seed: 1, settings }, 15_000).world)
  for (let i = 0; i <= TAGS_PER_QUOTA + 1; i++) {
    owner.replaceTag()
    expect(owner.spreadsPromptly()).toBe(true)
  }
  expect(findEvents(owner.world, 'self.reborn')).toHaveLength(1)
  expect(listMarkedDown(owner.world)).toEqual([])
})
