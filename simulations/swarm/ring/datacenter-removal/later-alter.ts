/**
 * An operator alters a keyspace while a datacenter is being removed. The removal is the earlier
 * command, so it must neither undo that change nor supersede its request.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import {
  formatReplicationOption,
  listReplicationFactors,
  networkTopologyStrategy,
} from '../../../../src/ring/replication.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'

export class LaterAlter {
  /** Undefined until the operator has sent the request. */
  private requested: { keyspace: string; replication: string; agent: string } | undefined
  private wasApplied = false

  /** Asks for other replication factors in the datacenters that remain. */
  request(world: World, host: VirtualHost, removedDc: string, random: Random): void {
    const [keyspace] = host.node?.record?.record.keyspaces ?? []
    if (keyspace?.replication.kind !== 'network') return
    const factors = listReplicationFactors(keyspace.replication)
      .filter(([dc]) => dc !== removedDc)
      .map(([dc, { all }]) => [dc, random.pick([1, 2, 3].filter((it) => it !== all))] as const)
    if (factors.length === 0) return
    const replication = networkTopologyStrategy(Object.fromEntries(factors))
    const change = { kind: 'alter', name: keyspace.name, replication } as const
    // An agent that is starting or paused takes the request later.
    world.sendCommand(host, { kind: 'intend', change })
    this.requested = {
      keyspace: keyspace.name,
      replication: formatReplicationOption(replication),
      agent: host.name,
    }
  }

  /** Whether a keyspace has the replication that the operator asked for. */
  isAppliedTo(name: string, { keyspaces }: RingRecord): boolean {
    const { requested } = this
    return keyspaces.some(
      (each) =>
        each.name === name &&
        name === requested?.keyspace &&
        formatReplicationOption(each.replication) === requested.replication,
    )
  }

  /** Notes a record that a survivor has. */
  observe(record: RingRecord): void {
    this.wasApplied ||= this.isAppliedTo(this.requested?.keyspace ?? '', record)
  }

  /** A recovery may end the request as expired, but nothing may supersede it. */
  findEventViolation(agent: string, event: NodeEvent): string | undefined {
    if (agent !== this.requested?.agent || event.kind !== 'ring.withdrawn') return undefined
    if (event.wish !== 'alter' || event.code !== 'superseded') return undefined
    return `the removal supersedes a later alter of ${this.requested.keyspace}`
  }

  /** Checks the ring after the removal. */
  findViolation(outcome: RingRecord): string | undefined {
    if (this.requested === undefined || !this.wasApplied) return undefined
    const { keyspace } = this.requested
    if (this.isAppliedTo(keyspace, outcome)) return undefined
    return `the removal undoes a later alter of ${keyspace}`
  }
}
