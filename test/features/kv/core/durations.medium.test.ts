/** The store's clocks, limiters and reports stay meaningful for any duration, count or estimate. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeLoad, getMemberLoad } from '../../../../src/cluster/changes/wire/load-metadata.ts'
import {
  decodeStreamProgress,
  encodeStreamProgress,
} from '../../../../src/cluster/changes/wire/streaming-metadata.ts'
import { LOAD_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { compareHlcTimes, HybridClock } from '../../../../src/features/kv/core/hybrid-clock.ts'
import {
  encodeSplitBatch,
  SPLIT_BATCH_METHOD,
  unpackRequests,
  MAX_FORWARD_TARGETS,
} from '../../../../src/features/kv/core/requests/forwarding-codec.ts'
import { MissedWriteTracker } from '../../../../src/features/kv/core/requests/missed-write-tracker.ts'
import { ReplicaLatencies } from '../../../../src/features/kv/core/requests/replica-latencies.ts'
import { decodeWriteBatch } from '../../../../src/features/kv/core/requests/request-codec.ts'
import { TimeSlicer } from '../../../../src/features/kv/core/time-slicer.ts'
import { hostIdFromWords } from '../../../../src/gossip/identity.ts'
import {
  decodeMissedWrites,
  encodeMissedWrites,
} from '../../../../src/reports/metadata/missed-writes-metadata.ts'
import {
  decodeRepairMetadata,
  encodeRepairMetadata,
} from '../../../../src/reports/metadata/repair-metadata.ts'
import { anyCount, anySpan, forAll } from '../../../harness/spans.ts'
import { ManualClock } from './manual-clock.ts'

const START_WALL_TIME = 1_700_000_000_000
const host = hostIdFromWords(1, 2, 3, 4)

/** A quotient, such as the bytes that remain, is anything if its divisor is close to 0. */
const anyEstimate = fc.oneof(anySpan, fc.double())

test('timestamps rise, however long the pauses between writes', async () => {
  await forAll(fc.array(anySpan), (pauses) => {
    const clock = new HybridClock(host)
    let now = START_WALL_TIME
    for (const pause of pauses) {
      const before = clock.latest
      expect(compareHlcTimes(clock.next((now += pause)), before)).toBeGreaterThan(0)
    }
  })
})

test("a replica's latency percentile is one of its latencies, however long they are", async () => {
  await forAll(fc.array(anySpan, { minLength: 1 }), (samples) => {
    const latencies = new ReplicaLatencies()
    for (const sample of samples) latencies.record(host, sample, 0)
    expect(samples.map(Math.fround)).toContain(latencies.getPercentile(host, 0))
  })
})

test('background work resumes within ten seconds of a pause of the process, however long', async () => {
  for (const pause of await fc.sample(anySpan, { seed: 1, numRuns: 100 })) {
    const time = new ManualClock()
    await new TimeSlicer(time, () => true).forEach([pause], () => time.advance(pause))
    expect(time.now() - pause).toBeLessThan(10_000)
  }
})

test('the absence of a replica is gossiped with its length', async () => {
  await forAll(anyCount, (away) => {
    const tracker = new MissedWriteTracker([])
    tracker.recordMissWhileDown(host, 'shop@2', START_WALL_TIME)
    tracker.onReplicaUp(host, START_WALL_TIME + away)
    const bytes = assertDefined(encodeMissedWrites(tracker.all), 'an entry')
    expect(decodeMissedWrites(bytes)).toMatchObject([{ hostId: host, away }])
  })
})

test('the progress of a stream is gossiped whatever its estimates are', async () => {
  const estimates = { fraction: anyEstimate, bytesLeft: anyEstimate, secondsLeft: anyEstimate }
  await forAll(fc.record({ ...estimates, bytes: anyCount }), (progress) => {
    const stream = { move: 'move', ranges: 2, rangesDone: 1, waitsFor: [], ...progress }
    const bytes = assertDefined(encodeStreamProgress([stream]), 'an entry')
    expect(decodeStreamProgress(bytes)).toMatchObject([{ rangesDone: 1, bytes: progress.bytes }])
  })
})

test("a storage engine's size is gossiped even if it is not an integer", async () => {
  await forAll(anySpan, (size) => {
    const facts = [{ key: LOAD_METADATA_KEY, version: 1, value: encodeLoad(size) }]
    expect(getMemberLoad({ facts })).toBe(Math.round(size))
  })
})

test('repair progress is gossiped with any count, and its times to the minute', async () => {
  await forAll(fc.tuple(anyCount, anySpan), ([count, age]) => {
    const hints = [{ hostId: host, count, lastUnhintedMissAt: START_WALL_TIME - age }]
    const bytes = assertDefined(encodeRepairMetadata({ keyspaces: [], hints }), 'an entry')
    const minute = Math.floor((START_WALL_TIME - age) / 60_000) * 60_000
    expect(decodeRepairMetadata(bytes).hints).toEqual([
      { hostId: host, count, lastUnhintedMissAt: minute },
    ])
  })
})

test('a forwarder gets the rows of each target, at any replication factor', async () => {
  const targetCount = fc.integer({ min: 1, max: MAX_FORWARD_TARGETS })
  await forAll(fc.tuple(targetCount, fc.integer({ min: 2, max: 200 })), ([count, rowCount]) => {
    const rows = Array.from({ length: rowCount }, (_, i) => {
      return { kind: 'write', entry: { key: Uint8Array.of(i), value: Uint8Array.of(i) } } as const
    })
    const ask = assertDefined(rows[0], 'a row')
    // Each target lacks one row.
    const requests = Array.from({ length: count }, (_, i) => {
      return { epoch: 1, by: host, to: host, ask, batch: rows.toSpliced(i % rowCount, 1) }
    })
    const targets = requests.map(({ to }) => to)
    const body = encodeSplitBatch(requests)
    const last = unpackRequests({ method: SPLIT_BATCH_METHOD, graceMs: 0, targets, body })(
      count - 1,
    )
    expect(last && decodeWriteBatch(last)?.entries.map(({ key }) => key[0])).toEqual(
      requests.at(-1)?.batch.map(({ entry }) => entry.key[0]),
    )
  })
})
