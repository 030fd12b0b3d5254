/**
 * Rapid (Suresh, Malkhi, Gopalan, Porto Carreiro and Lokhandwala, USENIX ATC 2018, sections 4 and
 * 6): K observers probe each process and broadcast alerts, the alerts form a cut, and consensus on
 * the cut yields the next configuration. A process is down once a configuration excludes it.
 *
 * As in the authors' library, all messages use TCP, and alerts and votes go to each member
 * directly; the paper gossips them over UDP. Three additions let a run continue after faults: a
 * probe from an older configuration is answered with the current one, a removed process rejoins
 * with a new ID, and Paxos is retried until it decides. For example, a process that was removed
 * during a partition probes a peer afterwards, receives the new configuration, and rejoins.
 * Metadata is not propagated.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { ln } from '../../../src/base/math.ts'
import { scramble } from '../../../src/base/random.ts'
import type {
  SettingDeclarations,
  SettingProblem,
  SettingValues,
} from '../../../src/base/settings/settings.ts'
import type {
  SimulatedEffect,
  SimulatedMachine,
  SimulatedMember,
  SimulatedNode,
} from '../../../src/base/simulated-protocol.ts'
import { defineBuiltIn, StepEffects } from '../built-in.ts'
import { CutDetector } from './cut-detector.ts'
import { FastPaxos } from './fast-paxos.ts'
import { RapidMessage, type EdgeAlert, type RapidProcess } from './messages.ts'
import { Rings } from './rings.ts'

const countSetting = { kind: 'number', min: 1, max: 64 } as const
const durationSetting = { kind: 'number', unit: 'ms', min: 10, max: 600_000 } as const

const rapidSettings = {
  K: { ...countSetting, unit: 'rings', default: 10, why: 'Number of observers of each process.' },
  H: {
    ...countSetting,
    unit: 'alerts',
    default: 9,
    why: 'High watermark: with this many alerts, a subject is in the cut.',
  },
  L: {
    ...countSetting,
    unit: 'alerts',
    default: 3,
    why: 'Low watermark: with this many alerts, the cut waits for the subject.',
  },
  failures: {
    ...countSetting,
    unit: 'probes',
    default: 4,
    max: 10,
    why: 'An edge is faulty if this many of its last ten probes failed.',
  },
  failureDetectorIntervalInMs: {
    ...durationSetting,
    default: 1000,
    why: 'Interval between probes of an edge, and the timeout of each.',
  },
  batchingWindowInMs: {
    ...durationSetting,
    default: 100,
    why: 'Alerts are batched until no new one has come for this long.',
  },
  reinforcementTimeout: {
    ...durationSetting,
    default: 10_000,
    why:
      'All observers echo the alerts for a subject that is unstable this long; the paper ' +
      'gives no value.',
  },
} as const satisfies SettingDeclarations

type Settings = SettingValues<typeof rapidSettings>

export const rapid = defineBuiltIn({
  name: 'rapid',
  description:
    'K observers per node, cut detection and consensus on each view (Suresh et al., 2018)',
  roles: ['joins', 'failures'],
  settings: rapidSettings,
  conflicts: ({ K, H, L }): SettingProblem[] =>
    L <= H && H <= K
      ? []
      : [{ setting: 'H', says: `expected L <= H <= K, got ${L}, ${H} and ${K}` }],
  start: (node, settings) => new Rapid(node, settings),
})

/** The number of recent probes of an edge that are considered. */
const PROBE_WINDOW = 10
/** These three timeouts are those of the authors' library. The fast round's is a minimum. */
const SEED_TIMEOUT_MS: Millis = 1000
const JOIN_TIMEOUT_MS: Millis = 5000
const FAST_ROUND_TIMEOUT_MS: Millis = 1000

interface Edge {
  readonly subject: RapidProcess
  /** Whether each recent probe failed. The latest counts as failed until its response arrives. */
  readonly failed: boolean[]
  isFaulty: boolean
}

/** The state that is valid for one configuration only. */
interface Membership {
  readonly rings: Rings
  readonly detector: CutDetector
  readonly paxos: FastPaxos
  /** By the id of the subject. */
  readonly edges: ReadonlyMap<number, Edge>
  /** Joiners that await a response, by ID. */
  readonly joiners: Map<number, RapidProcess>
  readonly batch: EdgeAlert[]
  probeAt: Millis
  batchAt: Millis
  recoverAt: Millis
}

class Rapid implements SimulatedMachine {
  wakeAt: Millis
  private readonly node: SimulatedNode
  private readonly settings: Settings
  private readonly effects = new StepEffects<RapidMessage>(RapidMessage, 'stream')
  /** Messages to this process itself; bounded by one step. */
  private readonly loopback: RapidMessage[] = []
  private self: RapidProcess
  /** The latest known configuration, whether or not it includes this process. */
  private latest: Rings
  /** Undefined while this process is not a member. */
  private membership: Membership | undefined
  private joinAt: Millis
  /** The configuration that this process has requested to join. */
  private joiningConfiguration: number | undefined
  /** The number of attempts since a seed last responded. */
  private seedAttempts = 0
  private probeRound = 0

  constructor(node: SimulatedNode, settings: Settings) {
    const { members, now } = node
    this.node = node
    this.settings = settings
    this.self = createProcess(node, Math.floor(now))
    const others = members.map((member) => createProcess(member, 0))
    const isPreloaded = others.length > 0
    this.latest = new Rings(
      isPreloaded ? 1 : 0,
      isPreloaded ? [this.self, ...others] : [],
      settings.K,
    )
    this.wakeAt = this.joinAt = now
    if (isPreloaded) this.membership = this.createMembership(this.latest, now)
  }

  wake(now: Millis): SimulatedEffect[] {
    const { membership: state } = this
    if (state === undefined) {
      if (now >= this.joinAt) this.requestJoin(now)
      return this.finishStep(now)
    }
    if (now >= state.probeAt) this.probe(state, now)
    if (now >= state.batchAt) {
      state.batchAt = Infinity
      const alerts = state.batch.splice(0)
      this.send(state.rings.addresses, { kind: 'alerts', of: state.rings.id, alerts })
    }
    if (now >= state.recoverAt) {
      state.paxos.startClassicRound()
      this.awaitDecision(state, now)
    }
    return this.finishStep(now)
  }

  receive(from: Address, bytes: Uint8Array, now: Millis): SimulatedEffect[] {
    this.handleMessage(from, this.effects.decode(bytes), now)
    return this.finishStep(now)
  }

  leave(): SimulatedEffect[] {
    const observers = this.membership?.rings.observersOf(this.self) ?? []
    this.send(new Set(observers.map(({ address }) => address)), {
      kind: 'leave',
      subject: this.self,
    })
    return this.effects.drain()
  }

  publish(): SimulatedEffect[] {
    return []
  }

  private handleMessage(from: Address, message: RapidMessage, now: Millis): void {
    const { membership: state, latest } = this
    if (message.kind === 'probe') {
      const { subject, round, epoch } = message
      if (subject === this.self.id) this.send([from], { kind: 'answer', subject, round })
      if (epoch < latest.epoch) this.sendConfiguration([from])
    } else if (message.kind === 'configuration') {
      // A joiner installs only a configuration that includes it, so that it emits no events for the
      // others.
      const isRelevant =
        state !== undefined || message.members.some(({ id }) => id === this.self.id)
      if (isRelevant && message.epoch > latest.epoch)
        this.installConfiguration(message.epoch, message.members, now)
    } else if (state !== undefined) this.handleAsMember(state, from, message, now)
    else if (message.kind === 'observers') {
      this.seedAttempts = 0
      this.joiningConfiguration = message.of
      this.joinAt = now + JOIN_TIMEOUT_MS
      this.send(message.addresses, { kind: 'join', of: message.of, joiner: this.self })
    } else if (message.kind === 'again' && message.of === this.joiningConfiguration)
      this.requestJoin(now)
  }

  private handleAsMember(
    state: Membership,
    from: Address,
    message: RapidMessage,
    now: Millis,
  ): void {
    const { rings, paxos } = state
    switch (message.kind) {
      case 'answer': {
        const failed = state.edges.get(message.subject)?.failed
        if (message.round === this.probeRound) failed?.fill(false, -1)
        return
      }
      case 'prejoin': {
        if (rings.has(message.joiner)) return this.sendConfiguration([from])
        const addresses = new Set(rings.observersOf(message.joiner).map(({ address }) => address))
        return this.send([from], { kind: 'observers', of: rings.id, addresses: [...addresses] })
      }
      case 'join':
        if (rings.has(message.joiner)) return this.sendConfiguration([from])
        if (message.of !== rings.id) return this.send([from], { kind: 'again', of: message.of })
        state.joiners.set(message.joiner.id, message.joiner)
        return this.queueAlert(state, message.joiner, now)
      case 'leave':
        if (rings.has(message.subject)) this.queueAlert(state, message.subject, now)
        return
      case 'alerts': {
        if (message.of !== rings.id || paxos.hasProposed) return
        const cut = state.detector.add(message.alerts, now)
        if (cut === undefined) return
        paxos.propose(cut)
        return this.awaitDecision(state, now)
      }
      case 'vote':
      case 'prepare':
      case 'promise':
      case 'accept':
      case 'accepted': {
        const cut = message.of === rings.id ? paxos.receive(from, message) : undefined
        if (cut !== undefined) this.installConfiguration(rings.epoch + 1, rings.applyCut(cut), now)
        return
      }
      default:
        return
    }
  }

  /**
   * Contacts the seeds, or a random known address. The first node bootstraps the cluster if no seed
   * responds as a member.
   */
  private requestJoin(now: Millis): void {
    const { seeds, isFirst = false, random } = this.node
    // A removed node must not bootstrap again, unless the cut left no members.
    const mayBootstrap = isFirst && this.latest.members.length === 0
    if (mayBootstrap && this.seedAttempts > 0)
      return this.installConfiguration(this.latest.epoch + 1, [this.self], now)
    const known = [...new Set([...seeds, ...this.latest.addresses])]
    const targets = this.latest.members.length === 0 ? seeds : [random.pick(known)]
    this.seedAttempts++
    this.joiningConfiguration = undefined
    this.joinAt = now + SEED_TIMEOUT_MS
    this.send(targets, { kind: 'prejoin', joiner: this.self })
  }

  private probe(state: Membership, now: Millis): void {
    const { failures, failureDetectorIntervalInMs, reinforcementTimeout } = this.settings
    state.probeAt = now + failureDetectorIntervalInMs
    const round = ++this.probeRound
    const { epoch } = state.rings
    for (const edge of state.edges.values()) {
      const { subject, failed } = edge
      if (!edge.isFaulty && failed.filter(Boolean).length >= failures) {
        edge.isFaulty = true
        this.effects.emit('suspect', subject)
        this.queueAlert(state, subject, now)
      }
      if (failed.push(true) > PROBE_WINDOW) failed.shift()
      this.send([subject.address], { kind: 'probe', subject: subject.id, epoch, round })
    }
    for (const subject of state.detector.takeOverdue(reinforcementTimeout, now))
      this.queueAlert(state, subject, now)
  }

  /** Queues an alert for the rings in which this process observes the subject, if there are any. */
  private queueAlert(state: Membership, subject: RapidProcess, now: Millis): void {
    const observers = state.rings.observersOf(subject)
    const rings = observers.flatMap(({ id }, ring) => (id === this.self.id ? [ring] : []))
    if (rings.length === 0) return
    state.batch.push({ subject, rings })
    state.batchAt = now + this.settings.batchingWindowInMs
  }

  /**
   * The jitter is exponential with a mean of N seconds, so that about one member per second starts
   * a round.
   */
  private awaitDecision(state: Membership, now: Millis): void {
    const jitter = -ln(1 - this.node.random.between(0, 1)) * 1000 * state.rings.members.length
    state.recoverAt = now + FAST_ROUND_TIMEOUT_MS + jitter
  }

  private installConfiguration(epoch: number, members: readonly RapidProcess[], now: Millis): void {
    const { latest: previous, membership: state, node } = this
    const rings = new Rings(epoch, members, this.settings.K)
    this.latest = rings
    this.emitChanges(previous, rings)
    for (const joiner of state?.joiners.values() ?? [])
      if (rings.has(joiner)) this.sendConfiguration([joiner.address])
      else this.send([joiner.address], { kind: 'again', of: previous.id })
    this.membership = rings.has(this.self) ? this.createMembership(rings, now) : undefined
    if (this.membership !== undefined) return
    this.self = { ...this.self, id: node.random.bits() * 2 ** 20 + node.random.int(2 ** 20) }
    this.seedAttempts = 0
    this.joinAt = now
  }

  /**
   * A restarted node may be a member twice for a while. It counts as up as long as its latest
   * process is.
   */
  private emitChanges(previous: Rings, rings: Rings): void {
    const latestOf = ({ members }: Rings): Map<string, RapidProcess> => {
      const inOrder = members.toSorted((a, b) => a.started - b.started)
      const others = inOrder.filter(({ name }) => name !== this.self.name)
      return new Map(others.map((each) => [each.name, each]))
    }
    const before = latestOf(previous)
    const after = latestOf(rings)
    for (const each of before.values()) if (!rings.has(each)) this.effects.emit('down', each)
    for (const each of after.values())
      if (before.get(each.name)?.id !== each.id) this.effects.emit('up', each)
  }

  private createMembership(rings: Rings, now: Millis): Membership {
    const edges = rings
      .subjectsOf(this.self)
      .map((subject): [number, Edge] => [subject.id, { subject, failed: [], isFaulty: false }])
    return {
      rings,
      detector: new CutDetector(this.settings, (subject) => rings.observersOf(subject)),
      paxos: new FastPaxos(rings, this.self.id, (to, message) =>
        this.send(to === undefined ? rings.addresses : [to], message),
      ),
      edges: new Map(edges),
      joiners: new Map(),
      batch: [],
      probeAt: now + this.node.random.between(0, this.settings.failureDetectorIntervalInMs),
      batchAt: Infinity,
      recoverAt: Infinity,
    }
  }

  private sendConfiguration(to: readonly Address[]): void {
    const { epoch, members } = this.latest
    this.send(to, { kind: 'configuration', epoch, members })
  }

  private send(to: Iterable<Address>, message: RapidMessage): void {
    const all = [...to]
    const others = all.filter((address) => address !== this.self.address)
    if (others.length < all.length) this.loopback.push(message)
    this.effects.send(others, message)
  }

  /** Handles the messages that this process sent to itself, and returns the step's effects. */
  private finishStep(now: Millis): SimulatedEffect[] {
    for (let next = this.loopback.shift(); next !== undefined; next = this.loopback.shift())
      this.handleMessage(this.self.address, next, now)
    const { membership: state } = this
    this.wakeAt = state ? Math.min(state.probeAt, state.batchAt, state.recoverAt) : this.joinAt
    return this.effects.drain()
  }
}

/**
 * The initial ID is derived from the name and start time, so that preloaded nodes can compute each
 * other's.
 */
function createProcess({ name, address }: SimulatedMember, started: Millis): RapidProcess {
  const hash = (seed: number): number => {
    let sum = scramble(seed, started)
    for (let i = 0; i < name.length; i++) sum = scramble(sum, name.charCodeAt(i))
    return sum >>> 0
  }
  return { id: hash(1) * 2 ** 20 + (hash(2) % 2 ** 20), name, address, started }
}
