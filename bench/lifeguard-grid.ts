/**
 * Reproduces the interval experiment of the Lifeguard paper in the simulator. C of 128 nodes
 * alternate between D ms with blocked sockets and I ms of normal operation; their timers keep
 * running. Compares plain SWIM with the default settings on false positives and detection time,
 * then shows the trade-off of the minimum suspicion timeout. Writes .murmur/lifeguard-grid.md.
 *
 *   node --import tsx bench/lifeguard-grid.ts         a subset of the grid (about ten minutes)
 *   node --import tsx bench/lifeguard-grid.ts --all   the paper's full grid (an hour on two cores)
 *
 * Cells are measured by one process per CPU. `--rows FILE` saves one result per line and skips the
 * cells already in the file.
 */
import * as Plot from '@observablehq/plot'
import { spawn } from 'node:child_process'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import * as v from 'valibot'
import { assertDefined } from '../src/base/assert.js'
import { Random } from '../src/base/random.js'
import type { ProtocolSettings } from '../src/gossip/protocol-settings.js'
import { renderPlot, palette } from '../simulations/laboratory/report/drawing.js'
import { createSvgFile } from '../simulations/laboratory/report/figure.js'
import { MeasuredRun, type RunMeasurements } from '../simulations/measures/measured.js'
import { namedScenarios } from '../simulations/scenarios/catalogue.js'
import { plainSwim as swim, swimSwitches } from '../simulations/variants.js'
import { median } from './statistics.js'
import { writeReport } from './report-file.js'

type Settings = Partial<ProtocolSettings>
type Options = Readonly<Record<string, unknown>>

const all = process.argv.includes('--all')
const SEED = 1
const NODES = 128
const SPAN_MS = all ? 120_000 : 32_000
/**
 * The paper's parameters: C stalled nodes, stall duration D (ms), and interval I (ms) between
 * stalls.
 */
const C = all ? [1, 4, 8, 12, 16, 20, 24, 28, 32] : [4, 16, 32]
const D = all ? [128, 512, 2048, 8192, 16_384, 32_768] : [2048, 8192]
const I = all ? [1, 4, 16, 64, 256, 1024, 4096, 16_384] : [64]
const SUSPICION_FACTORS = [0.5, 1, 1.4, 2, 4]
const CRASH_RUNS = all ? 20 : 5

const cells = C.flatMap((c) => D.flatMap((d) => I.map((i) => ({ c, d, i }))))
type Cell = (typeof cells)[number]

const counts = v.object({ all: v.number(), healthy: v.number() })
/** A cell with the false positives of plain SWIM (`plain`) and of the default settings (`ours`). */
const rowSchema = v.object({
  c: v.number(),
  d: v.number(),
  i: v.number(),
  plain: counts,
  ours: counts,
})
type Row = v.InferOutput<typeof rowSchema>

const part = getOption('--part')
if (part !== undefined) {
  for (const cell of findUnmeasuredCells(selectShard(part)))
    process.stdout.write(`${JSON.stringify(measureCell(cell))}\n`)
  process.exit()
}
const grid = await measureGrid()
const detectionTimes = { swim: measureDetectionTimes(swim), ours: measureDetectionTimes({}) }
log(JSON.stringify(detectionTimes))
const tradeOff = SUSPICION_FACTORS.map((suspicionFactor) => {
  const settings = { suspicionFactor }
  const stallOptions = { nodes: NODES, stalled: 16, stop: 8192, run: 64, span: SPAN_MS }
  const loss = { nodes: 50, loss: 50 }
  const row = {
    suspicionFactor,
    detection: median(measureDetectionTimes(settings)),
    pause: findLongestToleratedPause(settings),
    stall: countFalsePositives(runScenario('stall', stallOptions, settings, SEED)).all,
    loss: countFalsePositives(runScenario('loss', loss, settings, SEED)).all,
  }
  log(JSON.stringify(row))
  return row
})
writeReport('lifeguard-grid.md', renderReport())
writeReport('suspicion-trade-off.svg', renderTradeOffPlot())

function getOption(name: string): string | undefined {
  const at = process.argv.indexOf(name)
  return at < 0 ? undefined : process.argv[at + 1]
}

/** Reads the results that an earlier run saved to the `--rows` file. */
function readSavedRows(): Row[] {
  const file = getOption('--rows')
  if (file === undefined || !existsSync(file)) return []
  const lines = readFileSync(file, 'utf8').split('\n')
  return lines.filter((line) => line !== '').map((line) => v.parse(rowSchema, JSON.parse(line)))
}

function findUnmeasuredCells(wanted: readonly Cell[]): Cell[] {
  const measuredKeys = new Set(readSavedRows().map(cellKey))
  return wanted.filter((cell) => !measuredKeys.has(cellKey(cell)))
}

function cellKey({ c, d, i }: Cell): string {
  return `${c} ${d} ${i}`
}

/** Parses `K/N` and selects every Nth cell, starting at index K. */
function selectShard(text: string): readonly Cell[] {
  const [k, n] = text.split('/').map(Number)
  return cells.filter((_, index) => index % (n ?? 1) === k)
}

function measureCell(cell: Cell): Row {
  const options = { nodes: NODES, stalled: cell.c, stop: cell.d, run: cell.i, span: SPAN_MS }
  const [plain, ours] = [swim, {}].map((settings) =>
    countFalsePositives(runScenario('stall', options, settings, SEED)),
  )
  return v.parse(rowSchema, { ...cell, plain, ours })
}

/** Measures all cells, split across child processes. */
async function measureGrid(): Promise<Row[]> {
  const parts = Math.min(availableParallelism(), findUnmeasuredCells(cells).length)
  const rows = await Promise.all(
    Array.from({ length: parts }, (_, k) => measureShardInChild(`${k}/${parts}`)),
  )
  const all = new Map([...readSavedRows(), ...rows.flat()].map((row) => [cellKey(row), row]))
  return cells.map((cell) => assertDefined(all.get(cellKey(cell)), cellKey(cell)))
}

async function measureShardInChild(part: string): Promise<Row[]> {
  const file = getOption('--rows')
  const args = ['--import', 'tsx', fileURLToPath(import.meta.url), ...process.argv.slice(2)]
  const child = spawn(process.execPath, [...args, '--part', part], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const rows: Row[] = []
  for await (const line of createInterface({ input: child.stdout })) {
    rows.push(v.parse(rowSchema, JSON.parse(line)))
    if (file !== undefined) appendFileSync(file, `${line}\n`)
    log(line)
  }
  return rows
}

/**
 * Plots detection time against the longest tolerated pause, with one point per suspicion factor.
 */
function renderTradeOffPlot(): string {
  const label = 'Detection time against tolerated pause, by suspicionFactor'
  const location = { x: 'detection', y: 'pause' } as const
  const plot = renderPlot(
    { label, height: 330 },
    {
      marginTop: 30,
      x: { label: 'seconds until half of the survivors know of a crash', domain: [0, 14] },
      y: { label: 'longest pause without being marked down, s', domain: [0, 8], grid: true },
      marks: [
        Plot.line(tradeOff, { ...location, stroke: palette.ours, strokeWidth: 2 }),
        Plot.dot(tradeOff, { ...location, r: 5, fill: palette.ours, stroke: 'var(--back)' }),
        Plot.text(tradeOff, {
          ...location,
          text: ({ suspicionFactor, loss }: (typeof tradeOff)[number]) =>
            `${suspicionFactor}: ${loss} false at 50 % loss`,
          textAnchor: 'start',
          dx: 10,
          dy: 8,
          fill: palette.text,
        }),
      ],
    },
  )
  return createSvgFile(plot, label, 'node --import tsx bench/lifeguard-grid.ts')
}

function runScenario(
  name: string,
  options: Options,
  settings: Settings,
  seed: number,
): RunMeasurements {
  const built = namedScenarios.find((each) => each.name === name)?.build(options, Random.from(seed))
  if (built?.kind !== 'scenario') throw new Error(`${name}: ${JSON.stringify(built)}`)
  const { scenario } = built
  const changed = {
    ...scenario,
    settings: { ...scenario.settings, ...settings },
    ...(settings === swim && { baseline: swimSwitches }),
  }
  const run = new MeasuredRun(changed, seed, { checked: false })
  while (run.step(1000)) continue
  return run.measured
}

function countFalsePositives(measured: RunMeasurements | undefined): {
  all: number
  healthy: number
} {
  const { falseAlarms = 0, falseAlarmsAtHealthy = 0 } = measured?.recorded.alarms ?? {}
  return { all: falseAlarms, healthy: falseAlarmsAtHealthy }
}

/** For each seed, the seconds until half of the survivors have detected one crash. */
function measureDetectionTimes(settings: Settings): number[] {
  return Array.from({ length: CRASH_RUNS }, (_, i) => {
    const { summary } = runScenario('detection', { nodes: NODES }, settings, SEED + i)
    return Number(summary['detectionMedianMs']) / 1000
  })
}

/** The longest process pause, in whole seconds, for which no node marks the process down. */
function findLongestToleratedPause(settings: Settings): number {
  for (let pause = 1000; pause <= 20_000; pause += 1000) {
    const singlePause = {
      nodes: 30,
      stalled: 1,
      stop: pause,
      run: 60_000,
      span: pause,
      what: 'process',
    }
    const { recorded } = runScenario('stall', singlePause, settings, SEED)
    if (recorded.alarms.impairedMarkedDown > 0) return (pause - 1000) / 1000
  }
  return 20
}

function renderReport(): string {
  const sum = (pick: (row: (typeof grid)[number]) => number): number =>
    grid.reduce((total, row) => total + pick(row), 0)
  const plain = sum((row) => row.plain.all)
  const ours = sum((row) => row.ours.all)
  const formatPercent = (count: number): string => `${((100 * count) / plain).toFixed(2)} %`
  const formatMedian = (values: readonly number[]): string => `${median(values).toFixed(2)} s`
  const meetsTarget =
    ours <= 0.015 * plain && median(detectionTimes.ours) <= median(detectionTimes.swim)
  return `# The Lifeguard grid and the suspicion trade-off

<!-- Written by \`node --import tsx bench/lifeguard-grid.ts\`. -->

In the simulator, seed ${SEED}: ${NODES} nodes of which C pause repeatedly for ${SPAN_MS / 1000} s: their sockets block for D ms, then work for I ms, while their timers keep running (Dadgar, Phillips and Currey, "Lifeguard", DSN 2018, arXiv 1707.00788, section
V, the interval experiment). A false positive is one of the other nodes being marked down; in brackets, those raised by healthy nodes. Plain SWIM: period 1 s, timeout 0.5 s, k = 3, suspicion 5 log10 N s. Ours: as
shipped.

C: ${C.join(', ')}; D: ${D.join(', ')} ms; I: ${I.join(', ')} ms${all ? '' : ": a part of the paper's grid, and a quarter of its time; `--all` runs the whole"}.

| C | D ms | I ms | plain SWIM | ours |
|---|---|---|---|---|
${(all ? sumOverIntervals() : grid).map((row) => `| ${row.c} | ${row.d} | ${row.i} | ${formatCounts(row.plain)} | ${formatCounts(row.ours)} |`).join('\n')}
| all | | | ${plain} | ${ours} |
| of plain SWIM's | | | | ${formatPercent(ours)} |
| one crash of ${NODES} known to half, median of ${CRASH_RUNS} | | | ${formatMedian(detectionTimes.swim)} | ${formatMedian(detectionTimes.ours)} |

Target: at most 1.5 % of plain SWIM's false positives, and a median detection no slower than its. **${meetsTarget ? 'Met' : 'Missed'}.**

## The trade-off of the minimum suspicion timeout

The suspicion lasts at least \`suspicionFactor\` x max(1, log10 N) s; shipped are 1.4 (\`lan\`) and 2 (\`calm\`). Detection: one crash
of ${NODES}, known to half, median of ${CRASH_RUNS} seeds. Pause: the longest pause of one process among 30 that no node marked down,
in whole seconds. False alarms: 16 of ${NODES} with D = 8192 ms, I = 64 ms; and 50 nodes under 50 % loss for a minute.

![Detection time against the tolerated pause](suspicion-trade-off.svg)

| factor | detection | tolerated pause | false alarms, repeated pauses | false alarms, 50 % loss |
|---|---|---|---|---|
${tradeOff.map((row) => `| ${row.suspicionFactor} | ${row.detection.toFixed(2)} s | ${row.pause} s | ${row.stall} | ${row.loss} |`).join('\n')}
`
}

/** Aggregates to one row per C and D, because the full grid has hundreds of cells. */
function sumOverIntervals(): (Omit<Row, 'i'> & { i: string })[] {
  return C.flatMap((c) =>
    D.map((d) => {
      const rows = grid.filter((row) => row.c === c && row.d === d)
      const { plain, ours } = rows.reduce((sum, row) => ({
        ...sum,
        plain: addCounts(sum.plain, row.plain),
        ours: addCounts(sum.ours, row.ours),
      }))
      return { c, d, i: 'all', plain, ours }
    }),
  )
}

function addCounts(a: Row['plain'], b: Row['plain']): Row['plain'] {
  return { all: a.all + b.all, healthy: a.healthy + b.healthy }
}

function formatCounts({ all: every, healthy }: { all: number; healthy: number }): string {
  return `${every} (${healthy})`
}

function log(line: string): void {
  process.stderr.write(`${line}\n`)
}
