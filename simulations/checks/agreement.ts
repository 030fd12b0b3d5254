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
export interface Living {
  readonly host: VirtualHost
  readonly table: ReadonlyMemberTable
}

export class Agreement implements Check {
  readonly name = 'agreement'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  ended(hosts: readonly VirtualHost[]): void {
    const living = livingOf(hosts)
    let plain = true
    for (const { host, table } of living) {
      for (const what of misbeliefs(table, living)) {
        plain = false
        this.context.report(host, what)
      }
    }
    const [first, ...others] = living
    const odd = others.find(({ table }) => table.digest !== first?.table.digest)
    if (plain && odd !== undefined)
      this.context.report(odd.host, 'has another digest than the first')
  }
}

export function livingOf(hosts: readonly VirtualHost[]): Living[] {
  return hosts.flatMap((host) => (speaks(host.node) ? [{ host, table: host.node.table }] : []))
}

function speaks(node: Node | undefined): node is Node {
  return node?.running === true
}

/**
 * Whether the member tables are equal and correct. Equal digests imply equal tables, so only the
 * first is compared with the actual state.
 */
export function agree(living: readonly Living[]): boolean {
  const first = living[0]?.table
  if (first === undefined) return true
  const same = living.every(({ table }) => table.digest === first.digest)
  return same && misbeliefs(first, living).length === 0 && !living.some(suspects)
}

/** Whether a node suspects any member. Suspicion is local, so the digest does not reflect it. */
function suspects({ table }: Living): boolean {
  for (let row = SELF; row < table.end; row++)
    if (table.has(row) && table.state(row) === 'suspect') return true
  return false
}

/** Describes each difference between a member table and the actual set of live nodes. */
function misbeliefs(table: ReadonlyMemberTable, living: readonly Living[]): string[] {
  const wrong: string[] = []
  const expected = new Map(living.map((other) => [other.table.identity(SELF).hostId, other]))
  for (let row = SELF; row < table.end; row++) {
    if (!table.has(row)) continue
    const { hostId, name } = table.identity(row)
    const state = table.state(row)
    const other = expected.get(hostId)
    expected.delete(hostId)
    if (other === undefined) {
      if (isPresent(state)) wrong.push(`holds ${name} ${state}, which is not running`)
    } else if (state !== 'alive') wrong.push(`holds ${name} ${state}, which is running`)
    else if (!sameFacts(table, row, other.table)) wrong.push(`lacks the metadata of ${name}`)
  }
  for (const { host } of expected.values())
    wrong.push(`does not know ${host.name}, which is running`)
  return wrong
}

function sameFacts(table: ReadonlyMemberTable, row: number, own: ReadonlyMemberTable): boolean {
  if (table.version(row) !== own.version(SELF)) return false
  const [held, said] = [table.facts(row), own.facts(SELF)]
  return held.length === said.length && held.every((fact, i) => fact.version === said[i]?.version)
}
