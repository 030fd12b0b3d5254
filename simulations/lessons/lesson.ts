/**
 * A lesson is an experiment for the book. It takes options and returns text, numbers that the book
 * can quote, and a figure. The same options give the same result, byte for byte.
 */
import {
  resolveSettings,
  type SettingDeclarations,
  type SettingProblem,
  type SettingValues,
} from '../../src/base/settings/settings.ts'

export interface LessonResult {
  /** Distinguishes a result from a `LessonRejection`. */
  readonly kind: 'told'
  readonly text: string
  /** Named numbers against which the book's text is checked. */
  readonly measures: Readonly<Record<string, number>>
  /** SVG. */
  readonly figure: string
}

export interface Lesson {
  readonly name: string
  /** What the lesson shows, in one sentence without a full stop. */
  readonly about: string
  readonly options: SettingDeclarations
  run(given: Readonly<Record<string, unknown>>): LessonResult | LessonRejection
}

export interface LessonRejection {
  readonly kind: 'refused'
  readonly problems: readonly SettingProblem[]
}

/** Creates a lesson. `run` receives validated options. */
export function defineLesson<const D extends SettingDeclarations>(
  name: string,
  about: string,
  options: D,
  run: (values: SettingValues<D>) => Omit<LessonResult, 'kind'>,
): Lesson {
  return {
    name,
    about,
    options,
    run(given) {
      const { values, problems } = resolveSettings(options, given)
      if (problems.length > 0) return { kind: 'refused', problems }
      // A spread would evaluate `figure`, which a lesson may compute on demand.
      return Object.assign(run(values), { kind: 'told' } as const)
    },
  }
}

/** The seed option, shared by all lessons that use randomness. */
export const seed = {
  kind: 'number',
  unit: '',
  default: 7,
  min: 0,
  max: 4294967295,
  why: 'random seed: the same seed gives the same run',
} as const

/** The seeds of a lesson that reports means over several runs. */
export function listSeeds(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i)
}

/** The mean of a value over several runs, rounded to `decimals`. */
export function meanOf<R>(runs: readonly R[], getValue: (run: R) => number, decimals = 0): number {
  const sum = runs.reduce((total, run) => total + getValue(run), 0)
  return Number(formatFixed(sum / runs.length, decimals))
}

/** The cluster size option, shared by the lessons that fill an empty store. */
export const stores = {
  kind: 'number',
  unit: 'stores',
  default: 10,
  min: 3,
  max: 50,
  why: 'number of stores; the last one starts empty',
} as const

/** The first column is left-aligned, and the others right-aligned. */
export function formatTextTable(rows: readonly (readonly (string | number)[])[]): string {
  const widths: number[] = []
  for (const row of rows) {
    row.forEach((cell, i) => (widths[i] = Math.max(widths[i] ?? 0, String(cell).length)))
  }
  const line = (row: readonly (string | number)[]): string =>
    row.map((cell, i) => padCell(cell, widths[i] ?? 0, i)).join('  ')
  return rows.map((row) => `${line(row).trimEnd()}\n`).join('')
}

function padCell(cell: string | number, width: number, column: number): string {
  return column === 0 ? String(cell).padEnd(width) : String(cell).padStart(width)
}

export function formatFixed(value: number, decimals = 1): string {
  return value.toFixed(decimals)
}

/** A nearest-rank quantile; 0.5 is the median. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  const index = Math.ceil(share * sorted.length) - 1
  return sorted[Math.max(0, Math.min(sorted.length - 1, index))] ?? NaN
}

/** One measure for each key, such as `chance16` for the key 16. */
export function createKeyedMeasures(
  name: string,
  keys: readonly number[],
  measured: (index: number) => number,
): Record<string, number> {
  const measures: Record<string, number> = {}
  keys.forEach((key, i) => (measures[`${name}${key}`] = measured(i)))
  return measures
}

/** Narrow enough for a phone. */
const LINE_WIDTH_CHARS = 60

/**
 * Wraps text at `LINE_WIDTH_CHARS`.
 * @param indent spaces before all lines but the first
 */
export function wrapLessonText(text: string, indent = 0): string {
  const lines: string[] = []
  let line = ''
  for (const word of text.split(' ')) {
    const longer = line === '' ? word : `${line} ${word}`
    if (longer.length <= LINE_WIDTH_CHARS - indent) line = longer
    else {
      lines.push(line)
      line = word
    }
  }
  return [...lines, line].join(`\n${' '.repeat(indent)}`)
}

/** Formats a lesson's text: sentences, a table, and an optional closing sentence. */
export function formatLessonText(
  sentences: readonly string[],
  rows: readonly (readonly (string | number)[])[],
  last?: string,
): string {
  const end = last === undefined ? '' : `\n${wrapLessonText(last)}\n`
  return `${wrapLessonText(sentences.join(' '))}\n\n${formatTextTable(rows)}${end}`
}
