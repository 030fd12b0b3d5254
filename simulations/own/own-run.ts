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
import { disturb } from '../disturbance.js'
import type { Fault } from '../fault.js'
import type { VirtualHost } from '../host.js'
import { Kernel } from '../kernel.js'
import { announce } from '../measures/announce.js'
import type { Measured, Measuring } from '../measures/measured.js'
import { RunRecorder, SAMPLE, type Noted } from '../measures/recorder.js'
import { summaryOf } from '../measures/summary.js'
import { troubledBy } from '../measures/trouble.js'
import { endOfTrouble, type Scenario } from '../scenario.js'
import { OwnNode, ProtocolError, type ScenarioOrder } from './own-node.js'

/** A protocol with the values of its settings. */
export interface OwnProtocol {
  readonly protocol: SimulatedProtocol
  readonly settings: Readonly<Record<string, unknown>>
}

type Host = VirtualHost<OwnNode>

const SEEDS = 3

export class OwnRun implements Measuring {
  readonly end: Millis
  private readonly scenario: Scenario
  private readonly own: OwnProtocol
  private readonly recorder: RunRecorder
  private readonly kernel: Kernel<OwnNode, ScenarioOrder, SimulatedMemberEvent>
  /** The nodes that start as a formed cluster; bounded by the scenario. */
  private settled: readonly SimulatedMember[] = []
  /** The names of all nodes; bounded by the scenario. */
  private readonly names: ReadonlySet<string>
  /** When each node last started, by its own clock; bounded by the scenario. */
  private readonly starts = new Map<string, Millis>()
  /** The seed list passed to each node, by name; bounded by the scenario. */
  private readonly seeds = new Map<string, Address[]>()

  constructor(scenario: Scenario, seed: number, own: OwnProtocol) {
    this.scenario = scenario
    this.own = own
    this.names = new Set(scenario.nodes.map(({ name }) => name))
    this.recorder = new RunRecorder({ troubled: troubledBy(scenario), followed: undefined })
    this.kernel = new Kernel<OwnNode, ScenarioOrder, SimulatedMemberEvent>({
      seed,
      links: scenario.links,
      birth: (host, now, random) => this.birth(host, now, random),
    })
    this.kernel.onTold = ({ at, by, event }) => this.told(this.kernel.host(by), event, at)
    this.end = endOfTrouble(scenario) + scenario.calm
    this.plan()
  }

  get now(): Millis {
    return this.kernel.now
  }

  step(span: Millis, most = Infinity): boolean {
    this.kernel.run(Math.min(span, this.end - this.now), most)
    return this.now < this.end
  }

  get measured(): Measured {
    const { scenario, kernel, now } = this
    const { recorded } = this.recorder
    return {
      traceHash: kernel.traceHash,
      recorded,
      summary: summaryOf(recorded, scenario),
      until: now,
      complete: now >= this.end,
    }
  }

  private plan(): void {
    const { kernel, recorder, scenario } = this
    const { nodes, steps } = scenario
    const hosts = nodes.map(({ name, dc, rack }) => kernel.add(name, { dc, rack }))
    recorder.look(hosts)
    const isFirst = (i: number): boolean => scenario.settled === true && nodes[i]?.startAt === 0
    const first = hosts.filter((_, i) => isFirst(i))
    this.settled = first.map(({ name, address }) => ({ name, address }))
    for (const host of first) this.begin(host)
    this.settled = []
    for (const [i, host] of hosts.entries()) {
      const startAt = nodes[i]?.startAt ?? null
      if (!isFirst(i) && startAt !== null) kernel.after(startAt, () => this.begin(host))
    }
    // As in a murmur run, at equal times the order is: fault, its registration with the recorder,
    // sample.
    for (const { at, fault } of steps) kernel.after(at, () => this.inflict(fault))
    for (const { at, fault } of steps) kernel.after(at, () => announce(recorder, fault, this.now))
    for (let at = SAMPLE; at <= this.end; at += SAMPLE) kernel.after(at, () => recorder.sample(at))
  }

  private begin(host: Host): void {
    if (host.node !== undefined) return
    this.kernel.begin(host, [])
    this.note(host, { kind: 'gossip.started', self: { generation: host.life } })
    // Run an empty step, because the kernel reads a machine's wake-up time only after a step.
    this.kernel.drive(host, () => [])
  }

  private birth({ name, address, dc, rack, index }: Host, now: Millis, random: Random): OwnNode {
    const { protocol, settings } = this.own
    const members = this.settled.filter((member) => member.name !== name)
    const [seeds, isFirst] = [this.seedsOf(name), index === 0]
    this.seeds.set(name, seeds)
    this.starts.set(name, Math.floor(now))
    const names = members.map((member) => member.name)
    return new OwnNode(name, names, () =>
      protocol.start({ name, address, dc, rack, seeds, isFirst, members, random, settings, now }),
    )
  }

  private seedsOf(name: string): Address[] {
    const others = this.kernel.hosts.filter((other) => other.name !== name)
    return others.slice(0, SEEDS).map(({ address }) => address)
  }

  private inflict(fault: Fault): void {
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
        return fault.nodes.forEach((name) => this.begin(kernel.host(name)))
      case 'publish': {
        const { key, value } = fault
        return kernel.tell(kernel.host(fault.node), {
          kind: 'publish',
          key,
          value: encodeUtf8(value),
        })
      }
      case 'readdress':
        disturb(kernel, fault, (host) => this.begin(host))
        // Update the seed lists in place, because murmur's agents also re-resolve their seeds and
        // find moved hosts.
        return this.seeds.forEach((seeds, name) => seeds.splice(0, SEEDS, ...this.seedsOf(name)))
      case 'ban':
        throw new ProtocolError("the scenario has a ban, which only murmur's protocol supports")
      case 'wall':
        // These protocols have no wall clock.
        return
      default:
        return disturb(kernel, fault, (host) => this.begin(host))
    }
  }

  private told(by: Host, { kind, member: name, started }: SimulatedMemberEvent, at: Millis): void {
    if (!this.names.has(name))
      throw new ProtocolError(`${by.name} reported an event about the unknown node ${name}`)
    const isFormer = started !== undefined && started < (this.starts.get(name) ?? 0)
    const member = { name, generation: this.kernel.host(name).life - Number(isFormer) }
    const note = (event: Noted): void => this.recorder.told(event, by, at)
    switch (kind) {
      case 'up':
        note({ kind: 'member.up', member })
        break
      case 'down':
        // Report both: only the recorder knows whether the member crashed or left.
        note({ kind: 'member.down', member })
        note({ kind: 'member.left', member })
        break
      case 'fact':
        return note({ kind: 'member.facts', member })
      case 'suspect':
        return note({ kind: 'member.suspect', member })
      case 'refuted':
        return note({ kind: 'member.refuted', member })
    }
    note({ kind: 'view.changed', size: by.node?.table.present ?? 0 })
  }

  private note(by: Host, event: Noted): void {
    this.recorder.told(event, by, this.now)
  }
}
