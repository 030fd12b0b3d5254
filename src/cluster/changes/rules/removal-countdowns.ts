/**
 * Decides for which members the countdown of autoReplace runs.
 *
 * A countdown runs only while the removal at its end would be allowed. Whatever forbids that removal
 * ends the countdown, which later starts from zero. So the end of an outage never finds a removal
 * overdue, and the hosts have all of `autoReplaceAfter` to return.
 */
import { NEVER, type Millis } from '../../../base/machine.js'
import type { HostId } from '../../../gossip/identity.js'
import { parseClusterSettings } from '../../cluster-settings.js'
import { findRingMember, type RingRecord } from '../../record/record.js'
import { isExemptFromAutoReplace } from '../requests/cancel-requests.js'
import { chooseAutoRemoval, isAutoRemoval } from './auto-replace.js'
import {
  CORRELATED_FAILURE_WINDOW_MS,
  getGeneration,
  getPublishedLoads,
  RISK_POLL_INTERVAL_MS,
} from './policy-objections.js'
import type { RuleContext, RuleDeps } from './rule-inputs.js'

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
    const mayRemove = parseClusterSettings(record.config).autoReplace && peers.downtime.isObserving
    const absent = mayRemove ? peers.listAbsentMembers(record, this.self) : []
    const down = absent.map(({ hostId }) => hostId)
    const candidates = this.selectCandidates(down, context)
    const members = `${down.join()} ${candidates.join()}`
    const { lastInputs } = this
    if (now < this.wakeAt && lastInputs?.record === record && lastInputs.members === members) return
    this.lastInputs = { record, members }
    this.wakeAt = candidates.length === 0 ? NEVER : now + RISK_POLL_INTERVAL_MS
    this.decide(record, candidates, new Set(down), now)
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
   * Makes the choice that the voters would make when each countdown ends. A member that they would
   * leave out starts over if it can be removed with all others, and otherwise has no countdown.
   */
  private decide(
    record: RingRecord,
    candidates: readonly HostId[],
    down: ReadonlySet<HostId>,
    now: Millis,
  ): void {
    const { peers } = this.deps
    const continued: HostId[] = []
    const selectRemovable = (due: readonly HostId[]): HostId[] => {
      if (due.length === 0) return []
      const loads = getPublishedLoads(peers)
      const { hostIds } = chooseAutoRemoval(record, [...continued, ...due], down, loads)
      return due.filter((hostId) => hostIds.includes(hostId))
    }
    for (const due of this.groupByDueTime(candidates, now)) continued.push(...selectRemovable(due))
    const started = selectRemovable(candidates.filter((hostId) => !continued.includes(hostId)))
    peers.downtime.setCountdowns([...continued, ...listBeingRemoved(record, down)], started, now)
  }

  /** Groups the members whose countdowns end together, earliest first. */
  private groupByDueTime(candidates: readonly HostId[], now: Millis): HostId[][] {
    const running = candidates
      .flatMap((hostId) => {
        const countedFor = this.deps.peers.downtime.countedFor(hostId, now)
        return countedFor === undefined ? [] : { hostId, countedFor }
      })
      .sort((a, b) => b.countedFor - a.countedFor)
    const groups: HostId[][] = []
    let previous = Infinity
    for (const { hostId, countedFor } of running) {
      if (previous - countedFor > CORRELATED_FAILURE_WINDOW_MS) groups.push([])
      groups.at(-1)?.push(hostId)
      previous = countedFor
    }
    return groups
  }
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
