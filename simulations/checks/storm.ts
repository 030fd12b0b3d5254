/**
 * Checks that no node exceeds a message rate limit, and that no node keeps scheduling a wake-up for
 * the current instant, which would livelock the simulation.
 */
import { assert } from '../../src/base/assert.js'
import type { VirtualHost } from '../host.js'
import type { Sent } from '../network.js'
import type { Check, HostStep } from './check.js'
import type { CheckContext } from './check-context.js'

/**
 * A node may send `BESIDE` messages per second, plus this many per member. Even anti-entropy needs
 * far fewer.
 */
const A_ROW = 100
const BESIDE = 2000

/** Exceeds the number of messages that can be queued for a node, so only a livelock reaches it. */
const AT_ONCE = 10_000

interface Second {
  number: number
  sent: number
  at: number
  steps: number
}

export class Storm implements Check {
  readonly name = 'storm'
  private readonly context: CheckContext
  /** By host index; bounded by the hosts. */
  private readonly seconds: Second[] = []

  constructor(context: CheckContext) {
    this.context = context
  }

  sent({ from, at }: Sent): void {
    const number = Math.floor(at / 1000)
    const second = this.of(from)
    if (second.number !== number) {
      second.number = number
      second.sent = 0
    }
    second.sent++
    const most = BESIDE + A_ROW * (from.node?.table.size ?? 0)
    if (second.sent === most) this.context.report(from, `sent ${most} messages within a second`)
  }

  /** Throws instead of reporting, because a run in which time does not advance would never end. */
  stepped({ host, now }: HostStep): void {
    const second = this.of(host)
    if (second.at !== now) second.steps = 0
    second.at = now
    second.steps++
    // The condition is outside the assertion to avoid building the message at every step.
    if (second.steps >= AT_ONCE) assert(false, `time passes for ${host.name} at ${now} ms`)
  }

  private of(host: VirtualHost): Second {
    return (this.seconds[host.index] ??= { number: -1, sent: 0, at: -1, steps: 0 })
  }
}
