/** Counts an agent's work in rings of two sizes, in which its own share is the same. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { createInitialRecord } from '../../simulations/engine/preloaded-ring.ts'
import { World } from '../../simulations/engine/world.ts'
import { toEventPayload } from '../../src/agent/events/events.ts'
import { at, assertDefined } from '../../src/base/assert.ts'
import { findObsoleteRanges } from '../../src/cluster/changes/streaming/range-cleanup.ts'
import type { Peers } from '../../src/cluster/changes/state/peers.ts'
import { ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getRingVoters } from '../../src/cluster/record/record.ts'
import { DataCluster } from '../features/kv/core/data-cluster/data-cluster.ts'
import { applyChanges, bootstrapRing, createJoiningNode, withKeyspace } from './fixture.ts'

afterEach(() => void jest.restoreAllMocks())

/** Counts the lookups of members, per member, while a restarted voter with a store rejoins. */
function countRestartLookups(size: number): number {
  const world = new World({ seed: 1, tokens: 1, keepsData: true })
  for (let i = 0; i < size; i++) world.add(`n${i}`)
  const { record, bytes } = createInitialRecord(
    world.hosts.map(({ name, hostId, address, dc, rack }) => {
      return { hostId, name, address, dc, rack, tokens: 1, features: MAX_FEATURE_LEVEL }
    }),
  )
  for (const host of world.hosts) host.disk.set(ringKeys.record, bytes)
  world.settle(world.hosts)
  const voter = world.host(at(getRingVoters(record), 5).name)
  world.crash(voter)
  world.run(500)
  const node = world.start(voter, world.seedsOf(voter))
  const peers = Reflect.get(node, 'peers') as Peers
  const spies = [
    ...(['isPresent', 'isEphemeral', 'get'] as const).map((name) => jest.spyOn(peers, name)),
    jest.spyOn(peers.downtime, 'countedFor'),
  ]
  expect(world.until(() => node.table.present === size, 30_000)).toBeDefined()
  world.run(300)
  return spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0) / size
}

test('a restarted voter looks up no more per member in a ring of three times the size', () => {
  expect(countRestartLookups(180)).toBeLessThan(1.2 * countRestartLookups(60))
})

/** Cleans up after an epoch on a node that has one row of another node's range. */
async function measureCleanup(size: number) {
  const nodes = Array.from({ length: size }, (_, i) => createJoiningNode(`n${i + 1}`, 4))
  const cluster = new DataCluster(withKeyspace(createFirstRecord(nodes, 0), 1))
  await cluster.clients.run({ key: 'row', value: 'stored', via: 'n1' })
  const owner = at(await cluster.listHolders('row'), 0)
  const node = cluster.getNode(owner === 'n1' ? 'n2' : 'n1')
  await cluster.storeVersion([node.name], 'row', 'left behind')
  for (const each of [node, cluster.getNode(owner)]) await each.startRowServices()
  const { record } = cluster.ring
  const spares = findObsoleteRanges(record, node.hostId)
  const keyspaces = [cluster.keyspace]
  const event = { kind: 'ring.drop', epoch: record.epoch, spares, keyspaces } as const
  const scans = jest.spyOn(node.storage, 'scan')
  node.services.handleEvent(event)
  expect(await cluster.runUntil(() => node.services.cleaner.cleanedEpoch > 0)).toBe(true)
  expect(await cluster.listHolders('row')).toEqual([owner])
  return { scans: scans.mock.calls.length, bytes: JSON.stringify(toEventPayload(event)).length }
}

test('a cleanup scans and logs no more in a ring of four times the size', async () => {
  const small = await measureCleanup(10)
  const large = await measureCleanup(40)
  expect(large.scans).toBeLessThanOrEqual(small.scans + 1)
  expect(large.bytes).toBeLessThan(1.5 * small.bytes)
})

/** Decodes a record from a buffer of its own, as an agent does that has not planned it. */
const receive = ({ bytes }: EncodedRecord) =>
  assertDefined(decodeRecord(bytes.slice()), 'a valid record').record

test.each([3, 12])(
  'among %i, only an epoch that changes tokens rebuilds the token ring',
  (size) => {
    const first = withKeyspace(
      bootstrapRing(...Array.from({ length: size }, (_, i) => `n${i + 1}`)),
    )
    const configured = applyChanges(first, [{ kind: 'configure', name: 'app.v', value: `${size}` }])
    const joining = applyChanges(configured, [{ kind: 'join', who: createJoiningNode('n99') }])
    const records = [first, configured, joining].map(receive)
    expect(records).toEqual([first.record, configured.record, joining.record])
    expect(at(records, 2).members).toHaveLength(size + 1)
    expect(at(records, 1).members).toBe(at(records, 0).members)
    expect(new Set(records.map(getTokenRing)).size).toBe(1)
  },
)
