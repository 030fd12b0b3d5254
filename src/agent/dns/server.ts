/** The port at which an agent answers DNS, with UDP and TCP. */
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

/** A connection over which nothing comes is closed. */
const IDLE: Millis = 10_000
const CONNECTIONS = 128
/** Longest packet with a question: a name has 255 bytes, and options few. */
const QUESTION_MOST = SAFE_SIZE
const HEADER = 12
/** Questions that wait for an agent that starts; further ones are asked again. */
const WAITING = 1024

/** For the order of addresses: clients take the first. */
const random = entropy()

export interface DnsServer {
  readonly address: Address
  readonly posts: readonly ListeningAddress[]
  close(): void
}

const SETTING = 'dns'

/**
 * @param known resolves once the agent has heard of the others. Questions wait for that: nginx takes any failure for the answer
 * @throws {OperatorError} where it cannot listen there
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
        // The socket was closed meanwhile, or the question came from port 0.
        .catch(() => undefined)
    })
    // An answer that cannot be sent is asked for again.
    return socket.on('error', () => undefined)
  }
  let datagrams = hear(udp)
  tcp.on('connection', (socket) => {
    // A client may close its side behind its last question.
    socket.allowHalfOpen = true
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    socket.setTimeout(IDLE, () => socket.destroy())
    // Answers wait until the former ones are taken.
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

/** Junk gets no answer, nor does a name that would not come back as it was sent. */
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

/** Questions and answers over TCP have their length before them. */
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
