/** Simulates a whole cluster to measure the mean traffic per node, which checks the emulation. */
import { World } from '../../simulations/engine/world.ts'
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { RESTART_DOWNTIME_MS, scheduleRestarts } from './restart-schedule.ts'

/** Long enough for the liveness connections to open. */
const WARMUP_MS: Millis = 3000

/** The simulator counts this header, but the kernel's loopback counters do not. */
const ETHERNET_HEADER_BYTES = 14

function createCluster(nodes: number, isRestarting: boolean): World {
  const world = new World({ seed: 1 })
  for (let i = 0; i < nodes; i++) world.add(`n${i}`)
  world.settle(world.hosts)
  world.run(WARMUP_MS)
  for (const { index, at: when } of isRestarting ? scheduleRestarts(nodes) : []) {
    const host = at(world.hosts, index)
    world.after(when, () => world.sendCommand(host, { kind: 'drain' }))
    world.after(when + RESTART_DOWNTIME_MS, () => void world.start(host, world.seedsOf(host)))
  }
  return world
}

export function measureSimulatedTraffic(nodes: number, isRestarting: boolean, span: Millis): void {
  const world = createCluster(nodes, isRestarting)
  const { hosts } = world
  for (const host of hosts) host.bytesSent = host.packetsSent = 0
  world.run(span)
  const rate = (of: 'bytesSent' | 'packetsSent'): number =>
    (hosts.reduce((sum, host) => sum + host[of], 0) * 1000) / hosts.length / span
  const packets = rate('packetsSent')
  const bytes = rate('bytesSent') - ETHERNET_HEADER_BYTES * packets
  console.log(`${bytes.toFixed(0)} B/s, ${packets.toFixed(1)} packets/s`)
}
