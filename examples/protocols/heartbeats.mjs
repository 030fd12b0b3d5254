/**
 * An example protocol for the simulator: all-to-all heartbeats with a fixed timeout.
 *
 *     murmur simulate detection --compare ./heartbeats.mjs:timeout=3000
 *     murmur simulate convergence --nodes 20 --compare ./heartbeats.mjs:interval=200
 *
 * A heartbeat is `NAME ADDRESS TIME...`: the sender's name, a random address that it knows, so that
 * all nodes discover each other, and the times of its updates, which stand for the updates
 * themselves. A leave message is `-NAME`.
 *
 * @import { SimulatedEffect, SimulatedNode, SimulatedMachine } from 'murmuration-cluster/simulate'
 */

/** @satisfies {import('murmuration-cluster/core').SettingDeclarations} */
export const settings = {
  interval: {
    kind: 'number',
    unit: 'ms',
    default: 1000,
    min: 10,
    max: 60_000,
    why: 'Interval between heartbeats.',
  },
  timeout: {
    kind: 'number',
    unit: 'ms',
    default: 5000,
    min: 10,
    max: 600_000,
    why: 'A node is marked down after this much silence.',
  },
}

/**
 * The length of a round, for the measure `rounds`.
 * @param {SimulatedNode['settings']} options
 */
export const roundMs = (options) => Number(options['interval'])

/**
 * @param {SimulatedNode} node
 * @returns {SimulatedMachine}
 */
export function start({ name, address, seeds, members, random, settings: options, now }) {
  const interval = Number(options['interval'])
  const timeout = Number(options['timeout'])
  /** Time of the last heartbeat from each live member, by name. */
  const lastSeen = new Map(members.map((member) => [member.name, now]))
  /** Heartbeat targets: the seeds and every address learned since. */
  const addresses = new Set([...seeds, ...members.map(({ address }) => address)])
  /** @type {Map<string, number>} The time of each member's latest known update, by name. */
  const updatedAt = new Map()
  /** @type {number[]} The times of this node's updates. */
  const updates = []

  /** @param {string} text */
  const broadcast = (text) =>
    [...addresses].map((to) => /** @type {const} */ ({ kind: 'send', to, bytes: encode(text) }))

  /**
   * @param {'up' | 'down'} kind
   * @param {string} member
   * @returns {SimulatedEffect}
   */
  const memberEvent = (kind, member) => ({ kind: 'event', event: { kind, member } })

  return {
    // A random offset keeps the nodes from sending at the same moment.
    wakeAt: now + random.between(0, interval),

    wake(time) {
      this.wakeAt = time + interval
      const silent = [...lastSeen].filter(([, last]) => time - last > timeout)
      for (const [member] of silent) lastSeen.delete(member)
      const beat = [name, random.pick([...addresses, address]), ...updates].join(' ')
      return [...silent.map(([member]) => memberEvent('down', member)), ...broadcast(beat)]
    },

    receive(from, bytes, time) {
      const [sender = '', known = from, ...times] = decode(bytes).split(' ')
      const gone = sender.startsWith('-') ? sender.slice(1) : undefined
      if (gone !== undefined) return lastSeen.delete(gone) ? [memberEvent('down', gone)] : []
      const isNew = !lastSeen.has(sender)
      lastSeen.set(sender, time)
      for (const each of [from, known]) if (each !== address) addresses.add(each)
      const events = isNew ? [memberEvent('up', sender)] : []
      for (const published of times.map(Number)) {
        if (published <= (updatedAt.get(sender) ?? -1)) continue
        updatedAt.set(sender, published)
        // The event names the member that published the update, not the one that has received it.
        events.push({ kind: 'event', event: { kind: 'fact', member: sender, published } })
      }
      return events
    },

    // The next heartbeat carries the update.
    publish(_key, _value, time) {
      updates.push(time)
      return []
    },

    leave: () => broadcast(`-${name}`),
  }
}

/** @param {string} text */
const encode = (text) => new TextEncoder().encode(text)

/** @param {Uint8Array} bytes */
const decode = (bytes) => new TextDecoder().decode(bytes)
