/**
 * The phi accrual failure detector (Hayashibara, Défago, Yared and Katayama, report IS-RR-2004-010
 * of JAIST, section IV). Heartbeats are datagrams whose intervals are assumed to be normally
 * distributed. A node is down while the probability of its silence is below 10^-threshold.
 *
 * The report has one sender and one receiver; here every node monitors every other. For discovery,
 * each heartbeat carries one more address: if a knows b and c, its heartbeats eventually introduce
 * b to c. A leaving node just goes silent, and metadata is not propagated.
 */
import { struct, varint, type Infer } from '../../src/base/wire/codec.ts'
import type { Address, Millis } from '../../src/base/machine.ts'
import { exp, log10 } from '../../src/base/math.ts'
import type { SettingDeclarations, SettingValues } from '../../src/base/settings/settings.ts'
import type {
  SimulatedEffect,
  SimulatedMachine,
  SimulatedNode,
} from '../../src/base/simulated-protocol.ts'
import { defineBuiltIn, StepEffects, shortText } from './built-in.ts'
import { HeartbeatIntervals } from './intervals.ts'

const phiAccrualSettings = {
  threshold: {
    kind: 'number',
    unit: '',
    default: 8,
    min: 0.5,
    max: 100,
    fraction: true,
    why: 'A node is marked down at this phi (capital Phi).',
  },
  interval: {
    kind: 'number',
    unit: 'ms',
    default: 1000,
    min: 10,
    max: 60_000,
    fraction: true,
    why: 'Heartbeat interval (Delta i); 100 in the report, which has two nodes.',
  },
  WS: {
    kind: 'number',
    unit: 'intervals',
    default: 1000,
    min: 10,
    max: 100_000,
    why: 'Size of the sampling window.',
  },
  minStdDeviation: {
    kind: 'number',
    unit: 'ms',
    default: 0,
    min: 0,
    max: 60_000,
    fraction: true,
    why: 'Minimum standard deviation, as in Akka; the report has none.',
  },
} as const satisfies SettingDeclarations

type Settings = SettingValues<typeof phiAccrualSettings>

export const phiAccrual = defineBuiltIn({
  name: 'phi-accrual',
  description: 'all-to-all heartbeats with a phi accrual detector (Hayashibara et al., 2004)',
  roles: ['joins', 'failures'],
  settings: phiAccrualSettings,
  start: (node, settings) => new PhiAccrualNode(node, settings),
})

/**
 * The report requires a full window, which takes longer than a run to fill. Until this many
 * intervals have been seen, an assumed distribution is used.
 */
const WARM_UP_SAMPLES = 10
/** The standard deviation assumed during warm-up, as a fraction of the interval. */
const COLD_DEVIATION = 0.25

/** Returns a function that computes the silence after which phi reaches the threshold. */
export function createTimeoutFunction(settings: Settings): (window: HeartbeatIntervals) => Millis {
  const { interval, threshold, minStdDeviation } = settings
  const deviations = normalDeviations(threshold)
  return (window) => {
    const isCold = window.count < WARM_UP_SAMPLES
    const deviation = isCold ? COLD_DEVIATION * interval : window.deviation
    return (isCold ? interval : window.mean) + deviations * Math.max(minStdDeviation, deviation)
  }
}

/** How many deviations above its mean a normal distribution has a tail of 10^-phi, by bisection. */
export function normalDeviations(phi: number): number {
  let low = 0
  let high = 30
  for (let step = 0; step < 50; step++) {
    const middle = (low + high) / 2
    if (-log10(normalTail(middle)) < phi) low = middle
    else high = middle
  }
  return high
}

/** By Laplace's continued fraction; its 2,000 terms are exact to 1e-12 from y = 0.4 on. */
function normalTail(y: number): number {
  let fraction = y
  for (let k = 2000; k >= 1; k--) fraction = y + k / fraction
  return exp((-y * y) / 2) / Math.sqrt(2 * Math.PI) / fraction
}

const Heartbeat = struct({
  name: shortText,
  started: varint,
  sequence: varint,
  knownAddress: shortText,
})

interface MonitoredPeer {
  readonly name: string
  readonly started: Millis
  readonly window: HeartbeatIntervals
  /** The sequence number of the latest heartbeat; 0 before the first. */
  sequence: number
  lastHeartbeatAt: Millis
  /** When phi reaches the threshold; Infinity while the node is down. */
  deadline: Millis
}

class PhiAccrualNode implements SimulatedMachine {
  wakeAt: Millis
  private readonly node: SimulatedNode
  private readonly settings: Settings
  private readonly timeout: (window: HeartbeatIntervals) => Millis
  private readonly effects = new StepEffects<Infer<typeof Heartbeat>>(Heartbeat, 'send')
  /** By name; bounded by the nodes. */
  private readonly peers = new Map<string, MonitoredPeer>()
  /** The destinations of heartbeats; bounded by the addresses of the run. */
  private readonly addresses: Set<Address>
  private nextHeartbeatAt: Millis
  private sequence = 0

  constructor(node: SimulatedNode, settings: Settings) {
    const { members, seeds, random, now } = node
    this.node = node
    this.settings = settings
    this.timeout = createTimeoutFunction(settings)
    this.addresses = new Set([...seeds, ...members.map(({ address }) => address)])
    this.wakeAt = this.nextHeartbeatAt = now + random.between(0, settings.interval)
    for (const { name } of members) {
      const peer = this.addPeer(name, 0)
      peer.deadline = now + this.timeout(peer.window)
    }
  }

  wake(now: Millis): SimulatedEffect[] {
    if (now >= this.nextHeartbeatAt) this.sendHeartbeats(now)
    this.wakeAt = this.nextHeartbeatAt
    for (const peer of this.peers.values()) {
      if (peer.deadline <= now) {
        peer.deadline = Infinity
        this.effects.emit('down', peer)
      }
      this.wakeAt = Math.min(this.wakeAt, peer.deadline)
    }
    return this.effects.drain()
  }

  receive(from: Address, bytes: Uint8Array, now: Millis): SimulatedEffect[] {
    const { name, started, sequence, knownAddress } = this.effects.decode(bytes)
    for (const each of [from, knownAddress])
      if (each !== this.node.address) this.addresses.add(each)
    let peer = this.peers.get(name)
    if (peer === undefined || peer.started < started) peer = this.addPeer(name, started)
    if (started < peer.started || sequence <= peer.sequence) return []
    if (peer.deadline === Infinity) this.effects.emit('up', peer)
    if (peer.sequence > 0) peer.window.add(now - peer.lastHeartbeatAt)
    peer.sequence = sequence
    peer.lastHeartbeatAt = now
    // Without jitter the deviation is 0, so add a margin to let a punctual heartbeat precede the
    // deadline.
    peer.deadline = now + this.timeout(peer.window) + 0.01
    this.wakeAt = Math.min(this.wakeAt, peer.deadline)
    return this.effects.drain()
  }

  publish(): SimulatedEffect[] {
    return []
  }

  private sendHeartbeats(now: Millis): void {
    const { name, address, seeds, random, now: started } = this.node
    // A seed may have moved.
    for (const seed of seeds) this.addresses.add(seed)
    const knownAddress = random.pick([address, ...this.addresses])
    const sequence = ++this.sequence
    this.effects.send(this.addresses, {
      name,
      started: Math.floor(started),
      sequence,
      knownAddress,
    })
    this.nextHeartbeatAt = now + this.settings.interval
  }

  private addPeer(name: string, started: Millis): MonitoredPeer {
    const window = new HeartbeatIntervals(this.settings.WS)
    const peer = { name, started, window, sequence: 0, lastHeartbeatAt: 0, deadline: Infinity }
    this.peers.set(name, peer)
    return peer
  }
}
