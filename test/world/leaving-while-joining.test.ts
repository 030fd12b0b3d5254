/**
 * A peer admits a node on the node's first ping, one network delay before the node learns of the
 * peer. These tests make a node leave or drain at every moment around that first contact.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'
import { findEvents, formCluster, listObservedStates, nth } from './cluster-helpers.js'

const LINK = { delay: { kind: 'uniform', from: 4, to: 6 } } as const
const CLUSTER_SIZE = 3

/** Every millisecond from the node's first message until three round trips later. */
const DEPARTURE_OFFSETS_MS = Array.from({ length: 36 }, (_, index) => index)

/** Long enough for gossip to spread a departure, and too short to detect a silent one. */
const DISSEMINATION_MS = 1500

/** Prepares a first contact in a formed cluster, and returns the node that will make it. */
type PrepareContact = (world: World, hosts: readonly VirtualHost[]) => VirtualHost

const CONTACTS: Readonly<Record<string, PrepareContact>> = {
  'joins through a seed': (world, hosts) => {
    const joiner = world.add('joiner')
    world.start(joiner, [nth(hosts, 0).address])
    return joiner
  },
  'restarts and pings its persisted members': (world, hosts) => {
    const restarted = nth(hosts, 1)
    world.tell(restarted, { kind: 'drain' })
    world.run(DISSEMINATION_MS)
    world.start(restarted)
    return restarted
  },
  'restarts and pings members that it had marked down': (world, hosts) => {
    const restarted = nth(hosts, 1)
    world.network.passes = (from, to) => from !== restarted && to !== restarted
    world.run(120_000)
    world.crash(restarted)
    world.start(restarted)
    // Only the restarted node can make the first contact, because the others' messages are lost.
    world.network.passes = (_, to) => to !== restarted
    return restarted
  },
}

/** Returns the departing node's state at each peer, and the peers that suspected it. */
function departDuringContact(prepare: PrepareContact, kind: 'leave' | 'drain', offsetMs: number) {
  const { world, hosts } = formCluster(CLUSTER_SIZE, { seed: offsetMs + 1, link: LINK }, 2000)
  const departing = prepare(world, hosts)
  const packetsBefore = departing.packetsSent
  expect(world.until(() => departing.packetsSent > packetsBefore, 5000, 1)).toBeDefined()
  world.network.passes = () => true
  const since = world.now
  world.run(offsetMs)
  world.tell(departing, { kind })
  world.run(DISSEMINATION_MS)
  const states = listObservedStates(world, world.live, departing)
  const suspicions = findEvents(world, 'member.suspect', since)
  return {
    states: [...new Set(states)],
    // A peer verifies a drain with a ping, but has no reason to suspect a node that has left.
    suspectedBy: kind === 'leave' ? suspicions.map(({ by }) => by) : [],
  }
}

describe.each(Object.entries(CONTACTS))('a node that %s', (_, prepare) => {
  test.each([
    ['leave', 'left'],
    ['drain', 'down'],
  ] as const)('can %s at any moment, and every peer marks it %s', (kind, state) => {
    const outcomes = DEPARTURE_OFFSETS_MS.map((offsetMs) => ({
      offsetMs,
      ...departDuringContact(prepare, kind, offsetMs),
    }))
    expect(outcomes).toEqual(
      DEPARTURE_OFFSETS_MS.map((offsetMs) => ({ offsetMs, states: [state], suspectedBy: [] })),
    )
  })
})
