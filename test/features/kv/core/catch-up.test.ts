/**
 * Tests catch-up: a restarted node counts as stale until no peer holds hints for it, and then
 * publishes that it is up to date.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import {
  CAUGHT_UP_METADATA_KEY,
  MISSED_WRITES_METADATA_KEY,
  REPAIR_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { WorkerClock } from '../../../../src/base/timers.ts'
import { encodeNumberMetadata } from '../../../../src/features/kv/core/repair/cleanup-metadata.ts'
import { computeRepairSegments } from '../../../../src/features/kv/core/repair/segment.ts'
import { CatchUp } from '../../../../src/features/kv/core/repair/catch-up.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { RpcError, UNKNOWN_SERVICE_CODE } from '../../../../src/base/rpc.ts'
import { decodeCaughtUpGeneration } from '../../../../src/cluster/changes/wire/caught-up-metadata.ts'
import { Hints } from '../../../../src/features/kv/core/repair/hints.ts'
import type { RepairProgress } from '../../../../src/reports/repair-progress.ts'
import { encodeMissedWrites } from '../../../../src/reports/metadata/missed-writes-metadata.ts'
import { encodeRepairMetadata } from '../../../../src/reports/metadata/repair-metadata.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.ts'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import { MissedLog } from '../../../../src/features/kv/core/requests/missed-log.ts'
import { RowServices } from '../../../../src/features/kv/core/row-services.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { TcpRpc } from '../../../../src/features/common/agent/rpc/tcp-rpc.ts'
import { MemoryWal } from './memory-fixtures.ts'
import { until } from '../../../harness/until.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'

const ringWithoutKeyspace = bootstrapRing('n1', 'n2', 'n3')
const NOW = 1000
const GENERATION = 7
/** The node's start time according to the majority of cluster clocks. */
const START_TIME = 1_000_000
const GOSSIP_STARTED = {
  kind: 'gossip.started',
  self: { generation: GENERATION },
} as unknown as NodeEvent
const createMemberUpEvent = (name: string): NodeEvent =>
  ({ kind: 'member.up', member: { hostId: hostIdFor(name) } }) as unknown as NodeEvent

const running: CatchUp[] = []
afterEach(() => running.splice(0).forEach((each) => each.close()))

/**
 * Creates the catch-up state of n1 and of its peer n2. Both peers report that n1 has missed writes,
 * but n3 rejects the RPC.
 */
async function createFixture({ record } = withKeyspace(ringWithoutKeyspace)) {
  const down = new Set<string>()
  const miss = {
    hostId: hostIdFor('n1'),
    keyspace: 'shop@2',
    epoch: 2,
    from: NOW,
    away: 1,
    since: 0,
  }
  /** The entries of both peers, by key. */
  const metadata = new Map<string, Uint8Array | null>([
    [STORE_KIND_METADATA_KEY, Uint8Array.of(1)],
    [MISSED_WRITES_METADATA_KEY, encodeMissedWrites([miss])],
  ])
  const cluster = {
    untilLeavesRing: new MemberLifetime<string>(),
    self: hostIdFor('n1'),
    record,
    trusted: true,
    hasLostRows: false,
    isPresent: (hostId: string) => !down.has(hostId),
    addressOf: (hostId: string) => hostId,
    time: () => START_TIME,
    getMemberMetadata: (_: string, key: string) => metadata.get(key) ?? undefined,
    getLastMetadata: (_: string, key: string) => metadata.get(key) ?? undefined,
  }
  const repairProgress: RepairProgress[] = []
  const publishedGenerations: number[] = []
  const caughtUpReports: string[] = []
  const peers = new Map<string, CatchUp>()
  /** A node sleeps only after a poll that has left it behind. */
  let sleepCount = 0
  const time: WorkerClock = {
    now: () => machineClock.now(),
    sleep: (_, stop) => {
      sleepCount++
      return machineClock.sleep(1, stop)
    },
  }
  /** Waits until the node has completed a poll, and is either up to date or about to poll again. */
  const awaitPoll = (): Promise<void> => {
    const sleepsBefore = sleepCount
    const isUpToDate = (): boolean => publishedGenerations.at(-1) === GENERATION
    return until(() => sleepCount > sleepsBefore || isUpToDate(), 'a poll to complete')
  }
  const ask = (to: string, method: string, body: Uint8Array): Promise<Uint8Array> =>
    peers.get(to)?.answer(method, body) ??
    Promise.reject(
      new RpcError('refused', `unknown method ${method}`, undefined, UNKNOWN_SERVICE_CODE),
    )
  const createCatchUp = async (): Promise<{ hints: Hints; node: CatchUp }> => {
    const pause = (): Promise<void> => Promise.resolve()
    const hints = await Hints.open(new MemoryStorage(), { pause, time: () => NOW, maxBytes: 30 })
    const node = new CatchUp({
      cluster,
      hints,
      rpc: { ask },
      repairer: { progress: repairProgress },
      startHintReplay: () => undefined,
      time,
      onCaughtUp: (hostId) => caughtUpReports.push(hostId),
      sendCommand: (command) => {
        if (command.kind === 'publish' && command.key === CAUGHT_UP_METADATA_KEY)
          publishedGenerations.push(decodeCaughtUpGeneration(command.value))
      },
    })
    running.push(node)
    return { hints, node }
  }
  const { node, hints: ownHints } = await createCatchUp()
  const { hints, node: peer } = await createCatchUp()
  peers.set(hostIdFor('n2'), peer)
  return {
    node,
    ownHints,
    peer,
    hints,
    publishedGenerations,
    down,
    repairProgress,
    caughtUpReports,
    metadata,
    awaitPoll,
  }
}

test('a node is up to date once no peer holds hints for it, including peers that are down or reject the request', async () => {
  const { node, hints, publishedGenerations, down, awaitPoll } = await createFixture()
  hints.add(hostIdFor('n1'), Uint8Array.of(0x61, 0, 1))
  down.add(hostIdFor('n2'))
  const firstPoll = awaitPoll()
  node.handleEvent(GOSSIP_STARTED)
  await firstPoll
  // n2, which holds a hint for n1, comes back up.
  down.clear()
  const secondPoll = awaitPoll()
  node.handleEvent(createMemberUpEvent('n2'))
  await secondPoll
  expect(publishedGenerations).toEqual([])
  await hints.forget(hostIdFor('n1'))
  await until(() => publishedGenerations.length > 0, 'the node to be up to date')
  hints.add(hostIdFor('n1'), Uint8Array.of(0x61, 0, 1))
  node.handleEvent(createMemberUpEvent('n2'))
  await until(() => publishedGenerations.length > 1, 'the node to be stale')
  await hints.forget(hostIdFor('n1'))
  await until(() => publishedGenerations.length > 2, 'the node to be up to date again')
  expect(publishedGenerations).toEqual([GENERATION, 0, GENERATION])
})

test('a response requested before the peer reported further misses is ignored', async () => {
  const { node, peer, hints, publishedGenerations } = await createFixture()
  const response = deferred<Uint8Array>()
  const peerHandler = jest.spyOn(peer, 'answer').mockReturnValueOnce(response.promise)
  node.handleEvent(GOSSIP_STARTED)
  hints.add(hostIdFor('n1'), Uint8Array.of(0x61, 0, 1))
  node.handleEvent({
    ...createMemberUpEvent('n2'),
    kind: 'member.facts',
    keys: [MISSED_WRITES_METADATA_KEY],
  } as NodeEvent)
  response.resolve(Uint8Array.of(0))
  await until(
    () => publishedGenerations.length > 0 || peerHandler.mock.calls.length > 1,
    'a second poll of n2',
  )
  expect(publishedGenerations).toEqual([])
  await hints.forget(hostIdFor('n1'))
  await until(() => publishedGenerations.length > 0, 'the node to be up to date')
  expect(publishedGenerations).toEqual([GENERATION])
})

test("after a peer's hints overflow, the node is up to date once repair passes that time", async () => {
  const { node, hints, publishedGenerations, repairProgress, caughtUpReports, awaitPoll } =
    await createFixture()
  hints.add(hostIdFor('n1'), new Uint8Array(31).fill(0x61))
  await hints.close()
  expect(hints.getPending(hostIdFor('n1'))).toEqual({ count: 0, lastUnhintedMissAt: NOW })
  node.handleEvent(GOSSIP_STARTED)
  await awaitPoll()
  expect(caughtUpReports).toEqual([])
  expect(publishedGenerations).toEqual([])
  repairProgress.push({ keyspace: 'shop@2', upTo: NOW, waitsFor: [], since: 0, marks: 0 })
  await until(() => publishedGenerations.length > 0, 'the node to be up to date')
  expect(publishedGenerations).toEqual([GENERATION])
  expect(hints.all).toEqual([])
  expect(caughtUpReports).toContain(hostIdFor('n1'))
})

test('a running node learns by gossip that it missed writes without hints', async () => {
  const { node, hints, publishedGenerations, repairProgress, caughtUpReports, metadata } =
    await createFixture()
  node.handleEvent(GOSSIP_STARTED)
  await until(() => publishedGenerations.length > 0, 'the node to be up to date')
  caughtUpReports.length = 0
  hints.markHintsLost([hostIdFor('n1')])
  await hints.close()
  const hintTotals = hints.all.map((totals) => ({ ...totals, lastUnhintedMissAt: START_TIME }))
  metadata.delete(MISSED_WRITES_METADATA_KEY)
  metadata.set(REPAIR_METADATA_KEY, encodeRepairMetadata({ keyspaces: [], hints: hintTotals }))
  repairProgress.push({ keyspace: 'shop@2', upTo: NOW, waitsFor: [], since: 0, marks: 0 })
  node.handleEvent({
    ...createMemberUpEvent('n2'),
    kind: 'member.facts',
    keys: [REPAIR_METADATA_KEY],
  } as NodeEvent)
  await until(() => caughtUpReports.length > 0, 'n2 to receive the repair progress')
  expect(hints.all).toEqual([])
})

test('after missing writes on its own full disk, the node is up to date once repair passes that time', async () => {
  const { node, ownHints, publishedGenerations, repairProgress, caughtUpReports } =
    await createFixture()
  node.handleEvent(GOSSIP_STARTED)
  await until(() => publishedGenerations.length > 0, 'the node to be up to date')
  ownHints.add(hostIdFor('n1'), new Uint8Array(31).fill(0x61))
  await ownHints.close()
  // This entry was caused by the response from n2.
  expect(caughtUpReports.splice(0)).toEqual([hostIdFor('n1')])
  node.pollIfMissingOwnWrites()
  await until(() => publishedGenerations.length > 1, 'the node to be stale')
  expect(caughtUpReports).toEqual([])
  repairProgress.push({ keyspace: 'shop@2', upTo: NOW, waitsFor: [], since: 0, marks: 0 })
  await until(() => publishedGenerations.length > 2, 'the node to be up to date')
  expect(publishedGenerations).toEqual([GENERATION, 0, GENERATION])
  expect(caughtUpReports).toContain(hostIdFor('n1'))
})

test('a node that owns no ranges does not wait for repair', async () => {
  const { node, hints, publishedGenerations } = await createFixture(ringWithoutKeyspace)
  hints.markHintsLost([hostIdFor('n1')])
  await hints.close()
  node.handleEvent(GOSSIP_STARTED)
  await until(() => publishedGenerations.length > 0, 'the node to be up to date')
  expect(publishedGenerations).toEqual([GENERATION])
})

/** Creates the row services of n1 with no reachable peers. */
async function createRowServices(sleep: () => Promise<void>, clock?: WorkerClock) {
  const noop = (): undefined => undefined
  const node = {
    records: [withKeyspace(ringWithoutKeyspace)],
    trusted: true,
    isPresent: () => true,
  }
  const cluster = new ClusterView(
    { ...node, addressOf: noop, time: () => START_TIME },
    hostIdFor('n1'),
    '',
  )
  const storage = new MemoryStorage()
  const files = { write: () => Promise.resolve(), after: machineClock.after, wallTime: () => NOW }
  const services = new RowServices({
    cluster,
    rawStorage: storage,
    store: new VersionedStore(storage),
    journal: await StreamingJournal.open(new MemoryWal()),
    hints: await Hints.open(storage, { pause: sleep, time: () => NOW }),
    missedLog: new MissedLog({ missed: [] }, files),
    rpc: new TcpRpc({ introduce: jest.fn<() => never>(), dial: jest.fn<() => never>() }),
    settings: { rate: 0, linkRate: 0, parallel: 1 },
    time: { ...machineClock, sleep, ...clock },
    sessionId: 1,
    getStoredBytes: () => 0,
    sendCommand: noop,
    log: noop,
    onStaleDisk: noop,
    onRowsMissing: noop,
  })
  return { services, cluster }
}

test('a repair round that started before data loss does not raise the purge watermark', async () => {
  const { services, cluster } = await createRowServices(yieldToEventLoop)
  const record = withKeyspace(ringWithoutKeyspace).record
  jest.spyOn(cluster, 'record', 'get').mockReturnValue(record)
  const { keyspace, range } = assertDefined(
    computeRepairSegments(record, hostIdFor('n1'), 1)[0],
    'a segment',
  )
  const round = {
    epoch: record.epoch,
    leader: hostIdFor('n2'),
    to: hostIdFor('n1'),
    keyspace,
    range,
  }
  const watermarks = { writeBarrier: NOW, upTo: NOW, purgeWatermark: 0 }
  const raiseRequest = {
    ...round,
    ...watermarks,
    sessionId: 1,
    operation: { kind: 'raiseWatermark' },
  } as const
  expect(await services.repairReplica.handleRequest(raiseRequest)).toEqual({ kind: 'raised' })
  void services.recoverLostRows()
  const response = await services.repairReplica.handleRequest(raiseRequest)
  await services.close()
  expect(response).toBeUndefined()
})

test('recovery from data loss waits for range movements that were in flight', async () => {
  const { record } = withKeyspace(ringWithoutKeyspace)
  const setActiveMove = (id: string): void => {
    const moves = [{ id }] as unknown as typeof record.moves
    jest.spyOn(cluster, 'record', 'get').mockReturnValue({ ...record, moves })
  }
  let polls = 0
  const sleep = (): Promise<void> => {
    polls++
    return yieldToEventLoop()
  }
  const { services, cluster } = await createRowServices(sleep)
  // Repair has completed for all ranges that the node currently owns.
  jest.spyOn(services.repairer, 'endRecovery').mockReturnValue(true)
  setActiveMove('in progress')
  let isRecovered: boolean | undefined
  void services.recoverLostRows().then((outcome) => (isRecovered = outcome))
  await until(() => polls > 10 || isRecovered !== undefined, 'several polls')
  expect(isRecovered).toBeUndefined()
  setActiveMove('started after the loss')
  await until(() => isRecovered === true, 'recovery')
  await services.close()
})

test('recovery from data loss also requires repair of the ranges gained in a movement', async () => {
  const time = new VirtualTime()
  const { services, cluster } = await createRowServices(yieldToEventLoop, time.clock())
  const before = withKeyspace(ringWithoutKeyspace, 1).record
  const moves = [{ id: 'in progress' }] as unknown as typeof before.moves
  const record = jest.spyOn(cluster, 'record', 'get').mockReturnValue({ ...before, moves })
  const isMoveInProgress = jest.spyOn(cluster, 'isMoveInProgress').mockReturnValue(true)
  const cleaned = before.members.map(
    ({ hostId }) => [hostId, encodeNumberMetadata(before.epoch)] as const,
  )
  jest.spyOn(cluster, 'getMetadata').mockReturnValue(new Map(cleaned))
  let isRecovered = false
  void services.recoverLostRows().then((outcome) => (isRecovered = outcome))
  record.mockReturnValue(before)
  await yieldToEventLoop()
  services.repairer.start()
  await time.until(() => false, 5000)
  expect(services.repairer.progress).toMatchObject([{ upTo: expect.any(Number) }])
  // The new ranges cannot be repaired, because their other replicas are unreachable.
  record.mockReturnValue({
    ...withKeyspace(ringWithoutKeyspace, 3).record,
    epoch: before.epoch + 1,
  })
  isMoveInProgress.mockReturnValue(false)
  await time.until(() => isRecovered, 10_000)
  await services.close()
  expect(isRecovered).toBe(false)
})
