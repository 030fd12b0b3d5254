/** The agent's DNS server, over UDP and TCP. */
import type { Socket as Datagrams } from 'node:dgram'
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { decode, encode, type DecodedPacket } from 'dns-packet'
import { joinAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import { isBoundTo, type ListeningAddress } from '../net/listening-address.js'
import { bindSockets, bindUdp, listenOn } from '../net/sockets.js'
import { entropy } from '../system/entropy.js'
import { answerTo, LONGEST, SAFE_SIZE, type NamesHost } from './answer.js'

const IDLE: Millis = 10_000
const CONNECTIONS = 128
/** Ample for a name of at most 255 bytes and a few options. */
const QUESTION_MOST = SAFE_SIZE
const HEADER = 12
/**
 * Limit on UDP queries queued while the agent starts. Further ones are dropped, and clients retry
 * them.
 */
const WAITING = 1024

/** Shuffles the addresses in a response, because clients tend to use the first. */
const random = entropy()

export interface DnsServer {
  readonly address: Address
  readonly posts: readonly ListeningAddress[]
  close(): void
}

const SETTING = 'dns'

/**
 * @param known resolves when the agent has learned its peers' services. Queries wait for it instead
 *   of failing, because nginx treats any failure as final.
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openDns(
  place: { readonly host: string; readonly port: number },
  known: Promise<NamesHost>,
): Promise<DnsServer> {
  const { udp, tcp, host, port } = await bindSockets(place.host, place.port, SETTING)
  tcp.maxConnections = CONNECTIONS
  const sockets = new Set<Socket>()
  let waiting = 0
  const hear = (socket: Datagrams): Datagrams => {
    socket.on('message', (bytes, { port: from, address }) => {
      const asked = questionIn(bytes)
      if (asked === undefined || waiting >= WAITING) return
      waiting++
      known
        .then((names) => {
          waiting--
          socket.send(answerTo(asked, names, SAFE_SIZE, random), from, address)
        })
        // The socket was closed meanwhile, or the query came from port 0.
        .catch(() => undefined)
    })
    // Send errors are ignored, because the client retries.
    return socket.on('error', () => undefined)
  }
  let datagrams = hear(udp)
  tcp.on('connection', (socket) => {
    // A client may half-close the connection after its last query.
    socket.allowHalfOpen = true
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    socket.setTimeout(IDLE, () => socket.destroy())
    // `pipeline` applies backpressure if the client does not read its responses.
    void pipeline(socket, (pieces) => answersTo(pieces, known), socket).catch(() => undefined)
  })
  const address = joinAddress(host, port)
  return {
    address,
    posts: [
      {
        address: `UDP ${address} (DNS)`,
        stands: () => isBoundTo(port, datagrams),
        open: async () => (datagrams = hear(await bindUdp(host, port))),
      },
      {
        address: `TCP ${address} (DNS)`,
        stands: () => isBoundTo(port, tcp),
        open: () => listenOn(tcp.close(), host, port, SETTING),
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
function questionIn(bytes: Uint8Array): DecodedPacket | undefined {
  if (bytes.length > QUESTION_MOST) return undefined
  try {
    const packet = decode(Buffer.from(bytes))
    const { questions = [] } = packet
    if (packet.type !== 'query' || questions.length > 1) return undefined
    const again = encode({ type: 'query', questions }).subarray(HEADER)
    return again.equals(bytes.subarray(HEADER, HEADER + again.length)) ? packet : undefined
  } catch {
    return undefined
  }
}

/** Over TCP, each message has a two-byte length prefix. */
async function* answersTo(
  pieces: AsyncIterable<Buffer>,
  known: Promise<NamesHost>,
): AsyncGenerator<Buffer, void> {
  let held = Buffer.alloc(0)
  for await (const piece of pieces) {
    held = Buffer.concat([held, piece])
    while (held.length >= 2) {
      const end = 2 + held.readUInt16BE()
      if (end > 2 + QUESTION_MOST) return
      if (held.length < end) break
      const asked = questionIn(held.subarray(2, end))
      held = held.subarray(end)
      if (asked === undefined) return
      const answer = answerTo(asked, await known, LONGEST, random)
      const size = Buffer.alloc(2)
      size.writeUInt16BE(answer.length)
      yield Buffer.concat([size, answer])
    }
  }
}
