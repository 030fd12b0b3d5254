/** What the terminal, the report, its replay and the figures say of a drawn run follows from its raw data. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import * as v from 'valibot'
import {
  listFrameTimes,
  renderSpreads,
  type Spread,
} from '../../../simulations/command/report/spread-player.ts'
import type { Check } from '../../../simulations/checkers/check.ts'
import type { Fault, FaultStep } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { createNodes, createScenario } from '../../../simulations/scenarios/built-in/cluster.ts'
import { formatMeasureValue } from '../../../simulations/scenarios/measures/labels.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'
import { listNodeStates } from '../../../simulations/scenarios/measures/node-states.ts'
import { at } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { runCli } from '../../../src/cli/run.ts'
import { NO_MEMBER } from '../../../src/gossip/table/members.ts'
import { findMetadataEntry } from '../../../src/gossip/wire/metadata-set.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { AuditedUpdate, isRunning, parseTable, TELLTALE_PROTOCOL } from './audit.ts'
import type { Plan, Row, Step } from './audit.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-audit-'))
afterAll(() => rmSync(folder, { recursive: true }))
writeFileSync(join(folder, 'telltale.mjs'), TELLTALE_PROTOCOL)

const read = (file: string): string => readFileSync(join(folder, file), 'utf8')
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)

async function simulate(command: string): Promise<string> {
  const context = new FakeContext()
  context.cwd = folder
  const code = await runCli(['simulate', ...command.split(' ')], context)
  if (code !== 0) throw new Error(context.err.text)
  return context.out.text
}

/** Some nodes crash while the first publication spreads. Some of those return, and others crash late. */
function drawScenario(
  seed: number,
): Plan & { readonly file: string; readonly workloadEnd: number } {
  const random = Random.from(seed)
  const names = Array.from({ length: 10 + random.int(8) }, (_, i) => `n${i + 1}`)
  const crashed = random.sample(names, 2 + random.int(4))
  const steps: Step[] = [
    { at: 990 + random.int(100), kind: 'crash', nodes: crashed },
    {
      at: 1300 + random.int(500),
      kind: 'restart',
      nodes: [...crashed.slice(1), random.pick(names)],
    },
    { at: 2000 + random.int(1500), kind: 'crash', nodes: random.sample(names, 2) },
  ]
  const scenario = {
    nodes: names.length,
    settled: true,
    duration: 4000,
    ...at([{}, { graph: { kind: 'ring' } }, { graph: { kind: 'random', picks: 1 } }], seed % 3),
    links: [{ link: { loss: 0.2, delay: { kind: 'uniform', from: 10, to: 80 } } }],
    steps: steps.map(({ at: time, ...fault }) => ({ at: time, fault })),
    workload: { at: 1000, every: 50 + random.int(200), count: 2 + random.int(5) },
  }
  const file = `drawn-${seed}.json`
  writeFileSync(join(folder, file), JSON.stringify(scenario))
  const { every, count } = scenario.workload
  return { names, steps, file, workloadEnd: 1000 + Math.max(1000, every * count) }
}

/** The rows that the "Data" link below a plot downloads. */
function readPlotData(page: string, file: string): Row[] {
  const link = new RegExp(`download="${file}.csv" href="data:[^,]*,([^"]*)`).exec(page)
  return parseTable(decodeURIComponent(link?.[1] ?? ''))
}

/** The panels of the page's first replay. */
function readPanels(page: string): Spread[] {
  const [, json = ''] = /<script type="application\/json">(.*?)<\/script>/s.exec(page) ?? []
  return at(v.parse(v.array(v.array(v.custom<Spread>(Boolean))), JSON.parse(json)), 0)
}

/** What a panel draws at a time. */
function drawPanel(panel: Spread, now: number) {
  const svg = renderSpreads([panel], [now], 1, (markup, from, until) =>
    from <= now && now < until ? markup : '',
  )
  const list = (kind: string): string[] =>
    Array.from(
      svg.matchAll(new RegExp(`class="${kind}"><title>(\\w+)`, 'g')),
      ([, name = '']) => name,
    ).sort()
  const counts = Array.from(svg.matchAll(/(\d+) of (\d+)/g), (match) => match.slice(1).map(Number))
  return { knowing: list('knows'), down: list('down'), counts }
}

const SEEDS = [1, 2, 3]
/** Student's t for the interval of three samples. */
const T_OF_THREE = 4.302653

const Sweep = v.object({
  groups: v.tuple([
    v.object({
      informed: v.array(v.object({ ms: v.number(), fraction: v.number(), margin: v.number() })),
      spreads: v.record(
        v.string(),
        v.object({ mean: v.number(), meanHigh: v.nullable(v.number()) }),
      ),
    }),
  ]),
})

describe.each([1, 2, 3, 4, 5, 6])('the scenario %i', (scenarioSeed) => {
  const plan = drawScenario(scenarioSeed)
  const command = `${plan.file} --protocols ./telltale.mjs`
  const runs: { messages: Row[]; rows: Row[]; updates: AuditedUpdate[] }[] = []
  let sweep: v.InferOutput<typeof Sweep>['groups'][0]
  let text = ''
  let page = ''

  beforeAll(async () => {
    const data = `data-${scenarioSeed}`
    const json = await simulate(`${command} --seeds ${SEEDS.join()} --json --data ${data}`)
    sweep = v.parse(Sweep, JSON.parse(json)).groups[0]
    for (const seed of SEEDS) {
      const messages = parseTable(await simulate(`${command} --seed ${seed} --show messages --csv`))
      const rows = parseTable(read(`${data}/updates.csv`)).filter(
        (row) => row['seed'] === `${seed}`,
      )
      runs.push({
        messages,
        rows,
        updates: rows.map((row) => new AuditedUpdate(plan, row, messages)),
      })
    }
    text = await simulate(`${command} --seed 1 --report page.html`)
    page = read('page.html')
  })

  const computeCoverage = (updates: readonly AuditedUpdate[], ms = Infinity): number =>
    updates.flatMap(({ delays }) => delays).filter((delay) => delay <= ms + 1e-6).length /
    sum(updates.map(({ due }) => due))

  function computeCost({ messages }: (typeof runs)[number]): number {
    const sent = messages.filter(({ ms }) => Number(ms) >= 1000 && Number(ms) < plan.workloadEnd)
    let runningMs = 0
    for (let time = 1000; time < plan.workloadEnd; time++)
      runningMs += plan.names.filter((node) => isRunning(plan, node, time)).length
    return (1000 * sum(sent.map(({ bytes }) => Number(bytes)))) / runningMs
  }

  test('lists every message, and delivers one only to a node that runs', () => {
    const bytes = runs.map(({ messages }) => sum(messages.map((row) => Number(row['bytes']))))
    expect(sweep.spreads['totalBytes']?.mean).toBeCloseTo(
      sum(bytes) / runs.length / plan.names.length,
    )
    const messages = runs.flatMap((run) => run.messages)
    expect(messages.map(({ fate }) => fate)).toEqual(expect.arrayContaining(['lost', 'down']))
    const delivered = messages.filter(({ fate }) => fate === 'delivered')
    expect(
      delivered.filter(
        ({ receiver = '', arrivalMs }) => !isRunning(plan, receiver, Number(arrivalMs)),
      ),
    ).toEqual([])
  })

  test('has the true row for each publication', () => {
    const columns = ['number', 'running', 'due', 'reached', 'firstMs', 'meanMs', 'lastMs', 'hops']
    for (const { rows, updates } of runs)
      expect(rows.map((row) => columns.map((name) => Number(row[name])))).toEqual(
        updates.map(({ running, due, delays, counted }, i) =>
          [
            ...[i + 1, running.length, due, delays.length],
            ...[delays[0] ?? 0, sum(delays) / delays.length || 0, delays.at(-1) ?? 0],
            Math.max(0, ...counted.map(({ hops }) => hops)),
          ].map((value) => expect.closeTo(value)),
        ),
      )
  })

  test('has a curve and a table whose intervals take the runs as their samples', () => {
    const estimate = (ms?: number) => {
      const samples = runs.map(({ updates }) => computeCoverage(updates, ms))
      const mean = sum(samples) / 3
      const variance = sum(samples.map((each) => (each - mean) * (each - mean))) / 2
      return { fraction: mean, margin: T_OF_THREE * Math.sqrt(variance / 3) }
    }
    expect(sweep.informed.length).toBeGreaterThan(5)
    for (const { ms, fraction, margin } of sweep.informed)
      expect({ ms, fraction, margin }).toEqual({
        ms,
        fraction: expect.closeTo(estimate(ms).fraction, 4),
        margin: expect.closeTo(estimate(ms).margin, 4),
      })
    const { fraction, margin } = estimate()
    expect(sweep.spreads['factCoverage']).toEqual({
      mean: expect.closeTo(100 * fraction),
      meanHigh: expect.closeTo(100 * (fraction + margin)),
    })
    const drawn = readPlotData(page, 'nodes-that-have-the-update').at(-1)
    expect(Number(drawn?.['fraction'])).toBeCloseTo(computeCoverage(at(runs, 0).updates), 4)
  })

  test('has the cost of its workload in the headline', () => {
    expect(sweep.spreads['workloadBytesPerSecond']?.mean).toBeCloseTo(
      sum(runs.map(computeCost)) / 3,
    )
    const cost = formatMeasureValue(computeCost(at(runs, 0)), 'bytes/s')
    expect(/<header.*?<\/header>/s.exec(page)?.[0]).toContain(cost)
    expect(text.split('\n\n')[0]).toContain(cost)
  })

  test('has a replay with every node, in its state at each time', () => {
    const update = at(at(runs, 0).updates, 0)
    const panel = at(readPanels(page), 0)
    const frames = listFrameTimes([panel])
    expect(panel.nodes.map(({ name }) => name).sort()).toEqual(plan.names.toSorted())
    expect(frames.at(-1)).toBeGreaterThanOrEqual(at(plan.steps, 2).at - update.at)
    for (const now of frames) {
      const time = update.at + now + 1e-6
      const running = plan.names.filter((node) => isRunning(plan, node, time))
      const knowing = running.filter((node) => update.knows(node, time))
      expect({ now, ...drawPanel(panel, now) }).toEqual({
        now,
        knowing: knowing.sort(),
        down: plan.names.filter((node) => !running.includes(node)).sort(),
        counts: [
          [knowing.length, running.length],
          [update.delays.filter((delay) => delay <= now + 1e-6).length, update.due],
        ],
      })
    }
  })

  test('names the sender of every receipt', () => {
    const { at: since, receipts } = at(at(runs, 0).updates, 0)
    const listed = readPlotData(page, 'propagation-node-by-node').filter(({ ms }) => ms !== '')
    expect(
      listed.map(({ node, sender, ms }) => `${node} ${sender} ${Number(ms).toFixed(3)}`).sort(),
    ).toEqual(
      receipts
        .slice(1)
        .map(({ node, sender, at: time }) => `${node} ${sender} ${(time - since).toFixed(3)}`)
        .sort(),
    )
  })
})

test.each([3, 6])(
  'the replays of built-in protocols agree with the scenario %i and its data',
  async (seed) => {
    const plan = drawScenario(seed)
    const data = `built-in-${seed}`
    await simulate(
      `${plan.file} --protocols murmur,swim,push --seed 1 --data ${data} --report page.html`,
    )
    const firsts = parseTable(read(`${data}/updates.csv`)).filter(({ number }) => number === '1')
    const panels = readPanels(read('page.html'))
    expect(panels.map(({ title }) => title)).toEqual(firsts.map(({ protocol }) => protocol))
    for (const [i, panel] of panels.entries()) {
      const { ms, reached, due } = at(firsts, i)
      const frames = listFrameTimes(panels)
      for (const now of frames) {
        const down = plan.names.filter((node) => !isRunning(plan, node, Number(ms) + now))
        expect([now, drawPanel(panel, now).down]).toEqual([now, down.sort()])
      }
      expect(drawPanel(panel, frames.at(-1) ?? 0).counts[1]).toEqual([reached, due].map(Number))
    }
  },
)

test.each([1, 2, 3, 4, 5, 6])(
  'the states of the agents in the run %i are those of their tables',
  (seed) => {
    const random = Random.from(seed)
    const stops = random.sample(['crash', 'outage', 'drain', 'leave'] as const, 3)
    const steps = stops.flatMap((kind, i): FaultStep[] => {
      const nodes = [`n${i + 2}`]
      const stopAt = 900 + random.int(400)
      const back: Fault =
        kind === 'leave' ? { kind: 'rejoin', nodes } : { kind: 'restart', nodes, disk: 'kept' }
      return [
        { at: stopAt, fault: { kind, nodes } },
        { at: stopAt + 100 + random.int(2000), fault: back },
      ]
    })
    steps.push({ at: 1000.5, fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } })
    const plan = { nodes: createNodes(8), steps, faultPhase: 0, recoveryPhase: 0, duration: 5000 }
    const hosts = new Map<string, VirtualHost>()
    const check: Check = { name: 'hosts', onStep: ({ host }) => void hosts.set(host.name, host) }
    const run = new MeasuredRun(createScenario('stops', plan), seed, {
      checked: false,
      extraChecks: [() => check],
    })
    const holdsUpdate = (name: string): boolean => {
      const table = hosts.get(name)?.node?.table
      const index = table?.indexOfHost(hosts.get('n1')?.hostId ?? '') ?? NO_MEMBER
      return (
        index !== NO_MEMBER && findMetadataEntry(table?.metadata(index) ?? [], 'k') !== undefined
      )
    }
    let compared = 0
    while (run.step(50)) {
      const { recorded } = run.measured
      const update = recorded.propagations.find(({ kind }) => kind === 'fact')
      for (const [name, states] of update ? listNodeStates(update, recorded) : []) {
        const { state } = at(states, states.length - 1)
        if (state === 'down') continue
        expect([run.now, name, state]).toEqual([
          run.now,
          name,
          holdsUpdate(name) ? 'knows' : 'lacks',
        ])
        compared++
      }
    }
    expect(compared).toBeGreaterThan(400)
  },
)
