/**
 * Tests the connections of the embedded data plane's assembly in simulated agents, except those for
 * repair and lost rows.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { KEYSPACE } from '../../../../simulations/swarm/ring/keyspace.ts'
import { discardingLog } from '../../../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import { SimulatedAgentStorage } from '../../../../simulations/swarm/ring/simulated-parts/virtual-engine.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import {
  LOAD_METADATA_KEY,
  MISSED_WRITES_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
  STREAMING_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import { decodeLoad } from '../../../../src/cluster/changes/wire/load-metadata.ts'
import { EmbeddedDataPlane } from '../../../../src/features/kv/agent/rows-data-plane.ts'
import { decodeMissedWrites } from '../../../../src/reports/metadata/missed-writes-metadata.ts'
import { AssembledRing } from './assembled-ring.ts'

afterEach(() => {
  jest.restoreAllMocks()
  Reflect.deleteProperty(SimulatedAgentStorage.prototype, 'compact')
})

function getPlane(ring: AssembledRing, name: string) {
  return assertDefined(ring.agent(name).embedded, 'an open data plane')
}

function readCounter(ring: AssembledRing, name: string, counter: string): number | undefined {
  return getPlane(ring, name).counters.find((each) => each.name === counter)?.value
}

function listMissingReplicas(ring: AssembledRing): string[] {
  const value = ring.metadata('n1', MISSED_WRITES_METADATA_KEY)
  return value ? decodeMissedWrites(value).map(({ hostId }) => hostId) : []
}

/** Starts a ring in which n2 is down, and has missed a write. */
async function startWithMissedWrite(): Promise<AssembledRing> {
  const ring = await AssembledRing.start()
  ring.world.crash(ring.host('n2'))
  await ring.until(() => !ring.agent('n1').node.isPresent(ring.host('n2').hostId))
  expect(await ring.request('write', 'cart', 'ONE')).toBe(true)
  return ring
}

test('an agent publishes the kind and state of its store before it gossips', async () => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  ring.host('n1').diskMode = 'hangs'
  ring.restart('n1')
  await ring.advance(100)
  expect(ring.text('n1', STORE_KIND_METADATA_KEY)).toBe('kv')
  expect(ring.text('n1', REPLICA_STATE_METADATA_KEY)).toBeDefined()
})

test('an agent publishes the size of its rows and its space for streaming', async () => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  await ring.request('write', 'cart', 'ONE')
  ring.restart('n1')
  await ring.advance(100)
  const load = assertDefined(decodeLoad(ring.metadata('n1', LOAD_METADATA_KEY)), 'a load')
  expect(load.bytes).toBe(ring.disk('n1').measure())
  expect([...(load.keyspaces?.values() ?? [])].map(Math.sign)).toEqual([1])
  expect(load.streamingSpace).toBeGreaterThan(ring.disk('n1').freeBytes / 2)
})

test('an agent publishes its size after a cleanup, however little that has freed', async () => {
  // This applies to a store that compacts, as LevelDB does.
  Object.assign(SimulatedAgentStorage.prototype, { compact: () => Promise.resolve() })
  const ring = await AssembledRing.start({ initialSize: 1 })
  const getBytes = () => decodeLoad(ring.metadata('n1', LOAD_METADATA_KEY))?.bytes
  await ring.request('write', 'cart', 'ONE')
  ring.restart('n1')
  await ring.advance(1000)
  const before = getBytes()
  ring.call('n1', (agent) =>
    agent.command({ kind: 'intend', change: { kind: 'drop', name: KEYSPACE } }),
  )
  await ring.until(() => getBytes() !== before)
  expect(getBytes()).toBeLessThan(before ?? 0)
})

test('a missed write is reported, also after a restart, until its hint is delivered', async () => {
  const ring = await startWithMissedWrite()
  const { hostId } = ring.host('n2')
  expect(listMissingReplicas(ring)).toEqual([hostId])
  await ring.until(() => ring.repairReport('n1')?.hints.length === 1)
  expect(ring.repairReport('n1')?.hints).toMatchObject([{ hostId, count: 1 }])
  ring.restart('n1')
  await ring.advance(100)
  expect(listMissingReplicas(ring)).toEqual([hostId])

  ring.startHost(ring.host('n2'))
  await ring.until(() => readCounter(ring, 'n1', 'hints_delivered') === 1)
  expect(ring.disk('n2').measure()).toBe(ring.disk('n1').measure())
})

test('a stop flushes the hints, and records that none was lost', async () => {
  const ring = await startWithMissedWrite()
  const { disk } = getPlane(ring, 'n1').deps
  const close = jest.spyOn(disk, 'close')
  let isClosed = false
  ring.call('n1', (agent) => agent.storageScope.close().then(() => (isClosed = true)))
  await ring.until(() => isClosed)
  expect(ring.disk('n1').missedWrites.stored.stopped).toBe(true)
  expect(close).toHaveBeenCalledTimes(1)

  // The next process may lose hints again, so it must erase that record before it serves.
  ring.restart('n1', () => (ring.disk('n1').extraSyncMs = 500))
  await ring.until(() => ring.agent('n1').embedded !== undefined)
  expect(ring.disk('n1').missedWrites.stored.stopped).not.toBe(true)
})

test('the disk is closed if its hints cannot be read', async () => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  const { host, platform, disk } = getPlane(ring, 'n1').deps
  const error = new Error('unreadable')
  jest.spyOn(disk.storage, 'scan').mockImplementation(() => {
    throw error
  })
  const close = jest.fn(() => Promise.resolve())
  const openDisk = () => Promise.resolve({ ...disk, close })
  await expect(EmbeddedDataPlane.open(host, { ...platform, openDisk })).rejects.toBe(error)
  expect(close).toHaveBeenCalledTimes(1)
})

test('a new streaming rate reaches the services in bytes per second', async () => {
  const plane = getPlane(await AssembledRing.start({ initialSize: 1 }), 'n1')
  const setRate = jest.spyOn(plane.services, 'setStreamingRate')
  plane.setStreamingRate(3)
  expect(setRate).toHaveBeenCalledWith(3 * 2 ** 20)
})

test('a peer can call a service that was added to the data plane', async () => {
  const ring = await AssembledRing.start()
  getPlane(ring, 'n2').serve('echo', { answer: (_, body) => Promise.resolve(body) })
  const { address } = ring.host('n2')
  const replies: number[] = []
  ring.call('n1', async ({ process }) => {
    replies.push(...(await process.rpc.ask(address, 'echo/', Uint8Array.of(7), { timeout: 1000 })))
  })
  await ring.advance(100)
  expect(replies).toEqual([7])
})

test('a full disk is logged, and reported until it has space, even without writes', async () => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  const isReported = (): boolean => ring.finding('n1', 'rows.refused') !== undefined
  const say = jest.spyOn(discardingLog, 'say')
  ring.disk('n1').diskFullFaults = 1
  await ring.until(isReported)
  expect(say).toHaveBeenCalledTimes(1)
  expect(getPlane(ring, 'n1').replicaState).toBe('rejecting-writes')
  ring.disk('n1').diskFullFaults = 0
  await ring.until(() => !isReported())
  expect(getPlane(ring, 'n1').replicaState).toBe('serving')
})

test('a hanging disk is reported', async () => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  ring.disk('n1').extraSyncMs = 3_600_000
  expect(await ring.request('write', 'cart', 'ONE')).toBe(false)
  await ring.until(() => getPlane(ring, 'n1').isStalled)
  await ring.until(() => ring.finding('n1', 'rows.refused') !== undefined)
})

test('a corrupt row is reported once a read has found it', async () => {
  const ring = await AssembledRing.start()
  await ring.request('write', 'cart', 'ALL')
  ring.disk('n2').corruptRows()
  expect(await ring.request('read', 'cart', 'ALL')).toBe(true)
  await ring.until(() => ring.finding('n2', 'rows.damaged') !== undefined)
})

test('a disk with little space is reported, and streaming to it waits', async () => {
  const ring = await AssembledRing.start()
  await ring.request('write', 'cart', 'ALL')
  ring.startHost(ring.host('n3'))
  await ring.until(() => ring.agent('n3').embedded !== undefined)
  const disk = ring.disk('n3')
  const { freeBytes } = disk
  disk.freeBytes = 0
  const streamed = jest.fn()
  ring.agent('n3').subscribe(({ event }) => event === 'ring.streamed' && streamed())
  await ring.until(() => ring.metadata('n3', STREAMING_METADATA_KEY) !== undefined)
  await ring.until(() => ring.finding('n3', 'disk.low') !== undefined)
  expect(disk.measure()).toBe(0)

  const say = jest.spyOn(discardingLog, 'say')
  disk.freeBytes = freeBytes
  await ring.until(() => ring.members.length === 3 && ring.isConverged())
  expect(streamed).toHaveBeenCalledTimes(1)
  expect(say.mock.calls.map(([level]) => level)).toContain('info')
  expect(disk.measure()).toBe(ring.disk('n1').measure())
})

test.each<[string, (disk: ReturnType<AssembledRing['disk']>) => unknown, boolean]>([
  ['works', () => undefined, true],
  ['has just begun to hang', (disk) => (disk.hangsUntil = Infinity), false],
  ['has just filled up', (disk) => (disk.diskFullFaults = 1), false],
])('the probe for a stop tells whether a disk that %s takes a write', async (_, impose, works) => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  await ring.until(() => ring.agent('n1').embedded?.replicaState === 'serving')
  impose(ring.disk('n1'))
  const onResult = jest.fn()
  ring.call('n1', ({ embedded }) => embedded?.probeStore(2000).then(onResult))
  await ring.advance(3000)
  expect(onResult.mock.calls).toEqual([[works]])
})

test('the probe for a stop fails at once for a disk that is known to hang', async () => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  const plane = getPlane(ring, 'n1')
  await ring.until(() => plane.replicaState === 'serving')
  ring.disk('n1').hangsUntil = Infinity
  ring.call('n1', () => plane.probeStore(2000))
  await ring.until(() => plane.replicaState === 'stalled')
  const onResult = jest.fn()
  ring.call('n1', () => plane.probeStore(2000).then(onResult))
  await ring.advance(1)
  expect(onResult.mock.calls).toEqual([[false]])
})
