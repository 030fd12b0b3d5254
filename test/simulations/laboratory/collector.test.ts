/** An interrupted sweep stores every finished run, in whichever order the runs finished. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { DEFAULT_VARIANT } from '../../../simulations/configurations.js'
import { SweepCollector } from '../../../simulations/laboratory/sweep/collector.js'
import { DataFolder, type RunRecord } from '../../../simulations/laboratory/sweep/data-folder.js'

const RUNS = [0, 1, 2, 3, 4, 5]
const SWEEP = {
  combinations: ['1', '2'].map((nodes) => ({ given: {}, set: [], varied: { nodes } })),
  variants: [DEFAULT_VARIANT],
  seeds: { count: 3, at: (index: number) => index, text: '0-2' },
}

let root = ''
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'murmur-collector-'))
})
afterAll(() => rm(root, { recursive: true }))

function createRecord(run: number): RunRecord {
  const row = { run: run + 1, factLastMs: 10 * run, violation: null }
  return {
    row,
    series: [
      ['fact known', 'n1', run + 1, 0.5],
      ['fact known', 'n1', 10 * run + 2, 1],
    ],
  }
}

/** Resumes the sweep in a folder, and finishes the given runs. */
async function continueSweep(
  path: string,
  runs: readonly number[],
  columns = ['run', 'factLastMs'],
) {
  const collector = new SweepCollector(SWEEP, () => undefined)
  await collector.resume((onRow) => DataFolder.open(path, 'command', 'basis', columns, onRow))
  const missing = [...collector.listMissing()]
  await Promise.all(runs.map((run) => collector.add(run, createRecord(run))))
  return { missing, outcome: await collector.finish() }
}

async function readFolder(path: string): Promise<string[]> {
  const files = (await readdir(path)).sort()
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
    { numRuns: 15 },
  )
})

test('a folder from a release with fewer measures keeps its columns', async () => {
  const path = join(root, 'older')
  await continueSweep(path, [0], ['run', 'violation'])
  await continueSweep(path, [1])
  expect(await readFile(join(path, 'runs.csv'), 'utf8')).toBe('run,violation\n1,\n2,\n')
})

test('a sweep continues if its backup folder cannot be written', async () => {
  const path = join(root, 'backup')
  const collector = new SweepCollector(SWEEP, () => undefined)
  collector.backUpTo(await DataFolder.open(path, 'command', 'basis', ['run'], () => undefined))
  expect(collector.isSaving).toBe(true)
  await rm(path, { recursive: true })
  for (const run of RUNS) await collector.add(run, createRecord(run))
  expect((await collector.finish()).runs).toBe(RUNS.length)
  expect(collector.isSaving).toBe(false)
})
