/**
 * Tests `murmur simulate` over many seeds and parameter values: run order, data files and resuming.
 * Worker threads need the built CLI.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runCli } from '../../../src/cli/run.ts'
import { expandCombinations } from '../../../simulations/command/sweep/combinations.ts'
import { parseSeeds } from '../../../simulations/command/sweep/seeds.ts'
import { selectVariants } from '../../../simulations/command/plan.ts'
import { detectionScenario } from '../../../simulations/scenarios/built-in/detection.ts'
import { ensureBuilt } from '../../harness/built.ts'
import { FakeContext } from '../../cli/fake-context.ts'

let folder = ''
const command = fileURLToPath(new URL('../../../dist/murmur.js', import.meta.url))
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-sweep-'))
  await ensureBuilt()
}, 120_000)
afterAll(() => rmSync(folder, { recursive: true }))

async function simulate(commandLine: string): Promise<FakeContext & { code: number }> {
  const context = new FakeContext()
  context.cwd = folder
  const code = await runCli(['simulate', ...commandLine.split(' ')], context)
  return Object.assign(context, { code })
}

function runBuiltSimulate(commandLine: string): { code: number | null; out: string; err: string } {
  const args = [command, 'simulate', ...commandLine.split(' ')]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder })
  return { code: status, out: stdout.toString(), err: stderr.toString() }
}

const read = (file: string): string => readFileSync(join(folder, file), 'utf8')

test('seed lists accept ranges and single seeds without expanding them', () => {
  const seeds = parseSeeds('5,10-12, 20-9000000')
  expect(seeds?.count).toBe(8_999_985)
  expect([0, 1, 3, 4, 5].map((i) => seeds?.at(i))).toEqual([5, 10, 12, 20, 21])
  for (const invalid of ['', '3-1', 'a', '1-', '1-99999999'])
    expect(parseSeeds(invalid)).toBeUndefined()
})

test('combinations form the cross product, labelled only by the values that vary', () => {
  const given = { nodes: '10,20', crash: 'one' }
  const combinations = expandCombinations(detectionScenario.options, given, [
    'indirectProbes=2',
    'gossipPeriod=100,200',
  ])
  expect(combinations.map(({ varied }) => Object.values(varied).join())).toEqual([
    '10,100',
    '10,200',
    '20,100',
    '20,200',
  ])
  expect(combinations[1]).toMatchObject({
    given: { nodes: '10', crash: 'one' },
    set: ['indirectProbes=2', 'gossipPeriod=200'],
  })
})

describe('--compare with per-protocol settings', () => {
  test('accepts setting names from memberlist, the papers and murmur', () => {
    const spec = 'swim:suspicionMult=4,probeInterval=500,lifeguard:k=1,murmur:indirectProbes=2'
    const [, swim, lifeguard, murmur] = selectVariants(spec)
    expect(swim?.settings).toMatchObject({
      probePeriod: 500,
      suspicionFactor: 2,
      maxProbeTimeout: 500,
    })
    expect(lifeguard).toMatchObject({
      name: 'lifeguard:k=1',
      settings: { indirectProbes: 1, maxHealthScore: 8 },
    })
    expect(murmur?.settings).toEqual({ indirectProbes: 2 })
  })

  test('runs third-party protocols such as rapid only if they are named', () => {
    const names = (spec: string) => selectVariants(spec).map(({ name }) => name)
    expect(names('all,rapid:K=12,H=11')).toEqual([...names('all'), 'rapid:K=12,H=11'])
    expect(names('all')).not.toContain('rapid')
    expect(names('all,swim')).toEqual(names('all'))
  })

  test.each([
    ['swim:suspicionMlt=4', 'did you mean suspicionMult?'],
    ['swim:suspicionMaxTimeoutMult=4', 'has no effect on swim'],
    ['murmur:suspicionMult=4', 'murmur simulate protocols'],
    ['swim:k=99', 'indirectChecks: "99" is not valid; expected 0 to 16 members'],
    ['casandra', 'did you mean cassandra?'],
    ['rapid:H=11', 'L <= H <= K, got 3, 11 and 10'],
    ['phi-accrual:treshold=3', 'threshold'],
    ['swim:k', 'NAME:KEY=VALUE'],
  ])('rejects %s', async (spec, message) => {
    const { code, err } = await simulate(`small --compare ${spec}`)
    expect(code).toBe(2)
    expect(err.text).toContain(message)
  })

  test('warns if --set does not apply to a compared protocol', async () => {
    const { err } = await simulate('small --nodes 2 --compare swim --set suspicionFactor=3')
    expect(err.text).toContain('--set suspicionFactor=3 does not apply to swim')
  })
})

describe('a sweep', () => {
  const commandLine = 'small --nodes 2,3 --seeds 1-2 --compare swim'

  let firstRun: ReturnType<typeof runBuiltSimulate>

  beforeAll(() => {
    firstRun = runBuiltSimulate(
      `${commandLine} --data results --report sweep.html --figure sweep.pdf`,
    )
  })

  test('prints distributions and writes one data row per run', () => {
    const { code, out } = firstRun
    expect(code).toBe(0)
    expect(out).toMatch(
      /crash known to the last node\n +nodes +protocol +mean +95 % interval +median +p95 +worst/,
    )
    expect(out).toMatch(/3 +murmur +\d+ ms/)
    expect(out).toContain(`repeat with: murmur simulate ${commandLine}`)
    const rows = read('results/runs.csv').trimEnd().split('\n')
    expect(rows).toHaveLength(1 + 2 * 2 * 2)
    expect(rows[3]).toMatch(/^3,small,swim,1,2,lan,/)
    expect(read('sweep.html')).toContain('all 4 runs passed')
  })

  test("the repeat command of another protocol's row reproduces that run", () => {
    const row = JSON.parse(read('results/runs.jsonl').split('\n')[2] ?? '') as Record<
      string,
      string
    >
    const repeat = String(row['repeat']).replace('murmur simulate ', '')
    const [, ...rows] = runBuiltSimulate(`${repeat} --csv`).out.trimEnd().split('\n')
    expect(rows).toEqual([expect.stringMatching(`^1,small,swim,.*,${row['traceHash']},`)])
  })

  test('writes means with confidence intervals, and a vector PDF with an embedded font', () => {
    const [head, ...lines] = read('results/summary.csv').trimEnd().split('\n')
    expect(head).toBe(
      'nodes,protocol,figure,runs,least,median,mean,p95,worst,deviation,meanLow,meanHigh,unfinished,most,theory',
    )
    const line = lines.find((each) => each.startsWith('3,swim,detectionLastMs,2,')) ?? ''
    const [least = 0, , mean = 0, , worst = 0, , , high = 0] = line.split(',').slice(4).map(Number)
    expect(worst).toBeGreaterThan(least)
    expect((high - mean) / (worst - least)).toBeCloseTo(12.706 / 2)
    expect(read('sweep.pdf')).toMatch(/^%PDF-.*\/FontFile2/s)
    expect(read('sweep.pdf')).not.toContain('/Subtype /Image')
  })

  test('writes its tables again from the stored runs', () => {
    const files = ['runs.csv', 'runs.jsonl', 'series.csv']
    const complete = files.map((file) => read(`results/${file}`))
    for (const [i, file] of files.entries()) {
      // Truncate the file as if the sweep had stopped while writing the fifth run.
      const text = complete[i] ?? ''
      const fifth = text.search(file === 'runs.jsonl' ? /^\{"run":5,/m : /^5,/m)
      writeFileSync(join(folder, 'results', file), text.slice(0, fifth + 9))
    }
    const stored = read('results/results.jsonl')
    const { code, out } = runBuiltSimulate(`${commandLine} --data results --csv`)
    expect(read('results/results.jsonl')).toBe(stored)
    expect(existsSync(join(folder, 'results/results.d'))).toBe(false)
    expect(code).toBe(0)
    expect(out).toBe(complete[0])
    expect(files.map((file) => read(`results/${file}`))).toEqual(complete)
  })
})
