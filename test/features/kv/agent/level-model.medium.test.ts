/**
 * Runs the real row store beside a map, with buffers and tables so small that LevelDB flushes and
 * compacts all the time. The simulations replace the engine, so they cannot see its faults.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Random } from '../../../../src/base/random.ts'
import type { Entry, Span } from '../../../../src/base/storage.ts'
import {
  LevelStorage,
  type LevelStorageOptions,
} from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { sample } from '../../../harness/soak.ts'
import { readTableBoundaries } from './split-keys.ts'

const KEY_COUNT = 400
const STEPS = 1200
const SEEDS = Array.from({ length: sample(40, 2) }, (_, i) => i + 1)
/** The least sizes that LevelDB accepts are 64 KiB and 1 MiB. */
const OPTIONS = { reserve: 0, writeBuffer: 256 * 1024, tableBytes: 1024 * 1024 }
const RESERVE_BYTES = 256 * 1024 * 1024
const RUNS = [
  ...SEEDS.map((seed) => ({ seed, scans: 'never yield', limits: { maxHoldMs: Infinity } })),
  // A scan yields if it holds a write up at all, or needs the disk.
  ...SEEDS.slice(0, SEEDS.length / 2).map((seed) => ({
    seed,
    scans: 'yield',
    limits: { maxHoldMs: 0, reserve: RESERVE_BYTES, free: () => Promise.resolve(RESERVE_BYTES) },
  })),
]
/** Values are slices of this, which LevelDB cannot compress. */
const NOISE = randomBytes(64 * 1024)

/** The rows from one number up to, but without, another. */
type Interval = readonly [from: number, to: number]
type RowVersion = readonly [row: number, version: number]

interface OpenScan {
  readonly batches: AsyncIterator<readonly Entry[]>
  /** The rows that were stored when the scan began, and that it has not returned yet. */
  readonly expected: RowVersion[]
  /** The newest version when the scan began. */
  readonly lastVersion: number
  hasYielded: boolean
}

const encodeKey = (row: number): Uint8Array => Uint8Array.of(0x31, row >> 8, row & 0xff)
const decodeVersion = (value?: Uint8Array) => value && Buffer.from(value).readUInt32BE(0)
const toSpan = ([from, to]: Interval): Span => ({ from: encodeKey(from), to: encodeKey(to) })
const listRows = ([from, to]: Interval) => Array.from({ length: to - from }, (_, i) => from + i)
const decodeEntry = ({ key, value }: Entry): RowVersion => [
  Buffer.from(key).readUInt16BE(1),
  Buffer.from(value).readUInt32BE(0),
]

class Model {
  readonly boundaries = { count: 0, splitKeys: new Array<string>() }
  yieldCount = 0
  private readonly directory: string
  private readonly options: LevelStorageOptions
  private readonly random: Random
  private storage: LevelStorage
  private readonly versions = new Map<number, number>()
  private lastVersion = 0
  private readonly scans = new Set<OpenScan>()
  /** Lookups and compactions that overlap the following steps. */
  private readonly background: Promise<unknown>[] = []

  constructor(
    directory: string,
    options: LevelStorageOptions,
    storage: LevelStorage,
    random: Random,
  ) {
    this.options = options
    this.directory = directory
    this.storage = storage
    this.random = random
  }

  step(): Promise<void> {
    const weights: [number, () => Promise<void>][] = [
      [100, () => this.overwrite()],
      [15, () => this.deleteKeys()],
      [3, () => this.dropSpan()],
      [40, () => this.startLookups()],
      [6, () => this.startScan()],
      [12, () => this.advanceScan(1)],
      [2, () => this.advanceScan(Infinity)],
      [2, () => this.abandonScan()],
      [3, () => this.cleanUp()],
      [0.5, () => this.reopen()],
    ]
    let draw = this.random.between(
      0,
      weights.reduce((sum, [weight]) => sum + weight, 0),
    )
    return weights.find(([weight]) => (draw -= weight) < 0)?.[1]() ?? Promise.resolve()
  }

  /** Compares all rows, by lookups and by a scan, and closes the store. */
  async close(): Promise<void> {
    while (this.scans.size > 0) await this.advanceScan(Infinity)
    await this.startLookups([0, KEY_COUNT])
    await this.startScan([0, KEY_COUNT])
    await this.advanceScan(Infinity)
    await Promise.all(this.background.splice(0)).finally(() => this.storage.close())
    const { count, splitKeys } = await readTableBoundaries(this.directory)
    this.boundaries.count += count
    this.boundaries.splitKeys.push(...splitKeys)
  }

  private drawInterval(maxLength: number): Interval {
    const from = this.random.int(KEY_COUNT)
    return [from, Math.min(KEY_COUNT, from + 1 + this.random.int(maxLength))]
  }

  /** Neighbouring rows are written several times, so that tables tend to end among their versions. */
  private async overwrite(): Promise<void> {
    const rows = listRows(this.drawInterval(4))
    for (let times = 1 + this.random.int(3); times > 0; times--) {
      const version = ++this.lastVersion
      const value = Buffer.from(NOISE.subarray(0, this.random.pick([4, 300, 20_000, 60_000])))
      value.writeUInt32BE(version)
      await this.storage.write(rows.map((row) => ({ key: encodeKey(row), value })))
      for (const row of rows) this.versions.set(row, version)
    }
  }

  private async deleteKeys(): Promise<void> {
    const rows = listRows(this.drawInterval(4))
    await this.storage.write(rows.map((row) => ({ key: encodeKey(row), value: null })))
    for (const row of rows) this.versions.delete(row)
  }

  private async dropSpan(interval = this.drawInterval(20)): Promise<void> {
    await this.storage.drop(toSpan(interval))
    for (const row of listRows(interval)) this.versions.delete(row)
  }

  private async cleanUp(): Promise<void> {
    const interval = this.drawInterval(40)
    await this.dropSpan(interval)
    this.runInBackground(this.storage.compact(encodeKey(interval[0]), encodeKey(interval[1])))
  }

  /** `getEach` bypasses the row cache, which would hide a wrong lookup. */
  private async startLookups(interval = this.drawInterval(KEY_COUNT)): Promise<void> {
    const rows = listRows(interval)
    const expected = rows.map((row) => [row, this.versions.get(row)])
    const compare = (values: readonly (Uint8Array | undefined)[] = []): void =>
      expect(rows.map((row, i) => [row, decodeVersion(values[i])])).toEqual(expected)
    this.runInBackground(this.storage.getEach(rows.map(encodeKey)).then(compare))
    const [first] = interval
    expect(decodeVersion(await this.storage.get(encodeKey(first)))).toBe(this.versions.get(first))
  }

  private async startScan(interval = this.drawInterval(KEY_COUNT)): Promise<void> {
    const expected = listRows(interval).flatMap((row): RowVersion[] => {
      const version = this.versions.get(row)
      return version === undefined ? [] : [[row, version]]
    })
    const batches = this.storage.scanAsOfStart(toSpan(interval), () => {
      scan.hasYielded = true
      this.yieldCount++
    })
    const { lastVersion } = this
    const scan: OpenScan = {
      batches: batches[Symbol.asyncIterator](),
      expected,
      lastVersion,
      hasYielded: false,
    }
    this.scans.add(scan)
    await this.advanceScan(1, scan)
  }

  private async advanceScan(batchCount: number, scan = this.drawScan()): Promise<void> {
    if (scan === undefined) return
    for (let i = 0; i < batchCount && this.scans.has(scan); i++) {
      const batch = await scan.batches.next()
      if (batch.done === true) this.scans.delete(scan)
      const found = batch.done === true ? [] : batch.value.map(decodeEntry)
      if (scan.hasYielded) this.checkYieldedBatch(scan, found)
      else expect(found).toEqual(scan.expected.splice(0, found.length || Infinity))
    }
  }

  /** Rows that were written during the scan may or may not appear. All others must. */
  private checkYieldedBatch({ expected, lastVersion }: OpenScan, found: RowVersion[]): void {
    const lastRow = found.at(-1)?.[0] ?? Infinity
    const due = expected.splice(0, expected.filter(([row]) => row <= lastRow).length)
    const unchanged = due.filter(([row, version]) => this.versions.get(row) === version)
    const old = found.filter(([, version]) => version <= lastVersion)
    expect(old).toEqual(expect.arrayContaining(unchanged))
    expect(due).toEqual(expect.arrayContaining(old))
  }

  private async abandonScan(): Promise<void> {
    const scan = this.drawScan()
    if (scan !== undefined) this.scans.delete(scan)
    await scan?.batches.return?.()
  }

  private drawScan(): OpenScan | undefined {
    return this.random.sample([...this.scans], 1)[0]
  }

  private async reopen(): Promise<void> {
    await this.close()
    this.storage = await LevelStorage.open(this.directory, this.options)
  }

  private runInBackground(work: Promise<unknown>): void {
    // `close` reports a failure.
    work.catch(() => undefined)
    this.background.push(work)
  }
}

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-model-'))
})

afterEach(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }))

test.each(RUNS)(
  'lookups and scans of the row store agree with a map, and no table ends inside a key (seed $seed, scans $scans)',
  async ({ seed, scans, limits }) => {
    const options = { ...OPTIONS, ...limits }
    const storage = await LevelStorage.open(directory, options)
    const model = new Model(directory, options, storage, Random.from(seed))
    for (let step = 0; step < STEPS; step++) await model.step()
    await model.close()
    expect(model.boundaries.splitKeys).toEqual([])
    if (scans === 'never yield') expect(model.yieldCount).toBe(0)
    expect(model.boundaries.count).toBeGreaterThan(20)
    const entries = await readdir(directory, { withFileTypes: true })
    expect(entries.filter((each) => each.isDirectory()).map(({ name }) => name)).toEqual(['owner'])
  },
)
