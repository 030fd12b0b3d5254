/**
 * Describes a command's output by what a script relies on: the exit code, the JSON fields with their
 * types, and the CSV columns with their positions. Each is one string, so an output keeps the promises
 * of a released one if it has all its strings.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { STORE_FILE } from '../../simulations/command/sweep/run-store.ts'
import { parseCsv } from '../../src/features/kv/cli/rows/csv.ts'
import type { CommandResult } from '../harness/live-cluster.ts'
import { LAST_RELEASE, readJsonLines } from './fixtures.ts'

/** One line of `outputs-*.jsonl.gz`. */
export interface RecordedOutput {
  readonly commandLine: string
  readonly fields: readonly string[]
}

const HOST_ID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/

/**
 * What one run happened to show: the contents of three collections that may rightly be empty, the
 * commit, which a build without git history does not know, and the time of a repair that has ended.
 */
const INCIDENTAL_FIELDS = /\.excused\.|\.(idle|waitsFor)\[]|\.(commit|provedTo): string$/

/** The simulator's counters, whose keys no page lists. */
const UNDOCUMENTED_PREFIX = '.counts.'

/** Returns the fields that the last release gave, by command line and in the order of recording. */
export function readReleasedFields(kind: 'offline' | 'cluster'): Map<string, string[]> {
  const outputs = readJsonLines<RecordedOutput>(`outputs-${kind}-${LAST_RELEASE}.jsonl.gz`)
  return new Map(
    outputs.map(({ commandLine, fields }) => [
      commandLine,
      fields.filter(
        (field) => !INCIDENTAL_FIELDS.test(field) && !field.startsWith(UNDOCUMENTED_PREFIX),
      ),
    ]),
  )
}

/** @param cwd where the command ran, and so wrote the folder of `--data` */
export function listOutputFields(
  commandLine: string,
  { code, out }: CommandResult,
  cwd: string,
): string[] {
  const args = commandLine.split(' ')
  const folder = /^simulate .*--data (\S+)/.exec(commandLine)?.[1]
  const fields = [
    `exit code ${code}`,
    ...(args.includes('--json') ? listJsonFields('', out) : []),
    ...(args.includes('--csv') ? listCsvFields('', out) : []),
    ...(folder === undefined ? [] : listFolderFields(join(cwd, folder))),
  ]
  return [...new Set(fields)]
}

export function listMissingFields(
  released: readonly string[],
  current: readonly string[],
): string[] {
  const present = new Set(current)
  return released.filter((field) => !present.has(field))
}

function listFolderFields(folder: string): string[] {
  return readdirSync(folder).flatMap((name) => {
    const read = (): string => readFileSync(join(folder, name), 'utf8')
    if (name.endsWith('.csv')) return listCsvFields(name, read())
    return name.endsWith('.jsonl') && name !== STORE_FILE ? listJsonFields(name, read()) : []
  })
}

/** @param text one value, or one on each line */
function listJsonFields(source: string, text: string): string[] {
  const documents = text.trim().split(/\n(?=[[{])/)
  return documents.flatMap((each) => (each === '' ? [] : listPaths(source, JSON.parse(each))))
}

/** A field that is null has no type, so it may get a value later, but no field may lose its value. */
function listPaths(path: string, value: unknown): string[] {
  if (value === null) return [path]
  if (Array.isArray(value))
    return [path, `${path}: array`, ...value.flatMap((each) => listPaths(`${path}[]`, each))]
  const children = typeof value === 'object' ? Object.entries(value) : []
  return [
    path,
    `${path}: ${typeof value}`,
    ...children.flatMap(([key, each]) => listPaths(`${path}.${key.replace(HOST_ID, 'ID')}`, each)),
  ]
}

function listCsvFields(source: string, text: string): string[] {
  const [header = [], ...rows] = text
    .trim()
    .split(/\r?\n/)
    .map((line) => parseCsv(line, ',').flat())
  return header.flatMap((name, index) => [
    `${source} ${name}`,
    `${source} ${name} is column ${index + 1}`,
    ...(rows.some((row) => row[index]) ? [`${source} ${name} has values`] : []),
  ])
}
