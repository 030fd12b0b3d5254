/** Tests that a dry run tells keyspaces of different sizes apart, from the store to the estimate. */
import { expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { Scope } from '../../../../src/agent/system/scope.ts'
import { at } from '../../../../src/base/assert.ts'
import { LOAD_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { Random } from '../../../../src/base/random.ts'
import { countEntryBytes, type Entry } from '../../../../src/base/storage.ts'
import { markGuess, summarizeStreams } from '../../../../src/cli/layout/planned-streams.ts'
import {
  divideLoad,
  encodeLoad,
  getMemberLoads,
  hashKeyspace,
} from '../../../../src/cluster/changes/wire/load-metadata.ts'
import { createChangePreview } from '../../../../src/cluster/changes/preview/dry-run.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import { getKeyspaceLabel, type RecordKeyspace } from '../../../../src/cluster/record/record.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { LoadReporter } from '../../../../src/features/kv/agent/metadata-reports.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { simpleStrategy } from '../../../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, hostIdFor } from '../../../cluster/fixture.ts'
import { createRows } from '../core/memory-fixtures.ts'

/** Returns a ring of two nodes, with keyspaces that have one replica each. */
function createRing(keyspaceCount: number): EncodedRecord {
  let ring = bootstrapRing('n1', 'n2')
  for (let i = 0; i < keyspaceCount; i++)
    ring = applyChanges(ring, [{ kind: 'create', name: `k${i}`, replication: simpleStrategy(1) }])
  return ring
}

/** Previews a second replica, if both nodes publish this load. */
function previewSecondReplica(ring: EncodedRecord, name: string, load: Uint8Array) {
  const facts = [{ key: LOAD_METADATA_KEY, version: 1, value: load }]
  const members = ['n1', 'n2'].map((node) => ({ hostId: hostIdFor(node), facts }))
  const altered = applyChanges(ring, [{ kind: 'alter', name, replication: simpleStrategy(2) }])
  return createChangePreview(ring.record, altered.record, getMemberLoads({ members }))
}

function estimateSecondReplica(ring: EncodedRecord, name: string, load: Uint8Array): number {
  return previewSecondReplica(ring, name, load).bytes ?? NaN
}

function createIncompressibleRows(keyspace: RecordKeyspace, count: number): Entry[] {
  const random = Random.from(count)
  return createRows(count, 0, 1, getKeyspaceLabel(keyspace)).map(({ key }) => {
    return { key, value: Uint8Array.from({ length: 4000 }, () => random.int(256)) }
  })
}

/** Each step writes this many rows to a keyspace, flushes the write buffer, or reopens the store. */
type Step = readonly [keyspace: number, rows: number] | 'flush' | 'reopen'

test.each<{ where: string; steps: readonly Step[] }>([
  { where: 'both in tables', steps: [[0, 300], [1, 30], 'flush'] },
  {
    where: 'both in the log',
    steps: [
      [0, 300],
      [1, 30],
    ],
  },
  { where: 'the large one in the log', steps: [[1, 30], 'flush', [0, 300]] },
  { where: 'the small one in the log', steps: [[0, 300], 'flush', [1, 30]] },
  { where: 'one from before a restart', steps: [[1, 30], 'reopen', [0, 300]] },
  {
    where: 'beside a dropped one',
    steps: [
      [0, 300],
      [2, 300],
      [1, 30],
    ],
  },
])('a dry run is within 20 % for a large and a small keyspace, $where', async ({ steps }) => {
  const ring = createRing(3)
  const keyspaces = ring.record.keyspaces.slice(0, 2)
  const written = new Map<number, number>()
  const directory = mkdtempSync(join(tmpdir(), 'murmur-loads-'))
  let storage = await LevelStorage.open(directory, { reserve: 0 })
  const errors: unknown[] = []
  const scope = new Scope(machineClock, (error) => errors.push(error))
  try {
    for (const step of steps) {
      if (step === 'flush') await storage.compact(ALL_ROWS.from, ALL_ROWS.from)
      else if (step === 'reopen') {
        await storage.close()
        storage = await LevelStorage.open(directory, { reserve: 0 })
      } else {
        const rows = createIncompressibleRows(at(ring.record.keyspaces, step[0]), step[1])
        await storage.write(rows)
        written.set(step[0], countEntryBytes(rows))
      }
    }
    const sources = {
      measureSize: storage.size.bind(storage),
      measureUnflushed: () => storage.measureUnflushed(),
      listKeyspaces: () => keyspaces,
    }
    const load = await new Promise<Uint8Array>((resolve) => {
      new LoadReporter(scope, sources, (_, value) => resolve(value))
    })
    for (const [i, { name }] of keyspaces.entries()) {
      const ratio = estimateSecondReplica(ring, name, load) / (2 * (written.get(i) ?? NaN))
      expect(Math.abs(ratio - 1)).toBeLessThan(0.2)
    }
  } finally {
    await scope.close()
    await storage.close()
    rmSync(directory, { recursive: true })
  }
  expect(errors).toEqual([])
})

test('keyspaces without a published size share the rest of the load equally', () => {
  const ring = createRing(20)
  const sizes = new Map(
    ring.record.keyspaces.map((each) => [hashKeyspace(each), each.name === 'k0' ? 81_000 : 1000]),
  )
  const load = encodeLoad(100_000, divideLoad(100_000, sizes))
  expect(['k0', 'k1', 'k9'].map((name) => estimateSecondReplica(ring, name, load))).toEqual([
    162_000, 2000, 2000,
  ])
  expect(estimateSecondReplica(ring, 'k0', encodeLoad(100_000))).toBe(10_000)
})

test('a size is marked as a guess only if it is an assumed part of a load', () => {
  const listGuessed = (keyspaceCount: number, listedCount: number): string[] => {
    const ring = createRing(keyspaceCount)
    const listed = ring.record.keyspaces.slice(0, listedCount)
    const load = encodeLoad(5000, new Map(listed.map((each) => [hashKeyspace(each), 1000])))
    const { copies } = previewSecondReplica(ring, 'k0', load)
    return copies.filter(({ guessed }) => guessed).map(({ keyspace }) => keyspace)
  }
  expect(listGuessed(3, 3)).toEqual([])
  expect(listGuessed(3, 1)).toEqual(['k1', 'k2'])
  expect(listGuessed(2, 0)).toEqual(['k0', 'k1'])
  expect(listGuessed(1, 0)).toEqual([])
})

test('the table of a dry run shows a guessed size unlike a measured one', () => {
  const { copies } = previewSecondReplica(createRing(2), 'k0', encodeLoad(5000))
  const { streams, isTotalGuessed } = summarizeStreams(
    copies.map((each) => ({ ...each, flows: each.flows.map((flow) => ({ ...flow })) })),
  )
  expect([isTotalGuessed, ...streams.map(({ isGuessed }) => isGuessed)]).toEqual([true, true, true])
  expect(markGuess('5 KiB', true)).not.toBe(markGuess('5 KiB', false))
})
