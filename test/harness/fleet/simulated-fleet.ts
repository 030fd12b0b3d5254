/**
 * A ring of simulated agents with rows, in three zones. It measures what an event costs the agents,
 * in the same way as the benchmarks of real fleets.
 */
import { VirtualPromises } from '../../../simulations/swarm/ring/simulated-parts/virtual-promises.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import type { NodeEvent } from '../../../src/node/node.ts'
import { FleetAgent, FleetDisk } from './fleet-agent.ts'

export const ZONES = ['z1', 'z2', 'z3']
/** The first host of each zone. */
const SEEDS = ZONES.map((zone) => `${zone}n0`)
/** The CPU time down to which an agent is supported (docs/limits.md). */
export const MIN_CORES_PER_AGENT = 0.1
const POLL_INTERVAL_MS: Millis = 250

export interface FleetOptions {
  readonly seed: number
  /** The number of agents that form the ring. */
  readonly agents: number
  /** The cores that all agents share. By default, each has its own. */
  readonly cores?: number | undefined
  /** The limit of each agent that shares no cores. The default is one core. */
  readonly coresPerAgent?: number
  /** Whether the agents are bare nodes, without a store and reports. */
  readonly isBare?: boolean
  /** The longest wait for each event. */
  readonly limit: Millis
}

/** The work of one agent. */
export interface Work {
  /** Datagrams and frames sent. */
  readonly messages: number
  /** TCP connections opened or accepted. */
  readonly connections: number
  /** Scans of its rows. */
  readonly scans: number
  /** Changes of members' metadata that it has applied. */
  readonly metadataUpdates: number
}

export interface FleetResult {
  /** Undefined if the limit was reached. */
  readonly seconds: number | undefined
  /** Of all agents, in that time. */
  readonly cpuSeconds: number
  /** How often an agent reported a member as down that was running and reachable. */
  readonly falseDowns: number
  /** The mean over all agents, the aftermath included. */
  readonly work: Work
}

/**
 * Runs until a condition holds, and reports the cost since the measurement began.
 * @param aftermath how much longer work and false down events are counted
 */
export type Measurement = (isDone: () => boolean, aftermath?: Millis) => Promise<FleetResult>

export class SimulatedFleet {
  readonly world: World
  /** The names of the members that each agent's events show as up. */
  private readonly views = new Map<string, Set<string>>()
  private readonly disks = new Map<string, FleetDisk>()
  private readonly promises = new VirtualPromises()
  private readonly options: FleetOptions
  private falseDowns = 0
  private metadataUpdates = 0
  private isCut = false

  constructor(options: FleetOptions) {
    this.options = options
    this.world = new World({
      seed: options.seed,
      expect: options.agents,
      ...(options.isBare !== true && {
        startAgent: (start) => new FleetAgent(start, this.getDisk(start.host), this.promises),
      }),
    })
    if (options.cores !== undefined) this.world.limitCpu(options.cores)
    this.addHosts(options.agents)
    this.world.drainPromises = () => this.promises.drain()
    this.world.onEvent = ({ by, event }) => this.handleEvent(this.world.host(by), event)
  }

  get lastZone(): VirtualHost[] {
    return this.world.hosts.filter(isInLastZone)
  }

  /** Whether every running agent shows exactly the members that it can reach as up. */
  get areViewsRight(): boolean {
    const { hosts } = this.world
    const isRight = (host: VirtualHost, other: VirtualHost): boolean =>
      other === host ||
      (this.views.get(host.name)?.has(other.name) === true) ===
        (other.hasProcess && this.isConnected(host, other))
    return hosts.every((host) => !host.hasProcess || hosts.every((other) => isRight(host, other)))
  }

  getDisk({ name }: VirtualHost): FleetDisk {
    return assertDefined(this.disks.get(name), 'a disk')
  }

  /** Adds hosts to the zones in turn, without starting them. */
  addHosts(count: number): VirtualHost[] {
    return Array.from({ length: count }, () => {
      const index = this.world.hosts.length
      const rack = assertDefined(ZONES[index % ZONES.length], 'a zone')
      const name = `${rack}n${Math.floor(index / ZONES.length)}`
      const host = this.world.add(name, { rack, seeds: SEEDS })
      const { cores, coresPerAgent = 1 } = this.options
      if (cores === undefined) this.world.shareCores([host], coresPerAgent)
      this.disks.set(name, new FleetDisk())
      return host
    })
  }

  start(hosts: readonly VirtualHost[]): void {
    for (const { name } of hosts) this.views.set(name, new Set())
    injectFault(this.world, { kind: 'start', nodes: hosts.map(({ name }) => name) })
  }

  kill(hosts: readonly VirtualHost[]): void {
    for (const host of hosts) this.world.crash(host)
  }

  /** Cuts the last zone off, or reconnects it. */
  setCut(isCut: boolean): void {
    this.isCut = isCut
    this.world.network.passes = (from, to) => this.isConnected(from, to)
  }

  /** @returns whether the condition held within the limit */
  async waitFor(condition: () => boolean, limit = this.options.limit): Promise<boolean> {
    return (await this.world.runAsyncUntil(condition, limit, POLL_INTERVAL_MS)) !== undefined
  }

  startMeasuring(): Measurement {
    const { world, cpuSeconds: cpuBefore, totalWork: before } = this
    const start = world.now
    this.falseDowns = 0
    return async (isDone, aftermath = 10_000) => {
      const isInTime = await this.waitFor(isDone, start + this.options.limit - world.now)
      const seconds = isInTime ? (world.now - start) / 1000 : undefined
      const cpuSeconds = this.cpuSeconds - cpuBefore
      await world.runAsync(aftermath)
      const after = this.totalWork
      const perAgent = (kind: keyof Work): number =>
        (after[kind] - before[kind]) / world.live.length
      const work = {
        messages: perAgent('messages'),
        connections: perAgent('connections'),
        scans: perAgent('scans'),
        metadataUpdates: perAgent('metadataUpdates'),
      }
      return { seconds, cpuSeconds, falseDowns: this.falseDowns, work }
    }
  }

  private get cpuSeconds(): number {
    return this.sumOverHosts(({ cpu }) => cpu.used - cpu.owed) / 1e6
  }

  private get totalWork(): Work {
    return {
      messages: this.sumOverHosts(({ cpu }) => cpu.amounts.send ?? 0),
      connections: this.sumOverHosts(({ cpu }) => cpu.amounts.connection ?? 0),
      scans: this.sumOverHosts(({ name }) => this.disks.get(name)?.scans ?? 0),
      metadataUpdates: this.metadataUpdates,
    }
  }

  private sumOverHosts(value: (host: VirtualHost) => number): number {
    return this.world.hosts.reduce((sum, host) => sum + value(host), 0)
  }

  private isConnected(one: VirtualHost, other: VirtualHost): boolean {
    return !this.isCut || isInLastZone(one) === isInLastZone(other)
  }

  private handleEvent(host: VirtualHost, event: NodeEvent): void {
    const view = this.views.get(host.name)
    if (event.kind === 'member.facts') this.metadataUpdates++
    if (event.kind === 'member.up') view?.add(event.member.name)
    if (event.kind === 'member.left') view?.delete(event.member.name)
    if (event.kind !== 'member.down') return
    view?.delete(event.member.name)
    const member = this.world.host(event.member.name)
    if (member.node?.running === true && this.isConnected(host, member)) this.falseDowns++
  }
}

function isInLastZone({ rack }: VirtualHost): boolean {
  return rack === ZONES.at(-1)
}
