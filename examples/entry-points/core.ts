/** Runs two gossip state machines over a custom transport: function calls within one process. */
import { randomUUID } from 'node:crypto'
import { createGossipSettings, Driver, Gossip, Random } from 'murmuration-cluster/core'
import type { Address, GossipCommand, GossipEvent } from 'murmuration-cluster/core'

const drivers = new Map<Address, Driver<GossipCommand, GossipEvent>>()

/** Starts a node, and resolves with the name of the first peer that it finds. */
function startNode(name: string, address: Address, seeds: readonly Address[]): Promise<string> {
  const identity = { cluster: 'demo', hostId: randomUUID(), name, address }
  const placement = { dc: 'dc1', rack: 'rack1', tokenCount: 0, tokenDigest: 0 }
  const environment = { restored: null, wall: Date.now(), random: Random.from(drivers.size) }
  const settings = createGossipSettings('lan')
  const gossip = new Gossip(
    { ...identity, ...placement, ...environment, settings },
    performance.now(),
  )
  return new Promise((resolve) => {
    // A handler must not call back into a driver synchronously.
    const driver: Driver<GossipCommand, GossipEvent> = new Driver<GossipCommand, GossipEvent>(
      gossip,
      {
        send: (to, bytes) =>
          setImmediate(() => drivers.get(to)?.receive(address, bytes, 'datagram')),
        stream: (to, bytes) =>
          setImmediate(() => drivers.get(to)?.receive(address, bytes, 'stream')),
        persist: (ticket) => setImmediate(() => driver.stored(ticket, true)),
        event: (event) => {
          if (event.kind === 'member.up' && event.member.name !== name) resolve(event.member.name)
        },
      },
    )
    drivers.set(address, driver)
    driver.command({ kind: 'seeds', addresses: seeds })
    driver.command({ kind: 'start' })
  })
}

// The addresses only identify the nodes. No socket is opened.
const [peerOfAda, peerOfBob] = await Promise.all([
  startNode('ada', '127.0.0.1:1', []),
  startNode('bob', '127.0.0.1:2', ['127.0.0.1:1']),
])
console.log(`ada found ${peerOfAda}, and bob found ${peerOfBob}`)
for (const driver of drivers.values()) driver.stop()
