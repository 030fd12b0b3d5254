/** Tests how the repairer reacts to other members, and when it splits repair segments. */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import type { Rpc } from '../../../../src/base/rpc.ts'
import type { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import {
  decodeRepairRequest,
  encodeRepairResponse,
} from '../../../../src/features/kv/core/repair/repair-messages.ts'
import type {
  RepairRoundRequest,
  RepairResponse,
} from '../../../../src/features/kv/core/repair/repair-messages.ts'
import { encodeNumberMetadata } from '../../../../src/features/kv/core/repair/cleanup-metadata.ts'
import { Repairer } from '../../../../src/features/kv/core/repair/repairer.ts'
import { EMPTY_SKETCH } from '../../../../src/features/kv/core/repair/sketch.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import {
  raiseWatermarksTo,
  WatermarkMap,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'

const shop = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)

const START_TIME = 1e12
const KEY = Uint8Array.of(1)
const ROW_SUMMARY = { key: KEY, rank: KEY, hash: new Uint8Array(8) }

interface RepairerOptions {
  /** Delays or fails the responses of n3. */
  readonly onRequestToN3?: (time: VirtualTime, request: RepairRoundRequest) => Promise<void>
  /** Whether n3 has missed writes for which no hints exist. */
  readonly isN3Behind?: () => boolean
  /** When n3 last missed a write without a hint, if a member reports that. */
  readonly getMissedAt?: () => number | undefined
  readonly storedBytes?: number
  readonly getWatermarks?: () => WatermarkMap
  readonly isRowMissingOnN3?: boolean
  readonly downReplica?: string
  readonly clients?: 'readers' | 'writers' | undefined
  /** Replaces parts of n1's view of the cluster. */
  readonly view?: Partial<ClusterView>
}

/** Starts n1's repairer in virtual time. */
function startRepairer({
  onRequestToN3,
  isN3Behind = () => false,
  getMissedAt,
  storedBytes = 0,
  getWatermarks = () => WatermarkMap.fromEntries([]),
  isRowMissingOnN3 = false,
  downReplica,
  clients,
  view,
}: RepairerOptions) {
  const time = new VirtualTime()
  const record = shop.record
  const createSketches = (to: string) =>
    isRowMissingOnN3
      ? [to === hostIdFor('n3') ? EMPTY_SKETCH : { ...EMPTY_SKETCH, entries: 1 }]
      : []
  const respond = ({ operation, to }: RepairRoundRequest): RepairResponse => {
    if (operation.kind === 'sketch')
      return { kind: 'sketches', sessionId: 1, sketches: createSketches(to) }
    if (operation.kind === 'summarize')
      return { kind: 'summaries', summaries: to === hostIdFor('n3') ? [] : [ROW_SUMMARY] }
    if (operation.kind === 'fetch') return { kind: 'rows', entries: [{ key: KEY, value: KEY }] }
    return { kind: 'raised' }
  }
  const cluster: Partial<ClusterView> = {
    self: hostIdFor('n1'),
    trusted: true,
    record,
    epoch: record.epoch,
    time: (now) => now + START_TIME,
    isBehind: (hostId) => hostId === hostIdFor('n3') && isN3Behind(),
    isPresent: (hostId) => hostId !== downReplica,
    addressOf: (hostId) => hostId,
    getMetadata: () => new Map(),
    untilLeavesRing: new MemberLifetime<string>(),
    ...view,
  }
  const ask = async (to: string, _: string, body: Uint8Array): Promise<Uint8Array> => {
    const request = assertDefined(decodeRepairRequest(body), 'a request')
    if (to === hostIdFor('n3')) await onRequestToN3?.(time, request)
    return assertDefined(encodeRepairResponse(respond(request)), 'a response')
  }
  const repairer = new Repairer({
    cluster: cluster as ClusterView,
    store: { readWatermarks: () => Promise.resolve(getWatermarks()) },
    rpc: { ask } as Partial<Rpc> as Rpc,
    responder: {
      tombstones: { getTotal: () => 0 },
      handleRequest: (request) => Promise.resolve(respond(request)),
    },
    getStoredBytes: () => storedBytes,
    findAwaitingRepair: () => {
      const missedAt = getMissedAt?.()
      return new Map(missedAt === undefined ? [] : [[hostIdFor('n3'), missedAt]])
    },
    isBusy: () => clients !== undefined,
    hasWriters: () => clients === 'writers',
    time: time.clock(),
  })
  repairer.start()
  const runFor = async (duration: number): Promise<void> => {
    const end = time.now + duration
    await time.until(() => time.now > end, end + 60_000)
  }
  return { repairer, runFor }
}

/** Requests repair, runs it for some minutes of virtual time and returns the number of segments. */
async function countSegmentsAfter(minutes: number, options: RepairerOptions = {}): Promise<number> {
  const { repairer, runFor } = startRepairer(options)
  repairer.triggerRepair()
  await runFor(minutes * 60_000)
  repairer.stop()
  return repairer.segments.length
}

test('an idle node looks up no watermark again, until one has changed', async () => {
  let watermarks = WatermarkMap.fromEntries([])
  const lookups = jest.spyOn(watermarks, 'lowestIn')
  const { repairer, runFor } = startRepairer({ getWatermarks: () => watermarks })
  for (let report = 0; report < 5; report++) {
    await runFor(30_000)
    expect(repairer.progress).toMatchObject([{ upTo: null }])
  }
  expect(lookups).toHaveBeenCalledTimes(repairer.segments.length)
  watermarks = watermarks.withUpdate(ALL_ROWS, raiseWatermarksTo({ purgeWatermark: START_TIME }))
  await runFor(2000)
  repairer.stop()
  expect(repairer.progress).toMatchObject([{ upTo: START_TIME }])
})

test('segments are not split if a replica fails immediately, as with a full disk', async () => {
  const baseline = await countSegmentsAfter(1)
  const refused = await countSegmentsAfter(1, {
    onRequestToN3: () => Promise.reject(new Error('the disk is full')),
  })
  expect(refused).toBe(baseline)
})

test('segments are not split if a replica accepts the write barrier but rejects rows', async () => {
  const baseline = await countSegmentsAfter(0.1)
  const onRequestToN3 = (_: VirtualTime, { operation }: RepairRoundRequest): Promise<void> =>
    operation.kind === 'merge' ? Promise.reject(new Error('the disk is full')) : Promise.resolve()
  expect(await countSegmentsAfter(0.2, { onRequestToN3, isRowMissingOnN3: true })).toBe(baseline)
})

test('segments are split if a replica times out reading them', async () => {
  const baseline = await countSegmentsAfter(1)
  const slow = await countSegmentsAfter(30, {
    onRequestToN3: async (time) => {
      await time.clock().sleep(120_000)
      throw new Error('timed out')
    },
  })
  expect(slow).toBeGreaterThan(baseline)
})

const ALL_CLEANED = new Map(
  shop.record.members.map(({ hostId }) => [hostId, encodeNumberMetadata(shop.record.epoch)]),
)
const CLEANED_VIEW = { getMetadata: () => ALL_CLEANED }

/** Starts n1's repairer. `countRounds` returns the rounds that it leads in the next seconds. */
function startCounting(options: RepairerOptions) {
  const { repairer, runFor } = startRepairer(options)
  const countRounds = async (seconds: number): Promise<number> => {
    const before = repairer.counts.rounds
    await runFor(seconds * 1000)
    return repairer.counts.rounds - before
  }
  const countLed = (): number =>
    repairer.segments.filter(({ replicas }) => replicas[0] === hostIdFor('n1')).length
  return { repairer, countRounds, countLed }
}

test('a node repairs the segments that it leads at once after its start, and only once', async () => {
  const { countRounds, countLed } = startCounting({ view: CLEANED_VIEW })
  expect([await countRounds(5), await countRounds(600)]).toEqual([countLed(), 0])
})

test('a replica that stays behind is repaired within minutes, and rounds then stop', async () => {
  const writeBarriers: number[] = []
  const onRequestToN3 = (_: VirtualTime, { writeBarrier }: RepairRoundRequest): Promise<void> => {
    writeBarriers.push(writeBarrier)
    return Promise.resolve()
  }
  let isBehind = true
  const { countRounds, countLed } = startCounting({
    onRequestToN3,
    isN3Behind: () => isBehind,
    view: CLEANED_VIEW,
  })
  await countRounds(5)
  expect(await countRounds(105)).toBe(0)
  writeBarriers.length = 0
  expect(await countRounds(20)).toBeGreaterThanOrEqual(countLed())
  expect(Math.min(...writeBarriers)).toBeGreaterThan(START_TIME)
  isBehind = false
  expect(await countRounds(600)).toBe(0)
})

test.each([
  { cleanup: 'done', view: CLEANED_VIEW },
  { cleanup: 'pending', view: {} },
])(
  'a replica that keeps missing writes without hints is repaired at once, and then every two minutes (cleanup $cleanup)',
  async ({ view }) => {
    let missedAt = START_TIME
    const { countRounds, countLed } = startCounting({
      isN3Behind: () => true,
      getMissedAt: () => missedAt,
      view,
    })
    expect(await countRounds(10)).toBeGreaterThanOrEqual(countLed())
    for (let minute = 1; minute <= 10; minute++) {
      missedAt += 60_000
      expect(await countRounds(59)).toBe(minute % 2 === 0 ? countLed() : 0)
    }
  },
)

test('a replica that misses no more writes but stays behind is repaired at doubling intervals', async () => {
  const { countRounds, countLed } = startCounting({
    isN3Behind: () => true,
    getMissedAt: () => START_TIME,
    view: CLEANED_VIEW,
  })
  await countRounds(10)
  for (const seconds of [120, 240, 480])
    expect([await countRounds(seconds - 20), await countRounds(19)]).toEqual([0, countLed()])
})

test('the repair of a replica that stays behind is not repeated while no watermark can rise', async () => {
  const { countRounds, countLed } = startCounting({ isN3Behind: () => true, getMissedAt: () => 0 })
  expect(await countRounds(10)).toBeGreaterThanOrEqual(countLed())
  expect(await countRounds(600)).toBe(0)
})

test('urgent rounds that fail once are repeated without waiting for the steady pace', async () => {
  let recoversAt: number | undefined
  const { repairer, countRounds, countLed } = startCounting({
    onRequestToN3: async (time) => {
      recoversAt ??= time.now + 900
      if (time.now >= recoversAt) return
      await time.clock().sleep(10)
      throw new Error('not ready')
    },
    view: CLEANED_VIEW,
  })
  repairer.triggerRepair()
  expect(await countRounds(6)).toBe(2 * countLed())
})

test('an urgent round does not use up a turn of the steady pace', async () => {
  const compared = new Set<string>()
  const { repairer, countRounds, countLed } = startCounting({
    onRequestToN3: (_, { range }) => Promise.resolve(void compared.add(JSON.stringify(range))),
    view: CLEANED_VIEW,
  })
  await countRounds(5)
  compared.clear()
  repairer.onReplicaReturned(hostIdFor('n3'))
  const { keyspace, range } = assertDefined(
    repairer.segments.find(({ replicas }) => replicas[0] === hostIdFor('n1')),
    'a segment that n1 leads',
  )
  // This segment is urgent at every poll, and therefore at every turn.
  for (let turn = 1; turn < countLed(); turn++) {
    for (let poll = 0; poll < 20; poll++) {
      repairer.triggerRepair(keyspace, range)
      await countRounds(0.5)
    }
    expect(compared.size).toBe(1 + turn)
  }
  expect(compared.size).toBeGreaterThan(2)
})

test('routine rounds wait for pending cleanups, but only for a minute', async () => {
  const { repairer, countRounds } = startCounting({})
  await countRounds(3)
  repairer.onReplicaReturned(hostIdFor('n3'))
  expect([await countRounds(54), await countRounds(60)]).toEqual([0, 3])
})

test('routine rounds of a large store are frequent enough to lead all segments in three hours', async () => {
  const { repairer, countRounds } = startCounting({ storedBytes: 2 ** 35, view: CLEANED_VIEW })
  await countRounds(3)
  repairer.onReplicaReturned(hostIdFor('n3'))
  const rounds = await countRounds(180)
  // Each turn is rounded up to a poll.
  expect(rounds).toBeGreaterThanOrEqual((0.8 * repairer.segments.length) / 60)
  expect(rounds).toBeLessThanOrEqual(1 + repairer.segments.length / 60)
})

test('segments whose row summaries exceed the response size are split, even while another replica is down', async () => {
  const baseline = await countSegmentsAfter(0.1)
  const onRequestToN3 = (_: VirtualTime, { operation }: RepairRoundRequest): Promise<void> =>
    operation.kind === 'summarize' ? Promise.reject(new Error('too long')) : Promise.resolve()
  expect(
    await countSegmentsAfter(0.1, {
      onRequestToN3,
      isRowMissingOnN3: true,
      downReplica: hostIdFor('n2'),
    }),
  ).toBeGreaterThan(baseline)
})

test('repair progress names a member only after its cleanup has been pending for a minute', async () => {
  const { members, epoch } = shop.record
  const cleaned = new Map(members.map(({ hostId }) => [hostId, encodeNumberMetadata(epoch)]))
  const { repairer, runFor } = startRepairer({ view: { getMetadata: () => cleaned } })
  /** Returns the distinct lists of awaited members in reports that are 5 s apart. */
  const collectReports = async (count: number): Promise<string[]> => {
    const reports = new Set<string>()
    for (let i = 0; i < count; i++) {
      await runFor(5000)
      reports.add(repairer.progress.flatMap(({ waitsFor }) => waitsFor).join())
    }
    return [...reports]
  }
  const n3 = hostIdFor('n3')
  for (let restart = 0; restart < 3; restart++) {
    cleaned.delete(n3)
    expect(await collectReports(8)).toEqual([''])
    cleaned.set(n3, encodeNumberMetadata(epoch))
    expect(await collectReports(1)).toEqual([''])
  }
  cleaned.delete(n3)
  expect(await collectReports(14)).toEqual(['', n3])
  cleaned.set(n3, encodeNumberMetadata(epoch))
  expect(await collectReports(1)).toEqual([''])
  repairer.stop()
})

test('the repairer checks only the replicas of its own segments for missed writes', async () => {
  const record = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 1).record
  const checked = new Set<string>()
  const isBehind = (hostId: string): boolean => {
    checked.add(hostId)
    return false
  }
  await countSegmentsAfter(0.1, { view: { record, isBehind } })
  expect([...checked]).toEqual([hostIdFor('n1')])
})

test.each([true, false])(
  'rounds compare rows with future timestamps only while a replica is behind: %s',
  async (isBehind) => {
    const comparesFuture = new Set<boolean>()
    const { runFor, repairer } = startRepairer({
      isN3Behind: () => isBehind,
      onRequestToN3: (time, { upTo }) =>
        Promise.resolve(void comparesFuture.add(upTo > START_TIME + time.now + 600_000)),
    })
    await runFor(10_000)
    repairer.stop()
    expect([...comparesFuture]).toEqual([isBehind])
  },
)

test.each([
  { clients: undefined, roundMs: 10, pauseMs: 0 },
  { clients: 'readers', roundMs: 10, pauseMs: 90 },
  { clients: 'readers', roundMs: 500, pauseMs: 1000 },
  { clients: 'writers', roundMs: 10, pauseMs: 1000 },
] as const)(
  'beside $clients, a round of $roundMs ms is followed by a pause of $pauseMs ms',
  async ({ clients, roundMs, pauseMs }) => {
    const starts: number[] = []
    const { repairer, runFor } = startRepairer({
      clients,
      onRequestToN3: async (time, { operation }) => {
        if (operation.kind !== 'sketch') return
        starts.push(time.now)
        await time.clock().sleep(roundMs)
      },
    })
    repairer.triggerRepair()
    await runFor(8000)
    repairer.stop()
    const [first = 0, second = 0] = starts
    expect(second - first).toBe(roundMs + pauseMs)
  },
)
