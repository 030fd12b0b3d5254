/**
 * Checks that a request never acts on something that was created or decided after it was made, also
 * when operators repeat or revise it at another agent, and that a request survives the removal of
 * its agent. The order of requests comes from the simulator's clock, not from their timestamps.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { createVoterRollback } from '../../../../src/cluster/changes/requests/cancel-requests.ts'
import {
  formatChangeLabel,
  type ChangeRequest,
  type RingChange,
} from '../../../../src/cluster/change-request.ts'
import { listMoveParts } from '../../../../src/cluster/record/batch.ts'
import { findBannedNode, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { Exemptions } from '../../../checkers/exemptions.ts'
import type { VirtualHost } from '../../../engine/host.ts'

interface Submission {
  readonly intent: ChangeRequest
  /** When the operator made the request, even if an agent has resubmitted it since. */
  readonly at: Millis
}

export class RequestOrder {
  private readonly exemptions: Exemptions
  /** By intent ID. Like the other collections, bounded by the scenario. */
  private readonly submissions = new Map<string, Submission>()
  /** The requests that records have carried out, in order. */
  private readonly applied: Submission[] = []
  /**
   * Decommissions that voters rolled back after their agent had died, until they are resubmitted.
   */
  private orphaned: readonly Submission[] = []

  constructor(excuses: Exemptions) {
    this.exemptions = excuses
  }

  recordSubmission(intent: ChangeRequest, now: Millis): void {
    const isOriginal = ({ intent: { author, stamp } }: Submission): boolean =>
      author === intent.author && stamp === intent.stamp
    const original = [...this.submissions.values()].find(isOriginal)
    this.submissions.set(intent.id, { at: now, ...original, intent })
    this.orphaned = this.orphaned.filter((each) => !isOriginal(each))
  }

  /** Checks a newly agreed record. @returns its violations */
  checkRecord(parent: RingRecord, record: RingRecord, hosts: readonly VirtualHost[]): string[] {
    const violations: string[] = []
    for (const { id, epoch, outcome } of record.settled) {
      const request = this.submissions.get(id)
      if (request === undefined || epoch !== record.epoch || outcome !== 'done') continue
      const later = this.applied.find((other) => this.overrides(request, other))
      if (later !== undefined) {
        const [first, second] = [request, later].map(({ intent }) =>
          formatChangeLabel(intent.change, parent),
        )
        violations.push(`epoch ${epoch} applies "${first}" after the later request "${second}"`)
      }
      this.applied.push(request)
    }
    for (const { id, kind } of listMoveParts(parent)) {
      const request = this.submissions.get(id)
      const rollback = record.settled.find((each) => each.id === createVoterRollback(id).id)
      if (request === undefined || kind !== 'leave' || rollback?.epoch !== record.epoch) continue
      const isRunning = ({ hostId, node }: VirtualHost): boolean =>
        hostId === request.intent.author && node !== undefined
      if (!hosts.some(isRunning)) this.orphaned = [...this.orphaned, request]
    }
    return violations
  }

  /** Checks, once all nodes agree, that no decommission was lost with its agent. */
  checkEnd(record: RingRecord): string[] {
    const isCancelled = (id: string): boolean =>
      [...this.submissions.values()].some(({ intent }) => getCancelledId(intent.change) === id)
    return this.orphaned
      .filter(({ intent: { id, author, change } }) => {
        const isObsolete =
          change.kind === 'leave' && findBannedNode(record, change.hostId) !== undefined
        return findBannedNode(record, author) !== undefined && !isObsolete && !isCancelled(id)
      })
      .map(({ intent }) => `"${formatChangeLabel(intent.change, record)}" was lost with its agent`)
  }

  /** Whether `request` undoes `other`, which was made later and applied earlier. */
  private overrides(request: Submission, other: Submission): boolean {
    if (other.at <= request.at) return false
    const change = request.intent.change
    const later = other.intent.change
    // Dropping a newer keyspace loses data, so clocks do not excuse it.
    if (change.kind === 'drop' && later.kind === 'create') return change.name === later.name
    const cancelled = this.submissions.get(getCancelledId(later))?.intent.change
    const isConflict =
      cancelled === undefined ? hasSameSubject(change, later) : isSameChange(change, cancelled)
    if (!isConflict) return false
    if (request.intent.stamp >= other.intent.stamp)
      return !this.exemptions.allow('clock skew has reversed the order of two requests')
    return true
  }
}

function getCancelledId(change: RingChange): string {
  return change.kind === 'cancel' ? change.move : ''
}

function hasSameSubject(a: RingChange, b: RingChange): boolean {
  if (!('name' in a && 'name' in b)) return false
  return a.name === b.name && (a.kind === 'configure') === (b.kind === 'configure')
}

function isSameChange(a: RingChange, b: RingChange): boolean {
  const encode = (change: RingChange): string =>
    JSON.stringify(change, (_, value: unknown) => (value instanceof Map ? [...value] : value))
  return encode(a) === encode(b)
}
