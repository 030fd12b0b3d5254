/** Tests that the file of a snapshot yields only saved rows, however it is corrupted or cut. */
import { beforeAll, expect, test } from '@jest/globals'
import { Readable } from 'node:stream'
import { gunzipSync, gzipSync } from 'node:zlib'
import { Random } from '../../../../src/base/random.ts'
import { CommandFailure } from '../../../../src/cli/failure.ts'
import { encodeSnapshot } from '../../../../src/features/kv/cli/snapshot/encoder.ts'
import {
  IncompleteSnapshot,
  openSnapshot,
  openSnapshotSource,
  type SavedRow,
} from '../../../../src/features/kv/cli/snapshot/file.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { sample } from '../../../harness/soak.ts'

const KEYSPACES = ['cart', 'log', 'shop']
const ROWS: readonly SavedRow[] = KEYSPACES.flatMap((keyspace) =>
  Array.from({ length: 120 }, (_, i) => {
    return { keyspace, key: `k${i}`, value: `é]\n${(i * 7919) % 1000} `.repeat(90) }
  }),
)
const VALUES = new Map(ROWS.map(({ keyspace, key, value }) => [`${keyspace}/${key}`, value]))
const HEADER = {
  ...{ snapshot: 1, cluster: 'blue', at: '2026-03-01T08:32:12Z', epoch: 1, members: 1 },
  ...{ away: [], keyspaces: KEYSPACES.map((name) => ({ name, replication: {} })), config: {} },
}
/** An agent may put spaces before any line but the first. */
const TEXT = Buffer.from(
  [HEADER, ...ROWS.map(Object.values), { rows: ROWS.length }, { short: ['log'] }]
    .map((line, i) => `${i % 19 === 0 && i > 0 ? ' ' : ''}${JSON.stringify(line)}\n`)
    .join(''),
)

let blocks: Buffer[] = []
let file = Buffer.alloc(0)
beforeAll(async () => {
  blocks = []
  await save(splitIntoChunks(TEXT, Random.from(1)), blocks)
  file = Buffer.concat(blocks)
})

function splitIntoChunks(bytes: Buffer, random: Random): Readable {
  const chunks: Buffer[] = []
  for (let at = 0; at < bytes.length; at += chunks.at(-1)?.length ?? 0)
    chunks.push(bytes.subarray(at, at + 1 + random.int(random.pick([2, 500, 20_000]))))
  return Readable.from(chunks)
}

function save(chunks: AsyncIterable<Uint8Array>, output: Buffer[]) {
  return encodeSnapshot(chunks, (block) => Promise.resolve(void output.push(block)))
}

/** Reads a snapshot from a pipe, where nothing can be verified in advance. */
async function read(bytes: Buffer, skipsCorruptBlocks = false, random = Random.from(1)) {
  const context = new FakeContext()
  context.input = splitIntoChunks(bytes, random)
  const rows: SavedRow[] = []
  try {
    const snapshot = await openSnapshot(await openSnapshotSource('-', context), skipsCorruptBlocks)
    for await (const row of snapshot.rows) rows.push(row)
    return { rows, short: [...snapshot.incompleteKeyspaces] }
  } catch (failure) {
    if (!(failure instanceof CommandFailure)) throw failure
    return { rows, failure }
  }
}

/** The rows must have been saved, and the result must account for all others. */
function expectHonestResult({ rows, short, failure }: Awaited<ReturnType<typeof read>>): void {
  expect(rows.filter((row) => VALUES.get(`${row.keyspace}/${row.key}`) !== row.value)).toEqual([])
  if (failure === undefined) return expect([rows.length, short]).toEqual([ROWS.length, ['log']])
  if (!(failure instanceof IncompleteSnapshot) || rows.length === 0) return
  expect([null, ROWS.length - rows.length]).toContain(failure.missing.rows)
  const unnamed = ({ keyspace }: SavedRow): boolean => !failure.missing.keyspaces.includes(keyspace)
  expect(rows.filter(unnamed).length).toBe(ROWS.filter(unnamed).length)
}

/** Positions in the headers and checksums of the blocks, and anywhere. */
function drawPositions(random: Random, count: number): number[] {
  return Array.from({ length: count }, (_, i) => {
    if (i % 2 === 0) return random.int(file.length)
    const boundary = Buffer.concat(blocks.slice(0, random.int(blocks.length + 1))).length
    return (boundary - 10 + random.int(35) + file.length) % file.length
  })
}

test('a snapshot is ordinary gzip of the lines that the agent sent, however they arrive', async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const output: Buffer[] = []
    const summary = await save(splitIntoChunks(TEXT, Random.from(seed)), output)
    expect(summary).toEqual({ rows: ROWS.length, short: ['log'], yielded: [], pointInTime: false })
    expect(gunzipSync(Buffer.concat(output)).equals(TEXT)).toBe(true)
    expect(output.length).toBeGreaterThan(5)
    expect(await read(Buffer.concat(output))).toEqual({ rows: ROWS, short: ['log'] })
  }
})

test('a recompressed snapshot, and one with padding after its end, are read completely', async () => {
  for (const bytes of [gzipSync(TEXT), Buffer.concat([file, Buffer.alloc(512)])])
    expect(await read(bytes)).toEqual({ rows: ROWS, short: ['log'] })
})

test('a snapshot that is compressed twice is a usage error that names zcat', async () => {
  for (const saved of [file, gzipSync(TEXT)]) {
    const { failure } = await read(gzipSync(saved))
    expect(failure).toMatchObject({ exitCode: 2, message: expect.stringContaining('zcat') })
  }
  expect((await read(gzipSync('key,value\n'))).failure?.message).not.toContain('zcat')
})

test('no flipped bit in a snapshot yields a row that was not saved', async () => {
  const random = Random.from(2)
  for (const at of drawPositions(random, sample(20_000, 120))) {
    const flipped = Buffer.from(file)
    flipped.writeUInt8(file.readUInt8(at) ^ (1 << random.int(8)), at)
    const skipsCorruptBlocks = random.int(2) === 0
    const result = await read(flipped, skipsCorruptBlocks, random)
    expectHonestResult(result)
    // A flipped bit must not pass for a cut, whose rows are restored without --partial.
    if (!skipsCorruptBlocks) expect(result.failure).not.toBeInstanceOf(IncompleteSnapshot)
  }
})

test('a snapshot that is cut anywhere yields the rows of its whole blocks, and is incomplete', async () => {
  const random = Random.from(3)
  for (const length of drawPositions(random, sample(5000, 60))) {
    const result = await read(file.subarray(0, length), false, random)
    expectHonestResult(result)
    expect(result.failure).toBeInstanceOf(IncompleteSnapshot)
    const whole = blocks.filter((_, i) => Buffer.concat(blocks.slice(0, i + 1)).length <= length)
    const lines = whole.flatMap((block) => gunzipSync(block).toString().trimEnd().split('\n'))
    expect(result.rows).toHaveLength(lines.slice(1).length)
  }
})

test.each([
  ['overwritten', (block: Buffer) => Buffer.alloc(block.length)],
  ['partly deleted', (block: Buffer) => block.subarray(0, -50)],
])('skipping a block that was %s loses only its own rows', async (_, corrupt) => {
  const bytes = Buffer.concat(blocks.map((block, i) => (i === 1 ? corrupt(block) : block)))
  const lost =
    gunzipSync(Buffer.concat(blocks.slice(1, 2)))
      .toString()
      .split('\n').length - 1
  const { rows, failure } = await read(bytes, true)
  expect(rows).toEqual(ROWS.slice(lost))
  expect(failure).toMatchObject({ exitCode: 1, missing: { rows: lost, keyspaces: ['cart'] } })
})

test('the output of a save whose stream breaks never passes for a complete snapshot', async () => {
  const random = Random.from(4)
  // After the last line, within it, after the count and within the count.
  const nearEnd = [0, 5, 18, 22].map((bytes) => TEXT.length - bytes)
  for (const length of [0, 10, random.int(TEXT.length), ...nearEnd]) {
    async function* breakOff(): AsyncGenerator<Uint8Array> {
      yield* Readable.from([TEXT.subarray(0, length)])
      throw new Error('the connection broke')
    }
    const output: Buffer[] = []
    await expect(save(breakOff(), output)).rejects.toThrow('the connection broke')
    expect((await read(Buffer.concat(output))).failure).toBeInstanceOf(IncompleteSnapshot)
    expect(output.map((block) => gunzipSync(block).toString()).join()).not.toContain('{"rows"')
  }
})

test('a save fails if its stream ends anywhere within a line after the rows', async () => {
  const start = `${JSON.stringify(HEADER)}\n["shop","k","v"]\n`
  const closingLines = '{"rows":1}\n{"short":["shop"]}\n{"yielded":["n1"]}\n'
  for (let length = 1; length < closingLines.length; length++) {
    const text = start + closingLines.slice(0, length)
    if (text.endsWith('\n')) continue
    const output: Buffer[] = []
    await expect(save(Readable.from([Buffer.from(text)]), output)).rejects.toMatchObject({
      exitCode: 1,
    })
    expect(gunzipSync(Buffer.concat(output)).toString()).toBe(start)
  }
})

test('a save reads no further while its output is blocked', async () => {
  const row = Buffer.from(`${JSON.stringify(['shop', 'k', 'v'.repeat(70_000)])}\n`)
  let rowsRead = 0
  async function* sendEndlessly(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(`${JSON.stringify(HEADER)}\n`)
    for (; ; rowsRead++) yield await Promise.resolve(row)
  }
  const failLate = (): Promise<void> =>
    new Promise((_, reject) => setImmediate(() => reject(new Error('the reader has gone'))))
  await expect(encodeSnapshot(sendEndlessly(), failLate)).rejects.toThrow('the reader has gone')
  expect(rowsRead).toBeLessThan(3)
})
