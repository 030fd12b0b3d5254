/** Outages of a cluster in three zones, and the ways back from them. */
import {
  encodeStoredMember,
  GOSSIP_STORAGE_KEYS,
} from '../../../src/gossip/table/persisted-state.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { SELF } from '../../../src/gossip/table/members.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'

const ZONES = 3
/** Too large for a rumor, like the findings that overloaded agents publish. */
const LARGE_VALUE_BYTES = 300
/** The hosts that return boot within this time. */
const BOOT_SPREAD_MS: Millis = 3000
const MAX_BOOT_MS: Millis = 120_000

/** Returns a converged cluster without a ring, whose members are on each other's disks. */
export function createZonedCluster(size: number, seed: number): World {
  const world = new World({ seed })
  for (let i = 0; i < size; i++) world.add(`n${i + 1}`, { rack: `zone${i % ZONES}` })
  world.settle(world.hosts)
  for (const owner of world.hosts) storeMember(world, owner)
  world.run(3000)
  return world
}

function storeMember(world: World, owner: VirtualHost): void {
  const node = assertDefined(owner.node, `running node of ${owner.name}`)
  const member = { identity: node.table.identity(SELF), state: 'alive', incarnation: 0 } as const
  const bytes = encodeStoredMember(member, node.time(world.now))
  for (const host of world.hosts)
    if (host !== owner) host.disk.set(GOSSIP_STORAGE_KEYS.member(owner.hostId), bytes)
}

const isInLastZone = ({ rack }: VirtualHost): boolean => rack === `zone${ZONES - 1}`

function cutPower(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) {
    host.isPoweredOff = true
    world.crash(host)
  }
}

function bootStoppedHosts(world: World): void {
  const stopped = world.hosts.filter(({ node }) => node === undefined)
  stopped.forEach((host, i) =>
    world.after((i * BOOT_SPREAD_MS) / stopped.length, () =>
      world.load(host, () => world.start(host, world.seedsOf(host))),
    ),
  )
  world.until(() => world.live.length === world.hosts.length, MAX_BOOT_MS)
}

/** In an order in which each can follow the one before. */
export const OUTAGE_EVENTS = {
  'a zone loses power': (world) => cutPower(world, world.hosts.filter(isInLastZone)),
  'the zone returns': bootStoppedHosts,
  'a partition starts': (world) => {
    world.network.passes = (from, to) => isInLastZone(from) === isInLastZone(to)
  },
  'the partition heals': (world) => {
    world.network.passes = () => true
  },
  'all restart after a power cut': (world) => {
    cutPower(world, world.hosts)
    bootStoppedHosts(world)
  },
  'every member publishes a large value': (world) => {
    const value = new Uint8Array(LARGE_VALUE_BYTES)
    for (const host of world.live) world.sendCommand(host, { kind: 'publish', key: 'large', value })
  },
} as const satisfies Record<string, (world: World) => void>

export type OutageEvent = keyof typeof OUTAGE_EVENTS

/**
 * Whether every running node sees as alive as many members as it can reach, suspects none, and has the
 * same table as those.
 */
export function areViewsRight(world: World): boolean {
  const { live, network } = world
  return live.every((host) => {
    const { table } = assertDefined(host.node, `running node of ${host.name}`)
    const reachable = live.filter((other) => network.passes(host, other))
    const isRight = table.count('suspect') === 0 && table.present === reachable.length
    return isRight && table.digest === reachable[0]?.node?.table.digest
  })
}
