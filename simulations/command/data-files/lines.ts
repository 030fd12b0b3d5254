/** What the files that a scenario names have in common: lines, cells, and names in any script. */
import { readFileSync, statSync } from 'node:fs'
import { truncateText } from '../../../src/base/escape-text.ts'
import { decodeTextFile } from '../../../src/client/text-encoding.ts'
import { parseCsv } from '../../../src/features/kv/cli/rows/csv.ts'

export interface Line {
  readonly number: number
  readonly text: string
}

/** A space stands for any run of whitespace. */
export type Delimiter = ',' | '\t' | ';' | ' '

export const NUMBER = /^[+-]?(?:\d+[.,]?\d*|\.\d+)(?:e[+-]?\d+)?$/i

/** A comment, a row without values, or the line in which a spreadsheet names its delimiter. */
const SKIPPED_LINE = /^\s*[#%]|^[\s,;]*$|^sep=.$/
const MAX_QUOTED_LETTERS = 60
const MAX_NAME_LETTERS = 64

/** @throws {Error} if the file cannot be read, is too large, or is no text */
export function readText(path: string, maxBytes: number): string {
  const stats = statSync(path)
  if (!stats.isFile() || stats.size > maxBytes)
    throw new TypeError(`it must be a file of at most ${maxBytes / 1024 / 1024} MiB`)
  return decodeTextFile(readFileSync(path))
}

/** Yields the lines that have content. A list of them would take several times the file's size. */
export function* readLines(text: string): Generator<Line> {
  for (let start = 0, number = 1; start < text.length; number++) {
    const found = text.indexOf('\n', start)
    const end = found < 0 ? text.length : found
    const line = text.slice(start, end)
    if (!SKIPPED_LINE.test(line)) yield { number, text: line }
    start = end + 1
  }
}

/** Returns the cells without their quotes and padding; undefined if a quote is not closed. */
export function splitCells(text: string, delimiter: Delimiter): string[] | undefined {
  // The library takes a quote for the start of a cell only directly after a delimiter.
  const unpadded =
    delimiter === ' '
      ? text.trim().replaceAll(/\s+/g, ' ')
      : text.replaceAll(/(?<=^|[,;\t]) +"/g, '"').replaceAll(/" +(?=$|[,;\t])/g, '"')
  return parseCsv(unpadded, delimiter)[0]?.map((cell) => cell.trim())
}

/** Returns an error that quotes the line. */
export function refuseLine({ number, text }: Line, why: string): TypeError {
  const shown = truncateText(text, MAX_QUOTED_LETTERS)
  return new TypeError(`line ${number} (${shown}${shown === text ? '' : '...'}): ${why}`)
}

/** Replaces what the name of a node or datacenter cannot have: `São Paulo` becomes `Sao-Paulo`. */
export function toName(label: string): string {
  return label
    .normalize('NFD')
    .replaceAll(/\p{M}/gu, '')
    .replaceAll(/[^\w.-]+/g, '-')
    .slice(0, MAX_NAME_LETTERS)
}

/**
 * Returns a distinct name for each distinct label. Labels that would share a name, as those without
 * Latin letters do, are numbered by their position instead.
 */
export function toDistinctNames(labels: readonly string[], prefix: string): string[] {
  const names = labels.map(toName)
  if (new Set(names).size === names.length) return names
  const owners = Map.groupBy(names, (name) => name)
  return names.map((name, index) => {
    if (owners.get(name)?.length === 1 || name === labels[index]) return name
    let numbered = `${prefix}${index + 1}`
    while (owners.has(numbered)) numbered += '_'
    return numbered
  })
}

const MAX_LISTED_RENAMINGS = 3

/** Returns a sentence that says which labels have another name, if any do. */
export function describeRenaming(labels: readonly string[], names: readonly string[]): string[] {
  const changed = labels.flatMap((label, i) =>
    label === names[i] ? [] : `${label} is ${names[i]}`,
  )
  if (changed.length === 0) return []
  const rest = changed.length > MAX_LISTED_RENAMINGS ? ', and so on' : ''
  return [`In the scenario, ${changed.slice(0, MAX_LISTED_RENAMINGS).join(', ')}${rest}.`]
}
