/**
 * Tests rings whose record is at the decoder's limits: they keep working and report what no longer
 * fits.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { encodeRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import {
  NOTHING_RESTORED,
  ringKeys,
  encodeAcceptorState,
} from '../../../src/cluster/changes/wire/durable-ring.ts'
import { getClusterId, type RingRecord } from '../../../src/cluster/record/record.ts'
import {
  decodeRecord,
  encodeRecord,
  exceedsDecoderLimits,
  type EncodedRecord,
} from '../../../src/cluster/record/record-codec.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  listRingMembers,
  getRingRecord,
  waitForRingRecord,
  type BootstrappedCluster,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

/** The largest number of settings that the record decoder accepts. */
const MAX_SETTINGS = 4096

function createSettings(count: number): RingRecord['config'] {
  return Array.from({ length: count }, (_, i) => {
    return { name: `app.${String(i).padStart(5, '0')}`, value: '1' }
  })
}

function createNextRecord(
  { record, digest }: EncodedRecord,
  overrides: Partial<RingRecord>,
): EncodedRecord {
  const chained = {
    epoch: record.epoch + 1,
    parent: digest,
    clusterId: getClusterId(record, digest),
  }
  return assertDefined(encodeRecord({ ...record, ...chained, ...overrides }), 'a record that fits')
}

/**
 * Bootstraps three nodes, then restarts them with a further record, containing `config`, written to
 * their disks.
 */
function restartWithConfig(
  config: RingRecord['config'],
  encodeVote?: (current: EncodedRecord) => Uint8Array,
): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  world.run(5000)
  for (const host of hosts) world.crash(host)
  for (const host of hosts) {
    const current = assertDefined(
      decodeRecord(assertDefined(host.disk.get(ringKeys.record), 'a record')),
      'read',
    )
    const next = createNextRecord(current, { config })
    host.disk.set(ringKeys.record, next.bytes)
    if (encodeVote !== undefined) host.disk.set(ringKeys.vote, encodeVote(next))
  }
  for (const host of hosts) world.start(host)
  return { world, hosts }
}

test('at the settings limit, a further setting is rejected with advice, and other changes still work', () => {
  const { world, hosts } = restartWithConfig(createSettings(MAX_SETTINGS - 1))
  const first = nth(hosts, 0)
  const second = nth(hosts, 1)
  world.run(5000)
  submitChange(world, first, { kind: 'configure', name: 'app.last', value: '1' })
  waitForRingRecord(world, hosts, ({ config }) => config.length === MAX_SETTINGS)
  submitChange(world, first, { kind: 'configure', name: 'app.more', value: '1' })
  const [refused] = findEvents(world, 'command.refused')
  expect(refused?.event).toMatchObject({
    reason: expect.stringMatching(/more settings$/),
    steps: [{ do: 'mend' }],
  })
  submitChange(world, second, { kind: 'configure', name: 'app.last', value: '' })
  waitForRingRecord(world, hosts, ({ config }) => config.length === MAX_SETTINGS - 1)
})

/**
 * Encodes a record with one setting too many. Released versions could decide such a record; the
 * current encoder cannot produce it.
 */
function encodeOversizedRecord(current: EncodedRecord): Uint8Array {
  const { bytes } = createNextRecord(current, { why: ['app.! is set to 1'] })
  const encodedCount = Uint8Array.of(0x80, 0x20)
  const increasedCount = Uint8Array.of(0x81, 0x20)
  const at = Buffer.from(bytes).indexOf(
    Buffer.concat([encodedCount, Uint8Array.of(9), encodeUtf8('app.00000')]),
  )
  const entry = Buffer.concat([
    Uint8Array.of(5),
    encodeUtf8('app.!'),
    Uint8Array.of(1),
    encodeUtf8('1'),
  ])
  return Buffer.concat([
    bytes.subarray(0, at),
    increasedCount,
    entry,
    bytes.subarray(at + encodedCount.length),
  ])
}

describe('a ring blocked by an accepted value that no node can decode', () => {
  const encodeAcceptedVote = (current: EncodedRecord): Uint8Array => {
    const ballot = { round: 7, proposer: nth(current.record.members, 0).hostId }
    const accepted = { ballot, value: encodeOversizedRecord(current) }
    const epoch = current.record.epoch + 1
    return encodeAcceptorState({
      ...NOTHING_RESTORED.vote,
      epoch,
      voteCount: 99,
      promised: ballot,
      accepted,
    })
  }

  test('recovers with the current version, although all voters accepted the value', () => {
    const { world, hosts } = restartWithConfig(createSettings(MAX_SETTINGS), encodeAcceptedVote)
    const first = nth(hosts, 0)
    const value = assertDefined(first.disk.get(ringKeys.vote), 'a vote')
    expect(value.length).toBeGreaterThan(MAX_SETTINGS * 10)
    world.run(5000)
    const since = world.now
    const before = getRingEpoch(first)
    submitChange(world, first, { kind: 'configure', name: 'autoReplace', value: 'true' })
    world.run(1000)
    expect(findEvents(world, 'command.refused')).toHaveLength(1)
    submitChange(world, first, { kind: 'configure', name: 'app.00000', value: '2' })
    waitForRingRecord(world, hosts, ({ config }) => config[0]?.value === '2')
    expect(getRingRecord(first).epoch).toBe(before + 1)
    expect(findEvents(world, 'ring.proposed', since).length).toBeLessThan(5)
    expect(findEvents(world, 'ring.unreadable').length).toBeGreaterThan(0)
  })

  test('discards a value only if no version could decode it', () => {
    const { hosts } = bootstrapCluster(1, { seed: 2 })
    const current = assertDefined(nth(hosts, 0).node?.record, 'a record')
    const longest = createNextRecord(current, { config: createSettings(MAX_SETTINGS) })
    expect(exceedsDecoderLimits(encodeOversizedRecord(longest))).toBe(true)
    expect(decodeRecord(encodeOversizedRecord(longest))).toBeUndefined()
    expect(exceedsDecoderLimits(longest.bytes)).toBe(false)
    expect(exceedsDecoderLimits(longest.bytes.subarray(1))).toBe(false)
    // A newer version may use another format that some nodes can read and act on.
    expect(
      exceedsDecoderLimits(Uint8Array.of(9, ...encodeOversizedRecord(longest).subarray(1))),
    ).toBe(false)
  })
})

test("a node emits ring.unreadable once if it cannot decode a peer's record", () => {
  const { world, hosts } = bootstrapCluster(2, { seed: 4 })
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  const clusterId = n2.node?.record?.digest ?? ''
  const header = { sender: n2.hostId, clusterId, epoch: 7, digest: clusterId, voteCount: 1 }
  const body = { kind: 'records', records: [Uint8Array.of(9)] } as const
  const bytes = assertDefined(encodeRingMessage({ head: header, body }), 'a message that fits')
  for (let attempt = 0; attempt < 3; attempt++)
    world.inject(n1.address, n2.address, bytes, 'stream')
  world.run(1000)
  const events = findEvents(world, 'ring.unreadable').map(({ by, event }) => [by, event.epoch])
  expect(events).toEqual([['n1', 7]])
})

describe('a removed node that is no longer listed in the record', () => {
  test.each([
    { scenario: 'one record', missed: 1 },
    { scenario: 'many records', missed: 5 },
  ])('does not rejoin, and reports why, after missing $scenario', ({ missed }) => {
    const { world, hosts } = bootstrapCluster(4, { seed: 3 })
    world.run(5000)
    const removed = nth(hosts, 3)
    const others = hosts.slice(0, 3)
    for (const host of hosts) world.crash(host)
    for (const host of others) {
      let current = assertDefined(
        decodeRecord(assertDefined(host.disk.get(ringKeys.record), 'a record')),
        'read',
      )
      const members = current.record.members.filter(({ hostId }) => hostId !== removed.hostId)
      for (let i = 0; i < missed; i++) current = createNextRecord(current, { members })
      host.disk.set(ringKeys.record, current.bytes)
    }
    for (const host of hosts) world.start(host, world.seedsOf(host))
    world.run(60_000)
    for (const host of [removed]) world.crash(host)
    world.start(removed, world.seedsOf(removed))
    world.run(60_000)
    expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(others.map(({ name }) => name))
    const [told] = findEvents(world, 'ring.refused')
    expect(told).toMatchObject({
      by: removed.name,
      event: { steps: [{ do: 'join' }] },
    })
  })
})

test('a joined node does not mistake a delayed pre-join record for its removal', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 4 })
  const first = nth(hosts, 0)
  const before = assertDefined(first.node?.record, 'a record')
  const newHost = startJoiningHost(world, 'n4')
  waitForRingRecord(world, [...hosts, newHost], ({ members }) => members.length === 4)
  const { record, digest } = assertDefined(first.node?.record, 'a record')
  const header = {
    sender: first.hostId,
    clusterId: before.digest,
    epoch: record.epoch,
    digest,
    voteCount: 1,
  }
  const body = { kind: 'records', records: [before.bytes] } as const
  const bytes = assertDefined(encodeRingMessage({ head: header, body }), 'a message that fits')
  world.inject(newHost.address, first.address, bytes, 'stream')
  world.run(1000)
  expect(findEvents(world, 'ring.refused')).toEqual([])
  expect(newHost.node?.trusted).toBe(true)
})
