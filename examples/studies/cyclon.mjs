// Cyclon (Voulgaris, Gavidia and van Steen, 2005). Each node keeps a small view of others, and once
// per cycle swaps a part of it with the node of its oldest entry. Entries of dead nodes only age, so
// they are soon the oldest, and disappear.
/** @import { ObservedNode, SimulatedEffect, SimulatedMachine, SimulatedNode } from 'murmuration-cluster/simulate' */
/** @typedef {[address: string, age: number]} Entry */

export const settings = {
  view: { kind: 'number', unit: '', default: 20, min: 2, max: 100, why: 'Entries in a view.' },
  swap: { kind: 'number', unit: '', default: 8, min: 1, max: 50, why: 'Entries in an exchange.' },
}

export const roundMs = 1000

export const measures = {
  deadLinks: { description: 'links to dead nodes', better: 'less' },
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()
/** @type {(to: string, message: object) => SimulatedEffect[]} */
const send = (to, message) => [{ kind: 'send', to, bytes: encoder.encode(JSON.stringify(message)) }]

/**
 * @param {SimulatedNode} node
 * @returns {SimulatedMachine}
 */
export function start({ address, neighbours = [], random, settings: given, now }) {
  const view = Number(given['view'])
  const swap = Number(given['swap'])
  // The age of each entry, by its address.
  const ages = new Map(random.sample(neighbours, view).map((peer) => [peer.address, 0]))
  /** @type {Entry[]} */
  let offered = []

  /**
   * New entries fill the free places first, and then replace those that were sent away.
   * @type {(received: Entry[], sent: Entry[]) => void}
   */
  function merge(received, sent) {
    const spare = sent.map(([peer]) => peer).filter((peer) => ages.has(peer))
    for (const [peer, age] of received) {
      if (peer === address || ages.has(peer)) continue
      if (ages.size >= view && !ages.delete(spare.pop() ?? '')) return
      ages.set(peer, age)
    }
  }

  return {
    state: ages,
    wakeAt: now + random.between(0, roundMs),
    wake(time) {
      this.wakeAt = time + roundMs
      if (ages.size === 0) return []
      for (const [peer, age] of ages) ages.set(peer, age + 1)
      const [oldest] = [...ages].reduce((one, other) => (other[1] > one[1] ? other : one))
      ages.delete(oldest)
      offered = random.sample([...ages], swap - 1)
      return send(oldest, { request: [[address, 0], ...offered] })
    },
    receive(from, bytes) {
      /** @type {{ request?: Entry[], reply: Entry[] }} */
      const { request, reply } = JSON.parse(decoder.decode(bytes))
      const sent = request ? random.sample([...ages], swap) : offered
      merge(request ?? reply, sent)
      return request ? send(from, { reply: sent }) : []
    },
  }
}

/** @param {ObservedNode<Map<string, number>>[]} nodes */
export function observe(nodes) {
  const running = new Set(nodes.map(({ address }) => address))
  const links = nodes.flatMap(({ state }) => [...state.keys()])
  return { deadLinks: links.filter((peer) => !running.has(peer)).length }
}
