/**
 * Tests the steps of a write. Its timestamp must exceed those accepted by a majority of replicas,
 * and must not change once a replica may have stored it.
 */
import { expect, test } from '@jest/globals'
import { MAX_CLOCK_AHEAD_MS, type HlcTime } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type {
  ReplicaOperation,
  RowOperationOutcome,
} from '../../../../src/features/kv/core/requests/coordinator.ts'
import type {
  TimestampSource,
  RequestSteps,
} from '../../../../src/features/kv/core/requests/steps.ts'
import { writeRowSteps } from '../../../../src/features/kv/core/requests/write-steps.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import type { RowTimestamp } from '../../../../src/features/kv/core/version.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

const NOON = 1_800_000_000_000
const self = hostIdFor('n1')
const other = hostIdFor('n2')
const latestTime: HlcTime = { millis: NOON, counter: 3 }
const { key } = createRow({ ...latestTime, hostId: self })
const target = { level: 'QUORUM', key, fence: null } as const

function createRow(stamp: RowTimestamp): Entry {
  const bytes = Buffer.from('apple')
  return encodeRowEntry({ keyspace: 'shop', key: bytes, value: bytes, stamp })
}

/**
 * Creates a timestamp source that returns the successor of each lower bound, and records those
 * bounds in `lowerBounds`.
 */
function createTimestampSource(lowerBounds: HlcTime[] = []): TimestampSource {
  return {
    timestampWrite: (after, isRowTimestamp) => {
      lowerBounds.push(after)
      if (!isRowTimestamp && after.millis > NOON + MAX_CLOCK_AHEAD_MS) return undefined
      return createRow({ millis: after.millis, counter: after.counter + 1, hostId: self })
    },
    next: () => ({ millis: NOON, counter: 0, hostId: self }),
  }
}

/**
 * Feeds step outcomes to a request.
 * @returns the next step, or the final outcome for the client
 */
function runSteps(
  steps: RequestSteps,
  ...outcomes: readonly RowOperationOutcome[]
): ReplicaOperation | RowOperationOutcome {
  let next = steps.next()
  for (const outcome of outcomes) next = steps.next(outcome)
  return next.value
}

const timestampOutcome = (latest: HlcTime): RowOperationOutcome => ({
  kind: 'moment',
  latest,
  attempts: 1,
  epoch: 1,
})
const failed = { kind: 'failed', trouble: 'refused', epoch: 1, short: [], said: [] } as const

test("a write reads the replicas' latest timestamp, then writes with a later one", () => {
  expect(runSteps(writeRowSteps(target, createTimestampSource(), true))).toMatchObject({
    command: { kind: 'moment' },
  })
  const entry = createRow({ ...latestTime, counter: 4, hostId: self })
  const write = { command: { kind: 'write', entry } }
  expect(
    runSteps(writeRowSteps(target, createTimestampSource(), true), timestampOutcome(latestTime)),
  ).toMatchObject(write)
})

test.each([
  { name: 'it may not skip that read', canSkipRowRead: false, earlierOutcomes: [] },
  {
    name: 'a replica has accepted a timestamp far in the future',
    canSkipRowRead: true,
    earlierOutcomes: [timestampOutcome({ millis: 2 * NOON, counter: 0 })],
  },
])("a write reads the row's own timestamp if $name", ({ canSkipRowRead, earlierOutcomes }) => {
  const readStep = runSteps(
    writeRowSteps(target, createTimestampSource(), canSkipRowRead),
    ...earlierOutcomes,
  )
  expect(readStep).toMatchObject({ command: { kind: 'read' }, isPreWrite: true })
  const stored = createRow({ millis: 2 * NOON, counter: 0, hostId: other })
  const found: RowOperationOutcome = {
    kind: 'row',
    value: stored.value,
    repaired: [],
    attempts: 1,
    epoch: 1,
  }
  const entry = createRow({ millis: 2 * NOON, counter: 1, hostId: self })
  const write = runSteps(
    writeRowSteps(target, createTimestampSource(), canSkipRowRead),
    ...earlierOutcomes,
    found,
  )
  expect(write).toMatchObject({ command: { kind: 'write', entry } })
})

test('a write rejected by the write barrier gets a new timestamp only if no replica has it', () => {
  const late = { ...failed, late: NOON + 5 }
  const lowerBounds: HlcTime[] = []
  const again = runSteps(
    writeRowSteps(target, createTimestampSource(lowerBounds), true),
    timestampOutcome(latestTime),
    late,
  )
  expect(again).toMatchObject({ command: { kind: 'write' } })
  // The write barrier covers the whole millisecond, so the counter is at its maximum.
  expect(lowerBounds).toEqual([latestTime, { millis: NOON + 5, counter: 65_535 }])
  const uncertain = { ...late, doubt: true } as const
  // If a replica may have the write, the coordinator reads the row and resends it with the same
  // timestamp.
  const absentRow = { kind: 'row', value: null, repaired: [], epoch: 1, attempts: 1 } as const
  lowerBounds.length = 0
  expect(
    runSteps(
      writeRowSteps(target, createTimestampSource(lowerBounds), true),
      timestampOutcome(latestTime),
      uncertain,
      absentRow,
      late,
    ),
  ).toBe(late)
  expect(lowerBounds).toEqual([latestTime])
})

test('a late retry does not resurrect a row that may have been deleted since', () => {
  const late = { ...failed, late: NOON + 5 }
  const firstAttempt = createRow({ ...latestTime, hostId: self })
  const metadata = { attempts: 1, epoch: 1 }
  const retry = (
    value: Uint8Array | null,
    ...laterOutcomes: RowOperationOutcome[]
  ): ReplicaOperation | RowOperationOutcome => {
    const found = { kind: 'row', value, repaired: [], ...metadata } as const
    return runSteps(
      writeRowSteps(target, createTimestampSource(), true, firstAttempt, true),
      late,
      found,
      ...laterOutcomes,
    )
  }
  expect(retry(null)).toMatchObject({ kind: 'failed', trouble: 'forgotten' })
  // The read reached only a majority, so the row is also written to the others or recorded as
  // missed.
  expect(retry(firstAttempt.value)).toMatchObject({
    command: { kind: 'write', entry: firstAttempt, repairs: true },
  })
  const written = {
    kind: 'written',
    version: firstAttempt.value,
    missed: [other],
    ...metadata,
  } as const
  expect(retry(firstAttempt.value, written)).toEqual(written)
  expect(retry(firstAttempt.value, failed)).toEqual({ ...written, missed: [] })
  const older = createRow({ millis: NOON - 1, counter: 0, hostId: other })
  expect(retry(older.value)).toMatchObject({ command: { kind: 'write' } })
})

test("a write that may be stored under one holder's guard is not retried under a later holder's", () => {
  const guard = { lock: 'a', token: 7, own: true, free: true }
  const bytes = Buffer.from('apple')
  const stamp = { ...latestTime, hostId: other }
  const { value } = encodeRowEntry({ keyspace: 'shop', key: bytes, value: null, stamp, guard })
  const stored: RowOperationOutcome = { kind: 'row', value, repaired: [], attempts: 1, epoch: 1 }
  const earlierOutcomes = [timestampOutcome(latestTime), { ...failed, guard }, stored]
  expect(
    runSteps(writeRowSteps(target, createTimestampSource(), true), ...earlierOutcomes),
  ).toMatchObject({
    command: { kind: 'write' },
  })
  const refused = { ...failed, trouble: 'guarded', guard: { ...guard, token: 8 } } as const
  const readStep = runSteps(
    writeRowSteps(target, createTimestampSource(), true),
    ...earlierOutcomes,
    refused,
  )
  expect(readStep).toMatchObject({ command: { kind: 'read' } })
  // A retry could resurrect a row that the later holder has deleted.
  const uncertain = { ...refused, doubt: true } as const
  expect(
    runSteps(writeRowSteps(target, createTimestampSource(), true), ...earlierOutcomes, uncertain),
  ).toMatchObject({
    trouble: 'refused',
    doubt: true,
  })
})
