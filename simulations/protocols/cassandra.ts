/**
 * The gossip and failure detector of Apache Cassandra (Lakshman and Malik, 2009, section 5.3),
 * following `Gossiper` and `FailureDetector` in version 3.x. Every second, a node increments its
 * heartbeat and exchanges newer state with a live node in three messages over TCP. Any newer
 * heartbeat is a sign of life, even if it is relayed. Each node convicts independently, and
 * convictions are not gossiped.
 *
 * Omitted: the shadow round, tokens, and removal with its quarantine. A leave is modelled as a
 * shutdown, which takes effect immediately even when it is learned indirectly.
 */
import { blob, list, struct, union, varint, type Infer } from '../../src/base/wire/codec.ts'
import type { Address, Millis } from '../../src/base/machine.ts'
import { ln } from '../../src/base/math.ts'
import type { SettingDeclarations, SettingValues } from '../../src/base/settings/settings.ts'
import type {
  SimulatedEffect,
  SimulatedMachine,
  SimulatedNode,
} from '../../src/base/simulated-protocol.ts'
import { defineBuiltIn, MAX_LIST_ITEMS, StepEffects, shortText } from './built-in.ts'
import { HeartbeatIntervals } from './intervals.ts'

const durationSetting = { kind: 'number', unit: 'ms', min: 10, max: 600_000 } as const

const cassandraSettings = {
  phi_convict_threshold: {
    kind: 'number',
    unit: '',
    default: 8,
    min: 1,
    max: 100,
    fraction: true,
    why:
      'A node is marked down above this phi (PHI in the paper): after 2.3 times this many ' +
      'mean intervals.',
  },
  intervalInMillis: { ...durationSetting, default: 1000, why: 'Interval between gossip rounds.' },
  fd_initial_value_ms: {
    ...durationSetting,
    default: 2000,
    why: 'The first sample of every window.',
  },
  fd_max_interval_ms: {
    ...durationSetting,
    default: 2000,
    why: 'Longer intervals are not sampled.',
  },
  max_local_pause_in_ms: {
    ...durationSetting,
    default: 5000,
    why: 'After a longer local pause, a node marks no peer down for this long.',
  },
} as const satisfies SettingDeclarations

type Settings = SettingValues<typeof cassandraSettings>

export const cassandra = defineBuiltIn({
  name: 'cassandra',
  description: "Cassandra's gossiped heartbeats with exponential phi (Lakshman and Malik, 2009)",
  roles: ['joins', 'failures', 'updates'],
  settings: cassandraSettings,
  conflicts: ({ intervalInMillis, max_local_pause_in_ms: pause }) =>
    intervalInMillis < pause
      ? []
      : [
          {
            setting: 'intervalInMillis',
            says:
              `intervalInMillis: must be below max_local_pause_in_ms (${pause}), or every round ` +
              'counts as a pause',
          },
        ],
  roundMs: ({ intervalInMillis }) => intervalInMillis,
  start: (node, settings) => new Gossiper(node, settings),
})

const WINDOW_SAMPLES = 1000
/** With exponential intervals, phi is the silence divided by the mean interval and by ln 10. */
const LN10 = ln(10)
/** The version of a node that has shut down, which exceeds every heartbeat. */
const SHUTDOWN_VERSION = 2 ** 31 - 1
/** A longer value is not published, and counts as missed. */
const MAX_VALUE_BYTES = 1 << 16

/**
 * `started` is Cassandra's generation; `version` is incremented by both heartbeats and metadata
 * updates.
 */
const digest = { name: shortText, started: varint, version: varint }
const Digest = struct(digest)
/** Cassandra has no `published`. It tells the simulator which update has arrived. */
const ApplicationState = struct({
  key: shortText,
  value: blob(MAX_VALUE_BYTES),
  version: varint,
  published: varint,
})
const State = struct({
  ...digest,
  address: shortText,
  metadata: list(ApplicationState, MAX_LIST_ITEMS),
})
const Message = union({
  syn: { digests: list(Digest, MAX_LIST_ITEMS) },
  ack: { wanted: list(Digest, MAX_LIST_ITEMS), states: list(State, MAX_LIST_ITEMS) },
  ack2: { states: list(State, MAX_LIST_ITEMS) },
  echo: {},
  echoed: { name: shortText, started: varint },
  shutdown: { name: shortText, started: varint },
})
type Digest = Infer<typeof Digest>
type State = Infer<typeof State>

interface Endpoint {
  readonly name: string
  readonly address: Address
  readonly started: Millis
  version: number
  /** The latest value of each key. */
  metadata: State['metadata']
  /**
   * `new`: known from gossip, but has not responded yet. Such an endpoint is never picked as a
   * gossip target.
   */
  status: 'new' | 'live' | 'unreachable'
  readonly window: HeartbeatIntervals
  lastHeartbeatAt: Millis
}

class Gossiper implements SimulatedMachine {
  wakeAt: Millis
  private readonly node: SimulatedNode
  private readonly settings: Settings
  private readonly effects = new StepEffects<Infer<typeof Message>>(Message, 'stream')
  /** By name, with this node; bounded by the nodes. */
  private readonly endpoints = new Map<string, Endpoint>()
  private readonly self: Endpoint
  private checkedAt: Millis
  private pausedAt: Millis = -Infinity

  constructor(node: SimulatedNode, settings: Settings) {
    const { name, address, members, random, now } = node
    this.node = node
    this.settings = settings
    this.checkedAt = now
    this.wakeAt = now + random.between(0, settings.intervalInMillis)
    this.self = this.addEndpoint({ name, address, started: Math.floor(now) }, now)
    for (const member of members) this.addEndpoint({ ...member, started: 0 }, now).status = 'live'
  }

  wake(now: Millis): SimulatedEffect[] {
    this.wakeAt = now + this.settings.intervalInMillis
    this.self.version++
    this.effects.send(this.pickGossipTargets(), {
      kind: 'syn',
      digests: [...this.endpoints.values()],
    })
    this.convictSilentPeers(now)
    return this.effects.drain()
  }

  receive(from: Address, bytes: Uint8Array, now: Millis): SimulatedEffect[] {
    const { effects } = this
    const message = effects.decode(bytes)
    switch (message.kind) {
      case 'syn': {
        const { digests } = message
        const wanted = digests.flatMap((each) => this.requestIfNewer(each))
        effects.send([from], { kind: 'ack', wanted, states: this.collectNewerStates(digests) })
        break
      }
      case 'ack':
        for (const state of message.states) this.apply(state, now)
        effects.send([from], { kind: 'ack2', states: this.collectNewerStates(message.wanted) })
        break
      case 'ack2':
        for (const state of message.states) this.apply(state, now)
        break
      case 'echo':
        effects.send([from], { ...this.self, kind: 'echoed' })
        break
      case 'echoed':
      case 'shutdown': {
        const endpoint = this.endpoints.get(message.name)
        if (endpoint?.started !== message.started) break
        if (message.kind === 'shutdown') endpoint.version = SHUTDOWN_VERSION
        this.setStatus(endpoint, endpoint.version === SHUTDOWN_VERSION ? 'unreachable' : 'live')
      }
    }
    return effects.drain()
  }

  publish(key: string, value: Uint8Array, now: Millis): SimulatedEffect[] {
    if (value.length > MAX_VALUE_BYTES) return []
    const { self } = this
    const others = self.metadata.filter((entry) => entry.key !== key)
    self.metadata = [...others, { key, value, version: ++self.version, published: Math.floor(now) }]
    return []
  }

  leave(): SimulatedEffect[] {
    this.effects.send(this.listAddresses('live'), { ...this.self, kind: 'shutdown' })
    return this.effects.drain()
  }

  /**
   * Picks a live node, sometimes an unreachable one so that it is rediscovered, and sometimes a
   * seed so that partitions merge.
   */
  private pickGossipTargets(): Address[] {
    const { random, seeds } = this.node
    const live = this.listAddresses('live')
    const unreachable = this.listAddresses('unreachable')
    const pickWithChance = (addresses: readonly Address[], chance: number): Address[] =>
      addresses.length > 0 && random.between(0, 1) < chance ? [random.pick(addresses)] : []
    const first = pickWithChance(live, 1)
    const needsSeed = !first.some((each) => seeds.includes(each)) || live.length < seeds.length
    const seedChance = live.length === 0 ? 1 : seeds.length / (live.length + unreachable.length)
    return [
      ...first,
      ...pickWithChance(unreachable, unreachable.length / (live.length + 1)),
      ...(needsSeed ? pickWithChance(seeds, seedChance) : []),
    ]
  }

  private listAddresses(status: Endpoint['status']): Address[] {
    return [...this.endpoints.values()]
      .filter((each) => each.status === status)
      .map(({ address }) => address)
  }

  private convictSilentPeers(now: Millis): void {
    const { phi_convict_threshold: threshold, max_local_pause_in_ms: pause } = this.settings
    if (now - this.checkedAt > pause) this.pausedAt = now
    this.checkedAt = now
    if (now - this.pausedAt < pause) return
    for (const each of this.endpoints.values())
      if (
        each.status === 'live' &&
        (now - each.lastHeartbeatAt) / each.window.mean / LN10 > threshold
      )
        this.setStatus(each, 'unreachable')
  }

  /** Returns the digest to request, if the peer's digest is newer than the local state. */
  private requestIfNewer({ name, started, version }: Digest): Digest[] {
    const local = this.endpoints.get(name)
    if (local === undefined || local.started < started) return [{ name, started, version: 0 }]
    return local.started === started && local.version < version ? [local] : []
  }

  private collectNewerStates(digests: readonly Digest[]): State[] {
    return digests.flatMap(({ name, started, version }) => {
      const local = this.endpoints.get(name)
      if (local === undefined || local.started < started) return []
      const since = local.started > started ? 0 : version
      if (local.version <= since) return []
      const metadata = local.metadata.filter((entry) => entry.version > since)
      return [
        { name, started: local.started, version: local.version, address: local.address, metadata },
      ]
    })
  }

  private apply(state: State, now: Millis): void {
    let endpoint = this.endpoints.get(state.name)
    if (endpoint === this.self) return
    if (endpoint === undefined || endpoint.started < state.started)
      endpoint = this.addEndpoint(state, now)
    else if (endpoint.started > state.started) return
    else if (endpoint.version < state.version) this.recordHeartbeat(endpoint, now)
    const knownVersion = endpoint.version
    const metadata = state.metadata.filter(({ version }) => version > knownVersion)
    if (metadata.length > 0) {
      const unchanged = endpoint.metadata.filter(
        ({ key }) => !metadata.some((entry) => entry.key === key),
      )
      endpoint.metadata = [...unchanged, ...metadata]
      for (const { key, published } of metadata)
        this.effects.emit('fact', endpoint, { key, published })
    }
    endpoint.version = Math.max(knownVersion, state.version)
    if (endpoint.version === SHUTDOWN_VERSION) this.setStatus(endpoint, 'unreachable')
    // A relayed heartbeat resets the silence, but only a direct echo response marks a node live
    // again.
    else if (endpoint.status !== 'live') this.effects.send([endpoint.address], { kind: 'echo' })
  }

  private recordHeartbeat(endpoint: Endpoint, now: Millis): void {
    const interval = now - endpoint.lastHeartbeatAt
    if (interval <= this.settings.fd_max_interval_ms) endpoint.window.add(interval)
    endpoint.lastHeartbeatAt = now
  }

  /**
   * Adds a node or a new generation of it. A node that restarts before it is convicted stays live.
   */
  private addEndpoint(
    identity: Pick<Endpoint, 'name' | 'address' | 'started'>,
    now: Millis,
  ): Endpoint {
    const { name, address, started } = identity
    const previous = this.endpoints.get(name)
    const window =
      previous?.status === 'live' ? previous.window : new HeartbeatIntervals(WINDOW_SAMPLES)
    if (window.count === 0) window.add(this.settings.fd_initial_value_ms)
    const status = previous?.status ?? 'new'
    const endpoint = {
      name,
      address,
      started,
      version: 0,
      metadata: [],
      status,
      window,
      lastHeartbeatAt: now,
    }
    this.endpoints.set(name, endpoint)
    if (status === 'live') this.effects.emit('up', endpoint)
    return endpoint
  }

  private setStatus(endpoint: Endpoint, status: 'live' | 'unreachable'): void {
    if ((endpoint.status === 'live') !== (status === 'live'))
      this.effects.emit(status === 'live' ? 'up' : 'down', endpoint)
    endpoint.status = status
  }
}
