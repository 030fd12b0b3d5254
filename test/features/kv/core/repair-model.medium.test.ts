/**
 * An exhaustive test of one repair round over one row and three replicas, on the shipped
 * `RepairLeader`, `RepairReplica` and `VersionedStore`. One replica lacks the row. At any step a
 * client may reach some of the replicas, and from any step on one replica may stop responding.
 *
 * Below its purge watermark a replica takes a missing row for a deleted one. So the round
 * must neither delete a live row nor raise the watermark of a replica that still lacks it.
 */
import { describe, expect, test } from '@jest/globals'
import { at, assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { TimeSlicer } from '../../../../src/features/kv/core/time-slicer.ts'
import { RepairReplica } from '../../../../src/features/kv/core/repair/repair-replica.ts'
import { RepairLeader } from '../../../../src/features/kv/core/repair/round.ts'
import {
  encodeRowEntry,
  getRangeSpans,
  decodeRowToken,
} from '../../../../src/features/kv/core/row.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'
import { sample } from '../../../harness/soak.ts'

const WRITTEN_AT = 5
const LAST_REPAIRED_AT = 500_000
const NOW = 1_000_000

const LEADER = hostIdFor('n1')
const HOST_IDS = [LEADER, hostIdFor('n2'), hostIdFor('n3')]
const REPLICAS = [0, 1, 2]
const record = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3).record
const keyspace = getKeyspaceLabel(at(record.keyspaces, 0))
const RING_END = { hi: 0x7fffffff, lo: 0xffffffff }
const range = { left: RING_END, right: RING_END }
const span = at(getRangeSpans(keyspace, range), 0)

function createRow(key: string, millis: number, value: string | null): Entry {
  const stamp = { millis, counter: 0, hostId: LEADER }
  const bytes = value === null ? null : encodeUtf8(value)
  return encodeRowEntry({ keyspace, key: encodeUtf8(key), stamp, value: bytes })
}

const ROW = createRow('k', WRITTEN_AT, 'old')

/**
 * With this many rows in one segment, a round compares filters before it compares row summaries.
 */
const NEIGHBOUR_COUNT = 40
const NEIGHBOURS = findNeighbours()

function findNeighbours(): Entry[] {
  const getSegment = ({ key }: Entry): number =>
    assertDefined(decodeRowToken(key), 'a token').hi >> 24
  const found: Entry[] = []
  for (let i = 0; found.length < NEIGHBOUR_COUNT; i++) {
    const row = createRow(`n${i}`, WRITTEN_AT, 'x')
    if (getSegment(row) === getSegment(ROW)) found.push(row)
  }
  return found
}

const CLIENT_ACTIONS = {
  overwrite: (store: VersionedStore) => store.put(createRow('k', NOW + 1, 'new'), 'client'),
  delete: (store: VersionedStore) => store.put(createRow('k', NOW + 1, null), 'client'),
  'fencing token': (store: VersionedStore) => {
    const stamp = { millis: NOW + 1, counter: 0, hostId: LEADER }
    return store.presentToken(ROW.key, { lock: 'l', token: 1, stamp })
  },
}
const ACTION_NAMES = ['overwrite', 'delete', 'fencing token'] as const
const PARTIAL_REPLICA_SETS = [[0], [1], [2], [0, 1], [0, 2], [1, 2]]

interface Setup {
  /** `lost`: the disk dropped the row after a repair. `missed`: the replica never received it. */
  readonly cause: 'lost' | 'missed'
  /** The replica that lacks the row. */
  readonly lacking: number
  readonly hasNeighbours: boolean
}

interface Case extends Setup {
  readonly client?: {
    readonly action: keyof typeof CLIENT_ACTIONS
    readonly reaches: readonly number[]
    readonly step: number
  }
  readonly outage?: { readonly replica: number; readonly fromStep: number }
}

type Violation = 'live row deleted' | 'watermark raised over a missing row'

interface ModelReplica {
  readonly storage: MemoryStorage
  readonly store: VersionedStore
  readonly responder: RepairReplica
}

async function createReplica(
  self: string,
  rows: Entry[],
  purgeWatermark: number,
): Promise<ModelReplica> {
  const storage = new MemoryStorage()
  await storage.write(rows)
  const store = new VersionedStore(storage)
  await store.updateWatermarks([span], () => ({ writeBarrier: purgeWatermark, purgeWatermark }))
  const time = { now: () => 0, sleep: () => Promise.resolve() }
  const responder = new RepairReplica({
    storage,
    store,
    cluster: { self, record, trusted: true, time: () => NOW },
    time,
    sessionId: 1,
    rateLimiter: new AdaptiveRateLimiter(0, time),
    timeSlicer: new TimeSlicer(time),
    onStaleDisk: () => undefined,
    onRowsMissing: () => undefined,
  })
  return { storage, store, responder }
}

async function runRound(
  testCase: Case,
): Promise<{ steps: number; violation: Violation | undefined }> {
  const { cause, lacking, hasNeighbours, client, outage } = testCase
  const purgeWatermark = cause === 'lost' ? LAST_REPAIRED_AT : 0
  const replicas = await Promise.all(
    HOST_IDS.map((self, i) => {
      const rows = [...(hasNeighbours ? NEIGHBOURS : []), ...(i === lacking ? [] : [ROW])]
      return createReplica(self, rows, purgeWatermark)
    }),
  )
  const round = {
    epoch: record.epoch,
    leader: LEADER,
    keyspace,
    range,
    writeBarrier: NOW,
    upTo: NOW,
    purgeWatermark,
  }
  const leader = new RepairLeader(round, { replicas: HOST_IDS }).run(() => true)

  let steps = 0
  for (let requests = leader.next(); requests.done !== true; steps++) {
    if (client?.step === steps)
      for (const i of client.reaches) await CLIENT_ACTIONS[client.action](at(replicas, i).store)
    const down = outage !== undefined && steps >= outage.fromStep ? outage.replica : undefined
    const responses = requests.value.map(async (request) => {
      const i = HOST_IDS.indexOf(request.to)
      return i === down ? undefined : at(replicas, i).responder.handleRequest(request)
    })
    requests = leader.next(await Promise.all(responses))
  }
  return { steps, violation: await findViolation(testCase, replicas) }
}

async function findViolation(
  { cause, lacking }: Setup,
  replicas: readonly ModelReplica[],
): Promise<Violation | undefined> {
  const stored = await Promise.all(replicas.map(readStoredRow))
  if (stored.some((state, i) => i !== lacking && state === 'none')) return 'live row deleted'
  const { purgeWatermark } = (await at(replicas, lacking).store.readWatermarks()).lowestIn(span)
  const isStillMissing = stored[lacking] === 'none' && stored.includes('original')
  const isHidden = cause === 'missed' && purgeWatermark === NOW && isStillMissing
  return isHidden ? 'watermark raised over a missing row' : undefined
}

async function readStoredRow({ storage }: ModelReplica): Promise<'original' | 'newer' | 'none'> {
  const bytes = await storage.get(ROW.key)
  const version = bytes && decodeRowVersion(bytes)
  if (version === undefined) return 'none'
  if (version.stamp.millis > NOW) return 'newer'
  return version.stamp.millis === WRITTEN_AT && version.value !== null ? 'original' : 'none'
}

/** Runs a case as it is and with every outage. Returns the cases that violate an invariant. */
async function exploreOutages(base: Case): Promise<(Case & { violation: Violation })[]> {
  const { steps, violation } = await runRound(base)
  const violations = violation === undefined ? [] : [{ ...base, violation }]
  for (const replica of REPLICAS)
    for (let fromStep = 0; fromStep < steps; fromStep++) {
      const testCase = { ...base, outage: { replica, fromStep } }
      const result = await runRound(testCase)
      if (result.violation !== undefined)
        violations.push({ ...testCase, violation: result.violation })
    }
  return violations
}

const ALL_SETUPS = (['lost', 'missed'] as const).flatMap((cause) =>
  REPLICAS.flatMap((lacking) =>
    [false, true].map((hasNeighbours): Setup => ({ cause, lacking, hasNeighbours })),
  ),
)
// The quick run covers both causes, both comparison methods, and the lacking replica as leader and
// as follower.
const QUICK_SETUPS: Setup[] = [
  { cause: 'lost', lacking: 0, hasNeighbours: false },
  { cause: 'lost', lacking: 2, hasNeighbours: false },
  { cause: 'missed', lacking: 0, hasNeighbours: false },
  { cause: 'missed', lacking: 2, hasNeighbours: true },
]

describe.each(sample(ALL_SETUPS, QUICK_SETUPS))(
  'repair when replica $lacking has $cause a row (neighbours: $hasNeighbours)',
  (setup) => {
    test('loses no row during any outage', async () => {
      // A shorter round would have skipped the steps that this model is about.
      expect((await runRound(setup)).steps).toBeGreaterThanOrEqual(setup.hasNeighbours ? 6 : 5)
      expect(await exploreOutages(setup)).toEqual([])
    })

    test.each(ACTION_NAMES)('loses no row during any outage and a partial %s', async (action) => {
      const { steps } = await runRound(setup)
      for (const reaches of PARTIAL_REPLICA_SETS)
        for (let step = 0; step < steps; step++)
          expect(await exploreOutages({ ...setup, client: { action, reaches, step } })).toEqual([])
    })
  },
)
