/**
 * Counts rejected datagrams and connections by reason. Senders get no response. Rejections are
 * reported once a minute, grouped by address, so that a flood cannot fill the log.
 */
import type { Address, Millis } from '../../base/machine.js'
import { monotonic } from '../system/clock.js'
import type { MetricName } from '../system/metric-definitions.js'
import { FAULTS, type DatagramFault } from './opener.js'
import type { TunnelFault } from './tunnels.js'

export type RefusedTraffic = DatagramFault | 'plain' | `tunnel.${TunnelFault | 'plain' | 'denied'}`

/** The log text for each reason. */
export const REFUSALS: Readonly<Record<RefusedTraffic, string>> = {
  plain: 'not encrypted, but encryption is required',
  ...FAULTS,
  'tunnel.plain': 'connection not encrypted, but encryption is required',
  'tunnel.unknownKey': 'connection encrypted with a key that is not in the keyring',
  'tunnel.foreign': 'connection with a different key of the same ID, or another cluster name',
  'tunnel.denied': "the peer rejected this agent's key",
}

/** The metric that counts each reason. */
export const REFUSAL_METRICS: Readonly<Record<RefusedTraffic, MetricName>> = {
  plain: 'datagrams_refused_plain',
  truncated: 'datagrams_refused_truncated',
  unknownKey: 'datagrams_refused_unknown_key',
  foreign: 'datagrams_refused_foreign',
  reflected: 'datagrams_refused_reflected',
  replayed: 'datagrams_refused_replayed',
  outdated: 'datagrams_refused_outdated',
  crowded: 'datagrams_refused_crowded',
  damaged: 'datagrams_refused_damaged',
  'tunnel.plain': 'connections_refused_plain',
  'tunnel.unknownKey': 'connections_refused_unknown_key',
  'tunnel.foreign': 'connections_refused_foreign',
  'tunnel.denied': 'connections_refused_denied',
}

export const REASONS: readonly RefusedTraffic[] = Object.keys(REFUSALS).filter(
  (why): why is RefusedTraffic => why in REFUSALS,
)

export interface Refused {
  readonly from: Address
  readonly why: RefusedTraffic
  /** The key ID that the sender used, if any. */
  readonly key: number | undefined
  readonly times: number
  /** The time of the last rejection, on the monotonic clock. */
  readonly at: Millis
}

/** A short delay, so that the first report covers a whole burst. */
const FIRST: Millis = 1000
const MINUTE: Millis = 60_000
const ADDRESSES = 32

export class Refusals {
  /** Totals since startup. Bounded by the number of reasons. */
  private readonly counts = new Map<RefusedTraffic, number>()
  /** Rejections since the last report. Bounded by `ADDRESSES`. */
  private readonly recent = new Map<Address, Refused>()
  private readonly tell: (refused: readonly Refused[]) => void
  private timer: NodeJS.Timeout | undefined
  private closed = false

  /**
   * @param tell receives each report, and an empty one after the first minute without rejections
   */
  constructor(tell: (refused: readonly Refused[]) => void) {
    this.tell = tell
  }

  count(why: RefusedTraffic): number {
    return this.counts.get(why) ?? 0
  }

  add(why: RefusedTraffic, from: Address, key?: number): void {
    this.counts.set(why, this.count(why) + 1)
    const times = (this.recent.get(from)?.times ?? 0) + 1
    if (times > 1 || this.recent.size < ADDRESSES)
      this.recent.set(from, { from, why, key, times, at: monotonic() })
    if (this.timer === undefined && !this.closed) this.plan(FIRST)
  }

  /**
   * Discards unreported rejections, whose cause may have been fixed. The next rejection starts a
   * new report.
   */
  renew(): void {
    clearTimeout(this.timer)
    this.timer = undefined
    this.recent.clear()
  }

  close(): void {
    this.closed = true
    clearTimeout(this.timer)
  }

  private plan(wait: Millis): void {
    this.timer = setTimeout(() => {
      this.timer = undefined
      const refused = [...this.recent.values()]
      this.recent.clear()
      this.tell(refused)
      if (refused.length > 0) this.plan(MINUTE)
    }, wait).unref()
  }
}
