/** A folder stores every finished run, whatever their order, and whichever sweeps share it. */
import { existsSync } from 'node:fs'
import { chmod, mkdtemp, readdir, readFile, rename, rm, stat, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../../src/base/assert.ts'
import { DEFAULT_VARIANT } from '../../../simulations/protocols/configurations.ts'
import { SweepCollector } from '../../../simulations/command/sweep/collector.ts'
import { DataFolder } from '../../../simulations/command/sweep/data-folder.ts'
import {
  LATER_STORES_FOLDER,
  listStoreFiles,
  STORE_FILE,
  type SavedRun,
} from '../../../simulations/command/sweep/run-store.ts'

const RUNS = [0, 1, 2, 3, 4, 5]
const SWEEP = {
  combinations: ['1', '2'].map((nodes) => ({ given: {}, set: [], varied: { nodes } })),
  variants: [DEFAULT_VARIANT],
  seeds: { count: 3, at: (index: number) => index, text: '0-2' },
  scope: 'all' as const,
}
const IDENTITY = {
  command: 'murmur simulate small',
  build: 'build',
  columns: ['run', 'scenario', 'protocol', 'seed', 'factLastMs'],
}

let root = ''
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'murmur-collector-'))
})
const openFolders: DataFolder[] = []
afterAll(async () => {
  await Promise.all(openFolders.map((folder) => folder.close()))
  await rm(root, { recursive: true })
})

async function openFolder(path: string): Promise<DataFolder> {
  const folder = await DataFolder.open(path, IDENTITY)
  openFolders.push(folder)
  return folder
}

function createCollector(): SweepCollector {
  const runs = {
    count: RUNS.length,
    computeKey: String,
    toRow: (run: number, { summary }: SavedRun) => ({
      run: run + 1,
      scenario: 'small',
      ...summary,
    }),
  }
  return new SweepCollector(SWEEP, runs, () => undefined)
}

function createResult(run: number): SavedRun {
  return {
    scope: 'all',
    summary: { factLastMs: 10 * run },
    traceHash: '',
    violation: null,
    series: [
      ['fact known', 'n1', run + 1, 0.5],
      ['fact known', 'n1', 10 * run + 2, 1],
    ],
  }
}

/** Resumes the sweep in a folder, and adds the given runs. */
async function addRuns(path: string, runs: readonly number[]) {
  const collector = createCollector()
  await collector.resume(await openFolder(path))
  const missing = [...collector.listMissing()]
  await Promise.all(runs.map((run) => collector.add(run, createResult(run))))
  return { missing, collector }
}

async function continueSweep(path: string, runs: readonly number[]) {
  const { missing, collector } = await addRuns(path, runs)
  return { missing, outcome: await collector.finish() }
}

/** Omits the store, whose lines are in the order in which the runs finished. */
async function readFolder(path: string): Promise<string[]> {
  const files = (await readdir(path))
    .filter((file) => file !== STORE_FILE && file !== LATER_STORES_FOLDER)
    .sort()
  return Promise.all(files.map((file) => readFile(join(path, file), 'utf8')))
}

test('a resumed sweep repeats no finished run, and ends like an uninterrupted one', async () => {
  const reference = join(root, 'reference')
  const { outcome } = await continueSweep(reference, RUNS)
  await fc.assert(
    fc.property(fc.shuffledSubarray(RUNS), async (finished) => {
      const path = await mkdtemp(join(root, 'sweep-'))
      expect((await continueSweep(path, finished)).outcome.runs).toBe(finished.length)
      const rest = RUNS.filter((run) => !finished.includes(run))
      expect(await continueSweep(path, rest.toReversed())).toEqual({ missing: rest, outcome })
      expect(await readFolder(path)).toEqual(await readFolder(reference))
    }),
    { numRuns: 8, seed: 1 },
  )
})

test('a sweep that is killed keeps the runs that finished before an earlier one', async () => {
  const path = join(root, 'killed')
  await addRuns(path, [4, 2])
  expect((await addRuns(path, [])).missing).toEqual([0, 1, 3, 5])
})

test('however three jobs in one folder interleave or are killed, their files never mix', async () => {
  const anyStep = fc.tuple(fc.nat(2), fc.constantFrom(...RUNS, 'finish', 'kill'))
  await fc.assert(
    fc.property(fc.array(anyStep, { minLength: 8, maxLength: 20 }), async (steps) => {
      const path = await mkdtemp(join(root, 'shared-'))
      const jobs = new Map<number, SweepCollector>()
      const saved = new Set<number>()
      let latest: SweepCollector | undefined
      for (const [id, step] of steps) {
        if (!jobs.has(id)) jobs.set(id, (latest = (await addRuns(path, [])).collector))
        const job = assertDefined(jobs.get(id), 'a running job')
        if (typeof step === 'string') {
          if (step === 'finish') await job.finish()
          jobs.delete(id)
        } else if ([...job.listMissing()].includes(step)) {
          await job.add(step, createResult(step))
          saved.add(step)
        }
      }
      await Promise.all([...jobs.values()].map((job) => job.finish()))
      const rows = (await readFile(join(path, 'runs.jsonl'), 'utf8')).match(/"run":\d/g) ?? []
      expect(rows).toEqual([...new Set(rows)].sort())
      expect(rows.length).toBeLessThanOrEqual(latest?.finished ?? 0)
      expect(await countSummarizedRuns(path)).toBe(
        existsSync(join(path, 'summary.csv')) ? rows.length : 0,
      )
      expect((await addRuns(path, [])).missing).toEqual(RUNS.filter((run) => !saved.has(run)))
    }),
    { numRuns: 12, seed: 1 },
  )
})

async function countSummarizedRuns(path: string): Promise<number> {
  const summary = await readFile(join(path, 'summary.csv'), 'utf8').catch(() => '')
  return [...summary.matchAll(/,factLastMs,(\d+),/g)].reduce((sum, [, n]) => sum + Number(n), 0)
}

test('jobs that start together each append to a file of their own', async () => {
  const path = join(root, 'together')
  await Promise.all(RUNS.map((run) => addRuns(path, [run])))
  const files = await Promise.all(
    (await listStoreFiles(path)).map((file) => readFile(file, 'utf8')),
  )
  expect(files.map((text) => text.split('\n').length - 1)).toEqual(RUNS.map(() => 1))
})

test.each(['existing', 'missing'])(
  'a table that is a symbolic link is written to its %s target',
  async (state) => {
    const path = join(root, `link-${state}`)
    await addRuns(path, [0])
    const link = join(path, 'series.csv')
    const target = `${path}.csv`
    await (state === 'existing' ? rename(link, target) : rm(link))
    await symlink(target, link)
    await addRuns(path, [1])
    expect(await readFile(target, 'utf8')).toMatch(/^2,fact known/m)
  },
)

test('a table keeps its permissions when a sweep replaces it', async () => {
  const path = join(root, 'private')
  await addRuns(path, [0])
  await chmod(join(path, 'runs.csv'), 0o600)
  await addRuns(path, [1])
  expect((await stat(join(path, 'runs.csv'))).mode & 0o777).toBe(0o600)
})

test('a sweep continues if its backup folder cannot be written', async () => {
  const path = join(root, 'backup')
  const collector = createCollector()
  collector.backUpTo(await openFolder(path))
  expect(collector.isSaving).toBe(true)
  await rm(path, { recursive: true })
  for (const run of RUNS) await collector.add(run, createResult(run))
  expect((await collector.finish()).runs).toBe(RUNS.length)
  expect(collector.isSaving).toBe(false)
})
