/** Socket, stream and disk counters under their metric names. */
import type { Counter } from '../../system/counter.ts'
import type { ApiSources } from '../sources.ts'
import type { DatagramTransport } from '../../net/datagrams.ts'
import type { Log } from '../../events/log.ts'
import type { StateStore } from '../../disk/state-store.ts'
import type { StreamTransport } from '../../net/streams.ts'
import type { Throughput } from './throughput.ts'

export function collectTrafficCounters(
  datagrams: DatagramTransport,
  streams: StreamTransport,
  store: StateStore,
  log: Log,
): readonly Counter[] {
  return [
    { name: 'datagrams_received', value: datagrams.received },
    { name: 'datagrams_sent', value: datagrams.sent },
    { name: 'datagram_bytes_received', value: datagrams.receivedBytes },
    { name: 'datagram_bytes_sent', value: datagrams.sentBytes },
    { name: 'datagrams_unsent', value: datagrams.sendFailures },
    { name: 'streams_accepted', value: streams.accepted },
    { name: 'streams_opened', value: streams.opened },
    { name: 'stream_frames_received', value: streams.framesIn },
    { name: 'stream_frames_sent', value: streams.framesOut },
    { name: 'stream_bytes_received', value: streams.bytesIn },
    { name: 'stream_bytes_sent', value: streams.bytesOut },
    { name: 'stream_junk_oversized', value: streams.oversized },
    { name: 'stream_overflows', value: streams.overflowed },
    { name: 'streams_silent', value: streams.anonymousEvictions },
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
