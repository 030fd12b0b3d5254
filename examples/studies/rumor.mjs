// Rumor mongering with feedback and a coin (Demers et al., 1987, section 1.4). A node calls random
// others until a needless call makes it lose interest. The share s that never hears the rumor should
// solve s = exp(-(k + 1)(1 - s)).
/** @import { ObservedNode, SimulatedMachine, SimulatedNode } from 'murmuration-cluster/simulate' */

export const settings = {
  k: {
    kind: 'number',
    unit: '',
    default: 1,
    min: 1,
    max: 20,
    why: 'A needless call ends the interest with probability 1/k.',
  },
}

export const roundMs = 1000

export const measures = {
  missed: { description: 'nodes that lack the rumor', unit: '%', better: 'less' },
  traffic: { description: 'calls per node', better: 'less' },
}

// A call and its feedback are one byte each. No node changes them, so all can share them.
const CALL = Uint8Array.of(0)
const KNOWN = Uint8Array.of(1)

/**
 * @param {SimulatedNode} node
 * @returns {SimulatedMachine}
 */
export function start({ address, isFirst, initialMembers = [], random, settings: { k }, now }) {
  const state = { knows: isFirst, calls: 0 }
  return {
    state,
    wakeAt: isFirst ? now : Infinity,
    wake(time) {
      this.wakeAt = time + roundMs
      state.calls++
      let to = address
      while (to === address) to = random.pick(initialMembers).address
      return [{ kind: 'send', to, bytes: CALL }]
    },
    receive(from, [kind], time) {
      if (kind === KNOWN[0]) {
        if (random.between(0, 1) < 1 / Number(k)) this.wakeAt = Infinity
        return []
      }
      if (state.knows) return [{ kind: 'send', to: from, bytes: KNOWN }]
      state.knows = true
      this.wakeAt = time + random.between(0, roundMs)
      return []
    },
  }
}

/** @param {ObservedNode<{ knows: boolean, calls: number }>[]} nodes */
export function observe(nodes) {
  return {
    missed: (100 * nodes.filter(({ state }) => !state.knows).length) / nodes.length,
    traffic: nodes.reduce((sum, { state }) => sum + state.calls, 0) / nodes.length,
  }
}
