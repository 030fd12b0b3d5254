// Free riders take updates, and pass none on. Each other node forwards an update once, to `fanout`
// random nodes. If a share p rides free, the share r that gets an update solves r = 1 - exp(-fanout (1 - p) r).
/** @import { SimulatedEffect, SimulatedMachine, SimulatedNode } from 'murmuration-cluster/simulate' */

export const settings = {
  fanout: {
    kind: 'number',
    unit: '',
    default: 4,
    min: 1,
    max: 20,
    why: 'Nodes that each honest node tells.',
  },
}

/** @type {(node: SimulatedNode) => SimulatedMachine} */
export function start({ name, group, initialMembers = [], random, settings: { fanout } }) {
  const known = new Set()
  /** @type {(update: string) => SimulatedEffect[]} */
  const learn = (update) => {
    known.add(update)
    const bytes = new TextEncoder().encode(update)
    const length = group === 'rider' ? 0 : Number(fanout)
    return Array.from({ length }, () => ({
      kind: 'send',
      to: random.pick(initialMembers).address,
      bytes,
    }))
  }
  return {
    wakeAt: Infinity,
    wake: () => [],
    publish: (key, _, now) => learn(`${name} ${now} ${key}`),
    receive(_, bytes) {
      const update = new TextDecoder().decode(bytes)
      if (known.has(update)) return []
      const [member = '', published, key = ''] = update.split(' ')
      return [
        { kind: 'event', event: { kind: 'fact', member, key, published: Number(published) } },
        ...learn(update),
      ]
    },
  }
}
