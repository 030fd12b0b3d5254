/**
 * Simulates a whole cluster to measure the mean traffic per node and the time until all nodes
 * detect a crash.
 */
import type { VirtualHost } from '../../simulations/engine/host.js'
import { World } from '../../simulations/engine/world.js'
import { at } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import { formatMedianAndRange } from '../statistics.js'
import { RESTART_DOWNTIME_MS, scheduleRestarts } from './restart-schedule.js'

/** Long enough for the liveness connections to open. */
const WARMUP_MS: Millis = 3000

/** The simulator counts this header, but the kernel's loopback counters do not. */
const ETHERNET_HEADER_BYTES = 14

interface Crash {
  readonly at: Millis
  readonly isMachineFailure: boolean
  /** When each observer first marked the node down. */
  readonly detectedAt: Map<string, Millis>
}

class Cluster {
  readonly world = new World({ seed: 1 })
  /** Keyed by node name; bounded by the crashes of the run. */
  readonly crashes = new Map<string, Crash>()
  /** Restarting nodes, which are not required to detect crashes; bounded by the hosts. */
  readonly restarting = new Set<string>()

  constructor(nodes: number, isRestarting: boolean) {
    const { world } = this
    world.onEvent = ({ at, by, event }) => {
      if (event.kind !== 'member.down' || this.restarting.has(by)) return
      const detectedAt = this.crashes.get(event.member.name)?.detectedAt
      if (detectedAt?.has(by) === false) detectedAt.set(by, at)
    }
    for (let i = 0; i < nodes; i++) world.add(`n${i}`)
    world.settle(world.hosts)
    world.run(WARMUP_MS)
    for (const { index, at: when } of isRestarting ? scheduleRestarts(nodes) : []) {
      const host = at(world.hosts, index)
      this.restarting.add(host.name)
      world.after(when, () => world.sendCommand(host, { kind: 'drain' }))
      world.after(when + RESTART_DOWNTIME_MS, () => void world.start(host, world.seedsOf(host)))
    }
  }

  /**
   * @param isMachineFailure whether the whole machine fails, so that peers see no closed or refused
   *   connections
   */
  kill(host: VirtualHost, isMachineFailure: boolean): void {
    this.crashes.set(host.name, { at: this.world.now, isMachineFailure, detectedAt: new Map() })
    host.isPoweredOff = isMachineFailure
    this.world.crash(host)
  }

  /** Runs the simulation until all nodes have detected every crash. */
  waitForDetection(): void {
    const { world, crashes, restarting } = this
    const others = world.live.filter(({ name }) => !restarting.has(name))
    const isDetectedByAll = ({ detectedAt }: Crash): boolean =>
      others.every(({ name }) => detectedAt.has(name))
    if (world.until(() => [...crashes.values()].every(isDetectedByAll), 120_000, 100) === undefined)
      throw new Error('A death is not known to all after two minutes')
  }

  printDetectionTimes(): void {
    for (const wantsMachineFailure of [false, true]) {
      const times = [...this.crashes.values()]
        .filter(({ isMachineFailure }) => isMachineFailure === wantsMachineFailure)
        .map(({ at, detectedAt }) => (Math.max(...detectedAt.values()) - at) / 1000)
      console.log(
        `a ${wantsMachineFailure ? 'machine' : 'process'} dies, all know after ${formatMedianAndRange(times)} s`,
      )
    }
  }
}

export function measureSimulatedTraffic(nodes: number, isRestarting: boolean, span: Millis): void {
  const { world } = new Cluster(nodes, isRestarting)
  const { hosts } = world
  for (const host of hosts) host.bytesSent = host.packetsSent = 0
  world.run(span)
  const rate = (of: 'bytesSent' | 'packetsSent'): number =>
    (hosts.reduce((sum, host) => sum + host[of], 0) * 1000) / hosts.length / span
  const packets = rate('packetsSent')
  const bytes = rate('bytesSent') - ETHERNET_HEADER_BYTES * packets
  console.log(`${bytes.toFixed(0)} B/s, ${packets.toFixed(1)} packets/s`)
}

/**
 * Alternates process crashes and machine failures, one second apart. There are five of each, or one
 * of each in clusters below 100 or above 1,000 nodes.
 */
export function measureSimulatedDetection(nodes: number, isRestarting: boolean): void {
  const cluster = new Cluster(nodes, isRestarting)
  const { world } = cluster
  world.run(isRestarting ? RESTART_DOWNTIME_MS : 0)
  for (let i = 0; i < (nodes < 100 || nodes > 1000 ? 1 : 5); i++)
    for (const isMachineFailure of [false, true]) {
      cluster.kill(at(world.hosts, 10 * i + (isMachineFailure ? 9 : 7)), isMachineFailure)
      world.run(1000)
    }
  cluster.waitForDetection()
  cluster.printDetectionTimes()
}
