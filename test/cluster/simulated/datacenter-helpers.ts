/** Bootstraps a simulated ring that spans several datacenters. */
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World, type WorldOptions } from '../../../simulations/engine/world.ts'
import { getRingEpoch } from './ring-helpers.ts'

export interface DatacenterCluster {
  readonly world: World
  readonly hostsIn: (dc: string) => VirtualHost[]
}

/** @param sizes the number of nodes in each datacenter; the nodes are named n1, n2 and so on */
export function bootstrapDatacenters(
  sizes: Readonly<Record<string, number>>,
  seed = 1,
  options: Partial<WorldOptions> = {},
): DatacenterCluster {
  const datacenters = Object.entries(sizes).flatMap(([dc, size]) => Array<string>(size).fill(dc))
  const world = new World({ ...options, seed, expect: datacenters.length })
  const hosts = datacenters.map((dc, index) => world.add(`n${index + 1}`, { dc }))
  for (const host of hosts) world.start(host, world.seedsOf(host))
  if (world.until(() => hosts.every((host) => getRingEpoch(host) > 0), 20_000) === undefined)
    throw new Error(`seed ${seed}: the nodes did not bootstrap a ring`)
  return { world, hostsIn: (dc) => world.hosts.filter((host) => host.dc === dc) }
}
