/** Tests what `murmur simulate rebalance` accepts, prints and writes. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
import { simulate } from '../../../simulations/command/library/simulate.ts'
import { createRingFrames } from '../../../simulations/command/report/ring-frames.ts'
import { drawCirclePanel } from '../../../simulations/command/report/ring-picture.ts'
import { renderRingReplay } from '../../../simulations/command/report/ring-replay.ts'
import { rebalanceScenario } from '../../../simulations/scenarios/built-in/rebalance.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { toTime } from '../../../simulations/scenarios/measures/summary.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-rebalance-'))
afterAll(() => rmSync(folder, { recursive: true }))

const SMALL = '--nodes 4 --joins 1 --tokens 2'

async function run(commandLine: string) {
  const context = new FakeContext()
  context.cwd = folder
  const code = await runCli(['simulate', ...commandLine.split(' ')], context)
  return { code, out: context.out.text, err: context.err.text }
}

test.each([
  [{ joins: 0 }, 'joins'],
  [{ nodes: 4, joins: 0, leaves: 2 }, 'replicas'],
  [{ nodes: 3, joins: 9, leaves: 4 }, 'leaves'],
  [{ nodes: 10, deaths: 5 }, 'deaths'],
  [{ nodes: 4, joins: 1, racks: 6 }, 'racks'],
  [{ nodes: 5000, tokens: 256 }, 'tokens'],
  [{ nodes: 1, racks: 1, replicas: 1, partition: '1s' }, 'partition'],
  [{ minority: 40 }, 'minority'],
  [{ loss: 100 }, 'loss'],
])('rebalance rejects %j because of %s', (options, setting) => {
  expect(rebalanceScenario.build(options, Random.from(1))).toMatchObject({
    kind: 'refused',
    problems: [{ setting }],
  })
})

test('a protocol without a ring is rejected by name, by the command and by the library', async () => {
  expect(await run(`rebalance ${SMALL} --compare swim,rapid`)).toEqual({
    code: 2,
    out: '',
    err: expect.stringContaining('rapid'),
  })
  await expect(simulate({ scenario: 'rebalance', protocol: 'push' })).rejects.toThrow(RangeError)
})

test('a measure of the ring is rejected in a scenario without one, and the reverse', async () => {
  expect(await run('small --measure ringFinalMs')).toMatchObject({ code: 2 })
  expect(await run('rebalance --measure arrivalLastMs')).toMatchObject({ code: 2 })
})

test('the JSON output and the library have the same value for every measure of a rebalance', async () => {
  const options = { nodes: 4, joins: 1, tokens: 2 }
  const { measures, traceHash } = await simulate({ scenario: 'rebalance', options })
  expect(Object.keys(measures)).toEqual(expect.arrayContaining([...rebalanceScenario.measures]))
  const { out } = await run(`rebalance ${SMALL} --json`)
  expect(JSON.parse(out)).toMatchObject({ passed: true, traceHash, measures })
})

test('a sweep of rebalances has a row for each run, and plots the time to the final ring', async () => {
  const { code, out } = await run(
    `rebalance ${SMALL} --delay 1,50 --seeds 1 --csv --figure delay.svg`,
  )
  expect(code).toBe(0)
  const [head = [], ...rows] = out
    .trim()
    .split('\n')
    .map((line) => line.split(','))
  const [near, far] = rows.map((row) => Number(row[head.indexOf('ringFinalMs')]))
  expect(near).toBeGreaterThan(0)
  expect(far).toBeGreaterThan(Number(near))
  expect(readFileSync(join(folder, 'delay.svg'), 'utf8')).toMatch(/^<svg/)
})

test('the CSV output of a rebalance has a line for each node that applies an epoch', async () => {
  const { out } = await run(`rebalance ${SMALL} --csv --report report.html`)
  const rows = out.split('\n').map((line) => line.split(','))
  const finalEpoch = 1 + Number(rows.find((row) => row[1] === 'ringEpochs')?.[4])
  const lines = rows.filter((row) => row[1] === 'epoch applied' && Number(row[4]) === finalEpoch)
  expect(lines.map((row) => row[2])).toEqual(['n1', 'n2', 'n3', 'n4', 'n5'])
  expect(readFileSync(join(folder, 'report.html'), 'utf8')).toContain('data-until=')
})

test('the replay of a rebalance shows the nodes disagree, and ends when they agree', () => {
  const options = { nodes: 5, joins: 1, leaves: 1, tokens: 2, partition: '2s' }
  const built = rebalanceScenario.build(options, Random.from(1))
  if (built.kind !== 'scenario') throw new Error('invalid options')
  const measuredRun = new MeasuredRun(built.scenario, 1, { checked: true })
  while (measuredRun.step(Infinity)) continue
  const { summary, recorded: all } = measuredRun.measured
  const recorded = assertDefined(all.ring, 'a recording')
  const frames = createRingFrames(recorded, built.scenario)

  const held = frames.map(({ nodes }) => [
    ...new Set(nodes.flatMap((node) => (node.role === 'leaving' ? [] : (node.epoch ?? [])))),
  ])
  expect(held[0]).toEqual([1])
  expect(held.some(({ length }) => length > 1)).toBe(true)
  expect(held.at(-1)).toEqual([recorded.finalEpoch])
  expect(toTime(at(frames, frames.length - 1).at)).toBe(summary['ringFinalMs'])
  for (const { at: time, nodes } of frames)
    expect(nodes.filter(({ isCutOff }) => isCutOff)).toHaveLength(time < 2000 ? 1 : 0)

  // The page stores shared elements once, and must still show exactly those of each frame.
  const [panel = ''] = renderRingReplay(recorded, built.scenario).split('</svg>')
  const groups = panel
    .split('<g data-from=')
    .slice(1)
    .map((group) => {
      const [, from, until, content = ''] =
        /^"(\d+)" data-until="(\d+)"[^>]*>(.*)<\/g>$/s.exec(group) ?? []
      return { from: Number(from), until: Number(until), content }
    })
  for (const [index, frame] of frames.entries()) {
    const shown = groups
      .filter(({ from, until }) => from <= index && index < until)
      .map(({ content }) => content)
      .join('')
    const elements = drawCirclePanel(frame, recorded)
    expect(elements.filter((element) => !shown.includes(element))).toEqual([])
    expect(shown).toHaveLength(elements.join('').length)
  }
})

async function readReport(flags: string) {
  const { code, out } = await run(
    `rebalance --nodes 3 --racks 1 --tokens 2 ${flags} --report head.html`,
  )
  expect(code).toBe(0)
  const page = readFileSync(join(folder, 'head.html'), 'utf8')
  const [head, tone, heading] =
    /<header class="card headline (\w+)"[^]*<h1>(.*)<\/h1>[^]*<\/header>/.exec(page) ?? []
  return { out, page, head, tone, heading }
}

test.each(['--seed 1', '--seeds 1'])(
  'with %s, the report of lost data is red, although the run passes',
  async (seeds) => {
    expect(await readReport(`--joins 0 --deaths 1 --replicas 1 ${seeds}`)).toMatchObject({
      tone: 'bad',
    })
  },
)

test("the report of a long exchange opens with the terminal's answer, its bytes and its rate limit", async () => {
  const { out, page, head, tone, heading } = await readReport('--joins 1 --leaves 1 --size 2TiB')
  expect([tone, heading]).toEqual(['ok', out.split('\n')[0]])
  expect(head).toMatch(/2\.0 TiB[^]*32 MiB\/s/)
  expect(page).not.toMatch(/\d{4}\.\d{3} s/)
})
