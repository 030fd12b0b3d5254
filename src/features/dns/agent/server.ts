/** The agent's DNS server, over UDP and TCP. */
import type { Socket as Datagrams } from 'node:dgram'
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { decode, encode, type DecodedPacket } from 'dns-packet'
import { joinAddress } from '../../../base/address.js'
import type { Address, Millis } from '../../../base/machine.js'
import { isBoundTo, type ListeningAddress } from '../../../agent/net/listening-address.js'
import { bindSockets, bindUdp, listenTcp } from '../../../agent/net/sockets.js'
import { createSystemRandom } from '../../../agent/system/entropy.js'
import {
  buildDnsResponse,
  MAX_TCP_MESSAGE_BYTES,
  MAX_EDNS_UDP_BYTES,
  type DnsZoneData,
} from './responder.js'

const IDLE_TIMEOUT_MS: Millis = 10_000
const MAX_TCP_CONNECTIONS = 128
/** Ample for a name of at most 255 bytes and a few options. */
const MAX_QUERY_BYTES = MAX_EDNS_UDP_BYTES
const HEADER_BYTES = 12
/**
 * Limit on UDP queries queued while the agent starts. Further ones are dropped, and clients retry
 * them.
 */
const MAX_PENDING_QUERIES = 1024

/** Shuffles the addresses in a response, because clients tend to use the first. */
const random = createSystemRandom()

export interface DnsServer {
  readonly address: Address
  readonly listeners: readonly ListeningAddress[]
  close(): void
}

const SETTING = 'dns'

/**
 * @param zoneReady resolves when the agent has learned its peers' services. Queries wait for it instead
 *   of failing, because nginx treats any failure as final.
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openDns(
  place: { readonly host: string; readonly port: number },
  zoneReady: Promise<DnsZoneData>,
): Promise<DnsServer> {
  const { udp, tcp, host, port } = await bindSockets(place.host, place.port, SETTING)
  tcp.maxConnections = MAX_TCP_CONNECTIONS
  const sockets = new Set<Socket>()
  let pendingQueries = 0
  const serveUdp = (socket: Datagrams): Datagrams => {
    socket.on('message', (bytes, { port: from, address }) => {
      const query = decodeQuery(bytes)
      if (query === undefined || pendingQueries >= MAX_PENDING_QUERIES) return
      pendingQueries++
      zoneReady
        .then((names) => {
          pendingQueries--
          socket.send(buildDnsResponse(query, names, MAX_EDNS_UDP_BYTES, random), from, address)
        })
        // The socket was closed meanwhile, or the query came from port 0.
        .catch(() => undefined)
    })
    // Send errors are ignored, because the client retries.
    return socket.on('error', () => undefined)
  }
  let datagrams = serveUdp(udp)
  tcp.on('connection', (socket) => {
    // A client may half-close the connection after its last query.
    socket.allowHalfOpen = true
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    socket.setTimeout(IDLE_TIMEOUT_MS, () => socket.destroy())
    // `pipeline` applies backpressure if the client does not read its responses.
    void pipeline(socket, (chunks) => respondToTcpQueries(chunks, zoneReady), socket).catch(
      () => undefined,
    )
  })
  const address = joinAddress(host, port)
  return {
    address,
    listeners: [
      {
        address: `UDP ${address} (DNS)`,
        isListening: () => isBoundTo(port, datagrams),
        reopen: async () => (datagrams = serveUdp(await bindUdp(host, port))),
      },
      {
        address: `TCP ${address} (DNS)`,
        isListening: () => isBoundTo(port, tcp),
        reopen: () => listenTcp(tcp.close(), host, port, SETTING),
      },
    ],
    close: () => {
      if (isBoundTo(port, datagrams)) datagrams.close()
      tcp.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

/**
 * Returns undefined for a malformed query, and for a name that could not be echoed byte for byte.
 * Neither gets a response.
 */
function decodeQuery(bytes: Uint8Array): DecodedPacket | undefined {
  if (bytes.length > MAX_QUERY_BYTES) return undefined
  try {
    const packet = decode(Buffer.from(bytes))
    const { questions = [] } = packet
    if (packet.type !== 'query' || questions.length > 1) return undefined
    const reencoded = encode({ type: 'query', questions }).subarray(HEADER_BYTES)
    return reencoded.equals(bytes.subarray(HEADER_BYTES, HEADER_BYTES + reencoded.length))
      ? packet
      : undefined
  } catch {
    return undefined
  }
}

/** Over TCP, each message has a two-byte length prefix. */
async function* respondToTcpQueries(
  chunks: AsyncIterable<Buffer>,
  zoneReady: Promise<DnsZoneData>,
): AsyncGenerator<Buffer, void> {
  let buffered = Buffer.alloc(0)
  for await (const chunk of chunks) {
    buffered = Buffer.concat([buffered, chunk])
    while (buffered.length >= 2) {
      const end = 2 + buffered.readUInt16BE()
      if (end > 2 + MAX_QUERY_BYTES) return
      if (buffered.length < end) break
      const query = decodeQuery(buffered.subarray(2, end))
      buffered = buffered.subarray(end)
      if (query === undefined) return
      const answer = buildDnsResponse(query, await zoneReady, MAX_TCP_MESSAGE_BYTES, random)
      const size = Buffer.alloc(2)
      size.writeUInt16BE(answer.length)
      yield Buffer.concat([size, answer])
    }
  }
}
