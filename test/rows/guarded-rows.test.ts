/**
 * Tests fenced rows under delayed, reordered and lost messages. A former lock holder must not
 * change anything that its successor has seen.
 */
import { expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { MAX_CLOCK_AHEAD_MS } from '../../src/features/kv/core/hybrid-clock.js'
import { DataPlane } from '../../src/features/kv/core/requests/data-plane.js'
import {
  decodeRowVersion,
  encodeRowVersion,
  type Fence,
} from '../../src/features/kv/core/version.js'
import { ClientHistory } from '../../simulations/data/history.js'
import { sample } from '../soak.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.js'
import { LossyCluster, type ClientOperation } from './lossy-cluster.js'

const NAMES = ['n1', 'n2', 'n3'] as const
const { record } = withKeyspace(bootstrapRing(...NAMES))
const key = encodeUtf8('row')
const RUNS = sample(300, 30)

/**
 * Alternates feature levels 2 and 4, because below level 4 a coordinator reads the row before
 * writing.
 */
function createCluster(seed: number, lossOneIn?: number): LossyCluster {
  const features = seed % 2 === 0 ? 2 : 4
  return new LossyCluster(
    seed,
    { ...record, features },
    lossOneIn === undefined ? {} : { lossOneIn },
  )
}

/** Returns a description of the first fencing violation in the client history, or undefined. */
function findFencingViolation(history: readonly ClientOperation[]): string | undefined {
  const writes = new Map(
    history.flatMap((operation) =>
      operation.valueWritten ? [[operation.valueWritten, operation] as const] : [],
    ),
  )
  const completed = history.filter(({ completedAt }) => completedAt !== undefined)
  for (const read of completed.filter(({ valueWritten }) => valueWritten === undefined)) {
    const value = read.valueRead ?? null
    const writer = value === null ? undefined : writes.get(value)
    for (const earlier of completed.filter(
      ({ completedAt = Infinity }) => completedAt < read.startedAt,
    )) {
      const seen =
        earlier.valueWritten === undefined ? (earlier.valueRead ?? null) : earlier.valueWritten
      // A null result cannot be attributed to a particular write, so it is not checked.
      if (value !== null && value !== seen && (writer?.token ?? 0) < earlier.token)
        return `${value} of token ${writer?.token} is read at ${read.startedAt} after ${seen} under ${earlier.token}`
      const isOlder = (writer?.completedAt ?? (writer ? Infinity : -1)) < earlier.startedAt
      if (
        value !== null &&
        earlier.valueWritten !== undefined &&
        isOlder &&
        value !== earlier.valueWritten
      )
        return `${value} was read at ${read.startedAt}, but ${earlier.valueWritten} had overwritten it`
    }
  }
  return undefined
}

/** Runs one operation to completion. Omit `value` to read. */
function runOperation(
  cluster: LossyCluster,
  fence: Fence | undefined,
  value?: string | null,
): ClientOperation {
  const operation = cluster.submit(fence, value)
  cluster.runUntilIdle()
  return operation
}

function runRandomWorkload(seed: number): LossyCluster {
  const cluster = createCluster(seed)
  const random = Random.from(seed).fork('clients')
  let token = 1
  let values = 0
  for (let steps = 0; steps < 400; steps++) {
    if (random.int(60) === 0) token++
    if (random.int(12) === 0) {
      const presentedToken = random.int(3) === 0 ? Math.max(1, token - 1) : token
      const fence = random.int(8) === 0 ? undefined : { lock: 'a', token: presentedToken }
      if (random.int(2) === 0) cluster.submit(fence)
      else cluster.submit(fence, `v${++values}`)
    }
    cluster.step()
  }
  cluster.runUntilIdle()
  cluster.submit(undefined)
  cluster.runUntilIdle()
  return cluster
}

test("a former holder's write never becomes visible after its successor's operation completes", () => {
  const counts = { succeeded: 0, failed: 0 }
  for (let seed = 1; seed <= RUNS; seed++) {
    const { operations } = runRandomWorkload(seed)
    expect([seed, findFencingViolation(operations)]).toEqual([seed, undefined])
    for (const { outcome } of operations)
      counts[outcome?.kind === 'failed' ? 'failed' : 'succeeded'] += 1
  }
  expect(counts.succeeded).toBeGreaterThan(10 * RUNS)
  expect(counts.failed).toBeGreaterThan(RUNS / 2)
})

test('a guarded row accepts only the current token until a holder deletes it', () => {
  const cluster = createCluster(1, 2 ** 30)
  const run = (fence: Fence | undefined, value?: string | null) =>
    runOperation(cluster, fence, value)
  /** Returns the guard that rejected the operation, or else the kind of its outcome. */
  const getOutcome = (fence: Fence | undefined, value?: string | null): unknown => {
    const { outcome } = run(fence, value)
    return outcome?.kind === 'failed' ? outcome.guard : outcome?.kind
  }
  expect(getOutcome(undefined, 'plain')).toBe('written')
  expect(run({ lock: 'a', token: 5 }).valueRead).toBe('plain')
  expect(getOutcome(undefined, 'late')).toMatchObject({ lock: 'a', token: 5, free: false })
  expect(getOutcome({ lock: 'a', token: 4 }, 'late')).toMatchObject({ lock: 'a', token: 5 })
  expect(getOutcome({ lock: 'b', token: 9 }, 'late')).toMatchObject({ lock: 'a', token: 5 })
  expect(getOutcome({ lock: 'b', token: 9 })).toMatchObject({ lock: 'a', token: 5 })
  expect(getOutcome({ lock: 'a', token: 6 }, 'mine')).toBe('written')
  expect(getOutcome({ lock: 'a', token: 5 })).toMatchObject({ lock: 'a', token: 6 })
  expect(run(undefined).valueRead).toBe('mine')

  expect(getOutcome({ lock: 'a', token: 6 }, null)).toBe('written')
  expect(getOutcome(undefined, 'anybody')).toBe('written')
  expect(getOutcome(undefined, 'anybody again')).toBe('written')
  expect(getOutcome({ lock: 'a', token: 5 }, 'late')).toMatchObject({ lock: 'a', token: 6 })
  expect(run(undefined).valueRead).toBe('anybody again')
  expect(run({ lock: 'a', token: 7 }).valueRead).toBe('anybody again')
  expect(getOutcome(undefined, 'late')).toMatchObject({ lock: 'a', token: 7, free: false })
})

test("an unfenced write inherits the row's guard, so a write with an older token cannot supersede it", () => {
  const cluster = createCluster(1, 2 ** 30)
  runOperation(cluster, { lock: 'a', token: 6 }, null)
  const { outcome } = runOperation(cluster, undefined, 'anybody')
  const storedVersion = outcome?.kind === 'written' ? outcome.version : new Uint8Array()
  const guard = { lock: 'a', token: 6, own: true, free: true }
  expect(decodeRowVersion(storedVersion)).toMatchObject({ value: encodeUtf8('anybody'), guard })

  const stamp = { millis: 9 * MAX_CLOCK_AHEAD_MS, counter: 0, hostId: hostIdFor('n1') }
  const history = new ClientHistory('shop', ['dc1'])
  const violations = [5, 6].map((token) => {
    const version = encodeRowVersion({ stamp, value: key, guard: { ...guard, token } })
    return history.checkNotShadowed('row', { version, losses: 0 }, storedVersion)
  })
  expect(violations).toEqual([undefined, expect.stringContaining('hidden')])
})

test('a fenced read fails below feature level 2', () => {
  const levelOneRecord = { ...record, features: 1 }
  const cluster = {
    self: hostIdFor('n1'),
    dc: 'dc1',
    record: levelOneRecord,
    history: [levelOneRecord],
    trusted: true,
    isPresent: () => true,
  }
  const plane = new DataPlane<string>(cluster, { at: (now) => now })
  const fence = { lock: 'a', token: 1 }
  const { effects } = plane.get({ keyspace: 'shop', key, level: 'QUORUM', fence }, 9, 0)
  expect(effects).toMatchObject([{ kind: 'done', outcome: { trouble: 'level' } }])
})
