/**
 * Tests the log of streaming progress: it survives a restart, and corruption never prevents
 * startup.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStreamingLog } from '../../../../src/features/kv/agent/streaming-log.ts'
import { LevelWal } from '../../../../src/features/kv/agent/leveldb/level-wal.ts'

const transfer = { move: 'm1', spanId: 'shop (0, 1] 0', source: 'c' }

let directory = ''
let warnings: string[] = []

const openLog = () => openStreamingLog(directory, 0, (text) => warnings.push(text))

beforeEach(async () => {
  warnings = []
  directory = join(await mkdtemp(join(tmpdir(), 'murmur-copies-')), 'copies')
  const { wal, journal } = await openLog()
  await journal.recordProgress(transfer, { kind: 'complete' })
  await wal.close()
})

afterEach(() => rm(join(directory, '..'), { recursive: true, force: true }))

test('streaming progress survives a restart', async () => {
  const { wal, journal } = await openLog()
  expect(journal.getProgress(transfer)?.kind).toBe('complete')
  expect(warnings).toEqual([])
  await wal.close()
})

test('a corrupt streaming log is discarded with a warning', async () => {
  await rm(join(directory, 'CURRENT'))
  const { wal, journal } = await openLog()
  expect(warnings).toEqual([expect.stringMatching(/copies is corrupt: CURRENT .* restarts\.$/)])
  expect(journal.getProgress(transfer)).toBeUndefined()
  await journal.recordProgress(transfer, { kind: 'complete' })
  expect(journal.getProgress(transfer)?.kind).toBe('complete')
  await wal.close()
})

test('a streaming log that is locked by another process is not discarded', async () => {
  const lockedWal = await LevelWal.open(directory)
  await expect(openLog()).rejects.toMatchObject({ kind: 'locked' })
  await lockedWal.close()
  expect(warnings).toEqual([])
})
