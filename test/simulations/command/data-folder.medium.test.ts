/** A sweep with `--data` computes only the runs that its folder lacks, and loses none that it has. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { EARLIER_RELEASE_FOLDER } from '../../../simulations/command/sweep/earlier-release.ts'
import { listStoreFiles, STORE_FILE } from '../../../simulations/command/sweep/run-store.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const TABLES = ['series.csv', 'runs.csv', 'runs.jsonl', 'summary.csv']
const SWEEP = 'convergence --nodes 4 --protocols push'

let cwd: string
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'murmur-data-'))
})
afterEach(() => rmSync(cwd, { recursive: true }))

const read = (...path: string[]): string => readFileSync(join(cwd, ...path), 'utf8')

async function readStore(): Promise<string> {
  const files = await listStoreFiles(join(cwd, 'data'))
  return files.map((file) => readFileSync(file, 'utf8')).join('')
}

const countStoredRuns = async (): Promise<number> => (await readStore()).split('\n').length - 1

async function simulate(commandLine: string, folder = 'data') {
  const context = new FakeContext()
  context.cwd = cwd
  const code = await runCli(['simulate', ...commandLine.split(' '), '--data', folder], context)
  const tables = TABLES.map((file) => read(folder, file))
  return { result: { code, out: context.out.text, tables }, err: context.err.text }
}

test.each([
  { growth: 'a seed', first: '--seeds 1-2', second: '--seeds 1-3', runs: 3 },
  { growth: 'a value in front', first: '--loss 10,20', second: '--loss 0,10%,20', runs: 3 },
  { growth: 'a setting', first: '--seeds 1', second: '--seeds 1 --fanout 2,1', runs: 2 },
  { growth: 'other seeds', first: '--seeds 1-2', second: '--seeds 2-3', runs: 3 },
])(
  'a sweep that grows by $growth ends like a new one, and repeats no run',
  async ({ first, second, runs }) => {
    await simulate(`${SWEEP} ${first}`)
    const { result } = await simulate(`${SWEEP} ${second}`)
    expect(await countStoredRuns()).toBe(runs)
    expect(result).toEqual({ ...(await simulate(`${SWEEP} ${second}`, 'new')).result, code: 0 })
  },
)

test('after jobs have shared a folder, the whole sweep computes nothing and ends like a new one', async () => {
  const jobs = ['0 --seeds 1', '0 --seeds 2', '20 --seeds 1-2'].map(async (part) => {
    const context = new FakeContext()
    context.cwd = cwd
    return runCli(['simulate', ...`${SWEEP} --data data --loss ${part}`.split(' ')], context)
  })
  expect(await Promise.all(jobs)).toEqual([0, 0, 0])
  const whole = `${SWEEP} --loss 0,20 --seeds 1-2`
  const { result } = await simulate(whole)
  expect(await countStoredRuns()).toBe(4)
  expect(result).toEqual((await simulate(whole, 'new')).result)
})

test('a whole run serves a sweep of one measure, but a run that ended early serves no whole one', async () => {
  await simulate(`${SWEEP} --measure rounds --end-early`)
  await simulate(`${SWEEP} --measure messages --end-early`)
  expect(await countStoredRuns()).toBe(1)
  await simulate(`${SWEEP} --seeds 1-2`)
  expect(await countStoredRuns()).toBe(3)
  await simulate(`${SWEEP} --seeds 1-2 --measure rounds --end-early`)
  expect(await countStoredRuns()).toBe(3)
})

test.each([
  { fault: 'lacks its newline', corrupt: (text: string) => text.slice(0, -1) },
  { fault: 'is cut off', corrupt: (text: string) => text.slice(0, -30) },
  { fault: 'has other line ends', corrupt: (text: string) => text.replaceAll('\n', '\r\n') },
  { fault: 'is corrupt', corrupt: (text: string) => text.replace('"summary"', 'ü') },
])('a store that $fault gives the same results, and is repaired once', async ({ corrupt }) => {
  const { result } = await simulate(`${SWEEP} --seeds 1-2`)
  writeFileSync(join(cwd, 'data', STORE_FILE), corrupt(read('data', STORE_FILE)))
  expect((await simulate(`${SWEEP} --seeds 1-2`)).result).toEqual(result)
  const repaired = await readStore()
  expect((await simulate(`${SWEEP} --seeds 1-2`)).result).toEqual(result)
  expect(await readStore()).toBe(repaired)
})

test('the runs of another build are kept and reported, but not used', async () => {
  const { result } = await simulate(SWEEP)
  const foreign = read('data', STORE_FILE)
    .replace('"build":"', '"build":"other ')
    .replace(/"factLastMs":\d+/, '"factLastMs":12345')
  writeFileSync(join(cwd, 'data', STORE_FILE), foreign)
  expect(await simulate(SWEEP)).toEqual({ result, err: expect.stringContaining('another build') })
  expect(read('data', STORE_FILE)).toBe(foreign)
})

test('an edited scenario file is measured again', async () => {
  for (const nodes of [2, 3]) {
    writeFileSync(join(cwd, 'mine.json'), JSON.stringify({ nodes, recoveryPhase: 500 }))
    await simulate('mine.json --protocols push')
  }
  expect(await countStoredRuns()).toBe(2)
})

test('the files of an earlier release are moved aside unchanged', async () => {
  const files = {
    'command.txt': `murmur simulate ${SWEEP} --seed 1\n`,
    'runs.jsonl': '{"run":1,"factLastMs":12345}\n',
    'runs.csv': 'run,factLastMs\n1,12345\n',
  }
  mkdirSync(join(cwd, 'data'))
  for (const [file, text] of Object.entries(files)) writeFileSync(join(cwd, 'data', file), text)
  const { result } = await simulate(SWEEP, 'new')
  expect(await simulate(SWEEP)).toEqual({
    result,
    err: expect.stringContaining(EARLIER_RELEASE_FOLDER),
  })
  await simulate(SWEEP)
  for (const [file, text] of Object.entries(files))
    expect(read('data', EARLIER_RELEASE_FOLDER, file)).toBe(text)
})

test('the command that stored runs with an earlier release still uses them', async () => {
  const row = (run: number) => ({
    run,
    protocol: 'push',
    factLastMs: 12_340 + run,
    traceHash: 'old',
    violation: null,
  })
  const series = 'run,measure,about,ms,value\n1,fact known,n2,5,1\n1,"bytes/s, mean",,0,7\n'
  const files = {
    'command.txt': 'murmur simulate convergence --nodes 4 --seeds 1-3 --protocols push\n',
    'runs.jsonl': `${JSON.stringify(row(1))}\n{"run":2,"proto`,
    'ahead.jsonl': `${JSON.stringify({ row: row(3), series: [['fact known', 'n2', 6, 1]] })}\n`,
    'series.csv': series,
  }
  mkdirSync(join(cwd, 'data'))
  for (const [file, text] of Object.entries(files)) writeFileSync(join(cwd, 'data', file), text)
  for (const flags of ['', ' --measure factLastMs']) {
    const { err } = await simulate(`${SWEEP} --seeds 1-3${flags}`)
    expect(err).toContain(EARLIER_RELEASE_FOLDER)
    expect(read('data', 'runs.jsonl').match(/"factLastMs":1234\d/g)).toHaveLength(2)
    expect(read('data', 'series.csv').startsWith(series)).toBe(true)
    expect(read('data', 'series.csv').endsWith('3,fact known,n2,6,1\n')).toBe(true)
    expect(await countStoredRuns()).toBe(1)
  }
  await simulate(`${SWEEP} --seeds 1-3 --measure messages`)
  expect(await countStoredRuns()).toBe(3)
})

test('a folder of another scenario is rejected and left as it is', async () => {
  const { result } = await simulate(SWEEP)
  expect((await simulate('small --seeds 1')).result).toEqual({ ...result, code: 1, out: '' })
})

test.each(['plain', 'plain/data'])(
  'the folder %s is rejected in one line if plain is a file',
  async (folder) => {
    writeFileSync(join(cwd, 'plain'), 'kept')
    const context = new FakeContext()
    context.cwd = cwd
    expect(await runCli(['simulate', ...SWEEP.split(' '), '--data', folder], context)).toBe(1)
    expect(context.err.text.trimEnd().split('\n')).toEqual([expect.stringContaining(folder)])
    expect(read('plain')).toBe('kept')
  },
)

test.each([...TABLES, STORE_FILE, 'command.txt'])(
  "the user's own %s is left as it is, in a new folder and in one that a sweep has used",
  async (file) => {
    mkdirSync(join(cwd, 'new'))
    await simulate(SWEEP, 'used')
    for (const folder of ['new', 'used']) {
      writeFileSync(join(cwd, folder, file), 'run,ms\n{"run":1}')
      const readAll = () => readdirSync(join(cwd, folder)).map((name) => [name, read(folder, name)])
      const before = readAll()
      const context = new FakeContext()
      context.cwd = cwd
      expect(await runCli(['simulate', ...SWEEP.split(' '), '--data', folder], context)).toBe(1)
      expect(readAll()).toEqual(before)
    }
  },
)

test.each([
  { repeated: '--seeds 2-3,1-5,4', distinct: '--seeds 2,3,1,4,5' },
  { repeated: '--loss 10,20,10%,10.0', distinct: '--loss 10,20' },
  { repeated: '--protocols push:fanout=1,2,1', distinct: '--protocols push:fanout=1,2' },
])('$repeated counts each run once', async ({ repeated, distinct }) => {
  await simulate(`${SWEEP} ${repeated}`)
  await simulate(`${SWEEP} ${distinct}`, 'new')
  expect(read('data', 'summary.csv')).toBe(read('new', 'summary.csv'))
})

test('a scenario file keeps its runs if its path is spelled in another way', async () => {
  writeFileSync(join(cwd, 'mine.json'), JSON.stringify({ nodes: 2, recoveryPhase: 500 }))
  for (const path of ['mine.json', './mine.json', join(cwd, 'mine.json')])
    expect((await simulate(`${path} --protocols push`)).result.code).toBe(0)
  expect(await countStoredRuns()).toBe(1)
})

test.each([
  {
    input: 'a file that it imports indirectly',
    code: "export * from './more.mjs'",
    runs: [1, 1, 2],
  },
  { input: 'a module of Node.js', code: "import 'node:fs'", runs: [1, 2, 3] },
  {
    input: 'a dynamic import',
    code: "export const load = () => import('./more.mjs')",
    runs: [1, 2, 3],
  },
  { input: 'the environment', code: 'export const { HOME } = process.env', runs: [1, 2, 3] },
])('a protocol that depends on $input reuses no run after an edit', async ({ code, runs }) => {
  writeFileSync(join(cwd, 'base.mjs'), `/** @import { Type } from 'types' */\n${code}`)
  writeFileSync(
    join(cwd, 'mine.mjs'),
    "import './base.mjs'\nexport const start = () => ({ wakeAt: Infinity, receive: () => [], wake: () => [] })",
  )
  const stored: number[] = []
  for (const timeout of [1, 1, 2]) {
    writeFileSync(join(cwd, 'more.mjs'), `export const timeout = ${timeout}`)
    await simulate('bootstrap --nodes 2 --protocols ./mine.mjs')
    stored.push(await countStoredRuns())
  }
  expect(stored).toEqual(runs)
})

test.each(TABLES)(
  "a copy of a sweep's %s in the user's own folder is left as it is",
  async (file) => {
    await simulate(SWEEP)
    mkdirSync(join(cwd, 'mine'))
    writeFileSync(join(cwd, 'mine', file), read('data', file))
    const context = new FakeContext()
    context.cwd = cwd
    const args = ['simulate', ...SWEEP.split(' '), '--seeds', '2', '--data', 'mine']
    expect(await runCli(args, context)).toBe(1)
    expect(read('mine', file)).toBe(read('data', file))
  },
)
