/**
 * Textbook gossip in synchronous rounds: push, pull and push-pull (Demers et al., 1987, section
 * 1.3). These protocols only spread updates. They detect no failures, and their membership is
 * static.
 */
import type { Address, Millis } from '../../src/base/machine.js'
import type { SettingDeclarations, SettingValues } from '../../src/base/settings.js'
import type {
  SimulatedEffect,
  SimulatedMachine,
  SimulatedNode,
} from '../../src/base/simulated-protocol.js'
import { encodeUtf8, readUtf8 } from '../../src/base/utf8.js'
import { defineBuiltIn, type BuiltInProtocol } from './built-in.js'

export const EPIDEMIC_MODES = ['push', 'pull', 'push-pull'] as const
export type EpidemicMode = (typeof EPIDEMIC_MODES)[number]

export const epidemicSettings = {
  fanout: {
    kind: 'number',
    unit: 'members',
    default: 1,
    min: 1,
    max: 16,
    why: 'Number of random peers that a node contacts in each round.',
  },
  period: {
    kind: 'number',
    unit: 'ms',
    default: 200,
    min: 10,
    max: 60_000,
    why: 'Length of a round. The theory assumes that a round trip takes less.',
  },
  rounds: {
    kind: 'number',
    unit: 'rounds',
    default: 0,
    min: 0,
    max: 1000,
    why: 'Rounds for which a node passes an update on; 0 means no limit.',
  },
} as const satisfies SettingDeclarations

type EpidemicSettings = SettingValues<typeof epidemicSettings>

/** The time of an update and the name of its publisher, separated by a space. It has no payload. */
type Rumor = string

/** A `pull` message asks for the receiver's rumors. Both kinds may carry the sender's. */
type MessageKind = 'push' | 'pull'

class EpidemicNode implements SimulatedMachine {
  wakeAt: Millis
  private readonly mode: EpidemicMode
  private readonly node: SimulatedNode
  private readonly settings: EpidemicSettings
  /** The first round in which this node passes each rumor on; bounded by the scenario's updates. */
  private readonly firstRounds = new Map<Rumor, number>()

  constructor(mode: EpidemicMode, node: SimulatedNode, settings: EpidemicSettings) {
    this.mode = mode
    this.node = node
    this.settings = settings
    this.wakeAt = Math.ceil(node.now / settings.period) * settings.period
  }

  publish(_key: string, _value: Uint8Array, now: Millis): SimulatedEffect[] {
    const round = Math.ceil(now / this.settings.period)
    this.firstRounds.set(`${now} ${this.node.name}`, round)
    return []
  }

  // ANCHOR: epidemic
  /** Begins a round. All nodes do so at the same time. */
  wake(now: Millis): SimulatedEffect[] {
    const round = this.getRound(now)
    this.wakeAt = (round + 1) * this.settings.period
    const kind = this.mode === 'push' ? 'push' : 'pull'
    const rumors = this.mode === 'pull' ? [] : this.listRumors(round)
    if (kind === 'push' && rumors.length === 0) return []
    const peers = this.pickRandomPeers()
    return peers.map((peer) => send(peer, kind, rumors))
  }

  receive(from: Address, bytes: Uint8Array, now: Millis): SimulatedEffect[] {
    const round = this.getRound(now)
    const [kind, ...received] = decode(bytes)
    const fresh = received.filter((rumor) => !this.firstRounds.has(rumor))
    // A rumor travels one hop per round.
    for (const rumor of fresh) this.firstRounds.set(rumor, round + 1)
    const effects = fresh.map(reportReceipt)
    const reply = kind === 'pull' ? this.listRumors(round) : []
    if (reply.length > 0) effects.push(send(from, 'push', reply))
    return effects
  }
  // ANCHOR_END: epidemic

  private getRound(now: Millis): number {
    return Math.floor(now / this.settings.period)
  }

  /** The rumors that this node passes on in a round. */
  private listRumors(round: number): Rumor[] {
    const limit = this.settings.rounds === 0 ? Infinity : this.settings.rounds
    const rumors: Rumor[] = []
    for (const [rumor, first] of this.firstRounds)
      if (round >= first && round < first + limit) rumors.push(rumor)
    return rumors
  }

  /** Draws from the shared member list, because a copy per node would take quadratic memory. */
  private pickRandomPeers(): Address[] {
    const { name, random, initialMembers = [] } = this.node
    const peers = new Set<Address>()
    while (peers.size < Math.min(this.settings.fanout, initialMembers.length - 1)) {
      const member = random.pick(initialMembers)
      if (member.name !== name) peers.add(member.address)
    }
    return [...peers]
  }
}

function send(to: Address, kind: MessageKind, rumors: readonly Rumor[]): SimulatedEffect {
  return { kind: 'send', to, bytes: encodeUtf8([kind, ...rumors].join('\n')) }
}

function decode(bytes: Uint8Array): string[] {
  return (readUtf8(bytes) ?? '').split('\n')
}

function reportReceipt(rumor: Rumor): SimulatedEffect {
  const space = rumor.indexOf(' ')
  const published = Number(rumor.slice(0, space))
  return { kind: 'event', event: { kind: 'fact', member: rumor.slice(space + 1), published } }
}

const DESCRIPTIONS: Readonly<Record<EpidemicMode, string>> = {
  push: 'synchronous gossip: nodes send their updates to a random peer',
  pull: 'synchronous gossip: nodes ask a random peer for its updates',
  'push-pull': 'synchronous gossip: nodes exchange updates with a random peer',
}

export function createEpidemicProtocol(mode: EpidemicMode): BuiltInProtocol {
  const protocol = defineBuiltIn({
    name: mode,
    description: DESCRIPTIONS[mode],
    roles: ['updates'],
    settings: epidemicSettings,
    roundMs: ({ period }) => period,
    start: (node, settings) => new EpidemicNode(mode, node, settings),
  })
  return { ...protocol, inherits: { gossipFanout: 'fanout', gossipPeriod: 'period' } }
}
