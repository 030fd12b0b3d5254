/** `--set PATH=VALUE` changes or sweeps any number of a scenario file. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { findFieldUnit, isFieldPath } from '../../../simulations/command/file-fields.ts'
import { runCli } from '../../../src/cli/run.ts'
import { gossipSettings } from '../../../src/gossip/settings.ts'
import { FakeContext } from '../../cli/fake-context.ts'

/** Every number differs from the others, so that a test can replace it in the text. */
const FILE = JSON.stringify({
  nodes: { count: 4, dcs: ['eu', 'us'] },
  settled: true,
  cores: 1.5,
  settings: { gossipPeriod: 210 },
  links: [{ between: ['eu', 'us'], link: { delay: { kind: 'constant', of: 33 }, loss: 0.02 } }],
  steps: [{ at: 700, fault: { kind: 'churn', every: 900, away: 600, span: 2000 } }],
  recoveryPhase: 8000,
})

let cwd: string
/** The run of the unchanged file. */
let original: Record<string, unknown> | undefined
beforeAll(async () => {
  cwd = mkdtempSync(join(tmpdir(), 'murmur-fields-'))
  writeFileSync(join(cwd, 'mine.json'), FILE)
  original = (await listRuns('mine.json'))[0]
})
afterAll(() => rmSync(cwd, { recursive: true }))

async function simulate(commandLine: string) {
  const context = new FakeContext()
  context.cwd = cwd
  const code = await runCli(['simulate', ...commandLine.split(' ')], context)
  return { code, out: context.out.text, err: context.err.text }
}

async function listRuns(commandLine: string): Promise<Record<string, unknown>[]> {
  const { out } = await simulate(`${commandLine} --seeds 1 --csv`)
  const [header = [], ...rows] = out
    .trimEnd()
    .split('\n')
    .map((line) => line.split(','))
  return rows.map((row) => Object.fromEntries(header.map((name, i) => [name, row[i]])))
}

test.each([
  ['nodes.count', 4, '5', 5],
  ['settled', true, 'false', false],
  ['cores', 1.5, '0.05', 0.05],
  ['links.0.link.delay.of', 33, '0.1s', 100],
  ['links.0.link.loss', 0.02, '60%', 0.6],
  ['steps.0.at', 700, '1s', 1000],
  ['steps.0.fault.every', 900, '300', 300],
  ['recoveryPhase', 8000, '9s', 9000],
])('a sweep of %s gives the runs of the edited files', async (path, old, typed, value) => {
  writeFileSync(join(cwd, 'edited.json'), FILE.replace(`:${old}`, `:${value}`))
  const [edited] = await listRuns('edited.json')
  expect(edited?.['traceHash']).not.toBe(original?.['traceHash'])
  const swept = await listRuns(`mine.json --set ${path}=${old},${typed}`)
  expect(swept.map((run) => [run[path], run['traceHash']])).toEqual([
    [String(old), original?.['traceHash']],
    [String(value), edited?.['traceHash']],
  ])
})

test('a setting can be addressed by its path in the file', async () => {
  expect(await listRuns('mine.json --set settings.gossipPeriod=100,1s')).toEqual(
    await listRuns('mine.json --set gossipPeriod=100,1s'),
  )
})

test.each([
  'steps.1.at=5',
  'steps.0.fault.evry=5',
  'steps.0.fault.every=soon',
  'steps.0.fault.every=',
  'links.0.link.loss=0.1,30',
  'cores.count=2',
  'steps.length=0',
  'links.0.__proto__.loss=1',
])('--set %s is rejected by its path before anything runs', async (assignment) => {
  const err = expect.stringContaining(assignment.replace(/=.*/, ''))
  expect(await simulate(`mine.json --set ${assignment}`)).toEqual({ code: 2, out: '', err })
})

test.each([
  { against: '', ticks: ['2', '3'] },
  { against: ' --against steps.0.at', ticks: ['500 ms', '1 s'] },
])(
  'the x axis of a sweep of two parameters with "$against" has $ticks',
  async ({ against, ticks }) => {
    await simulate(
      `mine.json --fanout 2,3 --set steps.0.at=500,1s --seed 1 --figure f.svg${against}`,
    )
    const svg = readFileSync(join(cwd, 'f.svg'), 'utf8')
    const axis = /aria-label="x-axis tick label".*?<\/g>/s.exec(svg)?.[0] ?? ''
    expect([...axis.matchAll(/>([^<]+)<\/text>/g)].map(([, text]) => text)).toEqual(ticks)
  },
)

test('the unit of a field follows from its place in the file', () => {
  const units = {
    'steps.3.fault.late': 'ms',
    'steps.3.fault.link.late': 'fraction',
    'links.0.link.capacity': 'B/s',
    'links.0.link.delay.of.2': 'ms',
    'links.0.link.delay.sigma': '',
    'nodes.2.startAt': 'ms',
  }
  expect(Object.keys(units).map(findFieldUnit)).toEqual(Object.values(units))
})

test('no gossip setting is taken for a field', () => {
  expect(Object.keys(gossipSettings).filter(isFieldPath)).toEqual([])
})
