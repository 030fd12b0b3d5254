/**
 * Runs a scenario with a custom or built-in third-party protocol, with the same virtual network,
 * faults and measurements as murmur's. No invariants are checked, because the protocol's guarantees
 * are unknown.
 */
import type { Address, Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import type {
  SimulatedMember,
  SimulatedMemberEvent,
  SimulatedProtocol,
} from '../../src/base/simulated-protocol.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { injectDisturbance } from '../disturbance.js'
import type { Fault } from '../fault.js'
import type { VirtualHost } from '../host.js'
import { Kernel } from '../kernel.js'
import { registerExpectedUpdates } from '../measures/announce.js'
import type { RunMeasurements, MeasurableRun } from '../measures/measured.js'
import { RunRecorder, SAMPLE_INTERVAL_MS, type RecordedEvent } from '../measures/recorder.js'
import { summarizeRun } from '../measures/summary.js'
import { findImpairedNodes } from '../measures/impaired-nodes.js'
import { getFaultPhaseEnd, type Scenario } from '../scenario.js'
import { CustomProtocolNode, ProtocolError, type ScenarioCommand } from './custom-node.js'

/** A protocol with the values of its settings. */
export interface ConfiguredProtocol {
  readonly protocol: SimulatedProtocol
  readonly settings: Readonly<Record<string, unknown>>
}

type Host = VirtualHost<CustomProtocolNode>

const SEED_COUNT = 3

export class CustomProtocolRun implements MeasurableRun {
  readonly end: Millis
  private readonly scenario: Scenario
  private readonly configured: ConfiguredProtocol
  private readonly recorder: RunRecorder
  private readonly kernel: Kernel<CustomProtocolNode, ScenarioCommand, SimulatedMemberEvent>
  /** The nodes that start as a formed cluster; bounded by the scenario. */
  private preloaded: readonly SimulatedMember[] = []
  /** The names of all nodes; bounded by the scenario. */
  private readonly names: ReadonlySet<string>
  /** When each node last started, by its own clock; bounded by the scenario. */
  private readonly startTimes = new Map<string, Millis>()
  /** The seed list passed to each node, by name; bounded by the scenario. */
  private readonly seeds = new Map<string, Address[]>()

  constructor(scenario: Scenario, seed: number, configured: ConfiguredProtocol) {
    this.scenario = scenario
    this.configured = configured
    this.names = new Set(scenario.nodes.map(({ name }) => name))
    this.recorder = new RunRecorder({
      impaired: findImpairedNodes(scenario),
      phiSubject: undefined,
    })
    this.kernel = new Kernel<CustomProtocolNode, ScenarioCommand, SimulatedMemberEvent>({
      seed,
      links: scenario.links,
      birth: (host, now, random) => this.createNode(host, now, random),
    })
    this.kernel.onTold = ({ at, by, event }) => this.handleEvent(this.kernel.host(by), event, at)
    this.end = getFaultPhaseEnd(scenario) + scenario.calm
    this.schedule()
  }

  get now(): Millis {
    return this.kernel.now
  }

  get steps(): number {
    return this.kernel.steps
  }

  step(span: Millis, maxEvents = Infinity): boolean {
    this.kernel.run(Math.min(span, this.end - this.now), maxEvents)
    return this.now < this.end
  }

  get measured(): RunMeasurements {
    const { scenario, kernel, now } = this
    const { recorded } = this.recorder
    return {
      traceHash: kernel.traceHash,
      recorded,
      summary: summarizeRun(recorded, scenario),
      until: now,
      complete: now >= this.end,
    }
  }

  private schedule(): void {
    const { kernel, recorder, scenario } = this
    const { nodes, steps } = scenario
    const hosts = nodes.map(({ name, dc, rack }) => kernel.add(name, { dc, rack }))
    recorder.observe(kernel)
    const isFirst = (i: number): boolean => scenario.settled === true && nodes[i]?.startAt === 0
    const preloadedHosts = hosts.filter((_, i) => isFirst(i))
    this.preloaded = preloadedHosts.map(({ name, address }) => ({ name, address }))
    for (const host of preloadedHosts) this.startHost(host)
    this.preloaded = []
    for (const [i, host] of hosts.entries()) {
      const startAt = nodes[i]?.startAt ?? null
      if (!isFirst(i) && startAt !== null) kernel.after(startAt, () => this.startHost(host))
    }
    // As in a murmur run, at equal times the order is: fault, its registration with the recorder,
    // sample.
    for (const { at, fault } of steps) kernel.after(at, () => this.injectFault(fault))
    for (const { at, fault } of steps)
      kernel.after(at, () => registerExpectedUpdates(recorder, fault, this.now))
    for (let at = SAMPLE_INTERVAL_MS; at <= this.end; at += SAMPLE_INTERVAL_MS)
      kernel.after(at, () => recorder.sample(at))
  }

  private startHost(host: Host): void {
    if (host.node !== undefined) return
    this.kernel.begin(host, [])
    this.record(host, { kind: 'gossip.started', self: { generation: host.startCount } })
    // Run an empty step, because the kernel reads a machine's wake-up time only after a step.
    this.kernel.drive(host, () => [])
  }

  private createNode(
    { name, address, dc, rack, index }: Host,
    now: Millis,
    random: Random,
  ): CustomProtocolNode {
    const { protocol, settings } = this.configured
    const members = this.preloaded.filter((member) => member.name !== name)
    const [seeds, isFirst] = [this.getSeeds(name), index === 0]
    this.seeds.set(name, seeds)
    this.startTimes.set(name, Math.floor(now))
    const names = members.map((member) => member.name)
    return new CustomProtocolNode(name, names, () =>
      protocol.start({ name, address, dc, rack, seeds, isFirst, members, random, settings, now }),
    )
  }

  private getSeeds(name: string): Address[] {
    const others = this.kernel.hosts.filter((other) => other.name !== name)
    return others.slice(0, SEED_COUNT).map(({ address }) => address)
  }

  private injectFault(fault: Fault): void {
    const { kernel } = this
    switch (fault.kind) {
      case 'leave':
      case 'drain':
        for (const host of fault.nodes.map((name) => kernel.host(name))) {
          kernel.tell(host, { kind: 'leave' })
          kernel.crash(host)
        }
        return
      case 'rejoin':
        return fault.nodes.forEach((name) => this.startHost(kernel.host(name)))
      case 'publish': {
        const { key, value } = fault
        return kernel.tell(kernel.host(fault.node), {
          kind: 'publish',
          key,
          value: encodeUtf8(value),
        })
      }
      case 'readdress':
        injectDisturbance(kernel, fault, (host) => this.startHost(host))
        // Update the seed lists in place, because murmur's agents also re-resolve their seeds and
        // find moved hosts.
        return this.seeds.forEach((seeds, name) =>
          seeds.splice(0, SEED_COUNT, ...this.getSeeds(name)),
        )
      case 'ban':
        throw new ProtocolError("the scenario has a ban, which only murmur's protocol supports")
      case 'wall':
        // These protocols have no wall clock.
        return
      default:
        return injectDisturbance(kernel, fault, (host) => this.startHost(host))
    }
  }

  private handleEvent(
    by: Host,
    { kind, member: name, started }: SimulatedMemberEvent,
    at: Millis,
  ): void {
    if (!this.names.has(name))
      throw new ProtocolError(`${by.name} reported an event about the unknown node ${name}`)
    const isPreviousProcess = started !== undefined && started < (this.startTimes.get(name) ?? 0)
    const member = {
      name,
      generation: this.kernel.host(name).startCount - Number(isPreviousProcess),
    }
    const record = (event: RecordedEvent): void => this.recorder.onEvent(event, by, at)
    switch (kind) {
      case 'up':
        record({ kind: 'member.up', member })
        break
      case 'down':
        // Report both: only the recorder knows whether the member crashed or left.
        record({ kind: 'member.down', member })
        record({ kind: 'member.left', member })
        break
      case 'fact':
        return record({ kind: 'member.facts', member })
      case 'suspect':
        return record({ kind: 'member.suspect', member })
      case 'refuted':
        return record({ kind: 'member.refuted', member })
    }
    record({ kind: 'view.changed', size: by.node?.table.present ?? 0 })
  }

  private record(by: Host, event: RecordedEvent): void {
    this.recorder.onEvent(event, by, this.now)
  }
}
