/**
 * A ring in three zones whose simulated agents share a few cores. It goes through the same events as
 * the real agents of the fleet benchmark, and measures them in the same way.
 */
import type { Millis } from '../../src/base/machine.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import { injectFault, type Fault } from '../../simulations/fault.js'
import type { VirtualHost } from '../../simulations/host.js'
import { World } from '../../simulations/world.js'

const ZONES = ['z1', 'z2', 'z3']
const POLL_INTERVAL_MS: Millis = 250
/** False down events are counted for this long after all lists are right. */
const AFTERMATH_MS: Millis = 10_000

export interface FleetResult {
  /** Undefined if the limit was reached. */
  readonly seconds: number | undefined
  /** Of all agents, in that time. */
  readonly cpuSeconds: number
  /** How often an agent reported a member as down that was running and reachable. */
  readonly falseDowns: number
}

export class SimulatedFleet {
  readonly world: World
  /** The names of the members that each agent's events show as up. */
  private readonly views = new Map<string, Set<string>>()
  private readonly limit: Millis
  private falseDowns = 0
  private isCut = false

  /** @param limit the longest wait for each event */
  constructor(seed: number, agentsPerZone: number, cores: number, limit: Millis) {
    this.limit = limit
    this.world = new World({ seed, expect: ZONES.length * agentsPerZone })
    this.world.limitCpu(cores)
    // The first host of each zone is a seed.
    const seeds = ZONES.map((zone) => `${zone}n0`)
    for (let i = 0; i < agentsPerZone; i++)
      for (const rack of ZONES) this.world.add(`${rack}n${i}`, { rack, seeds })
    this.world.onEvent = ({ by, event }) => this.handleEvent(this.world.host(by), event)
  }

  /** Starts all agents. Both results count from that moment. */
  startCold(): { readonly members: FleetResult; readonly ring: FleetResult } {
    const { hosts } = this.world
    const measure = this.inject({ kind: 'start', nodes: hosts.map(({ name }) => name) })
    const members = measure(() => this.areViewsRight, 0)
    return { members, ring: measure(() => hosts.every(({ node }) => node?.record !== undefined)) }
  }

  killZone(): FleetResult {
    return this.inject({ kind: 'crash', nodes: this.lastZone })(() => this.areViewsRight)
  }

  restartZone(): FleetResult {
    return this.inject({ kind: 'start', nodes: this.lastZone })(() => this.areViewsRight)
  }

  /** Cuts a zone off, or reconnects it. */
  setCut(isCut: boolean): FleetResult {
    this.isCut = isCut
    this.world.network.passes = (from, to) => this.isConnected(from, to)
    return this.startMeasuring()(() => this.areViewsRight)
  }

  private get lastZone(): string[] {
    return this.world.hosts.filter(isInLastZone).map(({ name }) => name)
  }

  private get cpuSeconds(): number {
    return this.world.hosts.reduce((sum, { cpu }) => sum + cpu.used - cpu.owed, 0) / 1e6
  }

  private get areViewsRight(): boolean {
    const { hosts } = this.world
    const isRight = (host: VirtualHost, other: VirtualHost): boolean =>
      other === host ||
      (this.views.get(host.name)?.has(other.name) === true) ===
        (other.hasProcess && this.isConnected(host, other))
    return hosts.every((host) => !host.hasProcess || hosts.every((other) => isRight(host, other)))
  }

  private isConnected(one: VirtualHost, other: VirtualHost): boolean {
    return !this.isCut || isInLastZone(one) === isInLastZone(other)
  }

  private inject(fault: Extract<Fault, { kind: 'start' | 'crash' | 'readdress' }>) {
    const measure = this.startMeasuring()
    for (const name of fault.nodes) this.views.set(name, new Set())
    injectFault(this.world, fault)
    return measure
  }

  /** Returns a function that runs until a condition holds, and reports the cost since this call. */
  private startMeasuring() {
    const { world, cpuSeconds: cpuBefore } = this
    const start = world.now
    this.falseDowns = 0
    return (isDone: () => boolean, aftermath = AFTERMATH_MS): FleetResult => {
      const elapsed = world.until(isDone, start + this.limit - world.now, POLL_INTERVAL_MS)
      const seconds = elapsed === undefined ? undefined : (world.now - start) / 1000
      const cpuSeconds = this.cpuSeconds - cpuBefore
      world.run(aftermath)
      return { seconds, cpuSeconds, falseDowns: this.falseDowns }
    }
  }

  private handleEvent(host: VirtualHost, event: NodeEvent): void {
    const view = this.views.get(host.name)
    if (event.kind === 'member.up') view?.add(event.member.name)
    if (event.kind !== 'member.down') return
    view?.delete(event.member.name)
    const member = this.world.host(event.member.name)
    if (member.node !== undefined && this.isConnected(host, member)) this.falseDowns++
  }
}

function isInLastZone({ rack }: VirtualHost): boolean {
  return rack === ZONES.at(-1)
}
