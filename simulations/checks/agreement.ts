/**
 * Checks at the end of a run that all live nodes agree: every member table lists exactly the live
 * nodes as alive, with their latest metadata, and all tables have the same digest.
 */
import type { Node } from '../../src/cluster/node.js'
import { SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import type { VirtualHost } from '../host.js'
import type { Check } from './check.js'
import type { CheckContext } from './check-context.js'

/** A host with a running node, and that node's member table. */
export interface LiveNode {
  readonly host: VirtualHost
  readonly table: ReadonlyMemberTable
}

export class AgreementCheck implements Check {
  readonly name = 'agreement'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  ended(hosts: readonly VirtualHost[]): void {
    const liveNodes = findLiveNodes(hosts)
    let tablesCorrect = true
    for (const { host, table } of liveNodes) {
      for (const what of findTableErrors(table, liveNodes)) {
        tablesCorrect = false
        this.context.report(host, what)
      }
    }
    const [first, ...others] = liveNodes
    const divergent = others.find(({ table }) => table.digest !== first?.table.digest)
    if (tablesCorrect && divergent !== undefined)
      this.context.report(divergent.host, 'has another digest than the first')
  }
}

export function findLiveNodes(hosts: readonly VirtualHost[]): LiveNode[] {
  return hosts.flatMap((host) => (isRunning(host.node) ? [{ host, table: host.node.table }] : []))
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
  const same = liveNodes.every(({ table }) => table.digest === first.digest)
  return same && findTableErrors(first, liveNodes).length === 0 && !liveNodes.some(hasSuspects)
}

/** Whether a node suspects any member. Suspicion is local, so the digest does not reflect it. */
function hasSuspects({ table }: LiveNode): boolean {
  for (let row = SELF; row < table.end; row++)
    if (table.has(row) && table.state(row) === 'suspect') return true
  return false
}

/** Describes each difference between a member table and the actual set of live nodes. */
function findTableErrors(table: ReadonlyMemberTable, liveNodes: readonly LiveNode[]): string[] {
  const errors: string[] = []
  const expected = new Map(liveNodes.map((other) => [other.table.identity(SELF).hostId, other]))
  for (let row = SELF; row < table.end; row++) {
    if (!table.has(row)) continue
    const { hostId, name } = table.identity(row)
    const state = table.state(row)
    const other = expected.get(hostId)
    expected.delete(hostId)
    if (other === undefined) {
      if (isPresent(state)) errors.push(`holds ${name} ${state}, which is not running`)
    } else if (state !== 'alive') errors.push(`holds ${name} ${state}, which is running`)
    else if (!hasSameMetadata(table, row, other.table)) errors.push(`lacks the metadata of ${name}`)
  }
  for (const { host } of expected.values())
    errors.push(`does not know ${host.name}, which is running`)
  return errors
}

function hasSameMetadata(
  table: ReadonlyMemberTable,
  row: number,
  own: ReadonlyMemberTable,
): boolean {
  if (table.version(row) !== own.version(SELF)) return false
  const [actual, expected] = [table.facts(row), own.facts(SELF)]
  return (
    actual.length === expected.length &&
    actual.every((fact, i) => fact.version === expected[i]?.version)
  )
}
