/**
 * Records the data for a run's report: update propagation, false alarms, traffic, the number of
 * distinct member tables, and phi for one monitored peer. It does not influence the run.
 */
import type { Millis } from '../../src/base/machine.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import type { Identity } from '../../src/gossip/identity.js'
import type { Check } from '../checks/check.js'
import { AlarmCount, type Alarms } from './alarms.js'
import { Spreading, type SpreadNews, type Spread } from './spread.js'
import { TrafficMeter, type TrafficWindow } from './traffic.js'

/** The subset of a host that the recorder reads. */
export interface RecordedHost {
  readonly name: string
  readonly hostId: string
  readonly bytesSent: number
  readonly node:
    | {
        /** Equal digests mean equal tables. */
        readonly table: { readonly digest: number; readonly present: number }
        phi(hostId: string, now: Millis): number | null
      }
    | undefined
}

/** The recorded events, in a form that any protocol can emit. */
export type Noted =
  | { readonly kind: 'gossip.started'; readonly self: Pick<Identity, 'generation'> }
  | {
      readonly kind:
        | 'member.up'
        | 'member.down'
        | 'member.left'
        | 'member.facts'
        | 'member.suspect'
        | 'member.refuted'
      readonly member: Pick<Identity, 'name' | 'generation'>
    }
  | { readonly kind: 'view.changed'; readonly size: number }

export interface Recorded {
  readonly spreads: readonly Spread[]
  readonly alarms: Readonly<Alarms>
  readonly traffic: readonly TrafficWindow[]
  /** The number of distinct member tables among the running nodes, over time. */
  readonly tables: readonly Sample[]
  /** The number of distinct sizes in `view.changed` events. */
  readonly viewSizes: number
  /** The observer and the monitored peer whose phi was recorded. */
  readonly edge: { readonly by: string; readonly of: string } | null
  readonly phi: readonly Sample[]
  /** When all member tables first contained all nodes; null if they never did. */
  readonly wholeAt: Millis | null
}

export interface Sample {
  readonly at: Millis
  readonly value: number
}

export interface Watched {
  /** Names of the nodes that faults target. */
  readonly troubled: ReadonlySet<string>
  /** The node whose phi is recorded. */
  readonly followed: string | undefined
}

/** The interval between samples of the tables and of phi. */
export const SAMPLE: Millis = 250
/** Traffic is measured in windows of one second. */
const SAMPLES_A_WINDOW = 4
/**
 * If monitoring stops after fewer phi samples than this, the recorder switches to another observer.
 */
const LEAST_PHI = 20

export class RunRecorder implements Check {
  readonly name = 'recorder'
  private hosts: readonly RecordedHost[] = [] // bounded by the hosts of the world
  private byName: ReadonlyMap<string, RecordedHost> = new Map() // bounded by the hosts of the world
  private readonly followed: string | undefined
  private readonly alarms: AlarmCount
  private readonly traffic = new TrafficMeter()
  /** Updates that are still propagating, by kind and node; bounded by the scenario. */
  private readonly open = new Map<string, Spreading>()
  /** All tracked updates; bounded by the scenario. */
  private readonly spreads: Spreading[] = []
  /** The present generation of each node, by name; bounded by the nodes of the world. */
  private readonly generations = new Map<string, number>()
  /** Names of the nodes that are stopping or have stopped; bounded by the nodes of the world. */
  private readonly ending = new Set<string>()
  /** Bounded by the sizes that a view can have. */
  private readonly sizes = new Set<number>()
  private readonly tables: Sample[] = [] // bounded by the length of the run
  private readonly phi: Sample[] = [] // bounded by the length of the run
  private edge: { readonly by: RecordedHost; readonly of: RecordedHost } | undefined
  private wholeAt: Millis | null = null
  private samples = 0

  constructor(watched: Watched) {
    this.followed = watched.followed
    this.alarms = new AlarmCount(watched.troubled)
  }

  look(hosts: readonly RecordedHost[]): void {
    this.hosts = hosts
    this.byName = new Map(hosts.map((host) => [host.name, host]))
  }

  /** Starts tracking an update about a node, which all running nodes should receive. */
  news(news: SpreadNews, about: string, now: Millis): void {
    this.endNews(about, news)
    const audience = this.running().map(({ name }) => name)
    const spreading = new Spreading(news, about, now, audience)
    this.open.set(`${news} ${about}`, spreading)
    this.spreads.push(spreading)
  }

  /** Records that these nodes have stopped, or announced that they will. */
  end(names: readonly string[]): void {
    for (const name of names) {
      this.ending.add(name)
      for (const spreading of this.open.values()) spreading.ended(name)
    }
  }

  told(event: NodeEvent | Noted, { name: by }: RecordedHost, now: Millis): void {
    switch (event.kind) {
      case 'gossip.started':
        this.generations.set(by, event.self.generation)
        this.ending.delete(by)
        return
      case 'member.down':
        this.heard('fall', by, event.member.name, now)
        return this.verdict(by, event.member)
      case 'member.left':
        return this.heard('departure', by, event.member.name, now)
      case 'member.up':
        if (event.member.generation !== this.generations.get(event.member.name)) return
        return this.heard('arrival', by, event.member.name, now)
      case 'member.facts':
        return this.heard('fact', by, event.member.name, now)
      case 'member.suspect':
        this.alarms.counts.suspicions++
        return
      case 'member.refuted':
        this.alarms.counts.refutations++
        return
      case 'view.changed':
        this.sizes.add(event.size)
        return
      default:
        return
    }
  }

  /** Takes a sample of the tables and of phi. */
  sample(now: Millis): void {
    const running = this.running()
    const digests = new Set(running.map(({ node }) => node?.table.digest))
    this.tables.push({ at: now, value: digests.size })
    if (this.wholeAt === null && digests.size === 1 && this.isWhole(running)) this.wholeAt = now
    this.follow(now)
    this.samples++
    if (this.samples % SAMPLES_A_WINDOW === 0) this.traffic.close(running, now)
  }

  get recorded(): Recorded {
    const { edge } = this
    return {
      spreads: this.spreads.map(({ told }) => told),
      alarms: { ...this.alarms.counts },
      traffic: this.traffic.windows,
      tables: this.tables,
      viewSizes: this.sizes.size,
      edge: edge === undefined ? null : { by: edge.by.name, of: edge.of.name },
      phi: this.phi,
      wholeAt: this.wholeAt,
    }
  }

  private running(): RecordedHost[] {
    return this.hosts.filter(({ node }) => node !== undefined)
  }

  private isWhole(running: readonly RecordedHost[]): boolean {
    return running[0]?.node?.table.present === this.hosts.length
  }

  private heard(news: SpreadNews, by: string, about: string, now: Millis): void {
    const key = `${news} ${about}`
    if (this.open.get(key)?.knows(by, now) === true) this.open.delete(key)
  }

  /**
   * Stops tracking a node's superseded updates: its crash after a restart, or its join after a
   * crash.
   */
  private endNews(about: string, news: SpreadNews): void {
    if (news === 'fact') return
    for (const older of ['fall', 'departure', 'arrival'] as const) {
      const key = `${older} ${about}`
      this.open.get(key)?.overtaken()
      this.open.delete(key)
    }
  }

  private verdict(by: string, { name, generation }: Pick<Identity, 'name' | 'generation'>): void {
    const runs = this.byName.get(name)?.node !== undefined
    const current = this.generations.get(name) === generation
    if (runs && current && !this.ending.has(name)) this.alarms.wronged(by, name)
  }

  private follow(now: Millis): void {
    const { edge } = this
    const phi = edge?.by.node?.phi(edge.of.hostId, now) ?? null
    if (phi !== null) this.phi.push({ at: now, value: phi })
    else if (this.phi.length < LEAST_PHI) this.followAnother(now)
  }

  /**
   * Restarts the phi series with another observer, because monitored peers change while the cluster
   * forms.
   */
  private followAnother(now: Millis): void {
    this.phi.length = 0
    this.edge = this.findEdge(now)
  }

  private findEdge(now: Millis): { by: RecordedHost; of: RecordedHost } | undefined {
    const of = this.hosts.find(({ name }) => name === this.followed)
    if (of?.node === undefined) return undefined
    const by = this.hosts.find((host) => (host.node?.phi(of.hostId, now) ?? null) !== null)
    return by === undefined ? undefined : { by, of }
  }
}
