/** Starts pairs of gossip sockets on loopback, which record what they receive. */
import { DatagramTransport } from '../../../src/agent/net/datagrams.ts'
import { EndpointParser } from '../../../src/agent/net/endpoints.ts'
import { bindSockets } from '../../../src/agent/net/sockets.ts'
import { StreamTransport } from '../../../src/agent/net/streams.ts'
import { HELD_STREAM_IDLE_TIMEOUT_MS } from '../../../src/base/machine.ts'

export interface Peer {
  readonly address: string
  readonly streams: StreamTransport
  readonly datagrams: DatagramTransport
  /** The received messages and close notifications, in order. */
  readonly received: string[]
  readonly senders: string[]
}

/** Shorter than the timeout of a persistent connection, but too long to expire in real time. */
export const IDLE_TIMEOUT_MS = HELD_STREAM_IDLE_TIMEOUT_MS - 1

const closers: (() => void)[] = []

export async function startPeer(
  host = '127.0.0.1',
  limits: { maxConnections?: number; maxPartialFrameBytes?: number } = {},
): Promise<Peer> {
  const bound = await bindSockets(host, 0)
  const endpoints = new EndpointParser(bound.version)
  const received: string[] = []
  const senders: string[] = []
  const streams = new StreamTransport(bound.tcp, endpoints, {
    idleTimeoutMs: IDLE_TIMEOUT_MS,
    ...limits,
    onFrame: (sender, bytes) => {
      senders.push(sender)
      received.push(Buffer.from(bytes).toString().slice(0, 20))
    },
    onClosed: (peer, reason) => received.push(`closed ${peer} ${reason}`),
  })
  const datagrams = new DatagramTransport(bound.udp, endpoints, (sender, bytes) => {
    senders.push(sender)
    received.push(`datagram ${Buffer.from(bytes).toString()}`)
  })
  closers.push(() => {
    streams.close()
    datagrams.close()
  })
  const address = host.includes(':') ? `[${host}]:${bound.port}` : `${host}:${bound.port}`
  return { address, streams, datagrams, received, senders }
}

export function closePeers(): void {
  for (const close of closers.splice(0)) close()
}
