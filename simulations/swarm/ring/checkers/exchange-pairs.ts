/**
 * Checks that a decommission with a successor never splits: the old node leaves in the same record in
 * which the new one becomes a normal member, or neither happens. A standby agent never joins by itself.
 */
import type { ChangeRequest } from '../../../../src/cluster/change-request.ts'
import {
  findBannedNode,
  findRingMember,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RingCheckContext } from './ring-check-context.ts'

interface Decommission {
  readonly id: string
  readonly leaver: HostId
  readonly successor: HostId | undefined
}

export class ExchangePairChecks {
  private readonly context: RingCheckContext
  /** Those that operators have requested; bounded by the scenario. */
  private readonly decommissions: Decommission[] = []
  /** The requests that were cancelled, or whose end an agent has reported; bounded by the scenario. */
  private readonly ended = new Set<string>()
  /** The nodes that an operator has named as replacements; bounded by the scenario. */
  private readonly replacements = new Set<HostId>()

  constructor(context: RingCheckContext) {
    this.context = context
  }

  recordRequest({ id, change }: ChangeRequest): void {
    if (change.kind === 'cancel') this.ended.add(change.move)
    if (change.kind === 'replace') this.replacements.add(change.by.hostId)
    if (change.kind === 'leave')
      this.decommissions.push({ id, leaver: change.hostId, successor: change.to?.hostId })
  }

  /** The report that a decommission has ended has no ID. It covers those that its agent no longer has. */
  recordReport({ node }: VirtualHost): void {
    const open = node?.lazyRingView().localRequests ?? []
    for (const { id } of this.decommissions)
      if (open.every((each) => each.id !== id)) this.ended.add(id)
  }

  /** Whether the operator has reason to expect that a host becomes a member. */
  isExpectedToJoin({ isStandby, hostId }: VirtualHost): boolean {
    if (!isStandby) return true
    const latest = this.decommissions.findLast(({ successor }) => successor === hostId)
    const { newest } = this.context
    if (latest === undefined || newest === undefined) return false
    return !this.ended.has(latest.id) && findRingMember(newest, latest.leaver) !== undefined
  }

  findViolations(parent: RingRecord, record: RingRecord): string[] {
    const hasLeft = (hostId: HostId): boolean =>
      findRingMember(parent, hostId) !== undefined && findBannedNode(record, hostId)?.as === 'left'
    const hasJoined = (hostId: HostId): boolean =>
      (findRingMember(parent, hostId)?.state ?? 'joining') === 'joining' &&
      findRingMember(record, hostId)?.state === 'normal'
    const leftAlone = parent.members.filter(({ hostId }) => {
      const requests = this.decommissions.filter(({ leaver }) => leaver === hostId)
      if (requests.length === 0 || !hasLeft(hostId)) return false
      return requests.every(({ successor }) => successor !== undefined && !hasJoined(successor))
    })
    const joinedAlone = this.context.hosts().filter(({ hostId, name, isStandby }) => {
      if (!isStandby || !hasJoined(hostId)) return false
      if (parent.moves.some(({ kind, by }) => kind === 'replace' && by === hostId)) return false
      // Without a keyspace, a replacement takes one record. A wiped member replaces itself.
      const replaced = record.banned.filter(
        ({ as, epoch }) => as === 'replaced' && epoch === record.epoch,
      )
      if (replaced.some((each) => each.name === name || this.replacements.has(hostId))) return false
      this.context.counts['successors joined']++
      return !this.decommissions.some(
        ({ leaver, successor }) =>
          successor === hostId && findRingMember(parent, leaver) && !findRingMember(record, leaver),
      )
    })
    return [
      ...leftAlone.map(({ name }) => `${name} leaves without its successor`),
      ...joinedAlone.map(({ name }) => `the standby agent ${name} joins, and succeeds no member`),
    ]
  }
}
