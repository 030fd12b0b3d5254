/** An interrupted sweep stores every finished run, in whichever order the runs finished. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { DEFAULT_VARIANT } from '../../../simulations/protocols/configurations.js'
import { SweepCollector } from '../../../simulations/command/sweep/collector.js'
import { DataFolder, STORE_FILE } from '../../../simulations/command/sweep/data-folder.js'
import type { SavedRun } from '../../../simulations/command/sweep/run-store.js'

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
afterAll(() => rm(root, { recursive: true }))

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
  await collector.resume(await DataFolder.open(path, IDENTITY))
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
  const files = (await readdir(path)).filter((file) => file !== STORE_FILE).sort()
  return Promise.all(files.map((file) => readFile(join(path, file), 'utf8')))
}

test('a resumed sweep repeats no finished run, and ends like an uninterrupted one', async () => {
  const reference = join(root, 'reference')
  const { outcome } = await continueSweep(reference, RUNS)
  await fc.assert(
    fc.asyncProperty(fc.shuffledSubarray(RUNS), async (finished) => {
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

test('a sweep continues if its backup folder cannot be written', async () => {
  const path = join(root, 'backup')
  const collector = createCollector()
  collector.backUpTo(await DataFolder.open(path, IDENTITY))
  expect(collector.isSaving).toBe(true)
  await rm(path, { recursive: true })
  for (const run of RUNS) await collector.add(run, createResult(run))
  expect((await collector.finish()).runs).toBe(RUNS.length)
  expect(collector.isSaving).toBe(false)
})
