/**
 * Keeps every finished run of a data folder, under a key that stands for all its inputs. The file
 * has one line of JSON for each run, and only grows. A run is used only by the build that made it.
 */
import { createReadStream } from 'node:fs'
import { appendFile, stat, truncate } from 'node:fs/promises'
import { json } from 'node:stream/consumers'
import * as v from 'valibot'
import type { RunScope } from '../../scenarios/measures/scope.js'
import { MEASURE_BY_UPDATE, type Summary } from '../../scenarios/measures/summary.js'
import type { SeriesLine } from '../series.js'

/** The results of a finished run. */
export interface SavedRun {
  readonly scope: RunScope
  readonly summary: Summary
  readonly traceHash: string
  /** The first violated invariant. */
  readonly violation: string | null
  readonly series: readonly SeriesLine[]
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
})

/** The offsets of the first and the last byte of some lines. */
export interface ByteRange {
  readonly start: number
  readonly end: number
}

export class RunStore {
  private readonly path: string
  private readonly build: string
  /** The lines of this build at the time of opening, by key and scope; bounded by the file. */
  private readonly lines = new Map<string, ByteRange>()
  /** The keys of the runs that other builds made; bounded by the file. */
  private readonly keysOfOtherBuilds = new Set<string>()

  private constructor(path: string, build: string) {
    this.path = path
    this.build = build
  }

  /** Opens or creates the file. Skips corrupt lines, and removes a last line that was cut off. */
  static async open(path: string, build: string): Promise<RunStore> {
    const store = new RunStore(path, build)
    await appendFile(path, '')
    const { size } = await stat(path)
    let start = 0
    for await (const text of readCompleteLines(path)) {
      const end = start + text.length
      store.index(text, { start, end })
      start = end + 1
    }
    if (start < size) await truncate(path, start)
    return store
  }

  get isEmpty(): boolean {
    return this.lines.size + this.keysOfOtherBuilds.size === 0
  }

  /** Returns a function that reads the run, if one is stored that covers the scope. */
  find(key: string, scope: RunScope): (() => Promise<SavedRun>) | undefined {
    const range = this.lines.get(`${key} all`) ?? this.lines.get(`${key} ${String(scope)}`)
    return (
      range && (async () => v.parse(lineSchema, await json(createReadStream(this.path, range))))
    )
  }

  hasFromOtherBuild(key: string): boolean {
    return this.keysOfOtherBuilds.has(key)
  }

  add(key: string, run: SavedRun): Promise<void> {
    return appendFile(this.path, `${JSON.stringify({ key, build: this.build, ...run })}\n`)
  }

  private index(text: string, range: ByteRange): void {
    const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), lineSchema), text)
    if (!parsed.success) return
    const { key, build, scope } = parsed.output
    if (build === this.build) this.lines.set(`${key} ${String(scope)}`, range)
    else this.keysOfOtherBuilds.add(key)
  }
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
