/** What the files that a scenario names have in common: lines, cells, and names in any script. */
import { readFileSync, statSync } from 'node:fs'
import { truncateText } from '../../../src/base/text/escape-text.ts'
import { decodeTextFile } from '../../../src/client/text-encoding.ts'
import { parseCsv } from '../../../src/features/kv/cli/rows/csv.ts'

export interface Line {
  readonly number: number
  readonly text: string
}

/** By their names in a scenario. */
export const SEPARATORS = ['tab', 'semicolon', 'bar', 'comma', 'whitespace'] as const
export type Separator = (typeof SEPARATORS)[number]
const CHARACTERS = { tab: '\t', semicolon: ';', bar: '|', comma: ',', whitespace: ' ' }

export const NUMBER = /^[+-]?(?:\d+(?:[.,]\d*)?|\.\d+)(?:e[+-]?\d+)?$/i

/** A comment, a row without values, or the line in which a spreadsheet names its delimiter. */
const SKIPPED_LINE = /^\s*[#%]|^[\s,;|]*$|^sep=.$/
/** What a spreadsheet writes for a failed formula. It begins no comment. */
export const ERROR_CELL = /^#(?:N\/A\b|[A-Z/0]{3,6}[!?](?=$|[\s,;|]))/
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
    if (!SKIPPED_LINE.test(line) || ERROR_CELL.test(line)) yield { number, text: line }
    start = end + 1
  }
}

/** Returns the cells without their quotes and padding; undefined if a quote is not closed. */
export function splitCells(text: string, separator: Separator): string[] | undefined {
  if (!text.includes('"'))
    return separator === 'whitespace'
      ? text.trim().split(/\s+/)
      : text.split(CHARACTERS[separator]).map((cell) => cell.trim())
  // The library takes a quote for the start of a cell only directly after a delimiter.
  const unpadded =
    separator === 'whitespace'
      ? text.trim().replaceAll(/\s+/g, ' ')
      : text.replaceAll(/(?<=^|[,;|\t]) +"/g, '"').replaceAll(/" +(?=$|[,;|\t])/g, '"')
  return parseCsv(unpadded, CHARACTERS[separator])[0]?.map((cell) => cell.trim())
}

/** Returns an error that quotes the line. */
export function refuseLine({ number, text }: Line, why: string): TypeError {
  return new TypeError(`line ${number} (${shorten(text)}): ${why}`)
}

export function shorten(text: string): string {
  const shown = truncateText(text, MAX_QUOTED_LETTERS)
  return shown === text ? text : `${shown}...`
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
