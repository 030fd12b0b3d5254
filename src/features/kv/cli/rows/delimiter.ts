/** Chooses the delimiter of an import file from the flags, its extension and its head. */
import { extname } from 'node:path'
import { usageError } from '../../../../cli/failure.ts'
import type { FileOptions } from './options.ts'
import { InputRefusal } from './refusal.ts'
import type { ByteSource } from './source.ts'

const DELIMITERS = [',', ';', '\t']
const DELIMITER_NAMES: ReadonlyMap<string, string> = new Map([
  ['comma', ','],
  ['semicolon', ';'],
  ['tab', '\t'],
  ['\\t', '\t'],
])
/** A cell that is quoted correctly with any of the delimiters. */
const QUOTED_CELL = /(?<=^|[,;\t])"[^"]*(?:""[^"]*)*"(?=[,;\t]|$)/gm

/** @returns undefined for `none` */
export function parseDelimiterFlag(delimiter: string): string | undefined {
  if (delimiter === 'none') return undefined
  const resolved = DELIMITER_NAMES.get(delimiter.toLowerCase()) ?? delimiter
  if (resolved.length === 1 && !/["\r\n]/.test(resolved)) return resolved
  const given = JSON.stringify(delimiter)
  throw usageError(`--delimiter ${given} is invalid: use a single character, tab or none.`)
}

/**
 * Returns the delimiter that splits the most lines, or undefined for a list of keys.
 *
 * @param head the text at the start of the source
 * @param findsColumns whether a delimiter yields the names in `--columns`
 * @throws {InputRefusal} if the input is JSON or was formatted for people, or two readings are plausible
 */
export function chooseDelimiter(
  { name, isPipe, hasMore }: ByteSource,
  head: string,
  { columns, escapes }: FileOptions,
  findsColumns: (delimiter: string) => boolean,
): string | undefined {
  const firstLine = head.slice(0, Math.max(0, head.search(/\S/))).split('\n').length
  if (isJson(head)) throw new InputRefusal(name, 'json', firstLine, JSON_PROBLEM)
  const refuse = (problem: string, ...choices: readonly string[]): InputRefusal => {
    const flags = choices.map((each) => `--delimiter ${formatFlag(each)}`).join(' or ')
    return new InputRefusal(name, 'delimiter', firstLine, `starts ${problem}. Use ${flags}.`)
  }
  const lines = listUnquotedLines(head, hasMore, escapes === true)
  const count = (delimiter: string): number =>
    lines.filter((line) => splits(line, delimiter)).length
  const splitsAll = (delimiter: string): boolean =>
    lines.length > 0 && count(delimiter) === lines.length
  const extension = extname(name).toLowerCase()
  const isTsv = extension === '.tsv' || extension === '.tab'
  if (isTsv && count('\t') > 0) return '\t'
  const naming = DELIMITERS.filter(findsColumns)
  const candidates = naming.length > 0 ? naming : DELIMITERS
  const most = Math.max(...candidates.map(count))
  const [best = ',', rival] = candidates.filter((each) => count(each) === most)
  const isTable = isTsv || extension === '.csv' || columns !== undefined
  const isList = !isTable && (extension !== '' || !(isPipe || name === '/dev/stdin'))
  const splitsFew = most <= lines.length / 2
  if (naming.length === 0 && (isList || splitsFew)) refuseLayout(name, head)
  if ((!isTable || splitsFew) && areAssignments(lines))
    throw refuse(ASSIGNMENTS_PROBLEM, '=', isList || splitsFew ? 'none' : best)
  if (isList) {
    // Spreadsheets and MySQL give tables with tabs the extension .txt.
    if (splitsAll('\t')) throw refuse('a list of keys, but each has a tab', '\t', 'none')
    return undefined
  }
  // sqlite3 and `psql -A` separate columns with bars.
  if (splitsFew && count('|') > lines.length / 2)
    throw refuse('a table with bars, or keys that have them', '|', isTable ? best : 'none')
  if (!isTable) {
    if (splitsFew) return undefined
    if (most < lines.length)
      throw refuse('a table or a list: most lines split, but not all', best, 'none')
  }
  if (most > 0 && rival !== undefined)
    throw refuse('a table with two possible delimiters', best, rival)
  return most === 0 && isTsv ? '\t' : best
}

/** A Markdown fence, or a rule of the tables that psql, mysql and cqlsh print. */
const LAYOUT_LINE = /^\s*```|^(?=.*---)[-+|: ]+$/

function refuseLayout(name: string, head: string): void {
  const line = head.split('\n', 3).findIndex((each) => LAYOUT_LINE.test(each)) + 1
  if (line === 0) return
  throw new InputRefusal(
    name,
    'layout',
    line,
    'is a Markdown fence, or the rule of a printed table. Delete the fence, or export the table as ' +
      'CSV, for example with `psql --csv` or COPY. If each line is a key, use --delimiter none.',
  )
}

/**
 * A line such as `HOST=db`, `app/port=80` or `user:1=Zoe`. URLs do not match, nor does padded base64
 * that ends a line or a cell.
 */
const ASSIGNMENT = /^\s*(?:export )?((?:[\p{L}\p{N}_./-]|:(?!\/\/))+) *=(?![=,;\t]|\s*$)/u
/** A comment, a section or an empty value. */
const NEUTRAL_LINE = /^\s*[#;[]|=\s*$/
const ASSIGNMENTS_PROBLEM =
  'KEY=VALUE lines, or keys that look like them. With a delimiter, comments, `export` and spaces ' +
  'are stored too, so delete them first'

/** Whether most lines set different names. Keys such as `dt=2024/part-0` repeat one name. */
function areAssignments(lines: readonly string[]): boolean {
  const names = lines.flatMap((line) => ASSIGNMENT.exec(line)?.[1] ?? [])
  const others = lines.filter((line) => !ASSIGNMENT.test(line) && !NEUTRAL_LINE.test(line))
  return names.length > others.length && new Set(names).size > names.length / 2
}

/** Returns the complete records that are not empty, without their quoted or escaped text. */
function listUnquotedLines(head: string, hasMore: boolean, hasEscapes: boolean): string[] {
  const text = (hasEscapes ? head.replace(/\\[^]/g, '_') : head).replace(QUOTED_CELL, '_')
  // The head may end within a quoted cell, whose lines are no records.
  const lines = (hasMore ? text.replace(/(?<=^|[,;\t])"(?:[^"]|"")*$(?![^])/m, '') : text).split(
    /[\n\r]/,
  )
  const complete = hasMore && lines.length > 1 ? lines.slice(0, -1) : lines
  return complete.filter((line) => /[^\s,;]/.test(line))
}

/** A decimal comma after another delimiter, as in `apple;0,80`, does not split. */
function splits(line: string, delimiter: string): boolean {
  const other = line.search(/[;\t]/)
  if (delimiter !== ',' || other < 0) return line.includes(delimiter)
  return line.slice(0, other).includes(',') || /\D,|,(?!\d)/.test(line.slice(other))
}

const JSON_PROBLEM =
  'starts JSON, which is not supported. Convert it to KEY,VALUE lines, for example with @csv of jq. ' +
  'If each line is a key, use --delimiter none.'

/** Whether the text starts like a JSON document or JSON Lines. A key such as `[1]` or `{a}` does not. */
function isJson(head: string): boolean {
  const text = head.trimStart()
  if (/^[[{][\s[{]*"/.test(text)) return true
  const [firstLine = ''] = text.split('\n', 1)
  return [text, firstLine].some((each) => each.includes(',') && isJsonArray(each))
}

function isJsonArray(text: string): boolean {
  try {
    return Array.isArray(JSON.parse(text))
  } catch {
    return false
  }
}

export function formatFlag(delimiter: string): string {
  if (delimiter === 'none') return delimiter
  return delimiter === '\t' ? 'tab' : `'${delimiter}'`
}
