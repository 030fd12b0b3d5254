/**
 * The services of the whole cluster, derived from member metadata. Emits `service.up` and
 * `service.down`.
 */
import { EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { joinAddress, splitAddress } from '../../base/address.js'
import { grouped } from '../../base/grouped.js'
import type { Millis } from '../../base/machine.js'
import {
  SERVICES_FACT,
  servicesIn,
  servicesOf,
  UNWELL_FACT,
  type ServiceInstance,
} from '../../cluster/reports/service-facts.js'
import { anySignal } from '../../client/any-signal.js'
import type { Node } from '../../cluster/node.js'
import type { MemberState } from '../../gossip/precedence.js'
import { hostView } from '../../gossip/view-of.js'
import { noFacts, type Facts } from '../../gossip/wire/fact-set.js'
import type { EventDetails } from '../events/events.js'
import type { Saying } from '../events/saying.js'
import { monotonic, wallTime } from '../system/clock.js'

/** Time after startup for gossip to deliver the peers' services. */
const ACQUAINTED: Millis = 1000

interface CatalogueHost {
  node(): Pick<Node, 'table' | 'view'>
  announce<Name extends 'service.up' | 'service.down'>(
    event: Name,
    about: ServiceInstance,
    details: EventDetails[Name],
  ): void
}

/** The catalogue for one state of the member table. */
interface Seen {
  readonly digest: number
  readonly all: readonly ServiceInstance[]
  /** Keyed by lowercase service name. */
  readonly named: ReadonlyMap<string, readonly ServiceInstance[]>
  /**
   * Each node's host, by lowercase name. '' for a node that is down, and for a parent domain such
   * as `eu` of `db.eu`.
   */
  readonly hosts: ReadonlyMap<string, string>
  /** This agent's name and datacenter, and all datacenters that it knows. */
  readonly self: { readonly node: string; readonly dc: string; readonly dcs: readonly string[] }
}

export class Catalogue {
  private readonly host: CatalogueHost
  /** Cached until the member table changes, because lookups are frequent. */
  private seen: Seen | undefined
  /**
   * Each member's state when events were last emitted, by member index. Bounded by the member
   * table.
   */
  private readonly told: { facts: Facts; state: MemberState; services: Seen['all'] }[] = []
  private count = 0
  private looking: NodeJS.Immediate | undefined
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
  readonly acquainted: Promise<void> = sleep(ACQUAINTED, undefined, { ref: false })

  constructor(host: CatalogueHost) {
    this.host = host
  }

  /** Resolves on the next change, on timeout, or when the signal aborts. */
  async changed(wait: Millis, signal: AbortSignal): Promise<void> {
    const ends = anySignal([signal, AbortSignal.timeout(wait)])
    await once(this.changes, 'change', { signal: ends }).catch(() => undefined)
  }

  get all(): readonly ServiceInstance[] {
    return this.look().all
  }

  get self(): Seen['self'] {
    return this.look().self
  }

  /** @param name the service name, in any case */
  named(name: string): readonly ServiceInstance[] {
    return this.look().named.get(name.toLowerCase()) ?? []
  }

  /** Returns a node's host, '' if the node is down, or undefined if it is unknown. */
  hostOf(node: string): string | undefined {
    return this.look().hosts.get(node.toLowerCase())
  }

  hear({ event, details }: Saying): void {
    const { keys } = details
    const isOfServices =
      event === 'member.facts'
        ? Array.isArray(keys) && (keys.includes(SERVICES_FACT) || keys.includes(UNWELL_FACT))
        : event.startsWith('member.') && this.count > 0
    // Coalesce the member events of one tick.
    if (isOfServices) this.looking ??= setImmediate(() => this.tell())
  }

  close(): void {
    clearImmediate(this.looking)
    this.changes.emit('change')
  }

  private look(): Seen {
    const node = this.host.node()
    const { digest } = node.table
    if (this.seen?.digest === digest) return this.seen
    const view = node.view(monotonic())
    const there = view.members.filter(({ gone }) => gone === null)
    const hosts = new Map<string, string>()
    for (const { name, address, liveness } of there) {
      const labels = name.toLowerCase().split('.')
      for (const above of labels.map((_, i) => labels.slice(i).join('.')))
        hosts.set(above, hosts.get(above) ?? '')
      // A live node takes precedence over a down node with the same name.
      if (liveness !== 'down') hosts.set(labels.join('.'), splitAddress(address)?.host ?? '')
    }
    const { name = '', dc = '' } = view.members.find(({ self }) => self) ?? {}
    const self = { node: name, dc, dcs: [...new Set([dc, ...there.map((each) => each.dc)])] }
    const all = servicesIn(view)
    const named = grouped(all, (each) => each.name.toLowerCase())
    return (this.seen = { digest, all, named, hosts, self })
  }

  private tell(): void {
    this.looking = undefined
    const { table } = this.host.node()
    const before: ServiceInstance[] = []
    const after: ServiceInstance[] = []
    // Decode only the members that changed. Decoding a thousand would take milliseconds.
    for (let row = 0; row < Math.max(table.end, this.told.length); row++) {
      const held = this.told[row]
      const facts = table.has(row) ? table.facts(row) : noFacts
      const state = table.state(row)
      if (held?.facts === facts && held.state === state) continue
      const services = facts === noFacts ? [] : servicesOf(hostView(table, row))
      this.told[row] = { facts, state, services }
      before.push(...(held?.services ?? []))
      after.push(...services)
    }
    this.count += after.length - before.length
    if (JSON.stringify(before) === JSON.stringify(after)) return
    this.version++
    this.changes.emit('change')
    const [former, all] = [byPlace(before), byPlace(after)]
    for (const [key, instance] of all)
      if (instance.state === 'up' && former.get(key)?.state !== 'up')
        this.host.announce('service.up', instance, placeOf(instance))
    for (const [key, instance] of former) {
      const { state = 'gone', words = '' } = all.get(key) ?? {}
      if (instance.state === 'up' && state !== 'up')
        this.host.announce('service.down', instance, { ...placeOf(instance), state, words })
    }
  }
}

function byPlace(services: readonly ServiceInstance[]): ReadonlyMap<string, ServiceInstance> {
  return new Map(services.map((each) => [`${each.hostId} ${each.id}`, each]))
}

function placeOf({ name: service, id, host, port }: ServiceInstance) {
  return { service, serviceId: id, address: joinAddress(host, port) }
}
