/**
 * Formats the outcome of a swarm as text: coverage counts, and each failure with the command that
 * reproduces it.
 */
import type { Violation } from '../../checkers/check.ts'
import { formatPaddedTable } from '../../../src/cli/layout/table.ts'
import type { Colours } from '../../../src/cli/command-context.ts'
import type { SwarmSurvey } from './survey.ts'
import type { SwarmOptions } from './options.ts'

export interface FailedSeed {
  readonly seed: number
  readonly nodes: number
  readonly violation: Violation | null
  /** The command that reproduces the failure. */
  readonly repeat: string
  /** The file with the shrunk scenario; null if it was not shrunk. */
  readonly file: string | null
}

const COLUMNS = 3
const MAX_PRINTED_FAILURES = 20

/** @param idle the coverage counters that unexpectedly stayed 0 */
export function formatSwarmResult(
  options: SwarmOptions,
  survey: SwarmSurvey,
  failures: readonly FailedSeed[],
  idle: readonly string[],
  colours: Colours,
): string {
  const last = options.seed + survey.runs - 1
  const hours = survey.nodeHours.toFixed(1)
  const lines = [
    `${colours.bold('swarm')}: ${survey.runs} runs, seeds ${options.seed} to ${last}`,
    colours.dim(
      `${hours} simulated node-hours; slowest convergence ${formatSeconds(survey.slowestAgreement)} s`,
    ),
    '',
    ...formatCounts(survey.counts),
    '',
    ...formatExemptions(survey.excused),
    ...failures
      .slice(0, MAX_PRINTED_FAILURES)
      .flatMap((failure) => formatFailure(failure, colours)),
    ...(idle.length === 0 ? [] : [`${colours.yellow('not covered')}: ${idle.join(', ')}`]),
    formatVerdict(failures.length, survey.runs === options.runs && idle.length === 0, colours),
  ]
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}

export function formatCounts(counts: Readonly<Record<string, number>>): string[] {
  const cells = Object.entries(counts)
  const height = Math.ceil(cells.length / COLUMNS)
  const rows = Array.from({ length: height }, (_, row) =>
    Array.from({ length: COLUMNS }, (__, column) => cells[column * height + row] ?? ['', '']),
  )
  return formatPaddedTable(
    rows.map((row) => row.flatMap(([name, count]) => [name, String(count)])),
  ).map((line) => `  ${line}`)
}

/**
 * Lists how often each exemption applied. A high count means that it may be hiding a class of bugs.
 */
export function formatExemptions(excused: Readonly<Record<string, number>>): string[] {
  const rows = Object.entries(excused).map(([why, count]) => [String(count), why])
  return rows.length === 0
    ? []
    : ['excused:', ...formatPaddedTable(rows).map((line) => `  ${line}`), '']
}

function formatFailure(
  { seed, nodes, violation, repeat, file }: FailedSeed,
  colours: Colours,
): string[] {
  const where = `seed ${seed}, ${nodes} nodes`
  if (violation === null) return [`${colours.red('failed')}  ${where}`]
  const { check, at, host, what } = violation
  return [
    `${colours.red(check)}  ${where}, at ${formatSeconds(at)} s: ${host} ${what}`,
    `  repeat with: ${repeat}`,
    ...(file === null ? [] : [`  reduced to:  murmur simulate ${file} --seed ${seed}`]),
  ]
}

function formatVerdict(failed: number, isConclusive: boolean, colours: Colours): string {
  if (failed > 0) return `${colours.red('FAILED')} in ${failed} run${failed === 1 ? '' : 's'}`
  return isConclusive
    ? colours.green('PASSED')
    : `${colours.yellow('NOT PROVED')}: no run failed, but the runs were cut short or missed some cases`
}

function formatSeconds(millis: number): string {
  return (millis / 1000).toFixed(1)
}
