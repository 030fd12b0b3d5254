/** Tests how a full or hung disk is reported, even without writes. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../../../src/base/assert.ts'
import { runAgent } from '../../../../src/compose/agent.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { EngineStorage } from '../../../../src/features/kv/agent/supervised-engine.ts'
import { DiskReserve } from '../../../../src/agent/disk/free-space.ts'
import { DISK_FAULTS } from '../../../../src/agent/disk/disk-fault.ts'
import {
  createDiskTimeoutError,
  toStorageError,
} from '../../../../src/agent/disk/leveldb/level-errors.ts'
import { LevelFile } from '../../../../src/agent/disk/leveldb/level-file.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { StorageHealth } from '../../../../src/features/kv/agent/storage-health.ts'
import { createFinding, type Finding } from '../../../../src/reports/finding.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { DISK_FULL_REASON } from '../../../../src/features/kv/core/requests/request.ts'
import { NO_OP_CHANGE } from '../../../../src/base/storage.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'
import { createRow, createRows } from '../core/memory-fixtures.ts'
import { StreamingTestCluster } from './streaming-fixtures.ts'
import { createTestScope } from '../../../agent/test-scope.ts'

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-refused-'))
})

afterEach(() => rm(directory, { recursive: true, force: true }))

function createHealthRecorder() {
  const activeFindings: Finding[] = []
  const log: string[] = []
  const findings = {
    report: (finding: Finding) => void activeFindings.push(finding),
    clear: (code: string) =>
      void activeFindings.splice(
        activeFindings.findIndex((each) => each.code === code),
        1,
      ),
  }
  const health = new StorageHealth((level, text) => log.push(`${level} ${text}`))
  return { activeFindings, log, findings, health }
}

const DROP_SHOP = { spares: [], keyspaces: [], dropped: ['shop'] }

test('low disk space is reported once, before any write, and clears when space is freed', async () => {
  const { activeFindings, log, findings, health } = createHealthRecorder()
  let free = 1000
  const diskOptions = { reserve: 1e6, free: () => Promise.resolve(free) }
  await using storage = await LevelStorage.open(directory, {
    ...diskOptions,
    heard: health.onWriteResult,
  })
  const probing = createTestScope()
  health.start(probing, findings, () => storage.probe())
  await storage.probe()
  free = 999
  await expect(storage.write([{ key: Buffer.from('a'), value: null }])).rejects.toMatchObject({
    kind: 'full',
  })
  expect(activeFindings).toMatchObject([{ code: 'rows.refused', grave: true }])
  const { message } = assertDefined(health.writeError, 'an error')
  expect(activeFindings[0]?.what).toBe(createFinding('rows.refused', { error: message }).what)
  free = 1e9
  await storage.probe()
  expect(activeFindings).toEqual([])
  expect(log.map((line) => line.split(' ')[0])).toEqual(['error', 'info'])
  expect(health.writeFailures).toBe(3)
  void probing.close()
})

test.each(['LevelDB', 'an engine'])(
  '%s below its disk reserve still deletes a dropped keyspace but rejects new rows',
  async (kind) => {
    const { activeFindings, findings, health } = createHealthRecorder()
    const MIB = 1024 * 1024
    let freeBytes = 1000 * MIB
    const free = (): Promise<number> => Promise.resolve(freeBytes)
    const engineOptions = { name: 'own', diskReserve: new DiskReserve(directory, 256 * MIB, free) }
    const storage =
      kind === 'LevelDB'
        ? await LevelStorage.open(directory, {
            reserve: 256 * MIB,
            free,
            heard: health.onWriteResult,
          })
        : new EngineStorage(new MemoryStorage(), {
            ...engineOptions,
            onWriteResult: health.onWriteResult,
          })
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => storage.close())
    await using cluster = new StreamingTestCluster()
    const { store, cleaner } = await cluster.add('a', storage)
    await store.merge(createRows(10))
    await store.updateWatermarks(
      [ALL_ROWS],
      raiseWatermarksTo({ writeBarrier: 1, purgeWatermark: 1 }),
    )
    freeBytes = 128 * MIB
    const probing = createTestScope()
    health.start(probing, findings, () => storage.probe())
    void probing.close()
    await storage.probe()
    cleaner.enqueue({ kind: 'ring.drop', epoch: cluster.epoch, ...DROP_SHOP })
    await until(() => cleaner.counts.dropped === 10, 'rows to be dropped')
    expect(activeFindings.map(({ code }) => code)).toEqual(['rows.refused'])
    await expect(store.put(createRow('late', 9, 'x'))).rejects.toMatchObject({ kind: 'full' })
    freeBytes--
    await expect(storage.write([NO_OP_CHANGE])).rejects.toMatchObject({ kind: 'full' })
  },
)

test('a hung disk is reported until a write completes', async () => {
  const { activeFindings, findings, health } = createHealthRecorder()
  const file = await LevelFile.open(directory, {
    reserve: 0,
    patience: 5,
    heard: health.onWriteResult,
  })
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => file.close())
  const probing = createTestScope()
  health.start(probing, findings, () => file.probe())
  await file.probe()
  const sync = deferred<undefined>()
  cleanup.defer(() => sync.resolve(undefined))
  const write = file.write(0, () => sync.promise)
  await until(() => activeFindings.length > 0, 'a finding')
  const { message } = createDiskTimeoutError(directory, 5)
  expect(activeFindings).toMatchObject([
    { code: 'rows.refused', what: createFinding('rows.refused', { error: message }).what },
  ])
  sync.resolve(undefined)
  await write
  expect(activeFindings).toEqual([])
  void probing.close()
})

test('running out of file descriptors is reported with advice to raise the limit', () => {
  const { activeFindings, findings, health } = createHealthRecorder()
  const probing = createTestScope()
  health.start(probing, findings, () => Promise.resolve())
  void probing.close()
  health.onWriteResult(
    toStorageError(directory, new Error('IO error: 000005.ldb: Too many open files')),
  )
  expect(activeFindings.map(({ code }) => code)).toEqual(['rows.refused'])
  expect(activeFindings[0]?.next).toContain(DISK_FAULTS['open-file-limit'].remedy)
})

test('a full disk is reported by the CLI, the doctor, the log and the metrics', async () => {
  const log: string[] = []
  const settings = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: directory, name: 'n1' }
  const agent = await runAgent(
    configurationOf({
      ...settings,
      expect: 1,
      kv: true,
      minFreeDisk: 1_048_576,
      proposerDelay: 50,
    }),
    {
      log: {
        writes: () => true,
        event: () => undefined,
        dropped: 0,
        onGap: () => undefined,
        say: (_, text) => void log.push(text),
        close: () => Promise.resolve(),
      },
    },
  )
  const murmur = async (...args: readonly string[]): Promise<string> => {
    const context = new FakeContext()
    await runCli([...args, '--api', agent.api], context)
    return context.out.text + context.err.text
  }
  try {
    await agent.ready
    await until(async () => {
      await murmur('keyspace', 'create', 'shop', '--replication', 'dc1=1', '--wait')
      return (await murmur('keyspace', 'list')).includes('shop')
    }, 'a keyspace')
    expect(await murmur('kv', 'put', 'shop', 'a', 'b')).toContain(`n1: ${DISK_FULL_REASON}`)
    const { cause, remedy } = DISK_FAULTS['no-space']
    await until(async () => (await murmur('doctor')).includes(cause), cause)
    expect(log.filter((line) => line.includes(cause))).toContainEqual(
      expect.stringContaining(remedy),
    )
    const metrics = await (await fetch(`http://${agent.api}/metrics`)).text()
    expect(metrics).toMatch(/murmur_row_storage_errors_total [1-9]/)
  } finally {
    await agent.stop('now')
  }
})
