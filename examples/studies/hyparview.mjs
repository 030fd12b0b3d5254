// HyParView (Leitão, Pereira and Rodrigues, 2007). Each node floods messages over a small, symmetric
// active view of TCP connections. A neighbour to which a send fails is replaced at once from a larger passive
// view, which periodic shuffles keep mixed.
/** @import { SimulatedEffect, SimulatedMachine, SimulatedNode } from 'murmuration-cluster/simulate' */
/**
 * @typedef {{ type: 'join' | 'accept' | 'reject' | 'disconnect' }
 *   | { type: 'forwardJoin', peer: string, ttl: number }
 *   | { type: 'neighbour', isUrgent: boolean }
 *   | { type: 'shuffle', origin: string, peers: string[], ttl: number }
 *   | { type: 'shuffleReply', peers: string[] }
 *   | { type: 'broadcast', member: string, key: string, published: number }} Message
 */

export const settings = {
  active: {
    kind: 'number',
    unit: '',
    default: 5,
    min: 2,
    max: 20,
    why: 'Entries in the active view.',
  },
  passive: {
    kind: 'number',
    unit: '',
    default: 30,
    min: 0,
    max: 200,
    why: 'Entries in the passive view.',
  },
}

export const roundMs = 1000

// A join walks this many hops, and enters a passive view when so many are left.
const ACTIVE_WALK = 6
const PASSIVE_WALK = 3
// A shuffle carries its sender, and this many entries of each view.
const SHUFFLED_ACTIVE = 3
const SHUFFLED_PASSIVE = 4

const encoder = new TextEncoder()
const decoder = new TextDecoder()
/** @type {(to: string, message: Message) => SimulatedEffect} */
const send = (to, message) => ({
  kind: 'stream',
  to,
  bytes: encoder.encode(JSON.stringify(message)),
})

/**
 * @param {SimulatedNode} node
 * @returns {SimulatedMachine}
 */
export function start({ name, address, initialMembers = [], random, settings: given, now }) {
  const activeSize = Number(given['active'])
  const passiveSize = Number(given['passive'])
  const contact = initialMembers[0]?.address ?? address
  /** @type {Set<string>} */
  const active = new Set()
  /** @type {Set<string>} */
  const passive = new Set()
  /** The passive entries that have not refused since the last loss of a neighbour. */
  let candidates = /** @type {string[]} */ ([])
  /** @type {string | undefined} */
  let asked
  /** @type {string[]} */
  let offered = []
  /** @type {Set<string>} */
  const delivered = new Set()
  let hasJoined = contact === address

  /**
   * A full view drops first what this node has just sent away.
   * @type {(peers: string[], sent?: string[]) => void}
   */
  function addPassive(peers, sent = []) {
    for (const peer of peers) {
      if (peer === address || active.has(peer) || passive.has(peer) || passiveSize === 0) continue
      if (passive.size >= passiveSize)
        passive.delete(sent.find((each) => passive.has(each)) ?? random.pick([...passive]))
      passive.add(peer)
    }
  }

  /** @type {(peer: string) => SimulatedEffect[]} */
  function addActive(peer) {
    if (peer === address || active.has(peer)) return []
    const dropped = active.size >= activeSize ? [random.pick([...active])] : []
    for (const each of dropped) active.delete(each)
    active.add(peer)
    passive.delete(peer)
    addPassive(dropped)
    return dropped.map((each) => send(each, { type: 'disconnect' }))
  }

  /** @type {(peer: string) => SimulatedEffect[]} */
  const accept = (peer) =>
    peer === address ? [] : [...addActive(peer), send(peer, { type: 'accept' })]

  /**
   * Asks one passive entry at a time. Nobody may refuse a node without neighbours.
   * @type {(answered?: string) => SimulatedEffect[]}
   */
  function fillActive(answered) {
    if (answered === asked) asked = undefined
    if (asked !== undefined || active.size >= activeSize) return []
    asked = candidates.pop()
    return asked === undefined
      ? []
      : [send(asked, { type: 'neighbour', isUrgent: active.size === 0 })]
  }

  /** @type {(peer: string) => SimulatedEffect[]} */
  function dropActive(peer) {
    if (active.delete(peer)) candidates = random.sample([...passive], passive.size)
    return fillActive(peer)
  }

  /** @type {(message: Message & { type: 'broadcast' }, from?: string) => SimulatedEffect[]} */
  function flood(message, from) {
    const { member, key, published } = message
    const id = `${member} ${key} ${published}`
    if (delivered.has(id)) return []
    delivered.add(id)
    const sends = [...active].filter((peer) => peer !== from).map((peer) => send(peer, message))
    return [{ kind: 'event', event: { kind: 'fact', member, key, published } }, ...sends]
  }

  /**
   * Returns the next hop of a random walk; undefined where the walk ends.
   * @type {(from: string, ttl: number) => string | undefined}
   */
  function walk(from, ttl) {
    const others = [...active].filter((peer) => peer !== from)
    return ttl > 0 && others.length > 0 ? random.pick(others) : undefined
  }

  /** @type {(from: string, message: Message) => SimulatedEffect[]} */
  function handle(from, message) {
    switch (message.type) {
      case 'join': {
        const others = [...active]
        const walks = others.map((peer) =>
          send(peer, { type: 'forwardJoin', peer: from, ttl: ACTIVE_WALK }),
        )
        return [...walks, ...accept(from)]
      }
      case 'forwardJoin': {
        const next = walk(from, message.ttl)
        if (next === undefined) return accept(message.peer)
        if (message.ttl === PASSIVE_WALK) addPassive([message.peer])
        return [send(next, { ...message, ttl: message.ttl - 1 })]
      }
      case 'neighbour':
        return message.isUrgent || active.size < activeSize
          ? accept(from)
          : [send(from, { type: 'reject' })]
      case 'accept':
        return [...addActive(from), ...fillActive(from)]
      case 'reject':
        // The last neighbour may have gone meanwhile, and then this entry must accept.
        if (active.size === 0) candidates.push(from)
        return fillActive(from)
      case 'disconnect': {
        const requests = active.has(from) ? dropActive(from) : []
        addPassive([from])
        return requests
      }
      case 'shuffle': {
        const next = walk(from, message.ttl - 1)
        if (next !== undefined) return [send(next, { ...message, ttl: message.ttl - 1 })]
        if (message.origin === address) return []
        const peers = random.sample([...passive], message.peers.length)
        addPassive(message.peers, peers)
        return [send(message.origin, { type: 'shuffleReply', peers })]
      }
      case 'shuffleReply':
        addPassive(message.peers, offered)
        return []
      case 'broadcast':
        return flood(message, from)
    }
  }

  return {
    wakeAt: now + random.between(0, roundMs),
    wake(time) {
      this.wakeAt = time + roundMs
      if (!hasJoined) {
        hasJoined = true
        return [send(contact, { type: 'join' })]
      }
      if (active.size === 0) {
        candidates = random.sample([...passive], passive.size)
        hasJoined = passive.size > 0 || contact === address
        return fillActive()
      }
      offered = [
        ...random.sample([...active], SHUFFLED_ACTIVE),
        ...random.sample([...passive], SHUFFLED_PASSIVE),
      ]
      const peers = [address, ...offered]
      return [
        send(random.pick([...active]), {
          type: 'shuffle',
          origin: address,
          peers,
          ttl: ACTIVE_WALK,
        }),
      ]
    },
    receive: (from, bytes) => handle(from, JSON.parse(decoder.decode(bytes))),
    publish: (key, _, published) => flood({ type: 'broadcast', member: name, key, published }),
    closed(peer) {
      passive.delete(peer)
      return dropActive(peer)
    },
  }
}
