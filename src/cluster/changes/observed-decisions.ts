/**
 * Detects stale requests in a ring below feature level 5, whose planner must not change and whose
 * records do not say what a decided request was about. Each agent remembers that for the requests
 * it saw decided, so it can withdraw a stale request or, as a voter, cancel and object to it.
 *
 * The memory does not survive a restart. A stale drop or alter of a recreated keyspace is detected
 * without it, because every record has the epoch that created a keyspace.
 *
 * A request's `wish` is the change that it asks for. A record's `settled` lists its recent
 * decisions, back to the epoch `horizon`.
 */
import type { ChangeRequest } from '../change-request.js'
import { appendDecision, computeEffect, findSupersedingEpoch } from '../plan/supersession.js'
import { hasFeature } from '../record/features.js'
import type { RingRecord, RecordedDecision } from '../record/record.js'

export class ObservedDecisions {
  /**
   * Bounded by `MAX_RECORDED_DECISIONS`, because decisions at or below the record's `horizon` are
   * dropped.
   */
  private decisions: readonly RecordedDecision[] = []

  /**
   * Notes which requests were decided between two records.
   *
   * @param pending the requests that were pending under `previous`
   */
  observe(previous: RingRecord, record: RingRecord, pending: readonly ChangeRequest[]): void {
    this.decisions = this.decisions.filter(({ epoch }) => epoch > record.horizon)
    if (hasFeature(previous.features, 'staleRequestRejection')) return
    for (const decision of record.settled) {
      if (decision.epoch <= previous.epoch) continue
      const request = pending.find(({ id }) => id === decision.id)
      const effect = request && computeEffect(request, decision.outcome, previous)
      if (effect !== undefined)
        this.decisions = appendDecision(this.decisions, { ...decision, effect })
    }
  }

  /** Whether a request is superseded, by this agent's memory or by the record. */
  isSuperseded(request: ChangeRequest, record: RingRecord): boolean {
    const known = [...this.decisions, ...record.settled]
    return findSupersedingEpoch(request, record, known) !== undefined
  }

  /** Whether a request is superseded and the planner may not notice. */
  needsWithdrawal(request: ChangeRequest, record: RingRecord): boolean {
    const predatesUpgrade = this.decisions.some(({ epoch }) => epoch > request.base)
    if (hasFeature(record.features, 'staleRequestRejection') && !predatesUpgrade) return false
    return this.isSuperseded(request, record)
  }
}
