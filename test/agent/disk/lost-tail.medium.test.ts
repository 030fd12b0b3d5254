/**
 * The end of the state log is zeroed or cut off, from every position. The data directory must open,
 * and must never roll back an acknowledged write silently.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { COMMIT_COUNTER_FILE } from '../../../src/agent/disk/leveldb/commit-counter.ts'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import {
  LOG_BLOCK_BYTES,
  LOG_HEADER_BYTES,
  readLog,
} from '../../../src/agent/disk/leveldb/log-check.ts'
import {
  StateChecksum,
  StateDatabase,
  STATE_CHECKSUM_KEY,
} from '../../../src/agent/disk/state-database.ts'
import { writeNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { at, assertDefined } from '../../../src/base/assert.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeNodeHeader,
  encodeStoredNumber,
} from '../../../src/gossip/table/persisted-state.ts'
import { bootstrapRing, hostIdFor } from '../../cluster/fixture.ts'
import { sample } from '../../harness/soak.ts'

const CLUSTER = 'blue'
const HOST_ID = hostIdFor('n1')
const base = mkdtempSync(join(tmpdir(), 'murmur-tail-'))
const original = join(base, 'original')
const copy = join(base, 'copy')
/** The third batch spans two blocks of the log. */
const VALUE_SIZES = [20, LOG_BLOCK_BYTES, 20, 20]

let log = Buffer.alloc(0)
/** The length of the log, and the counter file, after each batch of the second run. */
const commits: { readonly logLength: number; readonly counter: Buffer }[] = []

function findLog(directory: string): string {
  const name = readdirSync(join(directory, 'state')).find((each) => each.endsWith('.log'))
  return join(directory, 'state', assertDefined(name, 'a log'))
}

const getCounterPath = (directory: string): string => join(directory, 'state', COMMIT_COUNTER_FILE)

// A voter runs twice. LevelDB moves the writes of the first run from the log into a table.
beforeAll(async () => {
  const first = await openDataDirectory(original, CLUSTER)
  await first.database.write([
    { key: GOSSIP_STORAGE_KEYS.node, bytes: encodeNodeHeader(CLUSTER, HOST_ID) },
    { key: GOSSIP_STORAGE_KEYS.generation, bytes: encodeStoredNumber(1) },
    { key: ringKeys.record, bytes: bootstrapRing('n1', 'n2', 'n3').bytes },
  ])
  await first.database.close()
  const { database } = await openDataDirectory(original, CLUSTER)
  const entries = VALUE_SIZES.map((size, i) => ({ key: `x/${i}`, bytes: Buffer.alloc(size, 1) }))
  for (const entry of [
    { key: GOSSIP_STORAGE_KEYS.generation, bytes: encodeStoredNumber(2) },
    ...entries,
  ]) {
    await database.write([entry])
    log = readFileSync(findLog(original))
    commits.push({ logLength: log.length, counter: readFileSync(getCounterPath(original)) })
  }
  await database.close()
  const manifest = { cluster: CLUSTER, hostId: HOST_ID, generation: 2, keepsRows: false }
  await writeNodeManifest(original, manifest)
})

afterAll(() => rmSync(base, { recursive: true, force: true }))

const zeroFrom = (position: number): Buffer => Buffer.from(log).fill(0, position)
const cutAt = (position: number): Buffer => log.subarray(0, position)

/** Every position, except deep inside the long value. */
function listAllPositions(): number[] {
  return [...log.keys()].filter((i) => i < 300 || i > LOG_BLOCK_BYTES - 50 || i % 1024 === 0)
}

/** The positions at which the outcome can change: around the header of each record. */
function listBoundaryPositions(): number[] {
  const starts = [0, LOG_BLOCK_BYTES, ...commits.map(({ logLength }) => logLength)]
  return starts
    .flatMap((start) => [start - 1, start, start + 5, start + LOG_HEADER_BYTES])
    .filter((position) => position >= 0 && position < log.length)
}

/** Opens a copy of the directory with another log. `counter`: null if the file is missing. */
async function openWith(damagedLog: Buffer, counter?: Buffer | null) {
  rmSync(copy, { recursive: true, force: true })
  cpSync(original, copy, { recursive: true })
  writeFileSync(findLog(copy), damagedLog)
  if (counter === null) rmSync(getCounterPath(copy))
  else if (counter !== undefined) writeFileSync(getCounterPath(copy), counter)
  return reopen()
}

async function reopen() {
  let warnings = 0
  const opened = await openDataDirectory(copy, CLUSTER, () => warnings++)
  await opened.database.close()
  return {
    warnings,
    isReported: opened.hasLostWrites || opened.hasZeroedTail,
    isVoting: !opened.restoredRing.hasStaleDisk,
    generation: opened.restored?.generation,
  }
}

const HEALTHY = { warnings: 0, isReported: false, isVoting: true, generation: 2 }
const NON_VOTING = { warnings: 1, isReported: true, isVoting: false, generation: 2 }
const WARNED = { warnings: 1, isReported: true, isVoting: true, generation: 2 }

test('an intact state log opens without a warning', async () => {
  expect(await openWith(log)).toEqual(HEALTHY)
})

test('zeros from any position to the end are recognized, and a cut-off end is not', () => {
  const positions = listAllPositions()
  expect(positions.filter((i) => !readLog(zeroFrom(i)).hasZeros)).toEqual([])
  expect(positions.filter((i) => readLog(cutAt(i)).hasZeros)).toEqual([])
})

describe.each([
  ['zeroed', zeroFrom],
  ['cut off', cutAt],
])('a state log whose acknowledged end is %s', (_, damage) => {
  test('opens with a warning, and the node stops voting', async () => {
    for (const position of sample(listAllPositions(), listBoundaryPositions()))
      expect({ position, ...(await openWith(damage(position))) }).toEqual({
        position,
        ...NON_VOTING,
      })
  })

  test('is reported once, and the node does not vote after a further restart', async () => {
    await openWith(damage(0))
    expect(await reopen()).toEqual({ ...HEALTHY, isVoting: false })
  })
})

describe('a crash during the last write, which was not acknowledged,', () => {
  const listPositions = (): number[] => {
    const start = at(commits, commits.length - 2).logLength
    return [start, start + 5, start + LOG_HEADER_BYTES, log.length - 1]
  }
  const getCounter = (): Buffer => at(commits, commits.length - 2).counter

  test('needs no warning if it cuts the log off', async () => {
    for (const position of [...listPositions(), log.length])
      expect(await openWith(cutAt(position), getCounter())).toEqual(HEALTHY)
  })

  test('is reported if it leaves zeros, and the node goes on voting', async () => {
    for (const position of listPositions())
      expect(await openWith(zeroFrom(position), getCounter())).toEqual(WARNED)
  })
})

test('zeros that cover several batches stop the voting even if the counter is behind', async () => {
  const { logLength, counter } = at(commits, 2)
  expect(await openWith(zeroFrom(logLength + LOG_HEADER_BYTES), counter)).toEqual(NON_VOTING)
})

test('without a commit counter, as older versions leave it, zeros are still reported', async () => {
  const { logLength } = at(commits, commits.length - 2)
  expect(await openWith(zeroFrom(logLength), null)).toEqual(WARNED)
  expect(await openWith(zeroFrom(logLength + LOG_HEADER_BYTES), null)).toEqual(NON_VOTING)
})

test('a corrupt commit counter is ignored', async () => {
  const { counter } = at(commits, commits.length - 1)
  expect(await openWith(log, Buffer.from(counter).fill(0xff, 0, 1))).toEqual(HEALTHY)
})

describe('after a batch of an older version, which ignores the commit counter,', () => {
  async function writeAsOlderVersion(): Promise<void> {
    await openWith(log)
    const { database, stored } = await StateDatabase.open(join(copy, 'state'))
    await database.close()
    const value = Buffer.from('older')
    const level = new ClassicLevel<string, Uint8Array>(join(copy, 'state'), {
      valueEncoding: 'view',
    })
    await level.put('x/older', value)
    await level.put(
      STATE_CHECKSUM_KEY,
      StateChecksum.fromEntries(new Map([...stored, ['x/older', value]])).encode(),
    )
    await level.close()
  }

  test('the outdated commit counter raises no alarm', async () => {
    await writeAsOlderVersion()
    expect(await reopen()).toEqual(HEALTHY)
  })

  test('the loss of all newer batches is detected', async () => {
    await writeAsOlderVersion()
    const { database } = await openDataDirectory(copy, CLUSTER)
    await database.write([{ key: 'x/newer', bytes: Buffer.from('newer') }])
    await database.close()
    writeFileSync(findLog(copy), '')
    expect(await reopen()).toEqual(NON_VOTING)
  })
})
