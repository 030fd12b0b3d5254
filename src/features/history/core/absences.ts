/** Decides which losses a node's absence explains, and describes it as an incident. */
import { partitionPoint } from '../../../base/collections/binary-search.ts'
import type { Millis } from '../../../base/machine.ts'
import { createIncident, type Incident } from './incident.ts'
import { findUsualStart, takeRest } from './network-faults.ts'
import { findMin, type Observation } from './observation.ts'
import type { Loss, NodeAbsence } from './testimony.ts'

/** Covers the error of the clocks, and the time until a node that runs again has refuted. */
export const TOLERANCE_MS: Millis = 2500
/** A shorter stall explains only a loss that is about as short. On a noisy host, one coincides with every fault. */
const LONG_STALL_MS: Millis = 4000
/** Nodes whose outages begin this close together have failed together. */
export const SAME_START_MS: Millis = 3000

/** An incident with its evidence. */
export interface ChargedOutage {
  readonly incident: Incident
  readonly losses: readonly Loss[]
  /** The nodes' own stalls, stops and starts. */
  readonly own: readonly Observation[]
}

/**
 * Adds a loss to the absence of its subject that explains it.
 * @param absences in the order of their ends
 * @returns what is left unexplained
 */
export function explain(loss: Loss, absences: readonly NodeAbsence[]): Loss[] {
  const isRest = loss.entries.length === 0
  const earliestEnd = isRest ? loss.downAt : loss.downAt - TOLERANCE_MS
  // A node that runs refutes, so a stall causes a down only if it outlasts the suspicion.
  const suspicion = loss.downAt - loss.from
  const shortestStall = Math.min(LONG_STALL_MS, Math.max(suspicion, (loss.to - loss.from) / 2))
  const fits = ({ cause, from, to }: NodeAbsence): boolean => {
    if (cause === 'stall') return to - from >= shortestStall && from <= loss.downAt
    // Of a run whose end is not known, a silence is the end only if it lasts until the next start.
    const isKnown = cause === 'stop' || cause === 'crash'
    const isLasting = loss.to >= to - TOLERANCE_MS || (loss.cause === 'crash' && !loss.isEndSeen)
    return from <= loss.downAt + TOLERANCE_MS && (isKnown || isLasting)
  }
  // Those that end just before the verdict, and the first that ends after it.
  const first = partitionPoint(absences, ({ to }) => to <= earliestEnd)
  const next = partitionPoint(absences, ({ to }) => to <= loss.downAt)
  const best = absences.slice(first, next + 1).findLast(fits)
  if (best === undefined) return [loss]
  best.losses.push(loss)
  return takeRest(loss, best.to).flatMap((rest) => explain(rest, absences))
}

/**
 * Dates the end of a run that was not recorded by a proof of its crash, or else by most witnesses.
 * @returns the losses from before that, which the absence no longer explains
 */
export function releaseEarlierLosses({ cause, losses }: NodeAbsence): Loss[] {
  if (cause !== 'unrecorded' && cause !== 'unknown') return []
  const seen = losses.filter((loss) => loss.entries.length > 0 && loss.cause !== 'unmet')
  const proofs = seen.filter((loss) => loss.cause === 'crash')
  const start = findUsualStart(proofs.length > 0 ? proofs : seen, SAME_START_MS)
  const isEarlier = (loss: Loss): boolean => start < Infinity && loss.from < start - SAME_START_MS
  const earlier = losses.filter(isEarlier)
  losses.splice(0, Infinity, ...losses.filter((loss) => !isEarlier(loss)))
  return earlier.map((loss) => ({ ...loss, to: Math.max(start, loss.downAt), isEndSeen: false }))
}

/** A stall is an incident only if it caused a down. */
export function describeAbsence({
  node,
  cause,
  from,
  to: end,
  entries,
  losses,
}: NodeAbsence): ChargedOutage[] {
  const toOutage = (fields: Pick<Incident, 'start'> & Partial<Incident>): ChargedOutage[] => {
    const evidence = [...entries, ...findBestEntry(losses)]
    const incident = createIncident(
      { kind: 'down', end, nodes: [node], cause, ...fields },
      evidence,
    )
    return [{ incident, losses, own: entries }]
  }
  if (cause === 'stall')
    return losses.length === 0
      ? []
      : toOutage({ start: from, millis: entries.reduce((sum, it) => sum + it.millis, 0) })
  if (cause === 'stop' || cause === 'crash') return toOutage({ start: from })
  if (cause === 'unknown' && losses.length === 0)
    return toOutage({ kind: 'event', cause: 'agent.ready', start: end })
  const verdicts = losses.filter((loss) => loss.entries.length > 0)
  const start = Math.max(
    from,
    Math.min(
      end,
      findMin(verdicts, (loss) => loss.from),
    ),
  )
  const known = verdicts.some((loss) => loss.cause === 'crash')
    ? 'crash'
    : cause === 'unknown'
      ? ''
      : cause
  const isStartSeen = verdicts.some((loss) => loss.cause !== 'unmet')
  return toOutage({
    start,
    cause: known,
    ...(!isStartSeen && from > -Infinity && { startsAfter: from }),
  })
}

/** Returns an entry whose time is certain, or else any. That decides whether the incident's are. */
export function findBestEntry(losses: readonly Loss[]): readonly Observation[] {
  const certain = losses.find(({ entries }) => entries.some((it) => !it.isTimeUncertain))
  return (certain ?? losses.find(({ entries }) => entries.length > 0))?.entries ?? []
}
