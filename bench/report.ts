/** Renders the benchmark report as Markdown from the saved results. */
import { isRecord } from './lab.js'
import { renderMissedTargets } from './missed-targets.js'
import { renderRequestSection } from './requests/report.js'
import { renderRingSection } from './ring-report.js'
import {
  formatRowTarget,
  meetsRowTarget,
  formatRowValues,
  IDLE_BUDGET,
  rows,
  type RowFigures,
} from './serf-measures.js'
import { median, formatMedianAndRange } from './statistics.js'

export type PartName =
  | 'codec'
  | 'swim'
  | 'ring'
  | 'ring-balance'
  | 'data'
  | 'requests'
  | 'rested'
  | 'outage'
  | 'takeover'
  | 'encryption'

export interface Results {
  machine: string
  parts: Partial<Record<PartName, { readonly at: string; readonly figures: PartFigures }>>
  /** Keyed by row name. */
  rows: Record<string, RowFigures & { readonly at: string }>
}

type PartFigures = Readonly<Record<string, unknown>>

export function renderBenchmarkReport(results: Results): string {
  const lines = [...renderMainSection(results), ...renderExtraSection(results)]
  return [...lines, ...renderMissedTargets(lines)].join('\n')
}

function renderMainSection(results: Results): string[] {
  return [
    '# Measured',
    '',
    '<!-- Written by `npm run bench` from results.json. -->',
    '',
    `Machine of the last run: ${results.machine}; rows of another day may be another's. Median`,
    '(least-most, how many), or a sum with its parts. Both systems',
    "ran in turn on the same machine; `serf` is Debian 12's package (0.9.4~ds1-1+b13), LAN profile, ours",
    'at default settings. Clusters are real processes in network namespaces of their own, measured by the',
    'lines they print, one cluster at a time. Memory is the mean over all agents, 45 s after the cluster',
    'is whole. `npm run bench` repeats all; what it lacks, it names.',
    '',
    ...renderSerfTable(results),
    '',
    ...renderOutage(results),
    ...renderTakeover(results),
    ...renderEncryption(results),
    ...renderRingSection(results.parts),
    ...renderStreaming(results),
    ...renderRequestSection(results.parts.requests, results.parts.rested),
  ]
}

function renderExtraSection(results: Results): string[] {
  return ['## Beside it', '', ...renderCodec(results), ...renderSwim(results), '']
}

function renderSerfTable(results: Results): string[] {
  const head = ['| what | serf | murmur | bar | holds | measured |', '|---|---|---|---|---|---|']
  const lines = rows.map((plan) => {
    const row = results.rows[plan.name]
    if (row === undefined) return `| ${plan.name} | | | ${formatRowTarget(plan)} | not measured | |`
    const meetsTarget = meetsRowTarget(plan, row)
    const failed = (count: number): string => (count === 0 ? '' : `, ${count} gave up`)
    const cells = [
      plan.name,
      `${formatRowValues(plan, row.serf)}${failed(row.failed.serf)}`,
      `${formatRowValues(plan, row.murmur)}${failed(row.failed.murmur)}`,
      formatRowTarget(plan),
      meetsTarget === undefined ? 'not known' : meetsTarget ? 'yes' : '**no**',
      row.at,
    ]
    return `| ${cells.join(' | ')} |`
  })
  return [...head, ...lines]
}

/** Compares outage detection with the released build, which has no liveness connections. */
function renderOutage(results: Results): string[] {
  const part = results.parts.outage
  const what =
    'A whole machine of 30 goes, and nothing is closed or refused: the last live agent knows'
  if (part === undefined) return [`${what} after a time that was not measured yet.`, '']
  const [ours, released] = [toNumbers(part.figures['ours']), toNumbers(part.figures['released'])]
  const meetsTarget = median(ours) <= 1.1 * median(released)
  return [
    `${what} after ${formatMedianAndRange(ours)} s; the released build in the same run ${formatMedianAndRange(released)} s. The bar is no later,`,
    `within a tenth: ${meetsTarget ? 'holds' : '**missed**'}. ${part.at}.`,
    '',
  ]
}

/** There is no baseline: Redis and etcd free a lock only when its TTL expires. */
function renderTakeover({ parts: { takeover: part } }: Results): string[] {
  if (part === undefined) return []
  const getNumbers = (name: string): readonly number[] => toNumbers(part.figures[name])
  const withoutHelper = getNumbers('leadsAlone')
  return [
    'Three copies of a program that runs an agent, each in a process of its own, on a machine with other work for both cores.',
    `The one that leads is killed with \`kill -9\`: another one leads after ${formatMedianAndRange(getNumbers('leads'))} s, and every part of a shared`,
    `group has an owner again after ${formatMedianAndRange(getNumbers('parts'))} s. ${part.at}.`,
    ...(withoutHelper.length === 0
      ? []
      : [
          `If all that it had started is killed too, \`--lock-ttl\` has to pass: ${formatMedianAndRange(withoutHelper)} s.`,
        ]),
    '',
  ]
}

function renderEncryption(results: Results): string[] {
  const part = results.parts.encryption
  if (part === undefined) return []
  const getNumbers = (kind: string, what: string): readonly number[] => {
    const figures = part.figures[kind]
    return toNumbers(isRecord(figures) ? figures[what] : undefined)
  }
  const verdict = (meetsTarget: boolean): string => (meetsTarget ? 'holds' : '**missed**')
  const [bytes, cpu, memory] = [
    getNumbers('sealed', 'bytes'),
    getNumbers('sealed', 'cpu'),
    getNumbers('sealed', 'memory'),
  ]
  const limits = {
    cpu: IDLE_BUDGET.cpu * IDLE_BUDGET.sealed,
    memory: IDLE_BUDGET.memory * IDLE_BUDGET.sealed,
  }
  const [ratios, turns] = [toNumbers(part.figures['ratios']), toNumbers(part.figures['turns'])]
  return [
    `With a keyring a steady agent of 30 sends ${formatMedianAndRange(bytes)} B/s, serf with its own ${formatMedianAndRange(getNumbers('serf', 'bytes'))} B/s; the bar is`,
    `no more: ${verdict(median(bytes) <= median(getNumbers('serf', 'bytes')))}. It takes ${formatMedianAndRange(cpu)} ms/s of processor time, serf ${formatMedianAndRange(getNumbers('serf', 'cpu'))};`,
    `the bar is ${limits.cpu.toFixed(1)}: ${verdict(median(cpu) <= limits.cpu)}. It takes ${formatMedianAndRange(memory)} MiB of memory; the bar is ${limits.memory.toFixed(0)}:`,
    `${verdict(median(memory) <= limits.memory)}. Beside 30 agents without one, from 45 s after the start on, it takes ${formatMedianAndRange(ratios)} times as much processor`,
    'time as those.',
    `While 1,000 peers connect at once no turn of an agent takes longer than`,
    `${formatMedianAndRange(turns)} ms of processor time; the bar is 50: ${verdict(median(turns) <= 50)}. ${part.at}.`,
    '',
  ]
}

function toNumbers(value: unknown): number[] {
  return Array.isArray(value) ? value.map(Number) : []
}

function renderCodec(results: Results): string[] {
  const part = results.parts.codec
  if (part === undefined) return []
  const { bytes, own, json } = part.figures
  const isFast = isRecord(own) && Number(own['median']) >= 3e6
  return [
    `- Codec, a ping with six updates (${String(bytes)} bytes), encoded, taken and decoded: ${formatMillions(own)}`,
    `  million round trips a second of processor time; JSON of the same content in the same run ${formatMillions(json)}.`,
    `  The bar is 3 million, kept by a processor on which JSON reached 0.19: ${isFast ? 'holds' : '**missed**'}. ${part.at}.`,
  ]
}

function renderSwim(results: Results): string[] {
  const part = results.parts.swim
  if (part === undefined) return []
  const figure = (name: string): string => Number(part.figures[name]).toFixed(1)
  return [
    `- \`swim\` 0.6.0 (with overrides, in one process, ${String(part.figures['members'])} members, one probe a second,`,
    `  suspicion 5 s): all see all after ${figure('wholeSeconds')} s, a silent member seen dead after`,
    `  ${figure('firstSeconds')} s by the first and ${figure('lastSeconds')} s by the last,`,
    `  ${figure('cpuMsPerSecond')} ms of processor time a second and member. ${part.at}.`,
  ]
}

function formatMillions(spread: unknown): string {
  if (typeof spread !== 'object' || spread === null) return '?'
  const { median, min, max }: Record<string, number> = { ...spread }
  return [median, min, max]
    .map((value) => ((value ?? Number.NaN) / 1e6).toFixed(2))
    .reduce((text, value, i) =>
      i === 0 ? value : i === 1 ? `${text} (${value}` : `${text}-${value})`,
    )
}

/** The section on range streaming, with a target for each figure. */
function renderStreaming(results: Results): string[] {
  const part = results.parts.data
  if (part === undefined) return []
  const figure = (name: string): number => Number(part.figures[name])
  const speed = (name: string): string => `${(figure(name) / 1e6).toFixed(0)} MB/s`
  const mebibytes = (name: string): string => `${(figure(name) / 2 ** 20).toFixed(0)} MiB`
  const slower = Math.min(figure('scan'), figure('write'))
  const memory = Math.max(figure('targetMemory'), figure('sourceMemory'))
  const meetsTarget = (isMet: boolean): string => (isMet ? 'yes' : '**no**')
  const share = ((figure('copy') / slower) * 100).toFixed(0)
  return [
    '## Moving rows',
    '',
    `${figure('rows')} rows of ${(figure('bytes') / figure('rows')).toFixed(0)} bytes, ` +
      `loopback, LevelDB, both processes on this machine. Medians of ${figure('runs')} runs. ${part.at}.`,
    '',
    '| what | measured | bar | holds |',
    '|---|---|---|---|',
    `| transport alone, checksums on, two processes | ${speed('transport')} | ` +
      `at least 200 MB/s | ${meetsTarget(figure('transport') >= 200e6)} |`,
    `| store to store, over the slower of scan (${speed('scan')}) and synced batches ` +
      `(${speed('write')}) | ${share} % (${speed('copy')}) | at least 60 % | ` +
      `${meetsTarget(figure('copy') >= 0.6 * slower)} |`,
    `| the same, with both copies compared by digests afterwards | ${speed('whole')} | | |`,
    `| bytes on the wire over bytes of rows | ${figure('overhead')} | at most 1.05 | ` +
      `${meetsTarget(figure('overhead') <= 1.05)} |`,
    `| private memory it takes: target ${mebibytes('targetMemory')}, source ` +
      `${mebibytes('sourceMemory')} | | at most 64 MiB | ${meetsTarget(memory <= 64 * 2 ** 20)} |`,
    `| transport by processor time of the drawing side | ${speed('transportByProcessor')} | | |`,
    '',
    ...(part.figures['earlierTargetMemory'] === undefined
      ? []
      : [
          `This was repeated: in an earlier run of the same sitting the target took ${mebibytes('earlierTargetMemory')}.`,
          '',
        ]),
  ]
}
