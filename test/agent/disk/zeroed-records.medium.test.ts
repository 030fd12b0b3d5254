/** Tests which logs with zeroed records a store of the library opens, and which it refuses. */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { LevelOptions } from '../../../src/agent/disk/leveldb/level-file.ts'
import { PREALLOCATED_LOG_BYTES } from '../../../src/agent/disk/leveldb/log-check.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { LevelStorage } from '../../../src/features/kv/agent/leveldb/level-storage.ts'
import { LevelWal } from '../../../src/features/kv/agent/leveldb/level-wal.ts'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-zeroed-'))
})

afterEach(() => {
  jest.restoreAllMocks()
  rmSync(directory, { recursive: true })
})

const preallocate = (log: Buffer): Buffer => Buffer.concat([log], PREALLOCATED_LOG_BYTES)
const zeroTail = (log: Buffer): Buffer => log.fill(0, log.length - 100)

/** Writes three records of about 1000 bytes, damages their log, and returns its path. */
async function writeAndDamage(damage: (log: Buffer) => Buffer): Promise<string> {
  const wal = await LevelWal.open(directory)
  for (let i = 0; i < 3; i++) await wal.append([Buffer.alloc(1000, 7)])
  await wal.close()
  const name = readdirSync(directory).find((each) => /^\d+\.log$/.test(each))
  const path = join(directory, assertDefined(name, 'a log'))
  writeFileSync(path, damage(readFileSync(path)))
  return path
}

describe.each([
  { name: 'a zeroed tail', damage: zeroTail, opens: 'with allowsZeroedTail' },
  {
    name: 'zeros from its first record on',
    damage: (log: Buffer) => log.fill(0, 512),
    opens: 'with allowsZeroedTail',
  },
  {
    name: 'preallocated space and a zeroed sector in its first record',
    damage: (log: Buffer) => preallocate(log.fill(0, 512, 1024)),
    opens: 'never',
  },
  {
    name: 'preallocated space and zeros across two records',
    damage: (log: Buffer) => preallocate(log.fill(0, 512, 1536)),
    opens: 'never',
  },
  {
    name: 'preallocated space and a zeroed tail',
    damage: (log: Buffer) => preallocate(zeroTail(log)),
    opens: 'always',
  },
  { name: 'a zeroed header', damage: (log: Buffer) => log.fill(0, 0, 512), opens: 'always' },
])('a log with $name', ({ damage, opens }) => {
  const onLoss = (): Promise<void> => Promise.resolve()
  const choices: LevelOptions[] = [
    {},
    { onLoss },
    { allowsZeroedTail: true },
    { allowsZeroedRecords: true },
  ]
  const isOpened = ({
    allowsZeroedTail = false,
    allowsZeroedRecords = false,
  }: LevelOptions): boolean =>
    allowsZeroedRecords || opens === 'always' || (opens !== 'never' && allowsZeroedTail)

  for (const options of choices.filter((each) => !isOpened(each)))
    test(`is refused and kept with the options [${Object.keys(options).join()}]`, async () => {
      const path = await writeAndDamage(damage)
      const before = readFileSync(path)
      await expect(LevelWal.open(directory, options)).rejects.toMatchObject({ kind: 'damaged' })
      const opening = LevelStorage.open(directory, options)
      await expect(opening).rejects.toMatchObject({ kind: 'damaged' })
      expect(readFileSync(path).equals(before)).toBe(true)
    })

  for (const options of choices.filter((each) => isOpened(each) && each.onLoss === undefined))
    test(`opens with a warning with the options [${Object.keys(options).join()}]`, async () => {
      await writeAndDamage(damage)
      const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
      await (await LevelStorage.open(directory, options)).close()
      expect(emitWarning.mock.calls).toMatchObject([[expect.any(String), { code: 'rows.lost' }]])
    })
})
