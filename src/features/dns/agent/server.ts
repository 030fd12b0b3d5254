/** The agent's DNS server, over UDP and TCP. */
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { decode, encode, type DecodedPacket } from 'dns-packet'
import { joinAddress } from '../../../base/address.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { isBoundTo, type ListeningAddress } from '../../../agent/net/listening-address.ts'
import { systemResolver } from '../../../agent/net/seeds.ts'
import { bindSockets, listenTcp } from '../../../agent/net/sockets.ts'
import { createSystemRandom } from '../../../agent/system/entropy.ts'
import { AddressCache } from './address-cache.ts'
import { HEADER_BYTES } from './message.ts'
import type { DnsZoneData } from './names.ts'
import { buildDnsResponse, MAX_QUERY_BYTES, type DnsTransport } from './responder.ts'
import { UdpListener } from './udp-listener.ts'
import type { Scope } from '../../../agent/system/scope.ts'

const IDLE_TIMEOUT_MS: Millis = 10_000
const MAX_TCP_CONNECTIONS = 128
/** Limit on waiting UDP queries, as during startup. Further ones are dropped, and clients retry. */
const MAX_PENDING_QUERIES = 1024
const SETTING = 'dns'

export interface DnsServer {
  readonly address: Address
  readonly listeners: readonly ListeningAddress[]
}

/** @returns undefined for a malformed query */
type QueryHandler = (query: Buffer, transport: DnsTransport) => Promise<Buffer | undefined>

/**
 * Serves DNS until the scope closes.
 *
 * @param zoneReady resolves when the agent has learned its peers' services. Queries wait for it
 *   instead of failing, because nginx treats any failure as final.
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openDns(
  scope: Scope,
  address: { readonly host: string; readonly port: number },
  zoneReady: Promise<DnsZoneData>,
): Promise<DnsServer> {
  const handleQuery = createQueryHandler(zoneReady)
  const { udp: reserved, tcp, host, port } = await bindSockets(address.host, address.port, SETTING)

  const connections = new Set<Socket>()
  tcp.maxConnections = MAX_TCP_CONNECTIONS
  tcp.on('connection', (socket) => {
    connections.add(socket)
    socket.on('close', () => connections.delete(socket))
    serveConnection(socket, handleQuery)
  })
  scope.defer(() => {
    tcp.close()
    for (const socket of connections) socket.destroy()
  })

  let pendingQueries = 0
  const udp = new UdpListener(scope, host, port, async (query) => {
    if (pendingQueries >= MAX_PENDING_QUERIES) return undefined
    pendingQueries++
    return handleQuery(query, 'udp').finally(() => pendingQueries--)
  })
  // The exclusive socket has shown that the port is free. The listener may need a shared one.
  await once(reserved.close(), 'close')
  await udp.listen()

  const bound = joinAddress(host, port)
  const listeners: ListeningAddress[] = [
    {
      address: `UDP ${bound} (DNS)`,
      isListening: () => udp.isListening,
      reopen: () => udp.listen(),
    },
    {
      address: `TCP ${bound} (DNS)`,
      isListening: () => isBoundTo(port, tcp),
      reopen: () => listenTcp(tcp.close(), host, port, SETTING),
    },
  ]
  return { address: bound, listeners }
}

function createQueryHandler(zoneReady: Promise<DnsZoneData>): QueryHandler {
  const random = createSystemRandom()
  const cache = new AddressCache(systemResolver)
  const resolveHostName = (name: string): Promise<readonly string[]> => cache.resolve(name)
  return async (bytes, transport) => {
    const query = decodeQuery(bytes)
    if (query === undefined) return undefined
    return buildDnsResponse(query, transport, { data: await zoneReady, resolveHostName, random })
  }
}

/** Returns undefined for a malformed query, and for a name that cannot be echoed byte for byte. */
function decodeQuery(bytes: Buffer): DecodedPacket | undefined {
  if (bytes.length > MAX_QUERY_BYTES) return undefined
  try {
    const packet = decode(bytes)
    if (packet.type !== 'query') return undefined
    const echoed = encode({ questions: packet.questions?.slice(0, 1) }).subarray(HEADER_BYTES)
    const original = bytes.subarray(HEADER_BYTES, HEADER_BYTES + echoed.length)
    return echoed.equals(original) ? packet : undefined
  } catch {
    return undefined
  }
}

function serveConnection(socket: Socket, handleQuery: QueryHandler): void {
  // A client may half-close the connection after its last query.
  socket.allowHalfOpen = true
  socket.setTimeout(IDLE_TIMEOUT_MS, () => socket.destroy())
  // `pipeline` applies backpressure if the client does not read its responses.
  pipeline(socket, (chunks) => respondToTcpQueries(chunks, handleQuery), socket).catch(
    () => undefined,
  )
}

/** Over TCP, each message has a two-byte length prefix. */
async function* respondToTcpQueries(
  chunks: AsyncIterable<Buffer>,
  handleQuery: QueryHandler,
): AsyncGenerator<Buffer, void> {
  let buffered = Buffer.alloc(0)
  for await (const chunk of chunks) {
    buffered = Buffer.concat([buffered, chunk])
    while (buffered.length >= 2) {
      const end = 2 + buffered.readUInt16BE()
      if (end > 2 + MAX_QUERY_BYTES) return
      if (buffered.length < end) break
      const response = await handleQuery(buffered.subarray(2, end), 'tcp')
      buffered = buffered.subarray(end)
      if (response === undefined) return
      const size = Buffer.alloc(2)
      size.writeUInt16BE(response.length)
      yield Buffer.concat([size, response])
    }
  }
}
