/** Measures which functions of the source the swarm's seeds run, with V8's function coverage. */
import { transformSync } from 'esbuild'
import { readdirSync, readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { posix } from 'node:path'
import { BroadcastChannel } from 'node:worker_threads'

/** V8 reports a function as run only once: while the modules load, or in the seeds. */
export interface ThreadCoverage {
  readonly atLoad: readonly Profiler.FunctionCoverage[]
  readonly inRuns: readonly Profiler.FunctionCoverage[]
}

/** The functions of one source file, without those that run when it is loaded. */
export interface FileCoverage {
  readonly reachedCount: number
  /** The names of the others. Callbacks without a name are omitted. */
  readonly unreached: readonly string[]
}

/** Collects the reports of all threads that run `coverage-thread.ts` from this URL. */
export function requestCoverage(threadUrl: URL, threads: number): Promise<ThreadCoverage[]> {
  const channel = new BroadcastChannel(threadUrl.href)
  const reports: ThreadCoverage[] = []
  return new Promise((resolve) => {
    channel.onmessage = (event: unknown): void => {
      if (reports.push((event as { data: ThreadCoverage }).data) < threads) return
      channel.close()
      resolve(reports)
    }
    channel.postMessage('report')
  })
}

/**
 * Returns the coverage of each file in these folders that has functions, even if it is not bundled.
 * @param bundle the text of the worker's bundle
 */
export function mapCoverageToFiles(
  reports: readonly ThreadCoverage[],
  bundle: string,
  folders: readonly string[],
): Map<string, FileCoverage> {
  // esbuild starts the code of each module with a comment that has its path.
  const modules = [...bundle.matchAll(/^\/\/ (\S+\.[jt]s)$/gm)]
  const byFile = new Map<string, BundledFunction[]>()
  for (const each of listFunctions(reports)) {
    const path = modules.findLast(({ index }) => index < each.offset)?.[1] ?? ''
    byFile.set(path, [...(byFile.get(path) ?? []), each])
  }
  const files = new Map<string, FileCoverage>()
  for (const path of folders.flatMap(listSourceFiles)) {
    const source = readFileSync(path, 'utf8')
    const functions = byFile.get(path) ?? []
    if (functions.length === 0 && !hasFunctions(source)) continue
    const unreached = functions
      .filter(({ name, isReached }) => !isReached && /^\w/.test(name))
      // esbuild appends a number to a name that another module also declares.
      .map(({ name }) => (source.includes(name) ? name : name.replace(/^_|\d+$/g, '')))
    const reachedCount = functions.filter(({ isReached }) => isReached).length
    files.set(path, { reachedCount, unreached: [...new Set(unreached)] })
  }
  return files
}

/** Formats one line for each file, with the functions that were not reached. */
export function formatCoverage(files: ReadonlyMap<string, FileCoverage>): string {
  return [...files]
    .map(([path, { reachedCount, unreached }]) => {
      const rest = unreached.length === 0 ? '' : `; not reached: ${unreached.join(', ')}`
      return `${path}: ${reachedCount} reached${rest}\n`
    })
    .join('')
}

interface BundledFunction {
  readonly name: string
  readonly offset: number
  readonly isReached: boolean
}

function listFunctions(reports: readonly ThreadCoverage[]): BundledFunction[] {
  const toId = ({ ranges: [range] }: Profiler.FunctionCoverage): string =>
    `${range?.startOffset} ${range?.endOffset}`
  const listRun = (all: readonly Profiler.FunctionCoverage[]): Set<string> =>
    new Set(all.filter(({ ranges: [range] }) => range?.count === 1).map(toId))
  const atLoad = reports.flatMap((report) => report.atLoad)
  const inRuns = reports.flatMap((report) => report.inRuns)
  const loading = listRun(atLoad)
  const reached = listRun(inRuns)
  const all = new Map([...atLoad, ...inRuns].map((each) => [toId(each), each]))
  return [...all]
    .filter(([id]) => !loading.has(id))
    .map(([id, { functionName: name, ranges }]) => {
      return { name, offset: ranges[0]?.startOffset ?? 0, isReached: reached.has(id) }
    })
}

function listSourceFiles(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => posix.join(folder, name))
    .sort()
}

function hasFunctions(source: string): boolean {
  return /\b(function|class)\b|=>/.test(transformSync(source, { loader: 'ts' }).code)
}
