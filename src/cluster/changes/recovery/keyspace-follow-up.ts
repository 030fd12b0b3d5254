/**
 * The second half of a datacenter removal below feature level 7, whose records cannot carry it:
 * once its nodes have left the ring, the keyspaces stop naming it. Requested any earlier, those
 * changes would outlive a removal that is cancelled or withdrawn, and take the replicas from a
 * healthy datacenter. They yield to every other change of the same keyspace.
 *
 * The agent that received the command persists the datacenters, because streaming can take hours.
 */
import { getRemovedHosts, type RingChange } from '../../change-request.js'
import { encodeDatacenters, ringKeys } from '../wire/durable-ring.js'
import { sortUnique } from '../../../base/sort-unique.js'
import { listKeyspacesWithout } from '../../plan/omitted-datacenters.js'
import type { RingRecord } from '../../record/record.js'
import type { RingOutbox } from '../state/ring-outbox.js'
import { hasSameSubject, isSameChange } from '../requests/request-predicates.js'
import type { ChangeRequests } from '../requests/requests.js'

/**
 * The earliest timestamp of an operator's request. A change with it supersedes no other, and is
 * superseded by each one that this agent had not seen; see `plan/supersession.ts`.
 */
const EARLIEST_TIMESTAMP = 1

interface KeyspaceFollowUpDeps {
  readonly outbox: RingOutbox
  readonly requests: Pick<ChangeRequests, 'local' | 'pending'>
}

export class KeyspaceFollowUp {
  private readonly deps: KeyspaceFollowUpDeps
  /** Bounded by the datacenters of the ring. */
  private datacenters: readonly string[]
  /** The last epoch at which the removal of all their nodes was requested or in progress. */
  private removalEpoch: number | undefined

  constructor(deps: KeyspaceFollowUpDeps, restored: readonly string[]) {
    this.deps = deps
    this.datacenters = restored
  }

  add(datacenters: readonly string[]): void {
    this.removalEpoch = undefined
    this.persist(sortUnique([...this.datacenters, ...datacenters]))
  }

  /**
   * Submits the changes that are due, and forgets a datacenter whose removal has ended.
   * @param submit requests a change of the ring
   */
  advance(record: RingRecord, submit: (change: RingChange, timestamp: number) => void): void {
    if (this.datacenters.length === 0) return
    const removed = this.listNodesBeingRemoved(record)
    const members = record.members.filter(({ dc }) => this.datacenters.includes(dc))
    const staying = members.filter(({ hostId }) => !removed.includes(hostId))
    if (staying.length === 0) this.removalEpoch = record.epoch
    // A removal that was withdrawn after its proposal may still be chosen as the next record.
    else if (this.removalEpoch === record.epoch) return
    this.persist(this.datacenters.filter((dc) => staying.every((member) => member.dc !== dc)))
    // A replication change in progress determines which replicas are left.
    if (members.length > staying.length || record.moves.some(({ alters }) => alters !== null))
      return
    const { local, pending } = this.deps.requests
    let isComplete = true
    for (const { name, replication } of listKeyspacesWithout(record, this.datacenters)) {
      const change = { kind: 'alter', name, replication } as const
      if (local.undecided.some((request) => isSameChange(request.change, change))) continue
      const isContested = [...local.undecided, ...pending.all].some((request) =>
        hasSameSubject(request.change, change),
      )
      // The rest follows once those requests are decided.
      if (isContested || !local.hasCapacityFor(change)) isComplete = false
      else submit(change, EARLIEST_TIMESTAMP)
    }
    if (isComplete) this.persist([])
  }

  /** A removal that the voters roll back stays among the local requests, and is submitted again. */
  private listNodesBeingRemoved({ moves }: RingRecord): string[] {
    const { local, pending } = this.deps.requests
    const requests = [...local.tracked.map(({ request }) => request), ...pending.all]
    return [
      ...moves.flatMap(({ kind, nodes }) => (kind === 'remove' ? nodes : [])),
      ...requests.flatMap(({ change }) => getRemovedHosts(change)),
    ]
  }

  private persist(datacenters: readonly string[]): void {
    if (datacenters.length === this.datacenters.length) return
    this.datacenters = datacenters
    const bytes = datacenters.length === 0 ? null : encodeDatacenters(datacenters)
    this.deps.outbox.persist(ringKeys.removedDatacenters, bytes)
  }
}
