/** Renders the request section of the benchmark report. */
import * as v from 'valibot'
import { median, formatMedianAndRange } from '../statistics.js'
import { Figure, meetsFigureTarget } from './figure.js'
import { IDLE_WARMUP_LOCKS } from './taking.js'

interface Part {
  readonly at: string
  readonly figures: unknown
}

/** @param rested the results for locks after an idle hour */
export function renderRequestSection(part: Part | undefined, rested: Part | undefined): string[] {
  if (part === undefined) return []
  const figures = [...parseFigures(part), ...parseFigures(rested)]
  return [
    '## Requests',
    '',
    'Three lock voters or three `etcd` members (Debian 12, 3.4.23) run on loopback and share one disk.',
    'The systems alternate, with fresh clusters in each round. The client is a separate agent; for etcd',
    'it is a Go program with `clientv3/concurrency`, which is faster than the JSON gateway.',
    'Concurrent requests are timed from their common start. Before their idle period, clusters granted',
    `${IDLE_WARMUP_LOCKS} locks sequentially. The bare Node programs are three processes`,
    'that only write a row to all three or read it from two, to show the cost of the runtime (`requests/bare-replica.ts`).',
    `${part.at}.`,
    '',
    '| measure | baseline | murmur | ratio | target | met |',
    '|---|---|---|---|---|---|',
    ...figures.map(formatFigureRow),
    '',
    'Keys are written through the Consul API, as Patroni does.',
    '',
  ]
}

function parseFigures(part: Part | undefined): readonly Figure[] {
  if (part === undefined) return []
  return v.parse(v.object({ figures: v.array(Figure) }), part.figures).figures
}

export function formatFigureRow(figure: Figure): string {
  const { what, unit, ours, bar } = figure
  const { etcd = [], none = false } = bar
  const baseline = etcd.length === 0 ? '' : `${formatMedianAndRange(etcd)} ${unit}`
  const ratio = etcd.length === 0 ? '' : (median(ours) / median(etcd)).toFixed(2)
  const verdict = none ? '' : meetsFigureTarget(figure) ? 'yes' : '**no**'
  const cells = [
    what,
    baseline,
    `${formatMedianAndRange(ours)} ${unit}`,
    ratio,
    formatTarget(figure),
    verdict,
  ]
  return `| ${cells.join(' | ')} |`
}

function formatTarget({ unit, bar }: Figure): string {
  const { times = 1, share, most, none = false } = bar
  if (none) return ''
  if (share !== undefined) return `at least ${share} of theirs`
  if (most !== undefined) return `at most ${most} ${unit}`
  return `at most ${times === 1 ? '' : `${times} times `}theirs`
}
