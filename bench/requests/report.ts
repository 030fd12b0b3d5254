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
    'Three voters, or three members of `etcd` (Debian 12, 3.4.23), processes on loopback that write to',
    'one disk; both in turn, each round with fresh ones. The program that asks is an agent of its own; that',
    "of etcd is written in Go with etcd's `clientv3/concurrency`, which is faster than its gateway for JSON.",
    'Times side by side count from the moment at which all were asked for. Clusters that rested side by side had granted',
    `${IDLE_WARMUP_LOCKS} locks before that, one after the other. The bare Node programs are three processes`,
    'that only write a row on all three, or read it from two: what the runtime itself costs (`requests/bare-replica.ts`).',
    `${part.at}.`,
    '',
    '| what | beside it | murmur | ratio | bar | holds |',
    '|---|---|---|---|---|---|',
    ...figures.map(formatFigureRow),
    '',
    'A key is what Patroni writes with `--consul`.',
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
  const theirs = etcd.length === 0 ? '' : `${formatMedianAndRange(etcd)} ${unit}`
  const ratio = etcd.length === 0 ? '' : (median(ours) / median(etcd)).toFixed(2)
  const verdict = none ? '' : meetsFigureTarget(figure) ? 'yes' : '**no**'
  const cells = [
    what,
    theirs,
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
