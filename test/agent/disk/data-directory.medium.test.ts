/**
 * Tests opening a data directory in bad states: each gives a specific error code and changes no
 * data.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { createHash } from 'node:crypto'
import { cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeDataDirRemedy, openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { DISK_FAULTS } from '../../../src/agent/disk/disk-fault.ts'
import { OperatorError } from '../../../src/agent/failure.ts'
import { computeLogChecksum, readLog } from '../../../src/agent/disk/leveldb/log-check.ts'
import { StateStore } from '../../../src/agent/disk/state-store.ts'
import { writeNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { Writer } from '../../../src/base/wire/bytes.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { createFirstRecord } from '../../../src/cluster/plan/first-record.ts'
import { encodeRecord } from '../../../src/cluster/record/record-codec.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeNodeHeader,
  encodeStoredNumber,
} from '../../../src/gossip/table/persisted-state.ts'
import { createJoiningNode } from '../../cluster/fixture.ts'

const HOST_ID = '01234567-89ab-4cde-8f01-23456789abcd'

let base = ''
let directory = ''

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-data-'))
  directory = join(base, 'data')
})

afterEach(() => rm(base, { recursive: true, force: true }))

/**
 * Simulates one run of an agent: opens the directory, stores a generation and some entries, and
 * closes it.
 */
async function simulateRun(generation: number, entryCount = 0): Promise<void> {
  const opened = await openDataDirectory(directory, 'blue')
  const store = new StateStore(opened.database, () => undefined)
  store.persist(1, GOSSIP_STORAGE_KEYS.node, encodeNodeHeader('blue', HOST_ID))
  store.persist(2, GOSSIP_STORAGE_KEYS.generation, encodeStoredNumber(generation))
  for (let i = 0; i < entryCount; i++) store.persist(3 + i, `x/${i}`, Buffer.alloc(500, i))
  await store.flush()
  await writeNodeManifest(directory, {
    cluster: 'blue',
    hostId: HOST_ID,
    generation,
    keepsRows: false,
  })
  await store.close()
}

/**
 * With `expectUnchanged`, also checks that no data file changed. That holds only for errors found
 * before LevelDB opens, because opening rearranges its files.
 */
async function expectOpenFailure({
  cluster = 'blue',
  expectUnchanged = false,
} = {}): Promise<OperatorError> {
  const before = expectUnchanged ? await hashDataFiles() : {}
  try {
    const opened = await openDataDirectory(directory, cluster)
    await opened.database.close()
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error
    expect(error.message.startsWith('The data directory ')).toBe(true)
    expect(error.message).toContain(directory)
    if (expectUnchanged) expect(await hashDataFiles()).toEqual(before)
    return error
  }
  throw new Error('the directory opened')
}

/** Hashes the table and log files. LevelDB's diagnostic LOG file is excluded. */
async function hashDataFiles(): Promise<Record<string, string>> {
  const names = await readdir(join(directory, 'state')).catch(() => [])
  const files = names.filter((name) => /\.(ldb|log)$/.test(name))
  const hashes = files.map(async (name): Promise<[string, string]> => {
    const bytes = await readFile(join(directory, 'state', name))
    return [name, createHash('sha256').update(bytes).digest('hex')]
  })
  return Object.fromEntries<string>(await Promise.all(hashes))
}

async function findStateFile(pattern: RegExp): Promise<string> {
  const name = (await readdir(join(directory, 'state'))).sort().find((one) => pattern.test(one))
  return join(directory, 'state', name ?? 'none')
}

async function flipBit(path: string, offset: number): Promise<void> {
  const bytes = await readFile(path)
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 0x40, offset)
  await writeFile(path, bytes)
}

test('the host ID and generation are restored', async () => {
  await simulateRun(41)
  await simulateRun(42)
  const { restored, database } = await openDataDirectory(directory, 'blue')
  await database.close()
  expect(restored).toMatchObject({ hostId: HOST_ID, generation: 42 })
})

test('the directory of another cluster is rejected with both cluster names', async () => {
  await simulateRun(1)
  const error = await expectOpenFailure({ cluster: 'green', expectUnchanged: true })
  expect(error.code).toBe('data.foreign')
  expect(error.message).toMatch(/blue.*green/)
})

test('a directory in use is rejected with the PID of its holder', async () => {
  const { database } = await openDataDirectory(directory, 'blue')
  const error = await expectOpenFailure()
  await database.close()
  expect(error.code).toBe('data.locked')
  expect(error.message).toContain(`process ${process.pid}`)
})

test('the directory of another cluster is rejected even without the node manifest', async () => {
  await simulateRun(1)
  await rm(join(directory, 'witness.json'))
  expect((await expectOpenFailure({ cluster: 'green' })).code).toBe('data.foreign')
  const { restored, database } = await openDataDirectory(directory, 'blue')
  await database.close()
  expect(restored).toMatchObject({ hostId: HOST_ID, generation: 1 })
})

test('a file at the path of the directory gives data.unwritable', async () => {
  await writeFile(directory, 'in the way')
  expect((await expectOpenFailure()).code).toBe('data.unwritable')
  expect(await readFile(directory, 'utf8')).toBe('in the way')
})

test.each([
  ['ENOSPC', DISK_FAULTS['no-space'].remedy],
  ['EMFILE', DISK_FAULTS['open-file-limit'].remedy],
  ['EACCES', /`sudo chown -R \S+ \/tmp`/],
  ['EROFS', DISK_FAULTS['read-only'].remedy],
])('the error %s comes with matching advice', (code, advice) => {
  const cause = Object.assign(new Error('it failed'), { code })
  expect(describeDataDirRemedy(new Error('the store cannot be used', { cause }), '/tmp')).toMatch(
    advice,
  )
})

test('a directory with a newer format is rejected', async () => {
  const newer = new Writer(8)
  newer.varint(99)
  const opened = await openDataDirectory(directory, 'blue')
  const store = new StateStore(opened.database, () => undefined)
  store.persist(1, GOSSIP_STORAGE_KEYS.node, newer.take())
  await store.close()
  expect((await expectOpenFailure()).code).toBe('data.newer')
})

test('a ring at an unsupported feature level is rejected', async () => {
  await simulateRun(1)
  const { record } = createFirstRecord([createJoiningNode('n1')], 0)
  const encoded = assertDefined(
    encodeRecord({ ...record, features: MAX_FEATURE_LEVEL + 1 }),
    'a record that fits',
  )
  const opened = await openDataDirectory(directory, 'blue')
  const store = new StateStore(opened.database, () => undefined)
  store.persist(1, ringKeys.record, encoded.bytes)
  await store.close()
  const { code, message, next: advice } = await expectOpenFailure()
  expect(code).toBe('data.newer')
  expect(message).toContain(`feature level ${MAX_FEATURE_LEVEL + 1}`)
  expect(advice).toBe('Run that version or a later one.')
})

test.each([
  ['a flipped bit in the log', /\.log$/, 20],
  ['a flipped bit in a record header', /\.log$/, 2],
  ['a flipped bit in the manifest', /^MANIFEST/, 10],
])('%s is reported as corruption', async (_what, file, offset) => {
  await simulateRun(1, 40)
  await flipBit(await findStateFile(file), offset)
  expect((await expectOpenFailure({ expectUnchanged: true })).code).toBe('data.damaged')
})

test.each([0, 1])(
  'a record length beyond the end of the log is corruption, with %i records after it',
  async (laterRecords) => {
    await simulateRun(1)
    const opened = await openDataDirectory(directory, 'blue')
    for (let i = 0; i <= laterRecords; i++)
      await opened.database.write([{ key: `x/${i}`, bytes: Buffer.of(1) }])
    await opened.database.close()
    const bytes = await readFile(await findStateFile(/\.log$/))
    // The upper byte of the length of the first record.
    bytes.writeUInt8(bytes.readUInt8(5) ^ 0x10, 5)
    await writeFile(await findStateFile(/\.log$/), bytes)
    expect((await expectOpenFailure({ expectUnchanged: true })).code).toBe('data.damaged')
  },
)

test('a flipped bit in a table file is either reported as corruption or harmless', async () => {
  await simulateRun(1, 300)
  await simulateRun(2)
  const table = await findStateFile(/\.ldb$/)
  const size = (await readFile(table)).length
  for (let offset = 3; offset < size; offset += Math.ceil(size / 40)) {
    await flipBit(table, offset)
    const error = await expectOpenFailure().catch(() => undefined)
    if (error !== undefined) expect(error.code).toBe('data.damaged')
    await flipBit(table, offset)
  }
})

test.each([
  ['log', /\.log$/],
  ['CURRENT', /^CURRENT$/],
  ['manifest', /^MANIFEST/],
])('an empty %s file is reported as corruption', async (_what, file) => {
  await simulateRun(1)
  await truncate(await findStateFile(file), 0)
  expect((await expectOpenFailure()).code).toBe('data.damaged')
})

test.each([/^CURRENT$/, /^MANIFEST/, /\.log$/])(
  'a missing file %s is reported as corruption',
  async (file) => {
    await simulateRun(1)
    await rm(await findStateFile(file))
    expect((await expectOpenFailure()).code).toBe('data.damaged')
  },
)

test('a truncated table file is reported as corruption', async () => {
  await simulateRun(1, 300)
  await simulateRun(2)
  const table = await findStateFile(/\.ldb$/)
  await truncate(table, Math.floor((await readFile(table)).length / 2))
  expect((await expectOpenFailure()).code).toBe('data.damaged')
})

test('a log truncated in its last record opens with the earlier records', async () => {
  await simulateRun(1)
  const backup = join(base, 'backup')
  await cp(directory, backup, { recursive: true })
  const opened = await openDataDirectory(directory, 'blue')
  const store = new StateStore(opened.database, () => undefined)
  store.persist(1, 'x/1', Buffer.alloc(3000, 1))
  await store.close()
  const log = await findStateFile(/\.log$/)
  await truncate(log, (await readFile(log)).length - 1000)
  const reopened = await openDataDirectory(directory, 'blue')
  await reopened.database.close()
  expect(reopened.restored).toMatchObject({ hostId: HOST_ID, generation: 1 })
})

test('a database restored from an older backup is detected', async () => {
  await simulateRun(1)
  const backup = join(base, 'backup')
  await cp(join(directory, 'state'), backup, { recursive: true })
  await simulateRun(2)
  await rm(join(directory, 'state'), { recursive: true })
  await cp(backup, join(directory, 'state'), { recursive: true })
  const error = await expectOpenFailure()
  expect(error).toMatchObject({
    code: 'data.damaged',
    message: expect.stringContaining('generation 2'),
  })
})

test("a log's checksum is the masked CRC-32C of the published test vector, 0xe3069283", () => {
  expect(computeLogChecksum(Buffer.from('123456789'))).toBe(0xc78ab0e5)
})

test('a log truncated at any position is still valid', async () => {
  await simulateRun(1, 100)
  const log = await readFile(await findStateFile(/\.log$/))
  expect(log.length).toBeGreaterThan(40_000)
  for (let size = 0; size < log.length; size += 97) {
    expect(readLog(log.subarray(0, size)).isCorrupt).toBe(false)
  }
  expect(readLog(Buffer.alloc(100)).isCorrupt).toBe(false)
})
