/** A simulated ring with application hosts, whose names begin with `web`. */
import { expect } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { WorldOptions } from '../../../simulations/engine/world.ts'
import { at } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { Node } from '../../../src/node/node.ts'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapCluster, createShopKeyspace } from './ring-helpers.ts'

export const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

export const isWebHost = (name: string): boolean => name.startsWith('web')

function getState({ node }: VirtualHost, { hostId }: VirtualHost): string {
  const index = node?.table.indexOfHost(hostId) ?? -1
  return node === undefined || index < 0 ? 'unknown' : node.table.state(index)
}

export function startRingWithHosts(
  seed: number,
  hostCount: number,
  { size = 3, ...options }: Partial<WorldOptions> & { readonly size?: number } = {},
) {
  const { world, hosts } = bootstrapCluster(size, {
    seed,
    make: (node, now) =>
      new Node({ ...node, standby: isWebHost(node.name), ephemeral: isWebHost(node.name) }, now),
    ...options,
  })
  const members = [...hosts]
  createShopKeyspace(world, members, size)
  const seeds = members.map(({ address }) => address)
  let started = 0
  const launch = (clockOffset = 0): VirtualHost => {
    const host = world.add(`web${++started}`)
    host.wallClockOffset = clockOffset
    world.start(host, seeds)
    return host
  }
  const webHosts = Array.from({ length: hostCount }, () => {
    world.run(100)
    return launch()
  })
  world.run(10_000)
  const isSeenAs = (state: string, host: VirtualHost, observers = members): boolean =>
    observers.every((observer) => getState(observer, host) === state)
  /** The names of the nodes that a member has marked down. */
  const listMarkedDown = (): string[] =>
    findEvents(world, 'member.down').flatMap(({ by, event }) =>
      isWebHost(by) ? [] : event.member.name,
    )
  return { world, members, webHosts, launch, isSeenAs, listMarkedDown }
}

export const HOST_FAULTS = [
  'vanish',
  'stall',
  'stall again and again',
  'have wrong clocks',
] as const

/** @returns how long the other members take to mark a dead one down */
export function checkDetection(
  seed: number,
  hostCount: number,
  fault: (typeof HOST_FAULTS)[number],
): number | undefined {
  const ring = startRingWithHosts(seed, hostCount)
  const { world, members, webHosts } = ring
  const nodes = webHosts.map(({ name }) => name)
  const getOffsets = () => members.map(({ node }) => (node?.time(world.now) ?? 0) - world.now)
  const offsets = getOffsets()
  if (fault === 'vanish') injectFault(world, { kind: 'outage', nodes })
  else if (fault === 'stall') injectFault(world, { kind: 'stall', nodes, span: HOUR_MS })
  else if (fault === 'have wrong clocks')
    injectFault(world, { kind: 'clock offset', nodes, offset: 2 * HOUR_MS })
  else
    injectFault(world, { kind: 'intermittent stall', nodes, stop: 4000, run: 200, span: HOUR_MS })
  world.run(Random.from(seed).between(0, 20_000))
  getOffsets().forEach((offset, i) => expect(offset).toBeCloseTo(at(offsets, i), -1))
  expect(ring.listMarkedDown().filter((name) => !isWebHost(name))).toEqual([])
  const dead = at(members, 2)
  injectFault(world, { kind: 'outage', nodes: [dead.name] })
  return world.until(() => ring.isSeenAs('down', dead, members.slice(0, 2)), 2 * MINUTE_MS)
}
