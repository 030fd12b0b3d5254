/** A run says what it read and which value it quotes, on a graph with an island. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
import * as v from 'valibot'
import { NARROW_PLOT_PX } from '../../../simulations/command/report/chart.ts'
import { drawGraph } from '../../../simulations/command/report/graph-layout.ts'
import { listBands } from '../../../simulations/command/report/timeline.ts'
import { limitToCommonSpan } from '../../../simulations/command/common-span.ts'
import {
  listFrameTimes,
  renderSpreads,
  type Spread,
} from '../../../simulations/command/report/spread-player.ts'
import type { VariantResult } from '../../../simulations/command/run-plan.ts'
import { DEFAULT_VARIANT } from '../../../simulations/protocols/configurations.ts'
import { createNodes, createScenario } from '../../../simulations/scenarios/built-in/cluster.ts'
import { InformedCurve } from '../../../simulations/scenarios/measures/informed.ts'
import { selectComparisonColumns } from '../../../simulations/scenarios/measures/labels.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'
import { createParameterAxis } from '../../../simulations/command/report/parameter-axis.ts'
import { createPlotInput } from '../../../simulations/command/report/sweep-points.ts'
import { formatViolationCount } from '../../../simulations/command/summary-table.ts'
import { formatMeanCells } from '../../../simulations/command/sweep/sweep-text.ts'
import { describeResult, GroupTally } from '../../../simulations/command/sweep/tally.ts'
import { MAX_VIOLATIONS } from '../../../simulations/checkers/inspector.ts'
import { runCli } from '../../../src/cli/run.ts'
import { protocolSettings } from '../../../src/gossip/protocol-settings.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-reports-'))
afterAll(() => rmSync(folder, { recursive: true }))

writeFileSync(join(folder, 'edges.txt'), 'a b {}\nb c {}\nfar away {}\n')
writeFileSync(
  join(folder, 'island.yaml'),
  `graph: { kind: edges, file: edges.txt }
settled: true
recoveryPhase: 2 s
steps: [{ at: 1 s, fault: { kind: publish, node: a, key: k, value: v } }]`,
)

/** The file's name, and the numbers of its nodes, edges and components. */
const INPUT = /edges\.txt\D+5\D+3\D+2\b/
const ISLAND = 'away and far'

async function simulate(flags: string, file = 'island.yaml') {
  const context = new FakeContext()
  context.cwd = folder
  await runCli(['simulate', file, ...flags.split(' ')], context)
  return { out: context.out.text, err: context.err.text }
}

const read = (file: string): string => readFileSync(join(folder, file), 'utf8')

test('a dry run says what it read', async () => {
  expect((await simulate('--dry-run')).err).toMatch(INPUT)
})

test.each(['--compare none', '--protocols push'])(
  'the report of %s says what was read, and names the nodes that no path reaches',
  async (flags) => {
    await simulate(`${flags} --seed 1 --report island.html`)
    expect(read('island.html')).toMatch(INPUT)
    expect(read('island.html')).toContain(ISLAND)
  },
)

test('a dry run names dnsLag if a node starts after its seeds are gone', async () => {
  writeFileSync(
    join(folder, 'late.yaml'),
    `nodes: [{ name: a }, { name: b }, { name: c }, { name: d, startAt: 5 s }]
steps: [{ at: 2 s, fault: { kind: crash, nodes: [a, b, c] } }]`,
  )
  expect((await simulate('--dry-run', 'late.yaml')).out).toContain('dnsLag')
})

test("a sweep's warning says so if it holds for one run only", async () => {
  const drawn = read('island.yaml').replace(
    /steps.*/,
    'workload: { at: 1 s, every: 1 s, count: 1 }',
  )
  writeFileSync(join(folder, 'drawn.yaml'), drawn)
  const warn = async (seeds: string) =>
    (await simulate(`--protocols push --seeds ${seeds}`, 'drawn.yaml')).err.trimEnd()
  const first = await warn('1-1')
  const all = await warn('1-6')
  expect(all.slice(0, first.length)).toBe(first)
  expect(all.length).toBeGreaterThan(first.length)
})

test('a sweep names --duration if it counts false alarms over unequal runs', async () => {
  expect((await simulate('--protocols murmur,swim --seeds 1-2')).out).toContain('--duration')
})

const CRASH = `graph: { kind: edges, file: edges.txt }
settled: true
recoveryPhase: 2 s
steps:
  - { at: 1 s, fault: { kind: publish, node: a, key: k, value: v } }
  - { at: 2.7 s, fault: { kind: crash, nodes: [b, far] } }`

test('a replay draws a node as down from its crash on, whether or not it has the update', async () => {
  writeFileSync(join(folder, 'crash.yaml'), CRASH)
  await simulate('--protocols push,push-pull --seed 1 --report crash.html', 'crash.yaml')
  const [, json = ''] =
    /<script type="application\/json">(.*?)<\/script>/s.exec(read('crash.html')) ?? []
  const [spreads = []] = v.parse(v.array(v.array(v.custom<Spread>(Boolean))), JSON.parse(json))
  const countCrosses = (now: number): number | undefined =>
    renderSpreads(spreads, [now], 2, (markup, from, until) =>
      from <= now && now < until ? markup : '',
    ).split('class="down"').length - 1
  expect([0, 1699, 1700].map(countCrosses)).toEqual([0, 0, 4])
  expect(listFrameTimes(spreads).at(-1)).toBe(1700)
  expect(
    decodeURIComponent(/href="data:text\/csv[^,]*,([^"]*)/.exec(read('crash.html'))?.[1] ?? ''),
  ).toContain('push,fact,a,far,,,1700')
  expect(read('crash.html')).toContain(ISLAND)
})

test('the heading of a sweep that did not finish has the coverage', async () => {
  await simulate('--protocols push --seed 1 --report island.html')
  expect(/<header.*?<\/header>/s.exec(read('island.html'))?.[0]).toContain('50 %')
})

test('a comparison keeps a time that no protocol reached, beside its coverage', () => {
  expect(selectComparisonColumns([{ factLastMs: null, factCoverage: 50 }])).toEqual([
    'factLastMs',
    'factCoverage',
  ])
})

test('false alarms are compared within the shortest run', () => {
  const measure = (duration: number) => {
    const links = [{ link: { loss: 0.8 } }]
    const plan = {
      nodes: createNodes(4),
      settled: true,
      steps: [],
      faultPhase: 0,
      recoveryPhase: 0,
    }
    const run = new MeasuredRun({ ...createScenario('loss', plan), links, duration }, 1, {
      checked: false,
    })
    while (run.step(Infinity)) continue
    return { variant: DEFAULT_VARIANT, measured: { ...run.measured, transcript: [] } }
  }
  const countVerdicts = ({ measured: { summary } }: VariantResult) => [
    summary['falseAlarms'],
    summary['troubledCalledDown'],
  ]
  const short = measure(30_000)
  const long = measure(120_000)
  expect(countVerdicts(long)).not.toEqual(countVerdicts(short))
  expect(limitToCommonSpan([long, short]).results.map(countVerdicts)).toEqual(
    [short, short].map(countVerdicts),
  )
  expect(limitToCommonSpan([long, long]).note).toBeUndefined()
})

test('the curve of a sweep steps when its runs did', () => {
  const curve = new InformedCurve()
  const times = [200.4, 400.7, 1401, 5000.2, 5200.3]
  curve.addRun(times, 5)
  expect(curve.getSamples().map(({ ms }) => ms)).toEqual(times)
})

test('push gets no overtime for an island', async () => {
  const { out } = await simulate('--protocols push --seed 1 --json')
  const [, messages] = /"totalMessages":\s*\{\s*"least":\s*([\d.]+)/.exec(out) ?? []
  // A node sends at most once in each of the ten rounds.
  expect(Number(messages)).toBeLessThanOrEqual(10)
})

test('a figure says what a swept setting means', async () => {
  await simulate('--set phiWindow=50,100 --seed 1 --measure totalBytes --figure swept.svg')
  expect(read('swept.svg')).toContain(protocolSettings.phiWindow.why.slice(0, 20))
})

test('shares of the nodes are drawn to scale', () => {
  const shares = ['0%', '20%', '80%']
  expect(shares.map(createParameterAxis('steps.0.fault.nodes', shares).getPosition)).toEqual([
    0, 20, 80,
  ])
})

test('the interval of a coverage ends at all nodes', () => {
  const tally = new GroupTally('push', {})
  for (const factCoverage of [100, 90]) tally.add({ factCoverage })
  expect(createPlotInput('factCoverage', [tally.group]).points).toMatchObject([{ meanHigh: 100 }])
})

test('equal results have no margin, although their mean is rounded', () => {
  const tally = new GroupTally('push', {})
  for (let run = 0; run < 20; run++) tally.add({ factCoverage: (100 * 29) / 31 })
  expect(formatMeanCells(tally.group.spreads['factCoverage'], 'percent')[1]).toBe('± 0 %')
})

test("the result of a protocol's own measure is told apart from its curve", () => {
  expect(describeResult('own.share', [])).toMatch(/^share\b.+/)
})

test('a count of violations that is only a limit is told apart from an exact one', () => {
  const format = (count: number): string => formatViolationCount(Array.from({ length: count }))
  expect(format(MAX_VIOLATIONS - 1)).toMatch(/^\d/)
  expect(format(MAX_VIOLATIONS)).not.toMatch(/^\d/)
})

test('the marks of a workload last as long as it does, and are no fault', () => {
  const publish = { kind: 'publish', node: 'n1', key: 'k', value: 'v' } as const
  const steps = Array.from({ length: 100 }, (_, i) => ({ at: 10_000 + 50 * i, fault: publish }))
  const plan = { nodes: createNodes(2), steps, faultPhase: 0, recoveryPhase: 0 }
  expect(listBands(createScenario('workload', plan))).toMatchObject([
    { from: 10, to: 14.95, isFault: false },
  ])
})

test('a report has the curves of every size and the title of its figure, which names its size', async () => {
  const flags = '--nodes 7,9 --protocols push,pull --seeds 1-2 --measure informed --title Mine'
  await simulate(`${flags} --figure sizes.svg --report sizes.html`, 'convergence')
  expect(read('sizes.svg').replaceAll(/<desc>.*?<\/desc>/g, '')).toMatch(/\b9\snodes/)
  expect(read('sizes.html')).toMatch(/<h2>Mine<.*<h2>[^<]*\b7 nodes</s)
})

test('an axis that is not to scale labels every value on a phone', () => {
  const sizes = [...Array.from({ length: 10 }, (_, i) => 10 + i), 100, 120].map(String)
  const { mark } = createParameterAxis('nodes', sizes).draw(NARROW_PLOT_PX)
  expect([mark].flat()).toContainEqual(
    expect.objectContaining({ data: sizes.map((text) => expect.objectContaining({ text })) }),
  )
})

test('the nodes of an island lie together on the circle', () => {
  const graph = {
    kind: 'edges',
    edges: [
      [0, 2],
      [2, 4],
      [1, 3],
      [3, 5],
    ],
  } as const
  const plan = { nodes: createNodes(6), graph, steps: [], faultPhase: 0, recoveryPhase: 0 }
  const { positions = [] } = drawGraph(createScenario('islands', plan), 1) ?? {}
  const clockwise = [...positions].sort(
    ([, a], [, b]) => Math.atan2(-a.x, a.y) - Math.atan2(-b.x, b.y),
  )
  expect(clockwise.map(([name]) => name).join()).toMatch(/n1,n3,n5|n2,n4,n6/)
})
