/**
 * A peer admits a node on the node's first message, before the node considers that peer present.
 * These tests make a node leave or drain at each of many moments after such a first contact.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import { findEvents, formCluster, listObservedStates, nth } from './cluster-helpers.ts'

const LINK = { delay: { kind: 'uniform', from: 4, to: 6 } } as const
const CLUSTER_SIZE = 3
const DEPARTURES_PER_CONTACT = 24

/** Long enough for gossip to spread a departure. */
const DISSEMINATION_MS = 1500
const PARTITION_MS = 60_000
/** Longer than the timeout of a ping to a seed. */
const SEED_STALL_MS = 1000

interface Contact {
  /** The time between two of the tested departures. */
  readonly stepMs: number
  /** Runs a formed cluster up to the first contact, and returns the node that will depart. */
  readonly prepare: (world: World, hosts: readonly VirtualHost[]) => VirtualHost
}

function runUntilNextMessage(world: World, host: VirtualHost): VirtualHost {
  const packetsBefore = host.packetsSent
  expect(world.until(() => host.packetsSent > packetsBefore, 5000, 1)).toBeDefined()
  return host
}

/** Leaves the network partitioned. */
function restartAfterPartition(world: World, host: VirtualHost): VirtualHost {
  world.network.passes = (from, to) => from !== host && to !== host
  world.run(PARTITION_MS)
  expect(listObservedStates(world, world.live, host)).toEqual(['down', 'down'])
  world.crash(host)
  world.start(host)
  return host
}

const CONTACTS: Readonly<Record<string, Contact>> = {
  'joins through a seed': {
    stepMs: 1,
    prepare(world, hosts) {
      const joiner = world.add('joiner')
      world.start(joiner, [nth(hosts, 0).address])
      return runUntilNextMessage(world, joiner)
    },
  },
  'joins through a stalled seed and two dead ones': {
    stepMs: 40,
    prepare(world, hosts) {
      const seed = nth(hosts, 0)
      const joiner = world.add('joiner')
      world.stall(seed, SEED_STALL_MS)
      world.start(joiner, [seed.address, world.add('dead1').address, world.add('dead2').address])
      return runUntilNextMessage(world, joiner)
    },
  },
  'restarts and pings its persisted members': {
    stepMs: 1,
    prepare(world, hosts) {
      const restarted = nth(hosts, 1)
      world.sendCommand(restarted, { kind: 'drain' })
      world.run(DISSEMINATION_MS)
      world.start(restarted)
      return runUntilNextMessage(world, restarted)
    },
  },
  'restarts and pings a member that it had marked down': {
    stepMs: 1,
    prepare(world, hosts) {
      const restarted = restartAfterPartition(world, nth(hosts, 1))
      world.network.passes = (_, to) => to !== restarted
      return runUntilNextMessage(world, restarted)
    },
  },
  'restarts and is pinged by a member that it had marked down': {
    stepMs: 1,
    prepare(world, hosts) {
      const restarted = restartAfterPartition(world, nth(hosts, 1))
      // The node's messages are lost until a peer has sent it one.
      let isPinged = false
      world.network.passes = (from, to) => {
        isPinged ||= to === restarted
        return from !== restarted
      }
      expect(world.until(() => isPinged, 5000, 1)).toBeDefined()
      return restarted
    },
  },
}

/** Returns the departed node's distinct states at the peers, and the peers that suspected it. */
function departAfterContact(
  { prepare }: Contact,
  kind: 'leave' | 'drain',
  offsetMs: number,
  seed: number,
) {
  const options = { seed: seed * 10_000 + offsetMs, link: LINK }
  const { world, hosts } = formCluster(CLUSTER_SIZE, options, 2000)
  const departing = prepare(world, hosts)
  world.network.passes = () => true
  const since = world.now
  world.run(offsetMs)
  world.sendCommand(departing, { kind })
  world.run(SEED_STALL_MS + DISSEMINATION_MS)
  const suspicions = findEvents(world, 'member.suspect', since).filter(
    ({ event }) => event.member.hostId === departing.hostId,
  )
  // A peer that never admitted the node may learn of it only later, through anti-entropy.
  const states = listObservedStates(world, world.live, departing).filter((s) => s !== 'unknown')
  return {
    states: [...new Set(states)],
    // A peer verifies a drain with a ping, but has no reason to suspect a node that has left.
    suspectedBy: kind === 'leave' ? suspicions.map(({ by }) => by) : [],
  }
}

describe.each(seeds(1, 2, 3, 4, 5, 6, 7, 8))(
  'a departure during the first contact (seed %i)',
  (seed) => {
    describe.each(Object.entries(CONTACTS))('of a node that %s', (_, contact) => {
      test.each([
        ['leave', 'left'],
        ['drain', 'down'],
      ] as const)(
        'is announced: after a %s, all peers that know the node mark it %s',
        (kind, state) => {
          const offsets = Array.from(
            { length: DEPARTURES_PER_CONTACT },
            (_, i) => i * contact.stepMs,
          )
          const failures = offsets
            .map((offsetMs) => ({ offsetMs, ...departAfterContact(contact, kind, offsetMs, seed) }))
            .filter(({ states, suspectedBy }) => states.join() !== state || suspectedBy.length > 0)
          expect(failures).toEqual([])
        },
      )
    })
  },
)
