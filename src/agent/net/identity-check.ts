/**
 * Checks whether a node is already running, at its last address or at the one that its peers know.
 * If a data directory was copied, two agents share an identity, and the later one would evict the
 * one that works. The later one therefore exits before it gossips under that identity.
 */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { Writer } from '../../base/bytes.js'
import type { Address, Millis } from '../../base/machine.js'
import { DATAGRAM_MAX } from '../../gossip/dissemination/message-sender.js'
import { identityOf, NAME_MAX, NOBODY, type Identity } from '../../gossip/identity.js'
import { isPresent } from '../../gossip/precedence.js'
import { markOf } from '../../gossip/wire/cluster-identity.js'
import { writeRumor, type MemberIntroduction } from '../../gossip/wire/claim.js'
import { closeSection, decode, openSection, SECTION, writeHead } from '../../gossip/wire/codec.js'
import { EndpointParser, lookupNumeric, versionOf } from './endpoints.js'
import { connected } from './own-address.js'
import type { Shield } from './shield.js'
import type { Wires } from './wires.js'

/** Together these delay the start of a node that has moved by 0.9 s. */
const TRIES = 3
const PATIENCE: Millis = 300
/** A placeholder instance ID for a sender that is not a member. */
const PASSER_BY = 1

/** The reply arrives over TCP if the node's metadata does not fit in a datagram. */
const FRAME = 1_048_576
/** One reply is enough. */
const ASKED = 8
/** Older than any real generation, so a peer that knows the node replies with the current one. */
const NO_GENERATION = 1
/**
 * The claimed time since that generation left. It exceeds `tombstoneFloor`, so no peer retains the
 * update.
 */
const AGES = 2 ** 31

type Asking = Pick<Identity, 'hostId' | 'name' | 'address'>

/**
 * Returns the identity under which peers see the node as up. Undefined if no peer replies, or the
 * first reply says that it is down.
 *
 * @param others the last known addresses of members
 */
export function heldBy(
  others: readonly Address[],
  node: Asking,
  cluster: string,
  wires: Wires,
): Promise<Identity | undefined> {
  const { hostId } = node
  const asked = others.filter((to) => wires.datagrams.sendsTo(to)).slice(0, ASKED)
  if (asked.length === 0) return Promise.resolve(undefined)
  return new Promise((resolve) => {
    const end = (told?: MemberIntroduction): void => {
      clearTimeout(timer)
      resolve(told && isPresent(told.state) ? told.identity : undefined)
    }
    const timer = setTimeout(end, TRIES * PATIENCE)
    wires.connect({
      closed: () => undefined,
      receive: (_, bytes) => {
        const message = decode(bytes, FRAME)
        const rumors = 'kind' in message ? [] : message.rumors
        const told = rumors.find(
          (rumor) => rumor.kind === 'introduction' && rumor.identity.hostId === hostId,
        )
        // Ignore this node's own query, in case it is among the addresses.
        const isAnswer = told?.kind === 'introduction' && told.identity.generation !== NO_GENERATION
        if (isAnswer) end(told)
      },
    })
    for (const to of asked) wires.datagrams.send(to, outdated(cluster, node))
  })
}

/**
 * Encodes a gossip update about the node with an obsolete generation, which provokes a reply with
 * the current one.
 */
function outdated(cluster: string, { hostId, name, address }: Asking): Uint8Array {
  // Use the real name and address, because a peer that has not seen the node since its own start
  // will adopt them.
  const place = { address, name, dc: '', rack: '' }
  const identity = identityOf({
    ...{ hostId, generation: NO_GENERATION, tokenCount: 0, tokenDigest: 0 },
    ...place,
  })
  const out = new Writer(DATAGRAM_MAX)
  const sender = { cluster: markOf(cluster), sender: identity.tag, incarnation: 0, digest: 0 }
  writeHead(out, { ...sender, whoAreYou: false, settled: false }, { kind: 'gossip' })
  const mark = openSection(out, SECTION.rumors)
  writeRumor(out, { kind: 'introduction', identity, state: 'left', incarnation: 0, age: AGES })
  closeSection(out, mark)
  return out.take()
}

/**
 * Pings an address from a temporary socket.
 *
 * @param from the numeric host that this agent is bound to
 * @param onForeign called if an agent of another cluster replies
 * @returns the identity of the node at that address, if any
 */
export function whoLivesAt(
  address: Address,
  cluster: string,
  from: string,
  shield: Shield,
  onForeign: () => void = () => undefined,
): Promise<Identity | undefined> {
  const version = versionOf(from)
  const to = new EndpointParser(version).of(address)
  if (to === null) return Promise.resolve(undefined)
  const socket = createSocket({ type: version === 4 ? 'udp4' : 'udp6', lookup: lookupNumeric })
  return new Promise((resolve) => {
    let tries = 0
    const end = (who?: Identity): void => {
      clearInterval(timer)
      socket.removeAllListeners().close()
      resolve(who)
    }
    const ask = (): void => {
      if (tries === TRIES) end()
      else socket.send(shield.seal(ping(cluster, ++tries)))
    }
    const timer = setInterval(ask, PATIENCE)
    socket.on('message', (bytes) => {
      const content = shield.open(bytes, address)
      const who = content && answering(content)
      if (who !== undefined) end(who)
      else if (content && isForeign(content)) {
        onForeign()
        end()
      }
    })
    // A connected UDP socket reports ECONNREFUSED immediately if nothing listens.
    socket.on('error', () => end())
    socket.bind(
      { address: from, exclusive: true },
      () => void connected(socket, to).then(ask, () => undefined),
    )
  })
}

/** Whether a non-local address is routed to this agent, like its public address behind NAT. */
export async function leadsBack(address: Address, cluster: string, wires: Wires): Promise<boolean> {
  for (let tries = 0; tries < TRIES; tries++)
    if (await wires.datagrams.comesBack(address, ping(cluster, randomInt(2 ** 32)), PATIENCE))
      return true
  return false
}

/**
 * Encodes a ping that requests the responder's identity. It names the cluster, because only then
 * does a foreign cluster reply.
 */
function ping(cluster: string, seq: number): Uint8Array {
  const out = new Writer(DATAGRAM_MAX)
  const sender = { cluster: markOf(cluster), sender: PASSER_BY, incarnation: 0, digest: 0 }
  const head = { ...sender, whoAreYou: true, settled: false }
  writeHead(out, head, { kind: 'ping', seq, target: NOBODY })
  const mark = openSection(out, SECTION.cluster)
  out.text(cluster, NAME_MAX)
  closeSection(out, mark)
  return out.take()
}

function isForeign(bytes: Uint8Array): boolean {
  const message = decode(bytes, DATAGRAM_MAX)
  return !('kind' in message) && message.body.kind === 'foreign'
}

/** Returns undefined if the reply does not include its sender's identity. */
function answering(bytes: Uint8Array): Identity | undefined {
  const message = decode(bytes, DATAGRAM_MAX)
  if ('kind' in message) return undefined
  const own = message.rumors.find(
    (rumor) => rumor.kind === 'introduction' && rumor.identity.tag === message.sender,
  )
  return own?.kind === 'introduction' ? own.identity : undefined
}
