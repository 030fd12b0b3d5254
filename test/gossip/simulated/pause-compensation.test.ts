/**
 * A node cannot receive messages while its process is paused, so a pause extends every wait for other
 * members by its length. Most tests run one seed twice, with and without a pause.
 */
import { expect, test } from '@jest/globals'
import { toMicros } from '../../../simulations/engine/clock.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import {
  findEvents,
  findMemberView,
  formCluster,
  getGossipView,
  nth,
  runUntilSent,
  type NodeEventKind,
} from './cluster-helpers.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'
import { isKind } from './setting-effects.ts'

interface Cluster {
  readonly world: World
  /** The node that waits, and pauses. */
  readonly observer: VirtualHost
  readonly peer: VirtualHost
}

interface Wait {
  readonly wait: string
  readonly nodes?: number
  readonly settings?: Partial<ProtocolSettings>
  readonly pauseMs: number
  /** Runs until the wait has begun. */
  readonly begin: (cluster: Cluster) => void
  /** Runs until the wait has ended. */
  readonly end: (cluster: Cluster) => void
}

/** Leaves one probe per second, and no heartbeats or liveness connections. */
const ONLY_PROBES = { monitoredPeers: 0 }

const WAITS: readonly Wait[] = [
  {
    wait: 'the ack of a probe',
    settings: { ...ONLY_PROBES, indirectProbeTimeout: 5000 },
    pauseMs: 10_000,
    begin(cluster) {
      powerOffPeers(cluster)
      untilSent('ping', 'stream')(cluster)
    },
    end: untilEvent('member.suspect'),
  },
  {
    wait: 'a heartbeat',
    settings: { indirectProbeTimeout: 30_000 },
    pauseMs: 10_000,
    begin: powerOffPeers,
    end: untilEvent('member.suspect'),
  },
  {
    wait: 'the end of its own isolation',
    nodes: 3,
    settings: ONLY_PROBES,
    pauseMs: 10_000,
    begin: powerOffPeers,
    end: untilEvent('member.suspect'),
  },
  {
    wait: 'the ack of a ping that it relays',
    pauseMs: 200,
    begin: requestPingOfUnusedAddress,
    end: untilSent('nack', 'datagram'),
  },
  {
    wait: 'a refutation',
    settings: { suspicionFactor: 5 },
    pauseMs: 10_000,
    begin(cluster) {
      powerOffPeers(cluster)
      untilEvent('member.suspect')(cluster)
    },
    end: untilEvent('member.down'),
  },
  {
    wait: 'the proof of a crash',
    pauseMs: 200,
    begin({ world, peer }) {
      world.crash(peer)
      world.run(10)
    },
    end: untilEvent('member.down'),
  },
  {
    wait: 'further failures of the same cut',
    pauseMs: 10_000,
    begin(cluster) {
      powerOffPeers(cluster)
      untilEvent('member.down')(cluster)
    },
    end: untilEvent('cut.detected'),
  },
  {
    wait: 'the return of a member that it knew before its restart',
    pauseMs: 20_000,
    begin(cluster) {
      const { world, observer } = cluster
      powerOffPeers(cluster)
      world.crash(observer)
      world.start(observer)
      world.run(1000)
    },
    end: untilEvent('member.down'),
  },
  {
    wait: 'the reply to a fetch of metadata',
    // The next fetch follows after one probe timeout, and anti-entropy must not come first.
    settings: {
      ...ONLY_PROBES,
      minProbeTimeout: 3000,
      initialProbeTimeout: 3000,
      maxProbeTimeout: 3000,
      syncDelay: 60_000,
    },
    pauseMs: 200,
    begin(cluster) {
      publishLargeValue(cluster, 1)
      untilEvent('member.facts')(cluster)
      publishLargeValue(cluster, 2)
      cluster.world.run(500)
    },
    end: untilEvent('member.facts'),
  },
]

test.each(WAITS)('a pause of a node extends its wait for $wait (seed 1)', (wait) => {
  const measureEnd = (pauseMs: number): number => {
    const cluster = createCluster(wait.nodes ?? 2, wait.settings)
    wait.begin(cluster)
    pauseAtNextDeadline(cluster, pauseMs)
    wait.end(cluster)
    return cluster.world.now
  }
  expect(measureEnd(wait.pauseMs) - measureEnd(0)).toBeCloseTo(wait.pauseMs, -1)
})

test("a pause of a node does not count towards a member's history of silences (seed 1)", () => {
  const measureHistory = (pauseMs: number): number => {
    const cluster = createCluster(2, { suspicionFactor: 30 })
    const { world, observer, peer } = cluster
    world.network.passes = () => false
    untilEvent('member.suspect')(cluster)
    pauseAtNextDeadline(cluster, pauseMs)
    world.run(pauseMs + 2000)
    world.network.passes = () => true
    untilEvent('member.refuted')(cluster)
    return assertDefined(findMemberView(world, observer, peer.hostId)?.extraTolerance, 'a history')
  }
  // The refutation follows the next probe, at the latest. Each second of silence adds 0.58 s.
  expect(Math.abs(measureHistory(10_000) - measureHistory(0))).toBeLessThan(600)
})

test('the time that a node takes to persist a new generation extends its waits like a pause (seed 1)', () => {
  const measureEnd = (writeMs: number): number => {
    const cluster = createCluster(2, { suspicionFactor: 5 })
    const { world, observer } = cluster
    powerOffPeers(cluster)
    untilEvent('member.suspect')(cluster)
    observer.lastWriteDoneAt = toMicros(world.now + writeMs)
    world.sendCommand(observer, { kind: 'rejoin' })
    untilEvent('member.down')(cluster)
    return world.now
  }
  expect(measureEnd(11_000) - measureEnd(1000)).toBeCloseTo(10_000, -1)
})

test.each([
  { pauseMs: 800, isOverload: true },
  { pauseMs: 1600, isOverload: false },
])(
  'acks that waited during a pause of $pauseMs ms show an overload: $isOverload (seed 1)',
  ({ pauseMs, isOverload }) => {
    const { world, observer } = createCluster(3, { ...ONLY_PROBES, probePeriod: 100 })
    const { links } = world.network
    links.link = { ...links.link, delay: { kind: 'constant', of: 60 } }
    const node = assertDefined(observer.node, 'the observer')
    const isProbingBoth = () =>
      node.queues().some(({ name, length }) => name === 'probes' && length === 2)
    assertDefined(world.until(isProbingBoth, 10_000, 1), 'two probes in flight')
    world.stall(observer, pauseMs)
    world.run(pauseMs + 1)
    expect(getGossipView(world, observer).overload !== 0).toBe(isOverload)
  },
)

/** Local health is off, because a pause worsens it, which lengthens some waits further. */
function createCluster(nodes: number, settings: Wait['settings']): Cluster {
  const { world, hosts } = formCluster(nodes, {
    seed: 1,
    settings: { maxHealthScore: 0, ...settings },
  })
  return { world, observer: nth(hosts, 0), peer: nth(hosts, 1) }
}

/** A node measures a pause from the deadline that it has missed, so this one begins just before. */
function pauseAtNextDeadline({ world, observer }: Cluster, pauseMs: number): void {
  const node = assertDefined(observer.node, 'the observer')
  while (node.wakeAt - world.now > 1) world.run(1)
  world.stall(observer, pauseMs)
}

/** Cuts the power of all other hosts, just after a probe of the observer has succeeded. */
function powerOffPeers(cluster: Cluster): void {
  const { world, observer } = cluster
  untilSent('ping', 'datagram')(cluster)
  world.run(10)
  for (const host of world.hosts.filter((other) => other !== observer)) {
    host.isPoweredOff = true
    world.crash(host)
  }
}

function requestPingOfUnusedAddress({ world, observer, peer }: Cluster): void {
  const sender = assertDefined(peer.node, 'the peer').table.identity(0).tag
  const body = {
    kind: 'ping-req',
    seq: 1,
    target: 1,
    address: '10.0.0.99:7946',
    nackTimeout: 3000,
  } as const
  world.inject(observer.address, peer.address, encodeCraftedMessage({ sender, body }))
}

/** Publishes a value that is too large for a rumor. */
function publishLargeValue({ world, peer }: Cluster, fill: number): void {
  world.sendCommand(peer, { kind: 'publish', key: 'large', value: new Uint8Array(1000).fill(fill) })
}

function untilEvent(kind: NodeEventKind): Wait['end'] {
  return ({ world, observer }) => {
    const since = world.now
    const hasHappened = () => findEvents(world, kind, since).some(({ by }) => by === observer.name)
    assertDefined(world.until(hasHappened, 60_000, 1), kind)
  }
}

function untilSent(kind: string, via: 'datagram' | 'stream'): Wait['end'] {
  return ({ world, observer }) =>
    runUntilSent(world, (sent) => sent.from === observer && sent.via === via && isKind(kind, sent))
}
