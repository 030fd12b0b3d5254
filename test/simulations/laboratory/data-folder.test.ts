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
  ['at the end of its line', 'runs.jsonl', '\n'],
  ['within its number', 'series.csv', '2,tables,,12,1\n'],
])('a run truncated %s is rewritten on resume', async (_, file, lost) => {
  const complete = await resumeSweep()
  const cut = FILES.indexOf(file)
  for (const [i, name] of FILES.entries()) {
    const text = complete[i] ?? ''
    // The files are written in this order, so those after the truncated one lack the last run.
    const rest =
      i > cut ? text.replace(/.*\n$/, '') : i === cut ? text.slice(0, -lost.length) : text
    await writeFile(join(path, name), rest)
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
