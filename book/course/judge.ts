/** Runs the checks of a chapter against an implementation. */
import type { AnyCheck, Chapter, Subject, Verdict } from './chapter.ts'
import { Crash, Mistake } from './given/cluster.ts'

export interface Judged {
  readonly check: AnyCheck
  readonly verdict: Verdict
}

export async function judge(
  subject: Subject,
  checks: readonly AnyCheck[],
  seed: number,
): Promise<Judged[]> {
  const judged: Judged[] = []
  for (const check of checks) judged.push({ check, verdict: await verdictOf(subject, check, seed) })
  return judged
}

async function verdictOf(subject: Subject, check: AnyCheck, seed: number): Promise<Verdict> {
  try {
    return await check.run(subject, seed)
  } catch (thrown) {
    if (thrown instanceof Crash) return { ok: false, saw: thrown.message, hasCrashed: true }
    if (thrown instanceof Mistake) return { ok: false, saw: thrown.message }
    const error = thrown instanceof Error ? thrown : new Error(String(thrown))
    const place = /\/mine\/[\w.-]+:\d+/.exec(error.stack ?? '')?.[0].slice(1)
    // Point to the exception, because the check's hint may be about something else.
    const where = place === undefined ? '' : ` at ${place}; start there`
    return { ok: false, saw: `it threw "${error.message}"${where}` }
  }
}

/**
 * Formats a result for the reader, with the check's hint if it failed.
 * @param written the numbers of the chapters whose code is being checked
 */
export function linesOf(judged: Judged, written: ReadonlySet<number>): string[] {
  const { check, verdict } = judged
  const line = `${check.promise}: ${verdict.saw}`
  if (verdict.ok) return [`  ok    ${line}`]
  if (verdict.isSkipped) return [`  skip  ${line}`]
  if (verdict.hasCrashed) return [`  FAIL  ${line}`, 'The remaining checks did not run.']
  return isFailure(judged, written)
    ? [`  FAIL  ${line}`, `        ${check.question}`]
    : [`  later ${line}`, `        (chapter ${check.until} fixes this)`]
}

/** Returns a pointer to the text if this check is the one that needs the chapter's idea. */
export function pointToText({ number, omission }: Chapter, { promise }: AnyCheck): string[] {
  if (!promise.startsWith(omission.breaks)) return []
  return [`        See "${omission.section}" in chapter ${number}.`]
}

/** A check that a later chapter fixes is not a failure until that chapter is written. */
export function isFailure(
  { check: { until }, verdict }: Judged,
  written: ReadonlySet<number>,
): boolean {
  if (verdict.hasCrashed) return true
  if (verdict.isSkipped) return false
  return !verdict.ok && (until === undefined || written.has(until))
}
