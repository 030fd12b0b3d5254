/**
 * Counts rejected datagrams and connections by reason. Senders get no response. Rejections are
 * reported once a minute, grouped by address, so that a flood cannot fill the log.
 */
import type { Address, Millis } from '../../../base/machine.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import type { Counter } from '../../../agent/system/counter.ts'
import type { MetricName } from '../../../agent/system/metric-definitions.ts'
import { DATAGRAM_FAULTS, type DatagramFault } from './datagram-opener.ts'
import type { TunnelFault } from './tunnels.ts'
import type { Scope, Timer } from '../../../agent/system/scope.ts'

export type TrafficRejectionReason =
  | DatagramFault
  | 'plain'
  | `tunnel.${TunnelFault | 'plain' | 'denied'}`

/** The log text for each reason. */
export const REJECTION_DESCRIPTIONS: Readonly<Record<TrafficRejectionReason, string>> = {
  plain: 'not encrypted, but encryption is required',
  ...DATAGRAM_FAULTS,
  'tunnel.plain': 'connection not encrypted, but encryption is required',
  'tunnel.unknownKey': 'connection encrypted with a key that is not in the keyring',
  'tunnel.foreign': 'connection with a different key of the same ID, or another cluster name',
  'tunnel.denied': "the peer rejected this agent's key",
}

/** The metric that counts each reason. */
const REJECTION_METRICS: Readonly<Record<TrafficRejectionReason, MetricName>> = {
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

export const TRAFFIC_REJECTION_REASONS: readonly TrafficRejectionReason[] = Object.keys(
  REJECTION_DESCRIPTIONS,
).filter((reason): reason is TrafficRejectionReason => reason in REJECTION_DESCRIPTIONS)

export interface PeerRejections {
  readonly from: Address
  readonly reason: TrafficRejectionReason
  /** The key ID that the sender used, if any. */
  readonly keyId: number | undefined
  readonly count: number
  /** The time of the last rejection, on the monotonic clock. */
  readonly lastAt: Millis
}

/** A short delay, so that the first report covers a whole burst. */
const FIRST_REPORT_DELAY_MS: Millis = 1000
const REPORT_INTERVAL_MS: Millis = 60_000
const MAX_ADDRESSES_PER_REPORT = 32

export class TrafficRejections {
  /** Totals since startup. Bounded by the number of reasons. */
  private readonly counts = new Map<TrafficRejectionReason, number>()
  /** Rejections since the last report. Bounded by `MAX_ADDRESSES_PER_REPORT`. */
  private readonly recent = new Map<Address, PeerRejections>()
  private readonly reportTimer: Timer

  /**
   * @param report receives each report, and an empty one after the first minute without rejections
   */
  constructor(scope: Scope, report: (rejections: readonly PeerRejections[]) => void) {
    this.reportTimer = scope.timer(() => {
      const rejections = [...this.recent.values()]
      this.recent.clear()
      report(rejections)
      if (rejections.length > 0) this.reportTimer.restart(REPORT_INTERVAL_MS)
    })
  }

  get counters(): readonly Counter[] {
    return TRAFFIC_REJECTION_REASONS.map((reason) => ({
      name: REJECTION_METRICS[reason],
      value: this.count(reason),
    }))
  }

  count(reason: TrafficRejectionReason): number {
    return this.counts.get(reason) ?? 0
  }

  add(reason: TrafficRejectionReason, from: Address, keyId?: number): void {
    this.counts.set(reason, this.count(reason) + 1)
    const count = (this.recent.get(from)?.count ?? 0) + 1
    if (count > 1 || this.recent.size < MAX_ADDRESSES_PER_REPORT)
      this.recent.set(from, { from, reason, keyId, count, lastAt: monotonic() })
    this.reportTimer.start(FIRST_REPORT_DELAY_MS)
  }

  /**
   * Discards unreported rejections, whose cause may have been fixed. The next rejection starts a
   * new report.
   */
  resetReport(): void {
    this.reportTimer.cancel()
    this.recent.clear()
  }
}
