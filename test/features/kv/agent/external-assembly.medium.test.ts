/** Tests each connection of the external data plane's assembly, in simulated agents. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { injectFault } from '../../../../simulations/engine/fault.ts'
import { locateRow } from '../../../../simulations/swarm/ring/checkers/data-loss.ts'
import { listHostFindings } from '../../../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import {
  CAUGHT_UP_METADATA_KEY,
  LOAD_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
  STORE_STATUS_METADATA_KEY,
  STREAMING_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import { decodeLoad } from '../../../../src/cluster/changes/wire/load-metadata.ts'
import { decodeStreamProgress } from '../../../../src/cluster/changes/wire/streaming-metadata.ts'
import { encodeStoreStatus } from '../../../../src/reports/metadata/store-metadata.ts'
import type { StoreState } from '../../../../src/base/store-status.ts'
import { AssembledRing } from './assembled-ring.ts'

/** The stores do not fail by themselves within a test. */
const EXTERNAL = { repairInterval: 500, storeFailureInterval: 1e9 }

afterEach(() => void jest.restoreAllMocks())

function getPlane(ring: AssembledRing, name: string) {
  return assertDefined(ring.agent(name).storeRoutes, 'an external store').plane
}

function expectStatus(ring: AssembledRing, name: string, state: StoreState): void {
  const expected = encodeStoreStatus({ state, address: ring.host(name).hostId })
  expect([...(ring.metadata(name, STORE_STATUS_METADATA_KEY) ?? [])]).toEqual([...expected])
}

function stopStore(ring: AssembledRing, name: string, outage: 'down' | 'rejected'): void {
  ring.disk(name).storeOutage = outage
  ring.call(name, ({ storeRoutes }) => storeRoutes?.stopStore())
}

test('an agent publishes the kind, state and status of its store before it gossips', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 1 })
  stopStore(ring, 'n1', 'down')
  ring.host('n1').diskMode = 'hangs'
  ring.restart('n1')
  await ring.advance(1)
  expect(ring.text('n1', STORE_KIND_METADATA_KEY)).toBe('own')
  expect(ring.text('n1', REPLICA_STATE_METADATA_KEY)).toBeDefined()
  expectStatus(ring, 'n1', 'down')
})

test.each(['down', 'rejected'] as const)(
  'a store is reported as %s until it is back',
  async (outage) => {
    const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 1 })
    expectStatus(ring, 'n1', 'up')
    stopStore(ring, 'n1', outage)
    expectStatus(ring, 'n1', outage)
    ring.disk('n1').storeOutage = undefined
    await ring.until(() => getPlane(ring, 'n1').connection.status.state === 'up')
    expectStatus(ring, 'n1', 'up')
  },
)

test('the store of a voter with a stale disk is reported as down only once it stops', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 3 })
  const reports = (code: string): boolean =>
    listHostFindings(ring.host('n1')).some((each) => each.code === code)
  injectFault(ring.world, { kind: 'restart', nodes: ['n2'], disk: 'old' })
  await ring.until(() => reports('voter.mute') && getPlane(ring, 'n2').connection.awaitsReport)
  await ring.until(() => !reports('store.down'))
  stopStore(ring, 'n2', 'down')
  await ring.until(() => reports('store.down'))
  expect(reports('voter.mute')).toBe(true)
})

test('a store whose storage hangs confirms no stop, and counts as down until it answers', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 1 })
  const probe = async (): Promise<unknown> => {
    const onResult = jest.fn()
    ring.call('n1', () => getPlane(ring, 'n1').probeStore(2000).then(onResult))
    await ring.until(() => onResult.mock.calls.length > 0)
    return onResult.mock.calls[0]?.[0]
  }
  expect(await probe()).toBe(true)
  ring.disk('n1').hangsUntil = Infinity
  expect(await probe()).toBe(false)
  await ring.until(() => getPlane(ring, 'n1').connection.status.state === 'down')
  expect(ring.finding('n1', 'store.silent')).toBe('warning')
  expectStatus(ring, 'n1', 'down')
  ring.disk('n1').hangsUntil = 0
  await ring.until(() => ring.finding('n1', 'store.silent') === undefined)
  expectStatus(ring, 'n1', 'up')
  expect(await probe()).toBe(true)
})

test('a store that was silent is up to date only once it has the writes that it missed', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 3 })
  const isCaughtUp = (): boolean => ring.metadata('n2', CAUGHT_UP_METADATA_KEY) !== undefined
  const getState = (): StoreState => getPlane(ring, 'n2').connection.status.state
  await ring.until(isCaughtUp)
  ring.disk('n2').diskFullFaults = 1
  ring.call('n2', () => getPlane(ring, 'n2').probeStore(2000))
  await ring.until(() => getState() === 'down')
  expect(await ring.request('write', 'cart', 'QUORUM')).toBe(true)
  // The coordinator forgets what a store that is down has missed.
  await ring.advance(10_000)
  ring.disk('n2').diskFullFaults = 0
  await ring.until(() => getState() === 'up' && isCaughtUp())
  expect(ring.disk('n2').measure()).toBe(ring.disk('n1').measure())
})

test('the size that a store reports is published at once', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 1 })
  ring.call('n1', () => getPlane(ring, 'n1').connection.accept({ id: 'a', bytes: 5e9 }))
  expect(decodeLoad(ring.metadata('n1', LOAD_METADATA_KEY))?.bytes).toBe(5e9)
})

test('background repair catches up a store that has missed a write', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 3 })
  const isCaughtUp = (): boolean => ring.metadata('n2', CAUGHT_UP_METADATA_KEY) !== undefined
  await ring.until(isCaughtUp)
  stopStore(ring, 'n2', 'down')
  expect(await ring.request('write', 'cart', 'QUORUM')).toBe(true)
  expect(isCaughtUp()).toBe(false)
  ring.disk('n2').storeOutage = undefined
  await ring.until(isCaughtUp)
  expect(ring.disk('n2').measure()).toBe(ring.disk('n1').measure())
})

test('the other agents take part in repair, so that its watermark passes the present', async () => {
  const ring = await AssembledRing.start(EXTERNAL)
  const now = ring.agent('n1').node.time(ring.world.now)
  const { key } = assertDefined(
    ring.checks.newest && locateRow(ring.checks.newest, 'cart'),
    'a row',
  )
  const getWatermark = () => getPlane(ring, 'n1').store.replica.watermarks.at(key).purgeWatermark
  await ring.until(() => getWatermark() > now)
  expect(ring.checks.violations).toEqual([])
})

test('repair is told when the store of another agent has reconnected', async () => {
  const ring = await AssembledRing.start(EXTERNAL)
  stopStore(ring, 'n2', 'down')
  // Its own poll would also find that the replica is behind.
  ring.call('n1', () => getPlane(ring, 'n1').repairer.stop())
  await ring.advance(2000)
  const onBehind = jest.spyOn(getPlane(ring, 'n1').repairer, 'onReplicaBehind')
  ring.disk('n2').storeOutage = undefined
  await ring.until(() => getPlane(ring, 'n2').connection.status.state === 'up')
  await ring.advance(1000)
  expect(onBehind).toHaveBeenCalledWith(ring.host('n2').hostId)
})

test('the return of an agent whose store has stayed connected causes only routine repair', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 3 })
  const { hostId } = ring.host('n2')
  await ring.advance(10_000)
  const onReturned = jest.spyOn(getPlane(ring, 'n1').repairer, 'onReplicaReturned')
  const onBehind = jest.spyOn(getPlane(ring, 'n1').repairer, 'onReplicaBehind')
  injectFault(ring.world, { kind: 'stall', nodes: ['n2'], span: 20_000 })
  await ring.advance(30_000)
  expect(onReturned).toHaveBeenCalledWith(hostId)
  expect(onBehind).not.toHaveBeenCalled()
})

test('an agent publishes its repair progress, and the replicas that its store reports as behind', async () => {
  const ring = await AssembledRing.start(EXTERNAL)
  const { hostId } = ring.host('n2')
  await ring.until(() => ring.metadata('n1', CAUGHT_UP_METADATA_KEY) !== undefined)
  ring.agent('n1').storeRoutes?.reportProgress({ streams: [], behind: [hostId] })
  await ring.until(() => ring.repairReport('n1')?.hints.length === 1)
  expect(ring.repairReport('n1')).toMatchObject({ keyspaces: [{}], hints: [{ hostId }] })
})

test('an agent publishes the members that its store cannot reach, as many as fit', async () => {
  const ring = await AssembledRing.start(EXTERNAL)
  const { hostId } = ring.host('n2')
  const status = { state: 'up', address: ring.host('n1').hostId } as const
  await ring.until(() => ring.metadata('n1', CAUGHT_UP_METADATA_KEY) !== undefined)
  const progress = { streams: [], behind: [], unreachable: [hostId, 'no member'] }
  ring.call('n1', ({ storeRoutes }) => storeRoutes?.reportProgress(progress))
  const published = ring.metadata('n1', STORE_STATUS_METADATA_KEY) ?? []
  expect([...published]).toEqual([...encodeStoreStatus(status, [hostId])])
  const longest = { ...status, address: 'a'.repeat(255) }
  expect(encodeStoreStatus(longest, Array<string>(40).fill(hostId)).length).toBeGreaterThan(255)
})

test('a request to repair now reaches the other agents', async () => {
  const ring = await AssembledRing.start(EXTERNAL)
  const { triggerRepair } = getPlane(ring, 'n1').state.stores
  await ring.until(() => ring.metadata('n1', CAUGHT_UP_METADATA_KEY) !== undefined)
  const onResult = jest.fn()
  ring.call('n1', () => triggerRepair?.().then(onResult))
  await ring.advance(100)
  const notified = ['n1', 'n2'].map((name) => ring.host(name).hostId)
  expect(onResult).toHaveBeenCalledWith({ notified, unreachable: [] })
})

test('the streaming progress of a store is published', async () => {
  const ring = await AssembledRing.start(EXTERNAL)
  await ring.request('write', 'cart', 'QUORUM')
  ring.startHost(ring.host('n3'))
  ring.agent('n3').subscribe(({ event }) => {
    if (event === 'ring.copy') ring.disk('n3').diskFullFaults = 1
  })
  await ring.until(() => ring.metadata('n3', STREAMING_METADATA_KEY) !== undefined)
  const progress = assertDefined(ring.metadata('n3', STREAMING_METADATA_KEY), 'progress')
  expect(decodeStreamProgress(progress)).toMatchObject([{ move: ring.checks.newest?.moves[0]?.id }])
})

test('a stop ends repair and closes the connections', async () => {
  const ring = await AssembledRing.start({ ...EXTERNAL, initialSize: 1 })
  const close = jest.spyOn(ring.agent('n1').process.rpc, 'close')
  const countRounds = (): number => getPlane(ring, 'n1').repairer.counts.rounds
  await ring.until(() => countRounds() > 0)
  ring.call('n1', (agent) => agent.storageScope.close())
  await ring.advance(5000)
  const rounds = countRounds()
  await ring.advance(10_000)
  expect(countRounds()).toBe(rounds)
  expect(close).toHaveBeenCalledTimes(1)
})
