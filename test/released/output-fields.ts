/**
 * Describes a command's output by what a script relies on: the exit code, the JSON fields with their
 * types, and the CSV columns with their positions. Each is one string, so an output keeps the promises
 * of a released one if it has all its strings.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { STORE_FILE } from '../../simulations/command/sweep/run-store.js'
import { parseCells } from '../../src/features/kv/cli/rows/csv.js'
import type { CommandResult } from '../harness/live-cluster.js'
import { readJsonLines } from './fixtures.js'

/** One line of `outputs-*.jsonl.gz`. */
export interface RecordedOutput {
  readonly commandLine: string
  readonly fields: readonly string[]
}

const HOST_ID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/

/** The builds from which each kind of output was recorded. */
const RECORDED_BUILDS = {
  offline: [
    'ed50286d',
    '691f3849',
    'a37075624',
    'd02c54564',
    '23a532577',
    'e2ec3faa9',
    'c387a2ddc',
  ],
  cluster: ['691f3849', 'a37075624', '23a532577', 'e2ec3faa9', 'c387a2ddc'],
}
/** Its successor moved columns, so no later build can match the positions of both. */
const BUILD_WITH_OTHER_POSITIONS = 'ed50286d'
/**
 * What one run happened to show: the contents of three collections that may rightly be empty, the
 * commit, which a build without git history does not know, and the time of a repair that has ended.
 */
const INCIDENTAL_FIELDS = /\.excused\.|\.(idle|waitsFor)\[]|\.(commit|provedTo): string$/
/**
 * Releases up to 0.6.0 gave `push` and `pull` values for events in which they take no part. Those
 * results were wrong, so their columns keep their places, but are empty.
 */
const CORRECTED_VALUES = {
  commandLine: / --protocols push,pull --csv$/,
  field:
    /^ (agreedMs|falseAlarms|falseAlarmsAtHealthy|troubledCalledDown|suspicions|refutations|viewSizes|mostTables) has values$/,
}

/** Returns the fields that any release gave, by command line and in the order of recording. */
export function readReleasedFields(kind: keyof typeof RECORDED_BUILDS): Map<string, string[]> {
  const released = new Map<string, string[]>()
  for (const build of RECORDED_BUILDS[kind])
    for (const output of readJsonLines<RecordedOutput>(`outputs-${kind}-${build}.jsonl.gz`)) {
      const { commandLine, fields } = output
      const isCorrected = CORRECTED_VALUES.commandLine.test(commandLine)
      const binding = fields
        .filter((field) => !(isCorrected && CORRECTED_VALUES.field.test(field)))
        .filter((field) => !INCIDENTAL_FIELDS.test(field))
        .filter((field) => build !== BUILD_WITH_OTHER_POSITIONS || !/ is column \d+$/.test(field))
      released.set(commandLine, [...new Set([...(released.get(commandLine) ?? []), ...binding])])
    }
  return released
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
    .map((line) => parseCells(line, { delimiter: ',', hasEscapes: false }))
  return header.flatMap(({ text: name }, index) => [
    `${source} ${name}`,
    `${source} ${name} is column ${index + 1}`,
    ...(rows.some((row) => row[index]?.text) ? [`${source} ${name} has values`] : []),
  ])
}
