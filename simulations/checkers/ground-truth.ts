/** The ground truth of a run. The checks compare the nodes' member tables with it. */
import type { Address, Millis } from '../../src/base/machine.ts'
import type { MetadataEntry, MetadataSet } from '../../src/gossip/wire/metadata-set.ts'
import type { HostId, Identity, InstanceId } from '../../src/gossip/identity.ts'
import { NO_METADATA } from '../../src/gossip/wire/metadata-set.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { Check, HostStep, MemberChange } from './check.ts'

/** One generation of one host id. */
export interface NodeInstance {
  readonly identity: Identity
  readonly host: VirtualHost
  readonly startCount: number
  incarnation: number
  version: number
  /** The instance's current metadata. */
  metadata: MetadataSet
  /** Every metadata entry that the instance has published, by version; bounded by the scenario. */
  readonly published: Map<number, MetadataEntry>
  /** The time of the instance's last step. */
  lastStepAt: Millis
  /** When the instance announced a leave or drain. */
  endedAt: Millis | null
}

export class GroundTruth implements Check {
  readonly name = 'truth'
  /** Bounded by the generations of the run. */
  private readonly instances = new Map<InstanceId, NodeInstance>()
  /** The last instance of each host, by its index; bounded by the hosts. */
  private readonly latest: NodeInstance[] = []
  /** Bounded by the addresses of the run. */
  private readonly lastHostIdAt = new Map<Address, HostId>()

  findInstance(instanceId: InstanceId): NodeInstance | undefined {
    return this.instances.get(instanceId)
  }

  /** Whether another host ID has since started at the instance's address. */
  hasSuccessor({ identity }: NodeInstance): boolean {
    return this.lastHostIdAt.get(identity.address) !== identity.hostId
  }

  /** The instance that runs on a host now, if there is one. */
  findRunningInstance(host: VirtualHost): NodeInstance | undefined {
    return host.node === undefined
      ? undefined
      : this.findInstance(host.node.table.identity(SELF).tag)
  }

  /** Whether an instance is running and has not announced a leave or drain. */
  isAlive({ identity, host, endedAt }: NodeInstance): boolean {
    if (endedAt !== null || host.node === undefined) return false
    return host.node.table.identity(SELF).tag === identity.tag
  }

  /**
   * Returns when an instance announced a leave or drain, or else made its last step; null while it
   * is alive.
   */
  getEndTime(instance: NodeInstance): Millis | null {
    return instance.endedAt ?? (this.isAlive(instance) ? null : instance.lastStepAt)
  }

  onChange({ host, change, now }: MemberChange): void {
    if (change.row !== SELF || change.after === null) return
    const { identity, state } = change.after
    const instance = this.findInstance(identity.tag)
    if (instance?.host !== host) return
    if (state === 'left' || state === 'down') instance.endedAt ??= now
  }

  onStep({ host, node, now }: HostStep): void {
    const { table } = node
    const identity = table.identity(SELF)
    const latest = this.latest[host.index]
    const existing = latest?.identity === identity ? latest : this.findInstance(identity.tag)
    // A host that restarts before it has stored its generation uses the same one again.
    const instance =
      existing?.startCount === host.startCount
        ? existing
        : this.registerInstance(identity, host, now)
    this.latest[host.index] = instance
    instance.lastStepAt = now
    instance.incarnation = Math.max(instance.incarnation, table.incarnation(SELF))
    const metadata = table.metadata(SELF)
    if (metadata === instance.metadata) return
    instance.metadata = metadata
    instance.version = Math.max(instance.version, table.metadataVersion(SELF))
    for (const entry of metadata) instance.published.set(entry.version, entry)
  }

  private registerInstance(identity: Identity, host: VirtualHost, now: Millis): NodeInstance {
    const instance: NodeInstance = {
      identity,
      host,
      startCount: host.startCount,
      incarnation: 0,
      version: 0,
      metadata: NO_METADATA,
      published: new Map(),
      lastStepAt: now,
      endedAt: null,
    }
    this.instances.set(identity.tag, instance)
    this.lastHostIdAt.set(identity.address, identity.hostId)
    return instance
  }
}
