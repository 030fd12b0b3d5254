/**
 * Asks whether a node lives already: at its last address, and where others know it. Two agents start under one
 * identity where a data directory was copied, and the later start would evict the one that works: so the one that
 * comes later ends before it says a word as that node.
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

/** Pings that are sent, and how long each waits for its answer: a node that has moved starts 0.9 s later. */
const TRIES = 3
const PATIENCE: Millis = 300
/** The tag in the place of a sender who is no member. */
const PASSER_BY = 1

/** Most bytes of an answer that comes by a stream, because the facts of the node take more than a datagram. */
const FRAME = 1_048_576
/** Most members that are asked: one that answers is enough. */
const ASKED = 8
/** A generation before all others: nobody believes it, and whoever knows a later one says so. */
const NO_GENERATION = 1
/** Seconds since the node of that generation left: longer than anybody remembers it (`tombstoneFloor`). */
const AGES = 2 ** 31

type Asking = Pick<Identity, 'hostId' | 'name' | 'address'>

/**
 * Where others know a node to be up; undefined where none of them answers, or the first that does holds it for down.
 *
 * @param others where members were, when this node last knew them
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
        // Among those asked may be this node itself, which hears its own question.
        const isAnswer = told?.kind === 'introduction' && told.identity.generation !== NO_GENERATION
        if (isAnswer) end(told)
      },
    })
    for (const to of asked) wires.datagrams.send(to, outdated(cluster, node))
  })
}

/** A ping of the node in a generation that is long over: a member answers with the one that it holds. */
function outdated(cluster: string, { hostId, name, address }: Asking): Uint8Array {
  // A member that has not met the node since its own start knows it by this name and address from now on.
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
 * @param from the numeric host that this agent is bound to
 * @param onForeign hears that an agent of another cluster lives there
 * @returns who lives there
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
    // The socket is connected, so the system tells it at once where nobody listens (ECONNREFUSED).
    socket.on('error', () => end())
    socket.bind(
      { address: from, exclusive: true },
      () => void connected(socket, to).then(ask, () => undefined),
    )
  })
}

/** Whether an address that is none of this host leads to this agent all the same, as its public one behind a router does. */
export async function leadsBack(address: Address, cluster: string, wires: Wires): Promise<boolean> {
  for (let tries = 0; tries < TRIES; tries++)
    if (await wires.datagrams.comesBack(address, ping(cluster, randomInt(2 ** 32)), PATIENCE))
      return true
  return false
}

/** A ping that asks whoever answers for its identity. Only one that names its cluster is told that another one lives there. */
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

/** Who sent an answer; undefined where it does not introduce itself. */
function answering(bytes: Uint8Array): Identity | undefined {
  const message = decode(bytes, DATAGRAM_MAX)
  if ('kind' in message) return undefined
  const own = message.rumors.find(
    (rumor) => rumor.kind === 'introduction' && rumor.identity.tag === message.sender,
  )
  return own?.kind === 'introduction' ? own.identity : undefined
}
