/**
 * Checks at the end of a run that all live nodes of a cluster agree: every member table lists exactly the live
 * nodes as alive, with their latest metadata, and all tables have the same digest. Under lasting
 * loss, a difference that has only just arisen is excused, see `passing-differences.ts`. If links are
 * cut or lose most packets for the whole run, each side must agree on all but the running nodes of the other sides.
 */
import type { Millis } from '../../src/base/machine.ts'
import type { Node } from '../../src/node/node.ts'
import { SELF, type MemberIndex, type ReadonlyMemberTable } from '../../src/gossip/table/members.ts'
import type { HostId } from '../../src/gossip/identity.ts'
import { isPresent } from '../../src/gossip/precedence.ts'
import type { VirtualHost } from '../engine/host.ts'
import { isUndependable, LastingCuts } from '../engine/lasting-cuts.ts'
import type { Check, MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'
import { PassingDifferences } from './passing-differences.ts'

/** A host with a running node, and that node's member table. */
export interface LiveNode {
  readonly host: VirtualHost
  readonly table: ReadonlyMemberTable
}

/** A difference between a member table and the actual set of live nodes. */
interface TableError {
  readonly message: string
  /** Set if the error is about a live node. */
  readonly member?: LiveNode
  /** Set if the table has an entry for that node, but an outdated one. */
  readonly index?: MemberIndex
}

export class AgreementCheck implements Check {
  readonly name = 'agreement'
  private readonly context: CheckContext
  private readonly passing: PassingDifferences

  constructor(context: CheckContext) {
    this.context = context
    this.passing = new PassingDifferences(context)
  }

  onChange(change: MemberChange): void {
    this.passing.record(change)
  }

  onEnd(hosts: readonly VirtualHost[], now: Millis): void {
    for (const cluster of findLiveClusters(hosts)) {
      const byHostId = indexByHostId(cluster)
      const liveHosts = cluster.map(({ host }) => host)
      for (const side of new LastingCuts(
        liveHosts,
        this.context.scenario.links,
        isUndependable,
      ).listSides())
        this.checkSide(new Set(side), cluster, byHostId, now)
    }
  }

  private checkSide(
    side: ReadonlySet<VirtualHost>,
    cluster: readonly LiveNode[],
    byHostId: LiveNodesByHostId,
    now: Millis,
  ): void {
    const liveNodes = cluster.filter(({ host }) => side.has(host))
    const [first] = liveNodes
    if (first === undefined) return
    const isFirstCorrect = findTableErrors(first.table, byHostId).length === 0
    let tablesCorrect = true
    for (const { host, table } of liveNodes) {
      const errors = isFirstCorrect
        ? findErrorsByComparison(table, first.table, byHostId)
        : findTableErrors(table, byHostId)
      tablesCorrect &&= errors.length === 0
      for (const { message, member, index } of errors) {
        if (member !== undefined && !side.has(member.host)) {
          this.context.exemptions.allow('a link loses most packets for the whole run')
          continue
        }
        const isPassing =
          member !== undefined &&
          index !== undefined &&
          this.passing.excusesEntry({ observer: host.name, table, index }, member.table, now)
        if (!isPassing) this.context.report(host, message)
      }
    }
    const divergent = liveNodes.find(({ table }) => table.digest !== first.table.digest)
    if (tablesCorrect && divergent !== undefined && !this.passing.excusesDigests(now))
      this.context.report(divergent.host, 'has a different digest than the first node')
  }
}

export function findLiveNodes(hosts: readonly VirtualHost[]): LiveNode[] {
  return hosts.flatMap((host) => (isRunning(host.node) ? [{ host, table: host.node.table }] : []))
}

/** Returns the live nodes of each cluster. */
export function findLiveClusters(hosts: readonly VirtualHost[]): LiveNode[][] {
  return [...Map.groupBy(findLiveNodes(hosts), ({ host }) => getClusterKey(host)).values()]
}

/** Equal for the hosts of one cluster, which are those with the same seeds. */
export function getClusterKey({ seedNames = [] }: VirtualHost): string {
  return seedNames.toSorted().join()
}

function isRunning(node: Node | undefined): node is Node {
  return node?.running === true
}

/**
 * Whether the member tables are equal and correct. Equal digests imply equal tables, so only the
 * first is compared with the actual state.
 */
export function isConverged(liveNodes: readonly LiveNode[]): boolean {
  const first = liveNodes[0]?.table
  if (first === undefined) return true
  // Suspicion is local, so the digest does not reflect it.
  const areEqual = liveNodes.every(
    ({ table }) => table.digest === first.digest && table.count('suspect') === 0,
  )
  return areEqual && findTableErrors(first, indexByHostId(liveNodes)).length === 0
}

type LiveNodesByHostId = ReadonlyMap<HostId, LiveNode>

function indexByHostId(liveNodes: readonly LiveNode[]): LiveNodesByHostId {
  return new Map(liveNodes.map((live) => [live.table.identity(SELF).hostId, live]))
}

function findTableErrors(table: ReadonlyMemberTable, liveNodes: LiveNodesByHostId): TableError[] {
  const indexes = Array.from({ length: table.end }, (_, index) => index)
  return findEntryErrors(table, indexes, new Map(liveNodes))
}

/**
 * Like `findTableErrors`, but skips the entries that the table shares with one that is known to be
 * correct. Otherwise the check would take quadratic time, and longer than the rest of a large run.
 */
function findErrorsByComparison(
  table: ReadonlyMemberTable,
  correct: ReadonlyMemberTable,
  liveNodes: LiveNodesByHostId,
): TableError[] {
  const indexes = table.listDifferences(correct)
  const expected = new Map<HostId, LiveNode>()
  for (const index of indexes) {
    if (!correct.has(index)) continue
    const { hostId } = correct.identity(index)
    const live = liveNodes.get(hostId)
    if (live !== undefined) expected.set(hostId, live)
  }
  return findEntryErrors(table, indexes, expected)
}

/** @param expected the live nodes that these entries must list; emptied as they are found */
function findEntryErrors(
  table: ReadonlyMemberTable,
  indexes: readonly MemberIndex[],
  expected: Map<HostId, LiveNode>,
): TableError[] {
  const errors: TableError[] = []
  for (const index of indexes) {
    if (!table.has(index)) continue
    const { hostId, name } = table.identity(index)
    const state = table.state(index)
    const other = expected.get(hostId)
    expected.delete(hostId)
    if (other === undefined) {
      if (isPresent(state)) errors.push({ message: `holds ${name} ${state}, which is not running` })
      continue
    }
    const outdated = { member: other, index }
    if (state !== 'alive')
      errors.push({ message: `holds ${name} ${state}, which is running`, ...outdated })
    else if (!hasSameMetadata(table, index, other.table))
      errors.push({ message: `lacks the metadata of ${name}`, ...outdated })
  }
  for (const member of expected.values())
    errors.push({ message: `does not know ${member.host.name}, which is running`, member })
  return errors
}

function hasSameMetadata(
  table: ReadonlyMemberTable,
  index: MemberIndex,
  ownerTable: ReadonlyMemberTable,
): boolean {
  if (table.metadataVersion(index) !== ownerTable.metadataVersion(SELF)) return false
  const actual = table.metadata(index)
  const expected = ownerTable.metadata(SELF)
  return (
    actual.length === expected.length &&
    actual.every((entry, i) => entry.version === expected[i]?.version)
  )
}
