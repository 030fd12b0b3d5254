// Push-pull averaging (Jelasity, Montresor and Babaoglu, 2005). Once per cycle, each node evens out
// its value with a neighbour. The variance of the values should fall to about 0.3 of itself in each cycle.
/** @import { ObservedNode, SimulatedEffect, SimulatedNode } from 'murmuration-cluster/simulate' */

export const roundMs = 1000

export const measures = {
  variance: { description: 'variance of the values', better: 'less' },
  factor: { description: 'factor by which the variance falls per cycle', better: 'less' },
  mean: { description: 'mean of the values' },
}

// All messages pass through one buffer. A new ArrayBuffer for each would double the time of a run.
const numbers = new Float64Array(2)
const scratch = new Uint8Array(numbers.buffer)
const REQUEST = 0
const REPLY = 1

/** @type {(to: string, kind: number, number: number) => SimulatedEffect[]} */
function send(to, kind, number) {
  numbers[0] = kind
  numbers[1] = number
  const bytes = new Uint8Array(scratch.length)
  for (let i = 0; i < bytes.length; i++) bytes[i] = scratch[i] ?? 0
  return [{ kind: 'send', to, bytes }]
}

class Averager {
  /** @param {SimulatedNode} node */
  constructor({ neighbours = [], random, now }) {
    this.neighbours = neighbours
    this.random = random
    this.value = this.initial = random.between(0, 100)
    this.wakeAt = now + random.between(0, roundMs)
  }

  get state() {
    return this
  }

  /** @param {number} now */
  wake(now) {
    // The node acts at a random moment of each cycle.
    this.wakeAt = (Math.floor(now / roundMs) + 1 + this.random.between(0, 1)) * roundMs
    if (this.neighbours.length === 0) return []
    return send(this.random.pick(this.neighbours).address, REQUEST, this.value)
  }

  /**
   * @param {string} from
   * @param {Uint8Array} bytes
   */
  receive(from, bytes) {
    for (let i = 0; i < bytes.length; i++) scratch[i] = bytes[i] ?? 0
    const number = numbers[1] ?? 0
    if (numbers[0] === REPLY) {
      this.value += number
      return []
    }
    // The reply hands over a share, so exchanges may overlap. A lost reply changes the mean.
    const share = (this.value - number) / 2
    this.value -= share
    return send(from, REPLY, share)
  }
}

/** @param {SimulatedNode} node */
export const start = (node) => new Averager(node)

/** @param {number[]} values */
function summarize(values) {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length
  const squares = values.reduce((sum, value) => sum + (value - mean) * (value - mean), 0)
  return { mean, variance: squares / values.length }
}

/** @type {(nodes: ObservedNode<Averager>[], run: { round: number }) => object} */
export function observe(nodes, { round }) {
  const { mean, variance } = summarize(nodes.map(({ state }) => state.value))
  const initial = summarize(nodes.map(({ state }) => state.initial))
  const factor = round === 0 ? undefined : (variance / initial.variance) ** (1 / round)
  return { variance, factor, mean }
}
