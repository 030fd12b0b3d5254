/**
 * Decides whether a member is unstable, from the history that `murmur explain` shows. A member that
 * keeps failing is up at most moments, so its current state says too little. The stop check and the
 * doctor's findings, and so the alerts, all use this one state.
 *
 * A silence counts only if the member is to blame for it (`blame.ts`). A node never judges itself.
 */
import { at } from '../base/assert.ts'
import type { Millis, WallMillis } from '../base/machine.ts'
import { MAX_EVIDENCE_ENTRIES } from '../gossip/table/evidence.ts'
import type { Evidence } from '../gossip/view.ts'

/** Incidents are counted over five minutes, as the texts of the findings state. */
export const INCIDENT_WINDOW_MS: Millis = 300_000
/** One or two incidents can come from a busy moment, a lost packet or a reboot. */
export const MIN_INCIDENTS = 3
/** A suspicion is over only after this long, which covers several rounds in which it could recur. */
const SUSPICION_COOLDOWN_MS: Millis = 15_000

/** What has happened to an unstable member in the last five minutes. */
export interface Instability {
  /** How often it crashed, stopped responding, or restarted without announcing that. */
  readonly failures: number
  /** How often it was suspected, and refuted that. */
  readonly suspicions: number
}

/** @returns undefined if the member is stable. An announced stop is no incident. */
export function findInstability(
  evidence: readonly Evidence[],
  now: WallMillis,
): Instability | undefined {
  const { failures, refutationTimes } = findIncidents(evidence, now)
  const suspicions = refutationTimes.length
  // A log that has dropped recent entries cannot show that the suspicions were brief.
  const isTruncated =
    evidence.length >= MAX_EVIDENCE_ENTRIES && now - at(evidence, 0).time < INCIDENT_WINDOW_MS
  const incidents = isTruncated ? suspicions : countSuspicionIncidents(refutationTimes, now)
  return failures + incidents < MIN_INCIDENTS ? undefined : { failures, suspicions }
}

/** Finds the recent failures and refuted suspicions that count against a member. */
function findIncidents(
  evidence: readonly Evidence[],
  now: WallMillis,
): { failures: number; refutationTimes: WallMillis[] } {
  let failures = 0
  const refutationTimes: WallMillis[] = []
  let state: 'absent' | 'up' | 'suspected' | 'doubted' | 'stopping' = 'absent'
  for (const { kind, time, isDoubtful } of evidence) {
    const isRecent = now - time < INCIDENT_WINDOW_MS
    switch (kind) {
      case 'suspect':
      case 'confirm':
        if (state === 'stopping' || state === 'suspected') break
        state = isDoubtful === true ? 'doubted' : 'suspected'
        break
      case 'refuted':
        if (isRecent && state !== 'doubted') refutationTimes.push(time)
        state = 'up'
        break
      case 'shutdown':
        state = 'stopping'
        break
      case 'down':
        // A report without a suspicion passes on an announced stop, or an old failure.
        if (isRecent && state === 'suspected') failures++
        state = 'absent'
        break
      case 'left':
        state = 'absent'
        break
      case 'up':
        // It has restarted before it could be marked down.
        if (isRecent && state !== 'absent' && state !== 'stopping') failures++
        state = 'up'
        break
      default:
    }
  }
  return { failures, refutationTimes }
}

/**
 * Counts a series of suspicions that was brief and is over as one incident. One burst of packet loss or
 * a slow start causes several in a few seconds, which must not hold up a rolling restart for minutes.
 */
function countSuspicionIncidents(refutationTimes: readonly WallMillis[], now: WallMillis): number {
  let count = refutationTimes.length
  let firstOfSeries = 0
  for (const [i, time] of refutationTimes.entries()) {
    const endsSeries = (refutationTimes[i + 1] ?? now) - time >= SUSPICION_COOLDOWN_MS
    if (!endsSeries) continue
    const isBrief = time - at(refutationTimes, firstOfSeries) < SUSPICION_COOLDOWN_MS
    if (isBrief) count -= i - firstOfSeries
    firstOfSeries = i + 1
  }
  return count
}

/** Whether a member has refuted a suspicion so recently that it still counts as suspected. */
export function wasJustSuspected(evidence: readonly Evidence[], now: WallMillis): boolean {
  const { refutationTimes } = findIncidents(evidence, now)
  return refutationTimes.some((time) => now - time < SUSPICION_COOLDOWN_MS)
}

/** Whether a member that is down has announced its stop, to this node or through others. */
export function wasStopPlanned(evidence: readonly Evidence[]): boolean {
  const kinds = evidence.map(({ kind }) => kind)
  const run = kinds.slice(Math.max(0, kinds.lastIndexOf('up')))
  // A report without a suspicion passes on an announced stop.
  const beforeDown = run[run.indexOf('down') - 1]
  return run.includes('shutdown') || beforeDown === 'up' || beforeDown === 'refuted'
}
