/**
 * Runs reduced versions of experiments from the literature, and checks that the results have the
 * published shape.
 */
import { expect, test } from '@jest/globals'
import { papers } from '../../simulations/scenarios/papers/catalogue.ts'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.ts'
import type { Summary } from '../../simulations/scenarios/measures/summary.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { runCli as command } from '../../src/cli/run.ts'
import { FakeContext } from '../cli/fake-context.ts'

const findPaper = (name: string) =>
  assertDefined(
    papers.find((each) => each.name === name),
    'a paper',
  )

function runExperiment(name: string, run: number): Summary {
  const { scenario, seed } = assertDefined(findPaper(name).runs[run], 'a run')
  const measuring = new MeasuredRun(scenario, seed, { checked: false })
  while (measuring.step(Infinity)) continue
  return measuring.measured.summary
}

test('a higher phi threshold makes fewer mistakes, and detection times up to 8 match the paper', () => {
  const { rows } = findPaper('phi-accrual').table([])
  const mistakes = rows.map(([, rate]) => Number(rate))
  expect(mistakes).toEqual([...mistakes].sort((a, b) => b - a))
  for (const [, , , measured = '', published = ''] of rows.filter(([phi]) => Number(phi) <= 8))
    expect(Math.abs(Number.parseFloat(measured) - Number.parseFloat(published))).toBeLessThan(0.02)
})

test('SWIM detects a crash within a few periods', () => {
  const { runs, table } = findPaper('swim')
  const summary = runExperiment('swim', 0)
  const [row] = table(runs.map(() => summary)).rows
  expect(Number(row?.[1])).toBeGreaterThan(0)
  expect(Number(row?.[1])).toBeLessThan(12)
})

test('help and completion offer every experiment', async () => {
  const context = new FakeContext()
  await command(['simulate', 'paper', '--help'], context)
  const offered = [...context.out.text.matchAll(/"([\w-]+)"/g)].map(([, name]) => name)
  expect(offered).toEqual(papers.map(({ name }) => name))
})

test('an undetected crash is an error, not a fast detection', () => {
  const { runs, table } = findPaper('swim')
  expect(() => table(runs.map(() => ({ detectionFirstMs: null })))).toThrow('no node detected')
})

test('every experiment cites a year and fills all columns of its table', () => {
  // Experiments without runs compute their tables directly, and other tests cover them.
  for (const { runs, table, source } of papers.filter((each) => each.runs.length > 0)) {
    const { head, rows } = table(runs.map(() => ({ detectionFirstMs: 2000 })))
    expect(source).toMatch(/\d{4}/)
    expect(rows.map((row) => row.length)).toEqual(rows.map(() => head.length))
  }
})
