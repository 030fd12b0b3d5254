/** Runs the checks up to a chapter or the first crash, and formats the report for the reader. */
import type { Chapter, Subject } from './chapter.ts'
import { diagram } from './diagram.ts'
import type { Cluster, MakeCluster, Message } from './given/cluster.ts'
import { namesIn } from './given/ring.ts'
import { isFailure, judge, linesOf, pointToText, type Judged } from './judge.ts'

/** The seed of every run in the book, so that all readers see the same numbers. */
export const SEED = 7

export interface Report {
  readonly lines: readonly string[]
  readonly failures: number
}

export interface How {
  /** Draws the messages before each failure. */
  readonly show?: boolean
  /** Cached results by check title, because chapters share checks. */
  readonly known?: Map<string, readonly Judged[]> | undefined
  /** Receives each line immediately, because all checks together take up to a minute. */
  readonly say?: (line: string) => void
}

export async function reportOf(
  last: Chapter,
  all: readonly Chapter[],
  subject: Subject,
  { show = false, known = new Map<string, readonly Judged[]>(), say }: How = {},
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
    for (const check of checks) {
      const watched = watching(subject)
      const verdicts = known.get(check.promise) ?? (await judge(watched.subject, [check], SEED))
      known.set(check.promise, verdicts)
      for (const judged of verdicts) {
        add(...linesOf(judged, written))
        if (!isFailure(judged, written)) continue
        failures++
        if (judged.verdict.hasCrashed) return { lines, failures }
        add(...pointToText(chapter, check))
        const { at = Infinity, node } = judged.verdict
        if (show) add(...diagram(named(watched.last(), part?.name), at, node))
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

/** Returns the messages of one module, with node names in place of addresses. */
function named(cluster: Cluster | undefined, part = ''): Message[] {
  if (cluster === undefined) return []
  const names = new Map(cluster.names.map((name) => [cluster.addressOf(name), name]))
  const readable = (text: string): string =>
    text
      .replace(/\{\S*"members":\[\S*\}$/, (ring) => namesIn(ring).join(','))
      .replace(/[\d.]+(:|%3A)\d+/g, (address) => names.get(address.replace('%3A', ':')) ?? address)
  return cluster.messages
    .filter(({ text }) => text.startsWith(part))
    .map((message) => ({ ...message, text: readable(message.text) }))
}

/** Records the last cluster that a check created. */
function watching(subject: Subject): { subject: Subject; last: () => Cluster | undefined } {
  let last: Cluster | undefined
  const cluster: MakeCluster = (...how) => (last = subject.cluster(...how))
  return { subject: { ...subject, cluster }, last: () => last }
}
