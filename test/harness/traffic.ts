/** Counts what each node of a simulated cluster sends, for tests that bound the cost of an event. */
import { STREAM_IDLE_TIMEOUT_MS, type Millis } from '../../src/base/machine.ts'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import type { SentMessage } from '../../simulations/engine/network.ts'
import type { World } from '../../simulations/engine/world.ts'

export interface Traffic {
  /** Datagrams and stream frames. */
  readonly messages: number
  /** Their payload, without network headers. */
  readonly bytes: number
  /** The frames to a peer with which no frame was exchanged within the idle timeout. */
  readonly connections: number
}

type Counts = { -readonly [Measure in keyof Traffic]: number }

/** Counts from its creation on. It replaces the network's `onSent`. */
export class TrafficMeter {
  private readonly world: World
  private readonly counts = new Map<VirtualHost, Counts>()
  /** By pair of addresses. */
  private readonly lastFrameAt = new Map<string, Millis>()

  /** @param isCounted selects the messages, for example those of one protocol */
  constructor(world: World, isCounted: (message: SentMessage) => boolean = () => true) {
    this.world = world
    world.network.onSent = (message) => {
      if (isCounted(message)) this.count(message)
    }
  }

  /** The mean over the running nodes. A cost that is quadratic in total is linear here. */
  get mean(): Traffic {
    return this.summarize((values) => values.reduce((sum, value) => sum + value, 0) / values.length)
  }

  /** For each measure, the highest value of any running node. */
  get max(): Traffic {
    return this.summarize((values) => Math.max(...values))
  }

  private summarize(combine: (values: number[]) => number): Traffic {
    const over = (measure: keyof Traffic): number =>
      combine(this.world.live.map((host) => this.counts.get(host)?.[measure] ?? 0))
    return { messages: over('messages'), bytes: over('bytes'), connections: over('connections') }
  }

  private count({ at, from, to, bytes, via }: SentMessage): void {
    const counts = this.counts.get(from) ?? { messages: 0, bytes: 0, connections: 0 }
    this.counts.set(from, counts)
    counts.messages++
    counts.bytes += bytes.length
    if (via !== 'stream') return
    const pair = from.address < to ? `${from.address} ${to}` : `${to} ${from.address}`
    if (at - (this.lastFrameAt.get(pair) ?? -Infinity) >= STREAM_IDLE_TIMEOUT_MS)
      counts.connections++
    this.lastFrameAt.set(pair, at)
  }
}
