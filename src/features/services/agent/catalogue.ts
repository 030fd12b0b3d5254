/**
 * The services of the whole cluster, derived from member metadata. Emits `service.up` and
 * `service.down`.
 */
import { EventEmitter, once } from 'node:events'
import { joinAddress, splitAddress } from '../../../base/address.js'
import { groupBy } from '../../../base/group-by.js'
import type { Millis } from '../../../base/machine.js'
import {
  SERVICES_METADATA_KEY,
  listClusterServices,
  listMemberServices,
  UNHEALTHY_SERVICES_METADATA_KEY,
  type ServiceInstance,
} from '../../../cluster/reports/service-metadata.js'
import { anySignal } from '../../../client/any-signal.js'
import type { Node } from '../../../cluster/node.js'
import type { MemberState } from '../../../gossip/precedence.js'
import { buildHostView } from '../../../gossip/build-view.js'
import { NO_METADATA, type MetadataSet } from '../../../gossip/wire/metadata-set.js'
import type { EventDetails } from '../../../agent/events/events.js'
import type { EventPayload } from '../../../agent/events/event-types.js'
import { monotonic, wallTime } from '../../../agent/system/clock.js'

/** Time after startup for gossip to deliver the peers' services. */
const WARM_UP_MS: Millis = 1000

interface CatalogueDeps {
  sleep(delayMs: Millis): Promise<unknown>
  node(): Pick<Node, 'table' | 'view'>
  emit<Name extends 'service.up' | 'service.down'>(
    event: Name,
    about: ServiceInstance,
    details: EventDetails[Name],
  ): void
}

/** The catalogue for one state of the member table. */
interface CatalogueSnapshot {
  readonly digest: number
  readonly all: readonly ServiceInstance[]
  /** Keyed by lowercase service name. */
  readonly byName: ReadonlyMap<string, readonly ServiceInstance[]>
  /**
   * Each node's host, by lowercase name. '' for a node that is down, and for a parent domain such
   * as `eu` of `db.eu`.
   */
  readonly hosts: ReadonlyMap<string, string>
  /** This agent's name and datacenter, and all datacenters that it knows. */
  readonly self: { readonly node: string; readonly dc: string; readonly dcs: readonly string[] }
}

export class Catalogue {
  private readonly deps: CatalogueDeps
  /** Cached until the member table changes, because lookups are frequent. */
  private snapshot: CatalogueSnapshot | undefined
  /**
   * Each member's state when events were last emitted, by member index. Bounded by the member
   * table.
   */
  private readonly lastEmitted: {
    facts: MetadataSet
    state: MemberState
    services: CatalogueSnapshot['all']
  }[] = []
  private serviceCount = 0
  private emitTimer: NodeJS.Immediate | undefined
  /**
   * The index for blocking queries, incremented on each change. It starts from the current time, so
   * that runs do not share values.
   */
  version: number = Math.floor(wallTime() / 1000)
  private readonly changes = new EventEmitter().setMaxListeners(0)
  /**
   * Queries wait for this. Otherwise a load balancer would treat services that gossip has not
   * delivered yet as gone.
   */
  readonly warmedUp: Promise<unknown>

  constructor(deps: CatalogueDeps) {
    this.deps = deps
    this.warmedUp = deps.sleep(WARM_UP_MS)
  }

  /** Resolves on the next change, on timeout, or when the signal aborts. */
  async waitForChange(timeoutMs: Millis, signal: AbortSignal): Promise<void> {
    const abortSignal = anySignal([signal, AbortSignal.timeout(timeoutMs)])
    await once(this.changes, 'change', { signal: abortSignal }).catch(() => undefined)
  }

  get all(): readonly ServiceInstance[] {
    return this.getSnapshot().all
  }

  get self(): CatalogueSnapshot['self'] {
    return this.getSnapshot().self
  }

  /** @param name the service name, in any case */
  getInstances(name: string): readonly ServiceInstance[] {
    return this.getSnapshot().byName.get(name.toLowerCase()) ?? []
  }

  /** Returns a node's host, '' if the node is down, or undefined if it is unknown. */
  getNodeHost(node: string): string | undefined {
    return this.getSnapshot().hosts.get(node.toLowerCase())
  }

  handleMemberEvent({ event, details }: EventPayload): void {
    const { keys } = details
    const affectsServices =
      event === 'member.facts'
        ? Array.isArray(keys) &&
          (keys.includes(SERVICES_METADATA_KEY) || keys.includes(UNHEALTHY_SERVICES_METADATA_KEY))
        : event.startsWith('member.') && this.serviceCount > 0
    // Coalesce the member events of one tick.
    if (affectsServices) this.emitTimer ??= setImmediate(() => this.emitChanges())
  }

  close(): void {
    clearImmediate(this.emitTimer)
    this.changes.emit('change')
  }

  private getSnapshot(): CatalogueSnapshot {
    const node = this.deps.node()
    const { digest } = node.table
    if (this.snapshot?.digest === digest) return this.snapshot
    const view = node.view(monotonic())
    const members = view.members.filter(({ gone }) => gone === null)
    const hosts = new Map<string, string>()
    for (const { name, address, liveness } of members) {
      const labels = name.toLowerCase().split('.')
      for (const suffix of labels.map((_, i) => labels.slice(i).join('.')))
        hosts.set(suffix, hosts.get(suffix) ?? '')
      // A live node takes precedence over a down node with the same name.
      if (liveness !== 'down') hosts.set(labels.join('.'), splitAddress(address)?.host ?? '')
    }
    const { name = '', dc = '' } = view.members.find(({ self }) => self) ?? {}
    const self = { node: name, dc, dcs: [...new Set([dc, ...members.map((each) => each.dc)])] }
    const all = listClusterServices(view)
    const named = groupBy(all, (each) => each.name.toLowerCase())
    return (this.snapshot = { digest, all, byName: named, hosts, self })
  }

  private emitChanges(): void {
    this.emitTimer = undefined
    const { table } = this.deps.node()
    const before: ServiceInstance[] = []
    const after: ServiceInstance[] = []
    // Decode only the members that changed. Decoding a thousand would take milliseconds.
    for (let index = 0; index < Math.max(table.end, this.lastEmitted.length); index++) {
      const previous = this.lastEmitted[index]
      const facts = table.has(index) ? table.facts(index) : NO_METADATA
      const state = table.state(index)
      if (previous?.facts === facts && previous.state === state) continue
      const services = facts === NO_METADATA ? [] : listMemberServices(buildHostView(table, index))
      this.lastEmitted[index] = { facts, state, services }
      before.push(...(previous?.services ?? []))
      after.push(...services)
    }
    this.serviceCount += after.length - before.length
    if (JSON.stringify(before) === JSON.stringify(after)) return
    this.version++
    this.changes.emit('change')
    const [oldInstances, all] = [indexByInstance(before), indexByInstance(after)]
    for (const [key, instance] of all)
      if (instance.state === 'up' && oldInstances.get(key)?.state !== 'up')
        this.deps.emit('service.up', instance, toServiceDetails(instance))
    for (const [key, instance] of oldInstances) {
      const { state = 'gone', words = '' } = all.get(key) ?? {}
      if (instance.state === 'up' && state !== 'up')
        this.deps.emit('service.down', instance, { ...toServiceDetails(instance), state, words })
    }
  }
}

function indexByInstance(
  services: readonly ServiceInstance[],
): ReadonlyMap<string, ServiceInstance> {
  return new Map(services.map((each) => [`${each.hostId} ${each.id}`, each]))
}

function toServiceDetails({ name: service, id, host, port }: ServiceInstance) {
  return { service, serviceId: id, address: joinAddress(host, port) }
}
