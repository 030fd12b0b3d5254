/** The labels and ranges of a figure, and the replay of a run on a graph, through the command. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
import type { Chart } from '../../../simulations/command/report/drawing.ts'
import { applyFigureOptions } from '../../../simulations/command/report/figure-options.ts'
import { drawGraph } from '../../../simulations/command/report/graph-layout.ts'
import { findUnprintable } from '../../../simulations/command/report/pdf.ts'
import { FIGURES } from '../../../docs/figures.mjs'
import { createValueAxis } from '../../../simulations/command/report/value-axis.ts'
import { createNodes, createScenario } from '../../../simulations/scenarios/built-in/cluster.ts'
import { runCli } from '../../../src/cli/run.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-figures-'))
afterAll(() => rmSync(folder, { recursive: true }))

const TEXT = 'e<1e-7 & d>5 "&amp;" var(--x) 0.00000001\u0007'
const ring = Array.from({ length: 8 }, (_, i) => `${i} ${(i + 1) % 8} {}\n`)
writeFileSync(join(folder, 'ring.txt'), ring.join(''))
writeFileSync(
  join(folder, 'ring.yaml'),
  `graph: { kind: edges, file: ring.txt }
settled: true
duration: 8 s
steps:
  - { at: 1 s, fault: { kind: crash, nodes: [2, 6] } }
  - { at: 2 s, fault: { kind: publish, node: 0, key: k, value: v } }`,
)
writeFileSync(
  join(folder, 'own.mjs'),
  `export const measures = { m: { description: ${JSON.stringify(TEXT)}, unit: 'ms' } }
export const start = () => ({ wakeAt: Infinity, wake: () => [], receive: () => [], publish: () => [] })
export const observe = (_, { round }) => ({ m: round })`,
)

function simulate(flags: string, ...more: string[]): Promise<number> {
  const context = new FakeContext()
  context.cwd = folder
  return runCli(['simulate', 'ring.yaml', '--seed', '1', ...flags.split(' '), ...more], context)
}

const read = (file: string): string => readFileSync(join(folder, file), 'utf8')

test("the user's text stays text in a description and in every label", async () => {
  const labels = ['x', 'y', 'curve'].flatMap((name) => [`--${name}-label`, `${name} ${TEXT}`])
  expect(await simulate('--protocols ./own.mjs --figure own.svg', ...labels)).toBe(0)
  const svg = read('own.svg').replaceAll('&quot;', '"')
  const shown = escapeXml(TEXT).replaceAll('&quot;', '"')
  for (const name of ['x', 'y', 'curve']) expect(svg).toContain(`>${name} ${shown}<`)
  expect(svg).toContain(`aria-label="E${shown.slice(1)} (ms)`)
  expect(await simulate('--protocols ./own.mjs --figure own.pdf', ...labels)).toBe(0)
})

test.each([
  ['--x-label', '時間'],
  ['--curve-label', '→'],
  ['--title', '⌈n⌉'],
])('%s %s, which a PDF cannot show, leaves the plot as SVG', async (flag, text) => {
  expect(await simulate('--protocols ./own.mjs --figure far.pdf', flag, text)).toBe(1)
  expect([existsSync(join(folder, 'far.pdf')), read('far.pdf.svg').includes(text)]).toEqual([
    false,
    true,
  ])
})

test("the font has all characters of the product's own plots", () => {
  const figures = new URL('../../../docs/figures/', import.meta.url)
  const svgs = Object.keys(FIGURES).map((name) =>
    readFileSync(new URL(`${name}.svg`, figures), 'utf8'),
  )
  expect(findUnprintable(svgs.join(''))).toBeUndefined()
})

test('a long title wraps, and an empty one takes no space', async () => {
  const tops: string[] = []
  for (const title of ['', 'Short', 'Long '.repeat(17)]) {
    expect(await simulate('--protocols ./own.mjs --figure titled.svg --title', title)).toBe(0)
    tops.push(/viewBox="0 (\S+)/.exec(read('titled.svg'))?.[1] ?? '')
  }
  expect(tops).toEqual(['0', '-32', '-52'])
})

const SWEEP =
  '--protocols push --measure totalBytes --data axes --figure axis.svg --x-label X --y-label Y'

test.each([
  ['--set cores=20,21,22,24,150', 'X (not to scale)'],
  ['--set cores=20,21,22,24,150 --x-scale linear', 'X'],
  ['--set cores=20,150 --x-scale log', 'X (logarithmic)'],
  ['--set cores=2,20,150', 'X (logarithmic)'],
  ['--set cores=20,150 --y-scale log', 'Y (logarithmic)'],
])('with %s, an axis is labelled %s', async (flags, label) => {
  expect(await simulate(`${SWEEP} ${flags}`)).toBe(0)
  expect(read('axis.svg')).toContain(`>${label}<`)
})

test.each([
  `${SWEEP} --set steps.0.at=0,500 --x-scale log`,
  `${SWEEP} --set cores=20,150 --y-scale log --y-range 0,10`,
  '--protocols ./own.mjs --figure axis.svg --y-scale log',
])('a logarithmic axis that would hide a 0 is refused: %s', async (flags) => {
  expect(await simulate(flags)).toBe(2)
})

test('a scale that is refused does not lose the report of the runs', async () => {
  const flags = '--protocols ./own.mjs --figure axis.svg --y-scale log --report kept.html'
  expect(await simulate(flags)).toBe(2)
  expect(read('kept.html')).toContain('--y-scale log')
})

test.each([
  { range: '-10,90', isClipped: false },
  { range: '10,20', isClipped: true },
])('the y axis spans $range', async ({ range, isClipped }) => {
  expect(await simulate(`--protocols ./own.mjs --figure range.svg --y-range ${range}`)).toBe(0)
  const svg = read('range.svg')
  const [group = ''] = /<g[^>]*"y-axis tick label".*?<\/g>/s.exec(svg) ?? []
  const ticks = [...group.matchAll(/>(-?\d+)</g)].map(([, tick]) => tick)
  expect([`${ticks[0]},${ticks.at(-1)}`, svg.includes('<clipPath')]).toEqual([range, isClipped])
})

test('a range from 0 makes a logarithmic axis linear', () => {
  const chart = { label: '', area: 100, y: { type: 'log' }, marks: [] } satisfies Chart
  const types = [0, 1].map((min) => applyFigureOptions(chart, { yRange: [min, 9] }).chart.y?.type)
  expect(types).toEqual(['linear', 'log'])
})

test.each(['5', '5,5', ',5', '1,2,3', '0,Infinity'])('the range %s is refused', async (range) => {
  expect(await simulate(`--figure none.svg --y-range ${range}`)).toBe(2)
})

test('no value lies above the last tick of a logarithmic axis', () => {
  for (const most of [11, 26, 120, 490, 1300, 3e9]) {
    const { ticks } = createValueAxis('y', 's', [1, most], [1, most]).scale
    expect(Math.max(...[ticks].flat().map(Number))).toBeGreaterThanOrEqual(most)
  }
})

test('one run of push has a replay with each node in its place, also from saved data', async () => {
  const phases = { steps: [], faultPhase: 0, recoveryPhase: 0 }
  const circle = createScenario('ring', {
    nodes: createNodes(8),
    graph: { kind: 'ring' },
    ...phases,
  })
  const places = [...(drawGraph(circle, 1)?.positions.values() ?? [])]
  const expected = places.map(({ x, y }, i) =>
    expect.objectContaining({
      name: String(i),
      x: x + 0,
      y: y + 0,
      states: [0, 1, 7].includes(i)
        ? expect.arrayContaining([expect.objectContaining({ state: 'knows' })])
        : [{ ms: 0, state: [2, 6].includes(i) ? 'down' : 'lacks' }],
    }),
  )
  for (const file of ['first.html', 'again.html']) {
    expect(await simulate(`--protocols push --data saved --report ${file}`)).toBe(0)
    const [, json = ''] = /<script type="application\/json">(.*?)<\/script>/s.exec(read(file)) ?? []
    expect(JSON.parse(json)).toMatchObject([[{ nodes: expect.arrayContaining(expected) }]])
    expect(json.match(/"down"/g)).toHaveLength(2)
  }
})
