/**
 * Turns one agent's entries into periods: its own absences, of which it is the first-hand witness,
 * and its losses of other members, which say nothing about whose fault they were.
 */
import type { Millis } from '../../../base/machine.ts'
import { findMax, listObservations, overlaps, splitWhere } from './observation.ts'
import type { StreamedHistory, NamedNode, Observation, TimeSpan } from './observation.ts'

/** A time in which a node did not run. `to` is infinite while it lasts. */
export interface NodeAbsence extends TimeSpan {
  readonly node: NamedNode
  /** After `unrecorded` and `unknown`, `from` is only the last time at which it is known to have run. */
  readonly cause: 'stall' | 'crash' | 'stop' | 'unrecorded' | 'unknown'
  /** The stalls of which it consists, or its own stop and start. */
  readonly entries: readonly Observation[]
  /** The losses that it explains. */
  readonly losses: Loss[]
}

/** A time in which an observer had a member down, or a link broken. `to` is infinite while it lasts. */
export interface Loss extends TimeSpan {
  readonly observer: StreamedHistory
  readonly subject: NamedNode
  /** The time of the verdict. The silence began at `from`. */
  readonly downAt: number
  /** The detail of the verdict; empty if that is before the entries. */
  readonly cause: string
  /** False if the observer's own run ended first, so that `to` is only the last time that is known. */
  readonly isEndSeen: boolean
  /** Empty for the rest of a loss that has outlasted what began it. */
  readonly entries: readonly Observation[]
}

export interface Testimony {
  readonly agent: StreamedHistory
  readonly entries: readonly Observation[]
  /** Those that are no verdict on a member. In a large cluster, they are few. */
  readonly others: readonly Observation[]
  /** In the order of their ends. */
  readonly absences: readonly NodeAbsence[]
  readonly losses: readonly Loss[]
  readonly links: readonly Loss[]
  /** When it may have been absent without recording that. */
  readonly gaps: readonly TimeSpan[]
}

/** A process that runs for less between two stalls, and for less than each of them, hardly answers. */
const MIN_RUN_MS: Millis = 1000
/** A starting agent records other events before `agent.ready`. */
const SIGNS_OF_LIFE: ReadonlySet<string> = new Set([
  ...['member.up', 'member.down', 'member.refuted', 'member.left', 'member.removed'],
  ...['link.broken', 'link.healed', 'ring.changed', 'agent.ready'],
])

export function endsLoss(event: string): boolean {
  return event === 'member.up' || event === 'member.left' || event === 'member.removed'
}

export function readTestimony(agent: StreamedHistory): Testimony {
  const entries = listObservations(agent)
  const members = new LossTracker(agent)
  const links = new LossTracker(agent)
  const stalls: Observation[] = []
  const runEnds: NodeAbsence[] = []
  let stop: Observation | undefined
  let unstopped: Observation | undefined
  let seenAt = -Infinity
  const endRun = (time: number): void => [members, links].forEach((each) => each.abandon(time))
  for (const entry of entries) {
    const { event, time } = entry
    if (event === 'node.stalled') stalls.push(entry)
    else if (event === 'agent.unstopped') unstopped = entry
    else if (event === 'agent.stopping') {
      stop ??= entry
      endRun(time)
    } else if (event === 'agent.ready') {
      endRun(seenAt)
      runEnds.push(describeRunEnd(entry, stop, unstopped, seenAt))
      stop = unstopped = undefined
    }
    // The verdicts of a node that is stopping belong to its stop.
    else if (stop !== undefined) continue
    else if (event === 'member.down') members.open(entry)
    else if (endsLoss(event)) members.close(entry)
    else if (event === 'link.broken') links.open(entry)
    else if (event === 'link.healed') links.close(entry)
    if (SIGNS_OF_LIFE.has(event)) seenAt = time
  }
  if (stop !== undefined)
    runEnds.push({
      node: agent,
      cause: 'stop',
      from: stop.time,
      to: Infinity,
      entries: [stop],
      losses: [],
    })
  endRun(Infinity)
  return {
    agent,
    entries,
    others: entries.filter(({ event }) => !event.startsWith('member.')),
    absences: [...runEnds, ...joinStalls(agent, stalls)].sort((a, b) => a.to - b.to),
    losses: members.losses,
    links: links.losses,
    gaps: [...(agent.gaps ?? []), ...runEnds.filter(({ cause }) => cause !== 'stop')],
  }
}

/** 0.14.0 records no `agent.unstopped`, but a start that follows other entries without a stop says the same. */
function describeRunEnd(
  start: Observation,
  stop: Observation | undefined,
  unstopped: Observation | undefined,
  seenAt: number,
): NodeAbsence {
  const { agent: node, time: to } = start
  if (stop) return { node, cause: 'stop', from: stop.time, to, entries: [stop, start], losses: [] }
  const from = Math.max(
    seenAt,
    unstopped && unstopped.millis > 0 ? unstopped.time - unstopped.millis : -Infinity,
  )
  const isComplete = from > -Infinity && !node.gaps?.some((gap) => overlaps(gap, { from, to }))
  const cause = unstopped !== undefined || isComplete ? 'unrecorded' : 'unknown'
  return { node, cause, from, to, entries: [start], losses: [] }
}

function joinStalls(node: NamedNode, stalls: readonly Observation[]): NodeAbsence[] {
  return splitWhere(
    stalls,
    (stall, previous) =>
      stall.time - stall.millis - previous.time >
      Math.min(MIN_RUN_MS, stall.millis, previous.millis),
  ).map((entries) => {
    const from = entries[0].time - entries[0].millis
    const to = findMax(entries, ({ time }) => time)
    return { node, cause: 'stall', from, to, entries, losses: [] }
  })
}

class LossTracker {
  readonly losses: Loss[] = []
  private readonly observer: StreamedHistory
  private readonly verdicts = new Map<string, Observation>()

  constructor(observer: StreamedHistory) {
    this.observer = observer
  }

  open(verdict: Observation): void {
    if (verdict.hostId === this.observer.hostId) return
    const earlier = this.verdicts.get(verdict.hostId)
    if (earlier !== undefined) this.add(earlier, verdict.time)
    this.verdicts.set(verdict.hostId, verdict)
  }

  /** The end of a loss has its length, so it tells also of one that began before the entries. */
  close(end: Observation): void {
    const { observer, verdicts } = this
    const { time: to, millis } = end
    const verdict = verdicts.get(end.hostId)
    verdicts.delete(end.hostId)
    if (verdict !== undefined) return this.add(verdict, to, end)
    if (millis <= 0 || end.hostId === observer.hostId) return
    const from = to - millis
    this.losses.push({
      observer,
      subject: end,
      from,
      downAt: from,
      to,
      cause: '',
      isEndSeen: true,
      entries: [end],
    })
  }

  /** Ends all losses, of which nothing is known after this time. */
  abandon(time: number): void {
    for (const verdict of this.verdicts.values()) this.add(verdict, Math.max(time, verdict.time))
    this.verdicts.clear()
  }

  private add(verdict: Observation, to: number, end?: Observation): void {
    const { time, millis, detail } = verdict
    this.losses.push({
      observer: this.observer,
      subject: verdict,
      from: time - Math.max(0, millis),
      downAt: time,
      to,
      cause: detail,
      isEndSeen: end !== undefined,
      entries: end === undefined ? [verdict] : [verdict, end],
    })
  }
}
