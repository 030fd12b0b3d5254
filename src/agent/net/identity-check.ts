/**
 * Checks whether a node is already running, at its last address or at the one that its peers know.
 * If a data directory was copied, two agents share an identity, and the later one would evict the
 * one that works. The later one therefore exits before it gossips under that identity.
 */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { Writer } from '../../base/bytes.js'
import type { Address, Millis } from '../../base/machine.js'
import { MAX_DATAGRAM_BYTES } from '../../gossip/dissemination/message-sender.js'
import {
  createIdentity,
  MAX_NAME_BYTES,
  NO_INSTANCE,
  type Identity,
} from '../../gossip/identity.js'
import { isPresent } from '../../gossip/precedence.js'
import { computeClusterFingerprint } from '../../gossip/wire/cluster-identity.js'
import { writeRumor, type MemberIntroduction } from '../../gossip/wire/member-update.js'
import {
  closeSection,
  decodeGossipMessage,
  openSection,
  SECTION,
  writeHeaderAndBody,
} from '../../gossip/wire/codec.js'
import { EndpointParser, lookupNumeric, getIpVersion } from './endpoints.js'
import { connectUdp } from './advertised-address.js'
import type { TransportCipher } from './transport-cipher.js'
import type { AgentTransport } from './transport.js'
import { deferred, within } from '../system/deferred.js'

/** Together these delay the start of a node that has moved by 0.9 s. */
const PING_ATTEMPTS = 3
const PING_TIMEOUT_MS: Millis = 300
/** A placeholder instance ID for a sender that is not a member. */
const NON_MEMBER_INSTANCE_ID = 1

/** The reply arrives over TCP if the node's metadata does not fit in a datagram. */
const MAX_REPLY_BYTES = 1_048_576
/** One reply is enough. */
const MAX_QUERIED_PEERS = 8
/** Older than any real generation, so a peer that knows the node replies with the current one. */
const OLDEST_GENERATION = 1
/**
 * The claimed time since that generation left. It exceeds `tombstoneFloor`, so no peer retains the
 * update.
 */
const EXPIRED_AGE_SECONDS = 2 ** 31

type QueriedNode = Pick<Identity, 'hostId' | 'name' | 'address'>

/**
 * Returns the identity under which peers see the node as up. Undefined if no peer replies, or the
 * first reply says that it is down.
 *
 * @param peers the last known addresses of members
 */
export async function queryPeersForIdentity(
  peers: readonly Address[],
  node: QueriedNode,
  cluster: string,
  transport: AgentTransport,
): Promise<Identity | undefined> {
  const { hostId } = node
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
      // Ignore this node's own query, in case it is among the addresses.
      const isReply =
        update?.kind === 'introduction' && update.identity.generation !== OLDEST_GENERATION
      if (isReply) reply.resolve(update)
    },
  })
  for (const to of queried) transport.datagrams.send(to, encodeOutdatedUpdate(cluster, node))
  const update = await within(reply.promise, PING_ATTEMPTS * PING_TIMEOUT_MS)
  return update && isPresent(update.state) ? update.identity : undefined
}

/**
 * Encodes a gossip update about the node with an obsolete generation, which provokes a reply with
 * the current one.
 */
function encodeOutdatedUpdate(cluster: string, { hostId, name, address }: QueriedNode): Uint8Array {
  // Use the real name and address, because a peer that has not seen the node since its own start
  // will adopt them.
  const location = { address, name, dc: '', rack: '' }
  const identity = createIdentity({
    ...{ hostId, generation: OLDEST_GENERATION, tokenCount: 0, tokenDigest: 0 },
    ...location,
  })
  const out = new Writer(MAX_DATAGRAM_BYTES)
  const sender = {
    clusterFingerprint: computeClusterFingerprint(cluster),
    sender: identity.tag,
    incarnation: 0,
    digest: 0,
  }
  writeHeaderAndBody(
    out,
    { ...sender, requestsIntroduction: false, acknowledgesTombstones: false },
    { kind: 'gossip' },
  )
  const sectionStart = openSection(out, SECTION.rumors)
  writeRumor(out, {
    kind: 'introduction',
    identity,
    state: 'left',
    incarnation: 0,
    age: EXPIRED_AGE_SECONDS,
  })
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
export function identifyNodeAt(
  address: Address,
  cluster: string,
  localHost: string,
  cipher: TransportCipher,
  onForeign: () => void = () => undefined,
): Promise<Identity | undefined> {
  const version = getIpVersion(localHost)
  const to = new EndpointParser(version).getEndpoint(address)
  if (to === null) return Promise.resolve(undefined)
  const socket = createSocket({ type: version === 4 ? 'udp4' : 'udp6', lookup: lookupNumeric })
  return new Promise((resolve) => {
    let tries = 0
    const finish = (identity?: Identity): void => {
      clearInterval(timer)
      socket.removeAllListeners().close()
      resolve(identity)
    }
    const sendPing = (): void => {
      if (tries === PING_ATTEMPTS) finish()
      else socket.send(cipher.seal(encodeIdentityPing(cluster, ++tries)))
    }
    // oxlint-disable-next-line murmur/scoped -- startup waits until `finish` has cleared it
    const timer = setInterval(sendPing, PING_TIMEOUT_MS)
    socket.on('message', (bytes) => {
      const content = cipher.open(bytes, address)
      const identity = content && decodeSenderIdentity(content)
      if (identity !== undefined) finish(identity)
      else if (content && isForeignClusterReply(content)) {
        onForeign()
        finish()
      }
    })
    // A connected UDP socket reports ECONNREFUSED immediately if nothing listens.
    socket.on('error', () => finish())
    socket.bind(
      { address: localHost, exclusive: true },
      () => void connectUdp(socket, to).then(sendPing, () => undefined),
    )
  })
}

/** Whether a non-local address is routed to this agent, like its public address behind NAT. */
export async function routesToSelf(
  address: Address,
  cluster: string,
  transport: AgentTransport,
): Promise<boolean> {
  for (let tries = 0; tries < PING_ATTEMPTS; tries++)
    if (
      await transport.datagrams.sendAndAwaitEcho(
        address,
        encodeIdentityPing(cluster, randomInt(2 ** 32)),
        PING_TIMEOUT_MS,
      )
    )
      return true
  return false
}

/**
 * Encodes a ping that requests the responder's identity. It names the cluster, because only then
 * does a foreign cluster reply.
 */
function encodeIdentityPing(cluster: string, seq: number): Uint8Array {
  const out = new Writer(MAX_DATAGRAM_BYTES)
  const sender = {
    clusterFingerprint: computeClusterFingerprint(cluster),
    sender: NON_MEMBER_INSTANCE_ID,
    incarnation: 0,
    digest: 0,
  }
  const head = { ...sender, requestsIntroduction: true, acknowledgesTombstones: false }
  writeHeaderAndBody(out, head, { kind: 'ping', seq, target: NO_INSTANCE })
  const sectionStart = openSection(out, SECTION.cluster)
  out.text(cluster, MAX_NAME_BYTES)
  closeSection(out, sectionStart)
  return out.take()
}

function isForeignClusterReply(bytes: Uint8Array): boolean {
  const message = decodeGossipMessage(bytes, MAX_DATAGRAM_BYTES)
  return !('kind' in message) && message.body.kind === 'foreign'
}

/** Returns undefined if the reply does not include its sender's identity. */
function decodeSenderIdentity(bytes: Uint8Array): Identity | undefined {
  const message = decodeGossipMessage(bytes, MAX_DATAGRAM_BYTES)
  if ('kind' in message) return undefined
  const senderUpdate = message.rumors.find(
    (rumor) => rumor.kind === 'introduction' && rumor.identity.tag === message.sender,
  )
  return senderUpdate?.kind === 'introduction' ? senderUpdate.identity : undefined
}
