/**
 * Decides for which members the countdown of autoReplace runs.
 *
 * A countdown runs only while the removal at its end would be allowed. Whatever forbids that removal
 * sets the countdown back by as long as it lasts. So the restart of another member costs only a
 * moment, and after an outage the hosts have all of `autoReplaceAfter` to return.
 */
import { NEVER, type Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { parseClusterSettings } from '../../cluster-settings.ts'
import { findRingMember, type RingRecord } from '../../record/record.ts'
import { isExemptFromAutoReplace } from '../requests/cancel-requests.ts'
import { chooseAutoRemoval, isAutoRemoval } from './auto-replace.ts'
import {
  CORRELATED_FAILURE_WINDOW_MS,
  getGeneration,
  getPublishedLoads,
  RISK_POLL_INTERVAL_MS,
  SECOND_MS,
} from './policy-objections.ts'
import type { RuleContext, RuleDeps } from './rule-inputs.ts'

export class RemovalCountdowns {
  /** When `update` must be called again, because a change of free space wakes no rule. */
  wakeAt: Millis = NEVER
  private readonly self: HostId
  private readonly deps: RuleDeps
  /** The inputs of the last decision, which runs the planner and so is not repeated needlessly. */
  private lastInputs: { readonly record: RingRecord; readonly members: string } | undefined

  constructor(self: HostId, deps: RuleDeps) {
    this.self = self
    this.deps = deps
  }

  update(context: RuleContext): void {
    const { record, now } = context
    const { peers } = this.deps
    const { autoReplace, autoReplaceAfter } = parseClusterSettings(record.config)
    const { isObserving } = peers.downtime
    const absent = autoReplace ? peers.listAbsentMembers(record, this.self) : []
    const down = absent.map(({ hostId }) => hostId)
    const candidates = this.selectCandidates(down, context)
    const members = `${down.join()} ${candidates.join()} ${isObserving}`
    const { lastInputs } = this
    if (now < this.wakeAt && lastInputs?.record === record && lastInputs.members === members) return
    this.lastInputs = { record, members }
    this.wakeAt = candidates.length === 0 ? NEVER : now + RISK_POLL_INTERVAL_MS
    const running = isObserving ? this.selectRunning(record, candidates, new Set(down), now) : []
    const held = candidates.filter((hostId) => !running.includes(hostId))
    peers.downtime.setCountdowns(running, held, autoReplaceAfter * SECOND_MS, now)
  }

  /** Leaves out the members that were stopped on purpose, or that another change deals with. */
  private selectCandidates(down: readonly HostId[], { record, now }: RuleContext): HostId[] {
    if (down.length === 0) return []
    const { peers, requests } = this.deps
    const handled = new Set(record.moves.flatMap(({ nodes, by }) => [...nodes, by]))
    for (const { change } of requests.refreshPending(record, now))
      if (change.kind === 'replace') handled.add(change.hostId)
    return down.filter(
      (hostId) =>
        peers.downtime.downFor(hostId, now) !== undefined &&
        !handled.has(hostId) &&
        !isExemptFromAutoReplace(record, hostId, getGeneration(hostId, peers)),
    )
  }

  /**
   * Makes the choice that the voters would make when each countdown ends. A member that they can
   * remove only together with later failures is held until those have caught up with it.
   */
  private selectRunning(
    record: RingRecord,
    candidates: readonly HostId[],
    down: ReadonlySet<HostId>,
    now: Millis,
  ): HostId[] {
    const { peers } = this.deps
    const getProgress = (hostId: HostId): Millis => peers.downtime.getProgress(hostId, now)
    const continued: HostId[] = []
    const selectRemovable = (due: readonly HostId[]): HostId[] => {
      if (due.length === 0) return []
      const loads = getPublishedLoads(peers)
      const { hostIds } = chooseAutoRemoval(record, [...continued, ...due], down, loads)
      return due.filter((hostId) => hostIds.includes(hostId))
    }
    for (const due of groupByDueTime(candidates, getProgress))
      continued.push(...selectRemovable(due))
    const dependent = selectRemovable(candidates.filter((hostId) => !continued.includes(hostId)))
    const least = Math.min(...[...continued, ...dependent].map(getProgress))
    return [
      ...continued,
      ...dependent.filter((hostId) => getProgress(hostId) - least <= CORRELATED_FAILURE_WINDOW_MS),
      ...listBeingRemoved(record, down),
    ]
  }
}

/** Groups the members whose countdowns have begun and end together, earliest first. */
function groupByDueTime(
  candidates: readonly HostId[],
  getProgress: (hostId: HostId) => Millis,
): HostId[][] {
  const begun = candidates
    .map((hostId) => ({ hostId, progress: getProgress(hostId) }))
    .filter(({ progress }) => progress > 0)
    .sort((a, b) => b.progress - a.progress)
  const groups: HostId[][] = []
  let previous = Infinity
  for (const { hostId, progress } of begun) {
    if (previous - progress > CORRELATED_FAILURE_WINDOW_MS) groups.push([])
    groups.at(-1)?.push(hostId)
    previous = progress
  }
  return groups
}

/**
 * Returns the members whose automatic removal is under way, and so not forbidden. The return of one
 * rolls back the removal of all, but like any wait, it holds back only its own datacenter.
 */
function listBeingRemoved(record: RingRecord, down: ReadonlySet<HostId>): HostId[] {
  const targets = record.moves
    .filter(isAutoRemoval)
    .flatMap(({ nodes }) => nodes.flatMap((hostId) => findRingMember(record, hostId) ?? []))
  const held = new Set(targets.filter(({ hostId }) => !down.has(hostId)).map(({ dc }) => dc))
  return targets.filter(({ dc }) => !held.has(dc)).map(({ hostId }) => hostId)
}
