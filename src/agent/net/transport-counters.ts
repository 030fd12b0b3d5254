/** The counters of the gossip sockets, under their metric names. */
import type { Counter } from '../system/counter.ts'
import type { DatagramTransport } from './datagrams.ts'
import type { StreamTransport } from './streams.ts'

export function listTransportCounters(
  datagrams: DatagramTransport,
  streams: StreamTransport,
): Counter[] {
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
  ]
}
