/** Socket, stream and disk counters under their metric names. */
import type { Counter } from '../../system/counter.ts'
import type { ApiSources } from '../sources.ts'
import type { DatagramTransport } from '../../net/datagrams.ts'
import type { Log } from '../../events/log.ts'
import type { StateStore } from '../../disk/state-store.ts'
import type { StreamTransport } from '../../net/streams.ts'
import { listTransportCounters } from '../../net/transport-counters.ts'
import type { Throughput } from './throughput.ts'

export function collectTrafficCounters(
  datagrams: DatagramTransport,
  streams: StreamTransport,
  store: StateStore,
  log: Log,
): readonly Counter[] {
  return [
    ...listTransportCounters(datagrams, streams),
    { name: 'store_batches', value: store.batches },
    { name: 'store_failures', value: store.failures },
    { name: 'log_lines_dropped', value: log.dropped },
  ]
}

/** `GET /v1/traffic` */
export function createTrafficReport(sources: ApiSources, throughput: Throughput) {
  const bytes = { gossip: 0, rows: 0 }
  for (const { name, value } of sources.traffic())
    if (/^(datagram|stream)_bytes_/.test(name)) bytes.gossip += value
    else if (name.startsWith('data_bytes_')) bytes.rows += value
  return { ...throughput.getRecent(), bytes }
}
