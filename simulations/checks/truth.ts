/** The ground truth of a run. The checks compare the nodes' member tables with it. */
import type { Millis } from '../../src/base/machine.js'
import type { MetadataEntry, MetadataSet } from '../../src/gossip/wire/metadata-set.js'
import type { Identity, InstanceId } from '../../src/gossip/identity.js'
import { NO_METADATA } from '../../src/gossip/wire/metadata-set.js'
import { SELF } from '../../src/gossip/table/members.js'
import type { VirtualHost } from '../host.js'
import type { Check, HostStep, RowChange } from './check.js'

/** One generation of one host id. */
export interface Instance {
  readonly identity: Identity
  readonly host: VirtualHost
  readonly life: number
  incarnation: number
  version: number
  /** The instance's current metadata. */
  facts: MetadataSet
  /** Every metadata entry that the instance has published, by version; bounded by the scenario. */
  readonly published: Map<number, MetadataEntry>
  /** The time of the instance's last step. */
  lastAt: Millis
  /** When the instance announced a leave or drain. */
  endedAt: Millis | null
}

export class Truth implements Check {
  readonly name = 'truth'
  /** Bounded by the generations of the run. */
  private readonly instances = new Map<InstanceId, Instance>()
  /** The last instance of each host, by its index; bounded by the hosts. */
  private readonly latest: Instance[] = []

  of(tag: InstanceId): Instance | undefined {
    return this.instances.get(tag)
  }

  /** The instance that runs on a host now, if there is one. */
  at(host: VirtualHost): Instance | undefined {
    return host.node === undefined ? undefined : this.of(host.node.table.identity(SELF).tag)
  }

  /** Whether an instance is running and has not announced a leave or drain. */
  lives({ identity, host, endedAt }: Instance): boolean {
    if (endedAt !== null || host.node === undefined) return false
    return host.node.table.identity(SELF).tag === identity.tag
  }

  /**
   * Returns when an instance announced a leave or drain, or else made its last step; null while it
   * is alive.
   */
  gone(instance: Instance): Millis | null {
    return instance.endedAt ?? (this.lives(instance) ? null : instance.lastAt)
  }

  changed({ host, change, now }: RowChange): void {
    if (change.row !== SELF || change.after === null) return
    const { identity, state } = change.after
    const instance = this.of(identity.tag)
    if (instance?.host !== host) return
    if (state === 'left' || state === 'down') instance.endedAt ??= now
  }

  stepped({ host, node, now }: HostStep): void {
    const { table } = node
    const identity = table.identity(SELF)
    const latest = this.latest[host.index]
    const held = latest?.identity === identity ? latest : this.of(identity.tag)
    // A host that restarts before it has stored its generation uses the same one again.
    const instance = held?.life === host.life ? held : this.born(identity, host, now)
    this.latest[host.index] = instance
    instance.lastAt = now
    instance.incarnation = Math.max(instance.incarnation, table.incarnation(SELF))
    const facts = table.facts(SELF)
    if (facts === instance.facts) return
    instance.facts = facts
    instance.version = Math.max(instance.version, table.version(SELF))
    for (const fact of facts) instance.published.set(fact.version, fact)
  }

  private born(identity: Identity, host: VirtualHost, now: Millis): Instance {
    const instance: Instance = {
      identity,
      host,
      life: host.life,
      incarnation: 0,
      version: 0,
      facts: NO_METADATA,
      published: new Map(),
      lastAt: now,
      endedAt: null,
    }
    this.instances.set(identity.tag, instance)
    return instance
  }
}
