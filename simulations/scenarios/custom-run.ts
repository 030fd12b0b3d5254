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
import { injectDisturbance } from '../engine/disturbance.js'
import type { Fault } from '../engine/fault.js'
import type { VirtualHost } from '../engine/host.js'
import { Kernel } from '../engine/kernel.js'
import { registerExpectedUpdates } from './measures/announce.js'
import type { RunMeasurements, MeasurableRun, MeasuredOptions } from './measures/measured.js'
import { RunRecorder, type RecordedEvent, type RunRecording } from './measures/recorder.js'
import { createEarlyEnd, limitToScope, listMeasures, type RunScope } from './measures/scope.js'
import { summarizeRun } from './measures/summary.js'
import { fitToRounds } from './measures/duration.js'
import { listInapplicableMeasures, listShownRoles } from './measures/participation.js'
import { Reachability } from './measures/reachability.js'
import { getFaultPhaseEnd, type Scenario } from '../engine/scenario.js'
import {
  CustomProtocolNode,
  ProtocolError,
  type ScenarioCommand,
} from '../protocols/custom/custom-node.js'
import { ReportedMembers } from '../protocols/custom/reported-members.js'
import { AMBIGUOUS_RECEIPTS, MessageWarnings } from '../protocols/custom/warnings.js'
import { ROLES, type ProtocolRole } from '../protocols/built-in.js'
import { removeJoins } from './static-membership.js'

/** A protocol with the values of its settings. */
export interface ConfiguredProtocol {
  readonly protocol: SimulatedProtocol
  readonly settings: Readonly<Record<string, unknown>>
}

interface CustomRunOptions extends Pick<MeasuredOptions, 'onSetup' | 'scope'> {
  /** The roles that the protocol is known to have; all by default. The run may show further ones. */
  readonly roles?: readonly ProtocolRole[]
}

type Host = VirtualHost<CustomProtocolNode>

const SEED_COUNT = 3

/** The length of a round if the protocol declares none: murmur's default gossip period. */
const DEFAULT_ROUND_MS: Millis = 200

/**
 * Scenarios are as long as murmur needs. With a slower protocol, the run continues until a metadata
 * update has reached all nodes, or has reached none for this many rounds.
 */
const MAX_STALLED_ROUNDS = 100

/** The run also continues for this long while the nodes disagree about the members. */
const MAX_OVERTIME_MS: Millis = 120_000

export class CustomProtocolRun implements MeasurableRun {
  readonly end: Millis
  private readonly scenario: Scenario
  /** The scenario before it was adapted to the protocol. */
  private readonly planned: Scenario
  private readonly roles: readonly ProtocolRole[]
  private readonly configured: ConfiguredProtocol
  private readonly recorder: RunRecorder
  private readonly scope: RunScope
  private readonly canEndEarly: (now: Millis) => boolean
  readonly kernel: Kernel<CustomProtocolNode, ScenarioCommand, SimulatedMemberEvent>
  /** The nodes that start as a formed cluster; bounded by the scenario. */
  private initialMembers: readonly SimulatedMember[] = []
  /** The members that each of those nodes knows at its first start. */
  private initialView = new ReportedMembers()
  /** Whether the formed cluster has started. Nodes that start later know no members. */
  private isSetUp = false
  private readonly roundMs: Millis
  /** The names of all nodes; bounded by the scenario. */
  private readonly names: ReadonlySet<string>
  /** When each node last started, by its own clock; bounded by the scenario. */
  private readonly startTimes = new Map<string, Millis>()
  /** The seed list passed to each node, by name; bounded by the scenario. */
  private readonly seeds = new Map<string, Address[]>()
  /** The addresses that nodes have given up; bounded by the scenario. */
  private readonly formerAddresses = new Set<Address>()
  private readonly warnings = new MessageWarnings(
    (address) => this.kernel.network.at(address) !== undefined || this.formerAddresses.has(address),
  )

  constructor(
    planned: Scenario,
    seed: number,
    configured: ConfiguredProtocol,
    { onSetup, scope = 'all', roles = ROLES }: CustomRunOptions = {},
  ) {
    this.roundMs = resolveRoundLength(configured)
    const scenario = fitToRounds(
      roles.includes('joins') ? planned : removeJoins(planned),
      this.roundMs,
    )
    this.planned = planned
    this.roles = roles
    this.scenario = scenario
    this.configured = configured
    this.names = new Set(scenario.nodes.map(({ name }) => name))
    this.recorder = new RunRecorder({
      reachability: new Reachability(scenario),
      considersUp: (observer, member) =>
        this.kernel.host(observer).node?.table.isUp(member) === true,
      phiSubject: undefined,
    })
    this.scope = scope
    this.canEndEarly = createEarlyEnd(scenario, scope, this.recorder)
    this.kernel = new Kernel<CustomProtocolNode, ScenarioCommand, SimulatedMemberEvent>({
      seed,
      links: scenario.links,
      createMachine: (host, now, random) => this.createNode(host, now, random),
    })
    this.kernel.onEvent = ({ at, by, event }) => this.handleEvent(this.kernel.host(by), event, at)
    this.kernel.onStep = (host) => this.recorder.recordTable(host)
    this.kernel.onStop = (host) => this.recorder.recordTable(host)
    this.kernel.network.onSent = (message) => {
      this.warnings.check(message)
      this.recorder.onSend(message)
    }
    this.end = getFaultPhaseEnd(scenario) + scenario.recoveryPhase
    this.schedule(onSetup)
  }

  get now(): Millis {
    return this.kernel.now
  }

  get steps(): number {
    return this.kernel.steps
  }

  step(span: Millis, maxEvents = Infinity): boolean {
    const left = this.now < this.end ? this.end - this.now : this.roundMs
    this.kernel.run(Math.min(span, left), maxEvents)
    return !this.isComplete
  }

  get recorded(): RunRecording {
    return this.recorder.recorded
  }

  get measured(): RunMeasurements {
    const { scenario, kernel, now, recorded } = this
    const summary = limitToScope(summarizeRun(recorded, scenario, this.roundMs), this.scope)
    const roles = [...this.roles, ...listShownRoles(recorded)].filter(
      (role) => role !== 'updates' || !recorded.hasAmbiguousReceipts,
    )
    const ofScenario = listMeasures(scenario, this.scope)
    const omitted = listInapplicableMeasures(this.planned, roles).filter((name) =>
      ofScenario.includes(name),
    )
    return {
      traceHash: kernel.traceHash,
      recorded,
      summary: Object.fromEntries(
        Object.entries(summary).filter(([name]) => !omitted.includes(name)),
      ),
      omitted,
      warnings: [
        ...this.warnings.all,
        ...(recorded.hasAmbiguousReceipts ? [AMBIGUOUS_RECEIPTS] : []),
      ],
      until: now,
      complete: this.isComplete,
    }
  }

  private get isComplete(): boolean {
    const { now, end, roundMs, recorder } = this
    if (this.canEndEarly(now)) return true
    if (now < end) return false
    const limit = Math.max(
      end + MAX_OVERTIME_MS,
      recorder.lastMetadataProgressAt + MAX_STALLED_ROUNDS * roundMs,
    )
    return recorder.hasConverged || now >= limit
  }

  private schedule(onSetup: ((fraction: number) => void) | undefined): void {
    const { kernel, recorder, scenario } = this
    const { nodes, steps } = scenario
    const hosts = nodes.map(({ name, dc, rack }) => kernel.add(name, { dc, rack }))
    recorder.observe(kernel)
    const startsFormed = (i: number): boolean =>
      scenario.settled === true && nodes[i]?.startAt === 0
    const formedHosts = hosts.filter((_, i) => startsFormed(i))
    this.startFormedCluster(formedHosts, onSetup)
    if (scenario.cores !== undefined) kernel.limitCpu(scenario.cores)
    for (const [i, host] of hosts.entries()) {
      const startAt = nodes[i]?.startAt ?? null
      if (!startsFormed(i) && startAt !== null)
        kernel.after(startAt, () => this.injectFault({ kind: 'start', nodes: [host.name] }))
    }
    // As in a murmur run, at equal times the order is: fault, its registration with the recorder,
    // sample.
    for (const { at, fault } of steps) kernel.after(at, () => this.injectFault(fault))
    for (const { at, fault } of steps) kernel.after(at, () => this.registerFault(fault))
    recorder.startSampling((at, callback) => kernel.after(at - this.now, callback))
  }

  private registerFault(fault: Fault): void {
    const publisher = fault.kind === 'publish' ? this.kernel.host(fault.node).node : undefined
    registerExpectedUpdates(this.recorder, fault, this.now, publisher?.publishedAt)
  }

  private startFormedCluster(hosts: readonly Host[], onSetup?: (fraction: number) => void): void {
    this.initialMembers = hosts.map(({ name, address }) => ({ name, address }))
    this.initialView = new ReportedMembers(hosts.map(({ name }) => name))
    for (const [i, host] of hosts.entries()) {
      this.startHost(host)
      onSetup?.((i + 1) / hosts.length)
    }
    this.isSetUp = true
  }

  private startHost(host: Host): void {
    if (host.node !== undefined) return
    this.kernel.startProcess(host, [])
    const self = { generation: host.startCount }
    this.recorder.onEvent({ kind: 'gossip.started', self }, host, this.now)
    // Run an empty step, because the kernel reads a machine's wake-up time only after a step.
    this.kernel.drive(host, () => [])
  }

  private createNode(
    { name, address, dc, rack, index }: Host,
    now: Millis,
    random: Random,
  ): CustomProtocolNode {
    const { protocol, settings } = this.configured
    const { initialMembers, isSetUp } = this
    const view = isSetUp ? new ReportedMembers() : this.initialView.copy()
    const knownMembers = isSetUp ? [] : initialMembers
    let otherMembers: readonly SimulatedMember[] | undefined
    const seeds = this.getSeeds(name)
    const isFirst = index === 0
    this.seeds.set(name, seeds)
    this.startTimes.set(name, Math.floor(now))
    return new CustomProtocolNode(name, view, this.names.size, () =>
      protocol.start({
        name,
        address,
        dc,
        rack,
        seeds,
        isFirst,
        initialMembers,
        random,
        settings,
        now,
        // Built on demand, because a list for every node takes quadratic time and memory.
        get members() {
          return (otherMembers ??= knownMembers.filter((member) => member.name !== name))
        },
      }),
    )
  }

  private getSeeds(name: string): Address[] {
    const others = this.kernel.hosts.slice(0, SEED_COUNT + 1).filter((other) => other.name !== name)
    return others.slice(0, SEED_COUNT).map(({ address }) => address)
  }

  private injectFault(fault: Fault): void {
    const { kernel } = this
    switch (fault.kind) {
      case 'leave':
      case 'drain':
        for (const host of fault.nodes.map((name) => kernel.host(name))) {
          kernel.sendCommand(host, { kind: 'leave' })
          kernel.crash(host)
        }
        return
      case 'rejoin':
        return fault.nodes.forEach((name) => this.startHost(kernel.host(name)))
      case 'publish': {
        const { key, value } = fault
        return kernel.sendCommand(kernel.host(fault.node), {
          kind: 'publish',
          key,
          value: encodeUtf8(value),
        })
      }
      case 'readdress':
        for (const name of fault.nodes) this.formerAddresses.add(kernel.host(name).address)
        injectDisturbance(kernel, fault, (host) => this.startHost(host))
        // Update the seed lists in place, because murmur's agents also re-resolve their seeds and
        // find moved hosts.
        return this.seeds.forEach((seeds, name) =>
          seeds.splice(0, SEED_COUNT, ...this.getSeeds(name)),
        )
      case 'ban':
      case 'swap':
        throw new ProtocolError(
          `the scenario has a ${fault.kind}, which only murmur's protocol supports`,
        )
      case 'clock offset':
        // These protocols have no wall clock.
        return
      default:
        return injectDisturbance(kernel, fault, (host) => this.startHost(host))
    }
  }

  private handleEvent(
    by: Host,
    { kind, member: name, started, key, published }: SimulatedMemberEvent,
    at: Millis,
  ): void {
    if (!this.names.has(name))
      throw new ProtocolError(`${by.name} reported an event about the unknown node ${name}`)
    const isPreviousProcess = started !== undefined && started < (this.startTimes.get(name) ?? 0)
    const member = {
      name,
      generation: this.kernel.host(name).startCount - (isPreviousProcess ? 1 : 0),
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
        if (
          by.name !== name &&
          published !== undefined &&
          !this.recorder.wasPublished(name, { key, published })
        )
          throw new ProtocolError(
            `${by.name} reported an update that ${name} never published: ${JSON.stringify({ key, published })}. ` +
              'The field published must be the time that publish() was given.',
          )
        return record({ kind, member, update: { key, published } })
      case 'suspect':
        return record({ kind: 'member.suspect', member })
      case 'refuted':
        return record({ kind: 'member.refuted', member })
    }
    record({ kind: 'view.changed', size: by.node?.table.present ?? 0 })
  }
}

/** @throws {ProtocolError} if the protocol declares an invalid length */
function resolveRoundLength({ protocol, settings }: ConfiguredProtocol): Millis {
  const { roundMs = DEFAULT_ROUND_MS } = protocol
  const length = typeof roundMs === 'function' ? roundMs(settings) : roundMs
  if (Number.isFinite(length) && length >= 1) return length
  throw new ProtocolError(`roundMs must be a number of at least 1, not ${String(length)}`)
}
