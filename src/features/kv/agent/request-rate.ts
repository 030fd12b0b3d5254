/** Gossips how many requests this node serves as a replica. An idle or steady node gossips nothing. */
import type { Host } from '../../../agent/feature.ts'
import type { Millis } from '../../../base/machine.ts'
import { REQUEST_RATE_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { encodeRequestRate } from '../../../reports/request-rate.ts'

const INTERVAL_MS: Millis = 5000
/** A rate is published once it differs from the last one by more than this fraction. */
const MIN_CHANGE = 0.1

export function startRequestRateReports(
  host: Pick<Host, 'scope' | 'clock' | 'publish'>,
  getTotal: () => number,
): void {
  let last = { total: getTotal(), at: host.clock.now() }
  let published = 0
  host.scope.every(INTERVAL_MS, () => {
    const current = { total: getTotal(), at: host.clock.now() }
    const rate = Math.round((1000 * (current.total - last.total)) / (current.at - last.at))
    last = current
    if (Math.abs(rate - published) <= MIN_CHANGE * published) return
    published = rate
    host.publish(REQUEST_RATE_METADATA_KEY, encodeRequestRate(rate))
  })
}
