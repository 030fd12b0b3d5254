/**
 * A resumed sweep repairs its data files after a full disk or a crash has truncated one of them.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { DataFolder } from '../../../simulations/laboratory/sweep/data-folder.js'

const RUNS = 12
const FILES = ['series.csv', 'runs.csv', 'runs.jsonl']

let path: string
beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'murmur-data-'))
})
afterEach(() => rm(path, { recursive: true }))

/**
 * Adds the runs that the folder lacks.
 * @returns the contents of its files
 */
async function resumeSweep(): Promise<string[]> {
  let done = 0
  const folder = await DataFolder.open(path, 'a command', 'basis', ['run', 'seed'], () => done++)
  for (let run = done + 1; run <= RUNS; run++)
    await folder.add({ run, seed: run }, [['tables', '', run, 1]])
  return Promise.all(FILES.map((file) => readFile(join(path, file), 'utf8')))
}

test.each([
  { position: 'at the end of its line', file: 'runs.jsonl', lostSuffix: '\n' },
  { position: 'within its number', file: 'series.csv', lostSuffix: '2,tables,,12,1\n' },
])('a run truncated $position is rewritten on resume', async ({ file, lostSuffix }) => {
  const complete = await resumeSweep()
  const truncatedIndex = FILES.indexOf(file)
  for (const [i, name] of FILES.entries()) {
    const text = complete[i] ?? ''
    // The files are written in this order, so those after the truncated one lack the last run.
    const contents =
      i > truncatedIndex
        ? text.replace(/.*\n$/, '')
        : i === truncatedIndex
          ? text.slice(0, -lostSuffix.length)
          : text
    await writeFile(join(path, name), contents)
  }
  expect(await resumeSweep()).toEqual(complete)
})

test('a folder is outdated if its basis differs, but not if it has no basis file', async () => {
  const isOutdated = async (basis: string): Promise<boolean> =>
    (await DataFolder.open(path, 'a command', basis, ['run'], () => undefined)).isOutdated
  expect([await isOutdated('a'), await isOutdated('a'), await isOutdated('b')]).toEqual([
    false,
    false,
    true,
  ])
  await rm(join(path, 'basis.txt'))
  expect(await isOutdated('b')).toBe(false)
})
