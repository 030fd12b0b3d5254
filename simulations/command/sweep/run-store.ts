/**
 * Keeps every finished run of a data folder, under a key that stands for all its inputs. The files
 * have one line of JSON for each run. A run is used only by the build that made it.
 *
 * A sweep reads all files, but appends only to one that it has created, because appends from
 * several hosts can overwrite each other on a network file system.
 */
import { randomUUID } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { appendFile, mkdir, readdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { json } from 'node:stream/consumers'
import * as v from 'valibot'
import { errorCodes } from '../../../src/base/text/error-details.ts'
import type { RunScope } from '../../scenarios/measures/scope.ts'
import { MEASURE_BY_UPDATE, type Summary } from '../../scenarios/measures/summary.ts'
import type { SeriesLine } from '../series.ts'
import type { UpdateLine } from './update-lines.ts'

/** The file of the first sweep in a folder. */
export const STORE_FILE = 'results.jsonl'
/** Holds one file for each later sweep that has computed a run. */
export const LATER_STORES_FOLDER = 'results.d'

/** The results of a finished run. */
export interface SavedRun {
  readonly scope: RunScope
  readonly summary: Summary
  readonly traceHash: string
  /** The first violated invariant. */
  readonly violation: string | null
  readonly series: readonly SeriesLine[]
  /** Absent from the runs of earlier releases. */
  readonly updates?: readonly UpdateLine[]
}

const cell = v.union([v.number(), v.literal('')])
export const seriesSchema = v.array(v.tuple([v.string(), v.string(), cell, cell]))
const lineSchema = v.object({
  key: v.string(),
  build: v.string(),
  scope: v.union([v.literal('all'), v.array(v.picklist(MEASURE_BY_UPDATE.map(([kind]) => kind)))]),
  summary: v.record(v.string(), v.nullable(v.number())),
  traceHash: v.string(),
  violation: v.nullable(v.string()),
  series: seriesSchema,
  updates: v.exactOptional(v.array(v.array(v.nullable(v.union([v.string(), v.number()]))))),
})

/** The offsets of the first and the last byte of some lines. */
export interface ByteRange {
  readonly start: number
  readonly end: number
}

export class RunStore {
  private readonly folder: string
  /** The file to which this sweep appends. */
  private readonly ownFile: string
  private readonly build: string
  /** The lines of this build at the time of loading, by key and scope; bounded by the files. */
  private readonly lines = new Map<string, ByteRange & { readonly file: string }>()
  /** The keys of the runs that other builds made; bounded by the files. */
  private readonly keysOfOtherBuilds = new Set<string>()

  private constructor(folder: string, ownFile: string, build: string) {
    this.folder = folder
    this.ownFile = ownFile
    this.build = build
  }

  static async open(folder: string, build: string): Promise<RunStore> {
    const first = join(folder, STORE_FILE)
    try {
      await writeFile(first, '', { flag: 'wx' })
      return new RunStore(folder, first, build)
    } catch (error) {
      if (!errorCodes(error).includes('EEXIST')) throw error
      return new RunStore(folder, join(folder, LATER_STORES_FOLDER, `${randomUUID()}.jsonl`), build)
    }
  }

  /** Indexes the stored runs. Skips corrupt lines, and those that are cut off or still being written. */
  async load(): Promise<void> {
    for (const file of await listStoreFiles(this.folder)) {
      let start = 0
      for await (const text of readCompleteLines(file)) {
        const end = start + text.length
        this.index(text, file, { start, end })
        start = end + 1
      }
    }
  }

  get isEmpty(): boolean {
    return this.lines.size + this.keysOfOtherBuilds.size === 0
  }

  /** Returns a function that reads the run, if one is stored that covers the scope. */
  find(key: string, scope: RunScope): (() => Promise<SavedRun>) | undefined {
    const line = this.lines.get(`${key} all`) ?? this.lines.get(`${key} ${String(scope)}`)
    if (line === undefined) return undefined
    const { file, ...range } = line
    return async () => v.parse(lineSchema, await json(createReadStream(file, range)))
  }

  hasFromOtherBuild(key: string): boolean {
    return this.keysOfOtherBuilds.has(key)
  }

  async add(key: string, run: SavedRun): Promise<void> {
    if (dirname(this.ownFile) !== this.folder)
      await mkdir(dirname(this.ownFile), { recursive: true })
    await appendFile(this.ownFile, `${JSON.stringify({ key, build: this.build, ...run })}\n`)
  }

  private index(text: string, file: string, range: ByteRange): void {
    const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), lineSchema), text)
    if (!parsed.success) return
    const { key, build, scope } = parsed.output
    if (build === this.build) this.lines.set(`${key} ${String(scope)}`, { file, ...range })
    else this.keysOfOtherBuilds.add(key)
  }
}

export async function listStoreFiles(folder: string): Promise<string[]> {
  const later = join(folder, LATER_STORES_FOLDER)
  const names = existsSync(later) ? await readdir(later) : []
  const files = names.filter((name) => name.endsWith('.jsonl')).map((name) => join(later, name))
  return [join(folder, STORE_FILE), ...files.sort()]
}

/** Yields one character for each byte, so that lengths add up to offsets even in a corrupt file. */
export async function* readCompleteLines(path: string): AsyncGenerator<string> {
  let unfinished = ''
  for await (const chunk of createReadStream(path, 'latin1')) {
    const lines = String(chunk).split('\n')
    lines[0] = unfinished + (lines[0] ?? '')
    unfinished = lines.pop() ?? ''
    yield* lines
  }
}
