/** Runs the checks up to a chapter or the first crash, and formats the report for the reader. */
import type { Chapter, Subject } from './chapter.ts'
import type { Cluster, MakeCluster } from './given/cluster.ts'
import { isFailure, judge, linesOf, pointToText, type Judged } from './judge.ts'
import type { Sequence } from './sequences/rows.ts'
import { drawAsText } from './sequences/text.ts'
import { viewFailure, type Choice } from './sequences/view.ts'

/** The seed of every run in the book, so that all readers see the same numbers. */
export const SEED = 7

export interface Report {
  readonly lines: readonly string[]
  readonly failures: number
}

export interface How {
  /** Draws what led to each failure, with the nodes and times that the reader has chosen. */
  readonly show?: Choice | undefined
  /** Receives each drawing, with the number of its chapter and its check. */
  readonly save?: ((sequence: Sequence, name: string) => void) | undefined
  readonly seed?: number | undefined
  /** Cached results by check title, because chapters share checks. */
  readonly known?: Map<string, readonly Judged[]> | undefined
  /** Receives each line immediately, because all checks together take up to a minute. */
  readonly say?: (line: string) => void
}

export async function reportOf(
  last: Chapter,
  all: readonly Chapter[],
  subject: Subject,
  { show, save, seed = SEED, known = new Map<string, readonly Judged[]>(), say }: How = {},
): Promise<Report> {
  const lines: string[] = []
  let failures = 0
  const add = (...more: readonly string[]): void => {
    lines.push(...more)
    for (const line of more) say?.(line)
  }
  const written = new Set(all.map(({ number }) => number))
  for (const chapter of checkedFor(last, all)) {
    const { number, title, checks, part } = chapter
    add(`${number} ${title}`)
    for (const [index, check] of checks.entries()) {
      const watched = watching(subject)
      const verdicts = known.get(check.promise) ?? (await judge(watched.subject, [check], seed))
      known.set(check.promise, verdicts)
      for (const judged of verdicts) {
        add(...linesOf(judged, written))
        if (!isFailure(judged, written)) continue
        failures++
        if (judged.verdict.hasCrashed) return { lines, failures }
        add(...pointToText(chapter, check))
        if (show === undefined) continue
        const { verdict } = judged
        const view = viewFailure(verdict.run ?? watched.last(), verdict, part, show)
        if (typeof view === 'string') add(`        ${view}`)
        else {
          add('', ...drawAsText(view), '')
          save?.(view, `${number}-check-${index + 1}`)
        }
      }
    }
  }
  return { lines, failures }
}

/** Omits the chapters whose module a later chapter has replaced. */
function checkedFor(last: Chapter, all: readonly Chapter[]): readonly Chapter[] {
  const until = all.filter(({ number }) => number <= last.number)
  const replaced = new Set(until.map(({ part }) => part?.instead))
  return until.filter(({ part }) => part === undefined || !replaced.has(part.name))
}

/** Records the last cluster that a check created. */
function watching(subject: Subject): { subject: Subject; last: () => Cluster | undefined } {
  let last: Cluster | undefined
  const cluster: MakeCluster = (...how) => (last = subject.cluster(...how))
  return { subject: { ...subject, cluster }, last: () => last }
}
