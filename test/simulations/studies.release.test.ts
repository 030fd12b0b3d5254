/** The studies in `examples/studies` give the results that docs/papers.md states. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import * as v from 'valibot'
import { ensureBuilt } from '../harness/built.ts'

const COMMAND = fileURLToPath(new URL('../../dist/murmur.js', import.meta.url))
const STUDIES = fileURLToPath(new URL('../../examples/studies', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'murmur-studies-'))
beforeAll(ensureBuilt)
afterAll(() => rmSync(folder, { recursive: true }))

const Mean = v.object({ mean: v.number() })
const Outcome = v.object({
  groups: v.array(
    v.object({
      spreads: v.record(v.string(), Mean),
      own: v.optional(v.record(v.string(), v.object({ series: v.array(Mean) })), {}),
    }),
  ),
})

function runStudy(name: string, flags: string, ...paths: string[]) {
  const words = `simulate ${name}.yaml --json --protocols ./${name}.mjs${flags}`.split(' ')
  const json = execFileSync(process.execPath, [COMMAND, ...words, ...paths], {
    cwd: STUDIES,
    encoding: 'utf8',
    stdio: 'pipe',
  })
  return v.parse(Outcome, JSON.parse(json)).groups
}

test('averaging reduces the variance by a factor of 0.30 to 0.33, and loss slows it', () => {
  const groups = runStudy('averaging', ' --set links.0.link.loss=0,0.3 --seeds 1-3')
  const [clean = NaN, lossy] = groups.map(({ spreads }) => spreads['own.factor']?.mean)
  expect(clean).toBeGreaterThan(0.3)
  expect(clean).toBeLessThan(0.33)
  expect(lossy).toBeGreaterThan(0.4)
})

test('a rumor misses as many nodes as the equation of Demers et al. says', () => {
  const flags = ':k=1,2,3,4,5 --seeds 1-8 --measure missed --against k --data'
  const groups = runStudy('rumor', flags, folder, '--figure', join(folder, 'k.svg'))
  expect(groups).toHaveLength(5)
  for (const [index, { spreads }] of groups.entries()) {
    let share = 0
    for (let i = 0; i < 100; i++) share = Math.exp(-(index + 2) * (1 - share))
    const ratio = (spreads['own.missed']?.mean ?? NaN) / (100 * share)
    expect(Math.abs(ratio - 1)).toBeLessThan(0.2)
  }
  expect(readFileSync(join(folder, 'runs.csv'), 'utf8')).toMatch(/,own\.traffic,protocol\.k\n/)
  expect(readFileSync(join(folder, 'k.svg'), 'utf8')).toContain('>k<')
})

test('Cyclon drops all links to dead nodes', () => {
  const [group] = runStudy('cyclon', ' --seeds 1')
  const links = group?.own['own.deadLinks']?.series.map(({ mean }) => mean) ?? []
  expect([links[30], links.at(-1)]).toEqual([0, 0])
  expect(links[31]).toBeGreaterThan(4000)
})

test('HyParView owes its reliability after many crashes to its passive view', () => {
  const flags = ':passive=30,0 --set steps.0.fault.nodes=90% --seeds 1-2 --measure factCoverage'
  const [repaired, bare] = runStudy('hyparview', flags).map(
    ({ spreads }) => spreads['factCoverage']?.mean,
  )
  expect(repaired).toBeGreaterThan(80)
  expect(bare).toBeLessThan(50)
})

test('free riders cost as much coverage as the equation of an epidemic says', () => {
  const shares = [0, 0.2, 0.4]
  const flags = ' --set groups.rider=0%,20%,40% --seeds 1-5 --measure factCoverage'
  const coverages = runStudy('free-riders', flags).map(
    ({ spreads }) => spreads['factCoverage']?.mean,
  )
  expect(coverages).toHaveLength(shares.length)
  for (const [index, share] of shares.entries()) {
    let reached = 1
    for (let i = 0; i < 100; i++) reached = 1 - Math.exp(-4 * (1 - share) * reached)
    expect(Math.abs((coverages[index] ?? NaN) - 100 * reached)).toBeLessThan(3)
  }
})
