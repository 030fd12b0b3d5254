/**
 * The simulated cluster of one golden script. Nodes have short labels, links have a delay of 1 ms,
 * and messages and events are collected as output lines.
 */
import { toEventPayload } from '../../src/agent/events/events.ts'
import { formatEventSummary } from '../../src/cli/layout/event-text.ts'
import { decodeRingMessage } from '../../src/cluster/changes/wire/message.ts'
import { isLockEvent } from '../../src/locks/lock-event.ts'
import { decodeLockMessage } from '../../src/locks/lock-message.ts'
import { Node, type NodeEvent } from '../../src/node/node.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import { MAX_RECEIVED_FRAME_BYTES } from '../../src/gossip/dissemination/message-sender.ts'
import type { GossipSettings } from '../../src/gossip/settings.ts'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import type { SentMessage } from '../../simulations/engine/network.ts'
import {
  formatTranscriptTime,
  HostLegend,
  formatMessageLine,
} from '../../simulations/swarm/transcript.ts'
import { World } from '../../simulations/engine/world.ts'
import {
  describeConsensusEvent,
  describeLockMessage,
  describeRingMessage,
  type DescribedMessage,
} from './consensus-text.ts'

/** Shared by all scripts. Each node derives its own random sequence from this seed. */
const SEED = 1
/**
 * The level is part of the ring record, whose digest decides whose turn it is to propose. It is
 * fixed, because the comments of the scripts name that node.
 */
const FEATURE_LEVEL = 16

/** Which messages and events are shown. */
export interface OutputFilter {
  /** Message or event kinds. `messages` selects all gossip messages, and `events` all events. */
  readonly kinds: readonly string[]
  /** Labels of the nodes whose messages and events are shown. Empty means all nodes. */
  readonly nodes: readonly string[]
}

export class Scene {
  filter: OutputFilter = { kinds: ['events'], nodes: [] }
  settings: Partial<GossipSettings> = {}
  /** How many nodes bootstrap a ring; 0 in a script without one. */
  bootstrapExpect = 0
  /** Pending output, bounded by what one command prints. */
  private lines: string[] = []
  /** Bounded by the hosts of the script. */
  private readonly hosts = new Map<string, VirtualHost>()
  private readonly legend = new HostLegend(() => this.hosts)
  private cachedWorld: World | undefined

  /** Created lazily, so that a script can change settings before it adds the first node. */
  get world(): World {
    this.cachedWorld ??= this.createWorld()
    return this.cachedWorld
  }

  add(label: string, name = label): VirtualHost {
    if (this.hosts.has(label)) throw new Error(`there is a node ${label} already`)
    const host = this.world.add(name)
    this.hosts.set(label, host)
    return host
  }

  host(label: string): VirtualHost {
    const host = this.hosts.get(label)
    if (host === undefined) throw new Error(`there is no node ${label}`)
    return host
  }

  findLabel(host: VirtualHost | undefined): string {
    for (const [label, other] of this.hosts) if (other === host) return label
    return 'nobody'
  }

  get labels(): string[] {
    return [...this.hosts.keys()]
  }

  takeOutput(): string[] {
    const taken = this.lines
    this.lines = []
    return taken
  }

  /** The simulated time, formatted like `3.305 s`. */
  get time(): string {
    return `${formatTranscriptTime(this.world.now).trim()} s`
  }

  private createWorld(): World {
    const link = { delay: { kind: 'constant', of: 1 } } as const
    const { settings, bootstrapExpect: expect } = this
    const world = new World({
      seed: SEED,
      link,
      settings,
      expect,
      keepsData: expect > 0,
      make: (options, now) => new Node({ ...options, features: FEATURE_LEVEL }, now),
    })
    world.network.onSent = (sent) => this.onSent(sent)
    world.onEvent = ({ by, event }) => this.onEvent(by, event)
    return world
  }

  private onSent(sent: SentMessage): void {
    const from = this.findLabel(sent.from)
    const to = this.findLabel(this.world.network.at(sent.to))
    const described = describeConsensusMessage(sent)
    if (described !== undefined) {
      if (!this.matchesFilter([described.kind], [from, to])) return
      const arrow = sent.via === 'stream' ? '=>' : '->'
      return this.print(`${from} ${arrow} ${to}  ${this.replaceHostIds(described.text)}`)
    }
    const message = decodeGossipMessage(sent.bytes, MAX_RECEIVED_FRAME_BYTES)
    if ('kind' in message) return
    if (!this.matchesFilter(['messages', message.body.kind], [from, to])) return
    this.lines.push(formatMessageLine({ ...sent, from, to }, this.legend))
  }

  private onEvent(by: string, event: NodeEvent): void {
    if (!this.matchesFilter(['events', event.kind], [by])) return
    const described = describeConsensusEvent(event)
    if (described !== undefined) return this.print(`${by} emits ${this.replaceHostIds(described)}`)
    if (isLockEvent(event)) return
    const { level, event: kind, about, details } = toEventPayload(event)
    if (level === 'debug') return
    const text = formatEventSummary({ time: '', event: kind, node: about?.name, ...details })
    this.print(`${by} emits ${this.replaceHostIds(text)}`)
  }

  /** Replaces random host IDs with node labels, for readability. */
  private replaceHostIds(text: string): string {
    return [...this.hosts].reduce(
      (text, [label, host]) => text.replaceAll(host.hostId, label),
      text,
    )
  }

  private matchesFilter(kinds: readonly string[], labels: readonly string[]): boolean {
    const { filter } = this
    if (!kinds.some((kind) => filter.kinds.includes(kind))) return false
    return filter.nodes.length === 0 || labels.some((label) => filter.nodes.includes(label))
  }

  private print(text: string): void {
    this.lines.push(`${formatTranscriptTime(this.world.now)}  ${text}`)
  }
}

function describeConsensusMessage({ from, bytes }: SentMessage): DescribedMessage | undefined {
  const lockMessage = decodeLockMessage(bytes)
  if (lockMessage !== undefined) return describeLockMessage(lockMessage.body)
  const ringMessage = decodeRingMessage(bytes)
  return ringMessage && describeRingMessage(ringMessage, from.node?.records ?? [])
}
