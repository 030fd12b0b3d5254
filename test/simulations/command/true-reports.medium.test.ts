/** A run says what it read and which value it quotes, on a graph with an island. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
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

async function simulate(flags: string) {
  const context = new FakeContext()
  context.cwd = folder
  await runCli(['simulate', 'island.yaml', ...flags.split(' ')], context)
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
