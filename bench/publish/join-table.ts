/** The table of a join beside clients, with a row for each limit and load. */
import { median } from '../statistics.ts'
import { formatCount, formatSamples, NOT_MEASURED } from './cells.ts'
import { JOIN_CASES } from './records.ts'
import type { Results } from './results.ts'

export function joinBesideClients(results: Results): string[][] {
  const withoutClients = results.list('join', 'join', JOIN_CASES[0])
  const baseSeconds = median(withoutClients.map(({ seconds }) => seconds))
  const rows = JOIN_CASES.map((each) => {
    const runs = results.list('join', 'join', each)
    const label = `${each.limitMib} MiB/s, ${each.requestsPerSecond} requests per second`
    if (runs.length === 0) return [label, ...Array<string>(4).fill(NOT_MEASURED)]
    const times = runs.map(({ seconds }) => seconds)
    const latencies = runs.flatMap(({ p99Ms }) => p99Ms ?? [])
    const failed = runs.reduce((sum, { failedRequests }) => sum + failedRequests, 0)
    const clients =
      latencies.length > 0 ? [formatSamples(latencies, ' ms'), formatCount(failed)] : ['', '']
    return [label, formatSamples(times, ' s'), (median(times) / baseSeconds).toFixed(2), ...clients]
  })
  return [
    ['Limit and load', 'Join', 'Relative to the first', '99th percentile', 'Failed requests'],
    ...rows,
  ]
}
