/**
 * Checks that a command does what its dry run said, or nothing:
 *
 * - A request that is decided alone, under the record of its dry run, has the announced result.
 * - A request that is refused or has no effect leaves the ring as it was.
 * - No movement is rolled back for a removal or a replacement that is then refused.
 * - A node whose join an operator cancels is banned. `removal-checks.ts` judges all other bans.
 */
import {
  getRemovedHosts,
  NO_AUTHOR,
  type ChangeRequest,
} from '../../../../src/cluster/change-request.ts'
import {
  previewChange,
  type PreviewResult,
} from '../../../../src/cluster/changes/preview/preview.ts'
import { listMoveParts } from '../../../../src/cluster/record/batch.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import type { RecordedDecision, RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { Exemptions } from '../../../checkers/exemptions.ts'
import type { VirtualHost } from '../../../engine/host.ts'

interface DryRun {
  /** The digest of the record under which it ran. */
  readonly digest: string
  readonly result: PreviewResult
}

/** A rollback by the voters, until one of the removals that may have caused it is accepted. */
interface Rollback {
  readonly epoch: number
  readonly undecided: Set<string>
  /** Whether the ring has changed for another reason since, which may explain a refusal. */
  isOvertaken: boolean
}

export class CommandEffectChecks {
  private readonly exemptions: Exemptions
  /** By request ID; bounded by the scenario. */
  private readonly dryRuns = new Map<string, DryRun>()
  /** The operators' requests, and all that were pending at a record; bounded by the run. */
  private readonly requests = new Map<string, ChangeRequest>()
  /** The joining nodes whose cancellation by an operator is decided; bounded by the scenario. */
  private readonly cancelledJoiners = new Set<HostId>()
  private rollbacks: Rollback[] = []

  constructor(exemptions: Exemptions) {
    this.exemptions = exemptions
  }

  /** Takes the dry run of an operator's request, on the agent that has just received it. */
  recordRequest({ node }: VirtualHost, request: ChangeRequest): void {
    if (node?.record === undefined) return
    const result = previewChange(node.record, request.change, request.author)
    this.dryRuns.set(request.id, { digest: node.record.digest, result })
    this.requests.set(request.id, request)
  }

  findViolations(
    parent: EncodedRecord,
    record: RingRecord,
    hosts: readonly VirtualHost[],
  ): string[] {
    const decisions = record.settled.filter(({ epoch }) => epoch === record.epoch)
    const pending =
      parent.record.moves.length === 0
        ? []
        : hosts.flatMap(({ node }) => node?.lazyRingView().pendingRequests ?? [])
    for (const request of pending) this.requests.set(request.id, request)
    this.trackRollbacks(decisions, pending)
    return [
      ...this.checkSoleDecision(parent, record, decisions),
      ...this.takeNeedlessRollbacks(decisions),
      ...this.checkCancelledJoins(parent.record, record, decisions),
    ]
  }

  private checkSoleDecision(
    parent: EncodedRecord,
    record: RingRecord,
    [decision, ...others]: readonly RecordedDecision[],
  ): string[] {
    // A movement may advance in the same record.
    if (decision === undefined || others.length + parent.record.moves.length > 0) return []
    const { id, outcome } = decision
    if (outcome !== 'done' && describeRing(record) !== describeRing(parent.record))
      return [`${id} is ${outcome}, but changes the ring`]
    const dryRun = this.dryRuns.get(id)
    if (dryRun?.digest !== parent.digest) return []
    const { result } = dryRun
    const expected = result.kind === 'done' ? result.record : parent.record
    return result.kind === outcome && describeRing(record) === describeRing(expected)
      ? []
      : [`${id} is ${outcome}, and the ring is not as its dry run said (${result.kind})`]
  }

  private trackRollbacks(
    decisions: readonly RecordedDecision[],
    pending: readonly ChangeRequest[],
  ): void {
    const rollback = decisions.find(({ id, outcome }) => outcome === 'done' && this.isRollback(id))
    const causes = pending.filter(({ change }) => getRemovedHosts(change).length > 0)
    if (rollback === undefined || causes.length === 0) return
    const undecided = new Set(causes.map(({ id }) => id))
    this.rollbacks.push({ epoch: rollback.epoch, undecided, isOvertaken: false })
  }

  private isRollback(id: string): boolean {
    const request = this.requests.get(id)
    return request?.author === NO_AUTHOR && request.change.kind === 'cancel'
  }

  private takeNeedlessRollbacks(decisions: readonly RecordedDecision[]): string[] {
    for (const rollback of this.rollbacks)
      for (const { id, outcome } of decisions) {
        if (outcome === 'refused') rollback.undecided.delete(id)
        else rollback.isOvertaken ||= outcome === 'done' && !this.isRollback(id)
      }
    const needless = this.rollbacks.filter(({ undecided }) => undecided.size === 0)
    this.rollbacks = this.rollbacks.filter((rollback) => !needless.includes(rollback))
    return needless.flatMap(({ epoch, isOvertaken }) =>
      isOvertaken && this.exemptions.allow('a removal is refused after another change of the ring')
        ? []
        : `epoch ${epoch} rolls back a movement for a request that is refused`,
    )
  }

  private checkCancelledJoins(
    parent: RingRecord,
    record: RingRecord,
    decisions: readonly RecordedDecision[],
  ): string[] {
    const cancelled = decisions.flatMap(({ id, outcome }) => {
      const change = this.dryRuns.has(id) ? this.requests.get(id)?.change : undefined
      return change?.kind === 'cancel' && outcome !== 'refused' ? change.move : []
    })
    for (const { id, kind, nodes, by } of listMoveParts(parent))
      for (const hostId of kind === 'join' ? nodes : [by])
        if (cancelled.includes(id)) this.cancelledJoiners.add(hostId)
    const known = new Set([...record.members, ...record.banned].map(({ hostId }) => hostId))
    return parent.members
      .filter(({ hostId }) => this.cancelledJoiners.has(hostId) && !known.has(hostId))
      .map(({ name }) => `${name} may ask again, although an operator has cancelled its join`)
  }
}

/** What a dry run shows. It leaves out the voters, which depend on who is up. */
function describeRing({ members, keyspaces, config, banned, moves }: RingRecord): string {
  const movements = moves.map((move) => ({ ...move, id: '', batch: undefined }))
  return JSON.stringify([members, keyspaces, config, banned, movements], sortKeys)
}

/** A decoded record and a planned one may have their fields in different orders. */
function sortKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}
