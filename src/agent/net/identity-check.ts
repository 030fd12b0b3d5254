/**
 * Checks whether a node is already running, at its last address or at the one that its peers know.
 * If a data directory was copied, two agents share an identity, and the later one would evict the
 * one that works. The later one therefore exits before it gossips under that identity.
 */
import { randomInt } from 'node:crypto'
import { Writer } from '../../base/wire/bytes.ts'
import type { Address, Millis } from '../../base/machine.ts'
import { MAX_DATAGRAM_BYTES } from '../../gossip/dissemination/message-sender.ts'
import {
  getHostTag,
  MAX_NAME_BYTES,
  NO_INSTANCE,
  type HostId,
  type Identity,
} from '../../gossip/identity.ts'
import { isPresent } from '../../gossip/precedence.ts'
import { computeClusterFingerprint } from '../../gossip/wire/cluster-identity.ts'
import type { MemberIntroduction } from '../../gossip/wire/member-update.ts'
import {
  closeSection,
  decodeGossipMessage,
  openSection,
  SECTION,
  writeFetchRequest,
  writeHeaderAndBody,
} from '../../gossip/wire/codec.ts'
import type { DatagramTransport } from './datagrams.ts'
import { EndpointParser, getIpVersion } from './endpoints.ts'
import { connectUdp } from './advertised-address.ts'
import { bindUdp } from './sockets.ts'
import type { TransportCipher } from './transport-cipher.ts'
import type { AgentTransport } from './transport.ts'
import { deferred, within } from '../system/deferred.ts'

/** Together these delay the start of a node that has moved by 0.9 s. */
const PING_ATTEMPTS = 3
const PING_TIMEOUT_MS: Millis = 300
/** A placeholder instance ID for a sender that is not a member. */
const NON_MEMBER_INSTANCE_ID = 1

/** The reply arrives over TCP if the node's metadata does not fit in a datagram. */
const MAX_REPLY_BYTES = 1_048_576
/** One reply is enough. */
const MAX_QUERIED_PEERS = 8

/**
 * Returns the identity under which peers see the node as up. Undefined if no peer replies, or the
 * first reply says that it is down.
 *
 * @param peers the last known addresses of members
 */
export async function queryPeersForIdentity(
  peers: readonly Address[],
  hostId: HostId,
  cluster: string,
  transport: AgentTransport,
): Promise<Identity | undefined> {
  const queried = peers
    .filter((to) => transport.datagrams.canSendTo(to))
    .slice(0, MAX_QUERIED_PEERS)
  if (queried.length === 0) return undefined
  const reply = deferred<MemberIntroduction>()
  transport.setReceiver({
    closed: () => undefined,
    receive: (_, bytes) => {
      const message = decodeGossipMessage(bytes, MAX_REPLY_BYTES)
      const rumors = 'kind' in message ? [] : message.rumors
      const update = rumors.find(
        (rumor) => rumor.kind === 'introduction' && rumor.identity.hostId === hostId,
      )
      if (update?.kind === 'introduction') reply.resolve(update)
    },
  })
  for (const to of queried) transport.datagrams.send(to, encodeIdentityQuery(cluster, hostId))
  const update = await within(reply.promise, PING_ATTEMPTS * PING_TIMEOUT_MS)
  return update && isPresent(update.state) ? update.identity : undefined
}

/** Encodes a ping that also requests the recipient's entry for a host. */
export function encodeIdentityQuery(cluster: string, hostId: HostId): Uint8Array {
  const out = new Writer(MAX_DATAGRAM_BYTES)
  writeHeaderAndBody(out, createHeader(cluster), { kind: 'ping', seq: 1, target: NO_INSTANCE })
  const sectionStart = openSection(out, SECTION.fetchRequests)
  writeFetchRequest(out, { about: getHostTag(hostId), afterVersion: 0 })
  closeSection(out, sectionStart)
  return out.take()
}

/**
 * Pings an address from a temporary socket.
 *
 * @param localHost the numeric host that this agent is bound to
 * @param onForeign called if an agent of another cluster replies
 * @returns the identity of the node at that address, if any
 */
export async function identifyNodeAt(
  address: Address,
  cluster: string,
  localHost: string,
  cipher: TransportCipher,
  onForeign: () => void = () => undefined,
): Promise<Identity | undefined> {
  const sender = await pingNodeAt(address, cluster, localHost, cipher)
  if (sender !== 'foreign') return sender?.identity
  onForeign()
  return undefined
}

/** Whether an agent replies at an address that is not in this ring, or without an ID, in any. */
export async function respondsWithoutRing(
  address: Address,
  { cluster, ringId }: { readonly cluster: string; readonly ringId?: string | undefined },
  localHost: string,
  cipher: TransportCipher,
): Promise<boolean> {
  const sender = await pingNodeAt(address, cluster, localHost, cipher)
  if (sender === undefined || sender === 'foreign') return sender === 'foreign'
  const isSame = sender.clusterFingerprint === computeClusterFingerprint(cluster, ringId)
  return ringId === undefined ? isSame : !isSame
}

interface Sender {
  readonly identity: Identity
  readonly clusterFingerprint: number
}

async function pingNodeAt(
  address: Address,
  cluster: string,
  localHost: string,
  cipher: TransportCipher,
): Promise<Sender | 'foreign' | undefined> {
  const to = new EndpointParser(getIpVersion(localHost)).getEndpoint(address)
  if (to === null) return undefined
  const socket = await bindUdp(localHost, 0).catch(() => undefined)
  if (socket === undefined) return undefined
  const reply = deferred<Sender | 'foreign'>()
  socket.on('message', (bytes) => {
    const content = cipher.open(bytes, address)
    const sender = content && decodeSender(content)
    if (sender !== undefined) reply.resolve(sender)
  })
  socket.on('error', (error) => reply.reject(error))
  try {
    await connectUdp(socket, to)
    let sender: Sender | 'foreign' | undefined
    for (let seq = 1; seq <= PING_ATTEMPTS && sender === undefined; seq++) {
      socket.send(cipher.seal(encodeIdentityPing(cluster, seq)))
      sender = await within(reply.promise, PING_TIMEOUT_MS)
    }
    return sender
  } catch {
    // There is no route, or nothing listens: a connected UDP socket reports ECONNREFUSED at once.
  } finally {
    socket.close()
  }
  return undefined
}

/** Whether a non-local address is routed to this agent, like its public address behind NAT. */
export async function routesToSelf(
  address: Address,
  cluster: string,
  transport: AgentTransport,
): Promise<boolean> {
  for (let tries = 0; tries < PING_ATTEMPTS; tries++) {
    const ping = encodeIdentityPing(cluster, randomInt(2 ** 32))
    if (await transport.datagrams.sendAndAwaitEcho(address, ping, PING_TIMEOUT_MS)) return true
  }
  return false
}

/** Whether the process at an address responds promptly to a ping from this agent's gossip port. */
export async function respondsOverUdp(
  address: Address,
  cluster: string,
  datagrams: Pick<DatagramTransport, 'sendAndAwaitReply'>,
  seq = randomInt(2 ** 32),
): Promise<boolean> {
  const isReply = (bytes: Uint8Array): boolean => {
    const message = decodeGossipMessage(bytes, MAX_DATAGRAM_BYTES)
    if ('kind' in message) return false
    const { body } = message
    return (body.kind === 'ack' || body.kind === 'wrong-instance') && body.seq === seq
  }
  const ping = encodeIdentityPing(cluster, seq)
  for (let tries = 0; tries < PING_ATTEMPTS; tries++)
    if (await datagrams.sendAndAwaitReply(address, ping, isReply, PING_TIMEOUT_MS)) return true
  return false
}

/**
 * Encodes a ping that requests the responder's identity. It names the cluster, because only then
 * does a foreign cluster reply.
 */
function encodeIdentityPing(cluster: string, seq: number): Uint8Array {
  const out = new Writer(MAX_DATAGRAM_BYTES)
  const head = { ...createHeader(cluster), requestsIntroduction: true }
  writeHeaderAndBody(out, head, { kind: 'ping', seq, target: NO_INSTANCE })
  const sectionStart = openSection(out, SECTION.cluster)
  out.text(cluster, MAX_NAME_BYTES)
  closeSection(out, sectionStart)
  return out.take()
}

/** The message header of a sender that has no gossip state. */
function createHeader(cluster: string) {
  return {
    clusterFingerprint: computeClusterFingerprint(cluster),
    sender: NON_MEMBER_INSTANCE_ID,
    incarnation: 0,
    digest: 0,
    requestsIntroduction: false,
    acknowledgesTombstones: false,
  }
}

/** Returns undefined if the reply has neither its sender's identity nor a foreign cluster. */
function decodeSender(bytes: Uint8Array): Sender | 'foreign' | undefined {
  const message = decodeGossipMessage(bytes, MAX_DATAGRAM_BYTES)
  if ('kind' in message) return undefined
  const senderUpdate = message.rumors.find(
    (rumor) => rumor.kind === 'introduction' && rumor.identity.tag === message.sender,
  )
  if (senderUpdate?.kind === 'introduction')
    return { identity: senderUpdate.identity, clusterFingerprint: message.clusterFingerprint }
  return message.body.kind === 'foreign' ? 'foreign' : undefined
}
