/** Tests the simulator's fault injection: each fault has the specified effect and duration. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import {
  injectFault,
  scheduleFaults,
  type Fault,
  type FaultStep,
} from '../../simulations/engine/fault.ts'
import {
  formCluster,
  nth,
  getObservedState,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
  type FormedCluster,
} from '../gossip/simulated/cluster-helpers.ts'

function runWithFault(seed: number, fault: Fault, span: number, count = 6): FormedCluster {
  const cluster = formCluster(count, { seed })
  injectFault(cluster.world, fault)
  cluster.world.run(span)
  return cluster
}

test('a crash fault stops a host, and a start fault starts only stopped hosts (seed 1)', () => {
  const { world, hosts } = runWithFault(1, { kind: 'crash', nodes: ['n2'] }, 8000)
  expect(new Set(listObservedStates(world, world.live, nth(hosts, 1)))).toEqual(new Set(['down']))
  injectFault(world, { kind: 'start', nodes: ['n2', 'n3'] })
  expect(nth(hosts, 1).startCount).toBe(2)
  expect(nth(hosts, 2).startCount).toBe(1)
  expect(world.until(() => hasGossipConverged(world), 8000)).toBeDefined()
})

test.each([
  { kind: 'crash', closeReasons: ['ended', 'refused'] },
  { kind: 'outage', closeReasons: ['lost'] },
] as const)('after a $kind connections are $closeReasons (seed 6)', ({ kind, closeReasons }) => {
  const { world, hosts } = formCluster(3, { seed: 6 })
  const { address } = nth(hosts, 1)
  const observedReasons: string[] = []
  const { node } = nth(hosts, 0)
  if (node === undefined) throw new Error('n1 runs')
  const closed = node.closed.bind(node)
  node.closed = (peer, why, now) => {
    if (peer === address) observedReasons.push(why)
    return closed(peer, why, now)
  }
  injectFault(world, { kind, nodes: ['n2'] })
  world.run(8000)
  expect(getObservedState(world, nth(hosts, 0), nth(hosts, 1))).toBe('down')
  expect([...new Set(observedReasons)].sort()).toEqual(closeReasons)
})

describe('a restart fault', () => {
  test('with its disk is a new generation of the same node (seed 2)', () => {
    const { world, hosts } = runWithFault(2, { kind: 'restart', nodes: ['n2'], disk: 'kept' }, 5000)
    expect(getGossipView(world, nth(hosts, 0)).members).toHaveLength(6)
    expect(hasGossipConverged(world)).toBe(true)
  })

  test('without its disk gives the node a new host ID (seed 3)', () => {
    const cluster = formCluster(6, { seed: 3 })
    const { hostId } = nth(cluster.hosts, 1)
    injectFault(cluster.world, { kind: 'restart', nodes: ['n2'], disk: 'lost' })
    cluster.world.run(8000)
    expect(nth(cluster.hosts, 1).hostId).not.toBe(hostId)
    const members = getGossipView(cluster.world, nth(cluster.hosts, 0)).members
    expect(members.find((member) => member.hostId === hostId)?.liveness).toBe('down')
    expect(members).toHaveLength(7)
  })

  test('with an old disk loses the writes made since (seed 4)', () => {
    const { world, hosts } = formCluster(6, { seed: 4 })
    const host = nth(hosts, 1)
    injectFault(world, { kind: 'restart', nodes: ['n2'], disk: 'kept' })
    world.run(5000)
    const keyCount = host.disk.size
    host.write('later', new Uint8Array(1))
    injectFault(world, { kind: 'restart', nodes: ['n2'], disk: 'old' })
    expect(host.disk.has('later')).toBe(false)
    expect(host.disk.size).toBe(keyCount)
    expect(world.until(() => hasGossipConverged(world), 8000)).toBeDefined()
  })

  test('with a previously lost disk restores the former host ID (seed 16)', () => {
    const { world, hosts } = formCluster(6, { seed: 16 })
    const host = nth(hosts, 1)
    const { hostId, disk } = host
    injectFault(world, { kind: 'restart', nodes: ['n2'], disk: 'lost' })
    world.run(8000)
    injectFault(world, { kind: 'restart', nodes: ['n2'], disk: 'found' })
    expect(host.hostId).toBe(hostId)
    expect(host.disk).toBe(disk)
    world.run(8000)
    expect(getObservedState(world, nth(hosts, 0), host)).toBe('up')
  })
})

test('a readdress fault moves a node, and peers learn the new address (seed 5)', () => {
  const { world, hosts } = runWithFault(5, { kind: 'readdress', nodes: ['n3'] }, 6000)
  const host = nth(hosts, 2)
  expect(host.address).toBe('10.16.0.2:7946')
  const member = getGossipView(world, nth(hosts, 0)).members.find(({ name }) => name === 'n3')
  expect(member?.address).toBe(host.address)
})

test('publish, leave and ban faults apply to the named nodes (seed 6)', () => {
  const { world, hosts } = formCluster(6, { seed: 6 })
  injectFault(world, { kind: 'publish', node: 'n1', key: 'role', value: 'é' })
  injectFault(world, { kind: 'leave', nodes: ['n2'] })
  injectFault(world, { kind: 'ban', node: 'n3', as: 'removed', by: 'n1' })
  world.run(5000)
  const publisher = nth(hosts, 0)
  const left = nth(hosts, 1)
  const banned = nth(hosts, 2)
  const other = nth(hosts, 5)
  expect(getObservedState(world, other, left)).toBe('left')
  expect(getObservedState(world, other, banned)).toBe('removed')
  const facts = getGossipView(world, other).members.find(
    ({ hostId }) => hostId === publisher.hostId,
  )?.facts
  expect(facts?.find(({ key }) => key === 'role')?.value).toEqual(new Uint8Array([0xc3, 0xa9]))
})

test('a blink fault pauses a node repeatedly (seed 7)', () => {
  const fault: Fault = {
    kind: 'intermittent stall',
    nodes: ['n2'],
    stop: 1900,
    run: 100,
    span: 8000,
  }
  const { world } = runWithFault(7, fault, 9000)
  const stalls = findEvents(world, 'node.stalled')
  expect(stalls.length).toBeGreaterThan(2)
  expect(new Set(stalls.map(({ by }) => by))).toEqual(new Set(['n2']))
})

describe('network faults', () => {
  test('cut drops traffic in one direction for the given span (seed 8)', () => {
    const all = ['n1', 'n2', 'n4', 'n5', 'n6']
    const fault: Fault = { kind: 'cut', from: ['n3'], to: all, span: 12_000 }
    const { world, hosts } = runWithFault(8, fault, 12_000)
    expect(new Set(listObservedStates(world, hosts, nth(hosts, 2)))).toEqual(new Set(['down']))
    expect(world.until(() => hasGossipConverged(world), 8000)).toBeDefined()
  })

  test('flipflop alternates between a cut and a working link (seed 9)', () => {
    const { world, hosts } = formCluster(6, { seed: 9 })
    const since = world.now
    let sent = 0
    let arrived = 0
    world.network.onSent = ({ from }) => {
      if (from === nth(hosts, 2)) sent++
    }
    const fault: Fault = {
      kind: 'flipflop',
      from: ['n3'],
      to: ['n1', 'n2', 'n4', 'n5', 'n6'],
      on: 1000,
      off: 1000,
      span: 20_000,
    }
    injectFault(world, fault)
    const count = (at: number): number =>
      world.network.faults.getLossRate(nth(hosts, 2).index, nth(hosts, 0).index, at * 1000)
    for (let at = since; at < since + 20_000; at += 100) arrived += 1 - count(at)
    expect(arrived).toBe(100)
    world.run(20_000)
    expect(sent).toBeGreaterThan(20)
    expect(count(world.now)).toBe(0)
  })

  test('lag delays traffic in one direction only (seed 11)', () => {
    const { world } = formCluster(2, { seed: 11 })
    const measureLatency = (from: string, to: string): number => {
      const sent = world.now
      let latencyMs = NaN
      const node = assertDefined(world.host(to).node, to)
      node.receive = () => {
        latencyMs = world.now - sent
        return []
      }
      world.drive(world.host(from), () => [
        { kind: 'stream', to: world.host(to).address, bytes: new Uint8Array(1) },
      ])
      world.until(() => latencyMs > 0, 2000, 1)
      return latencyMs
    }
    injectFault(world, { kind: 'lag', from: ['n1'], to: ['n2'], by: 500, span: 1000 })
    expect(measureLatency('n1', 'n2')).toBeGreaterThan(500)
    expect(measureLatency('n2', 'n1')).toBeLessThan(100)
  })

  test('echo duplicates a fraction of the frames sent to a host (seed 12)', () => {
    const { world } = formCluster(2, { seed: 12 })
    const one = world.host('n1')
    const other = world.host('n2')
    const received: number[] = []
    assertDefined(other.node, 'n2').receive = (_, bytes, via) => {
      if (via === 'stream') received.push(bytes[0] ?? 0)
      return []
    }
    injectFault(world, { kind: 'duplicate', nodes: ['n2'], share: 0.5, late: 200, span: 1000 })
    for (let value = 0; value < 40; value++)
      world.drive(one, () => [{ kind: 'stream', to: other.address, bytes: Uint8Array.of(value) }])
    world.run(1000)
    expect(new Set(received).size).toBe(40)
    expect(received.length).toBeGreaterThan(50)
    expect(received.length).toBeLessThan(70)
  })

  test('partition keeps all unlisted nodes on one side (seed 10)', () => {
    const fault: Fault = { kind: 'partition', sides: [['n1', 'n2']], span: 20_000 }
    const { world, hosts } = runWithFault(10, fault, 20_000)
    expect(hasGossipConverged(world, hosts.slice(0, 2))).toBe(true)
    expect(hasGossipConverged(world, hosts.slice(2))).toBe(true)
    expect(world.until(() => hasGossipConverged(world), 8000)).toBeDefined()
  })

  test("lossy drops a fraction of one host's outgoing traffic (seed 11)", () => {
    const { world, hosts } = formCluster(6, { seed: 11 })
    injectFault(world, { kind: 'lossy', nodes: ['n2'], way: 'out', share: 0.8, span: 5000 })
    const { faults } = world.network
    const micros = world.now * 1000
    expect(faults.getLossRate(nth(hosts, 1).index, 0, micros)).toBeCloseTo(0.8)
    expect(faults.getLossRate(0, nth(hosts, 1).index, micros)).toBe(0)
    world.run(6000)
    expect(faults.getLossRate(nth(hosts, 1).index, 0, micros)).toBe(0)
  })

  test('link temporarily overrides the delay between two datacenters', () => {
    const { world } = formCluster(3, { seed: 12 })
    const { links } = world.network
    const getDelay = (from: string, to: string) =>
      links.getLink({ name: 'a', dc: from }, { name: 'b', dc: to }).delay
    const link = { delay: { kind: 'constant', of: 50 } } as const
    injectFault(world, { kind: 'link', between: ['dc1', 'dc2'], link, span: 1000 })
    expect(getDelay('dc2', 'dc1')).toEqual(link.delay)
    expect(getDelay('dc1', 'dc1').kind).toBe('uniform')
    world.run(1000)
    expect(getDelay('dc2', 'dc1').kind).toBe('uniform')
  })

  test('link temporarily adds loss from one node to another, in one direction', () => {
    const { world, hosts } = formCluster(3, { seed: 14 })
    const { links } = world.network
    const one = nth(hosts, 0)
    const two = nth(hosts, 1)
    const three = nth(hosts, 2)
    const losses = (): number[] =>
      [links.getLink(one, two), links.getLink(two, one), links.getLink(one, three)].map(
        ({ loss }) => loss,
      )
    const ends = { from: [one.name], to: [two.name] }
    injectFault(world, { kind: 'link', ...ends, link: { loss: 0.3 }, span: 1000 })
    expect(losses()).toEqual([0.3, 0, 0])
    world.run(1000)
    expect(losses()).toEqual([0, 0, 0])
  })
})

test('a disk fault fails writes for the given span (seed 13)', () => {
  const { world } = formCluster(4, { seed: 13 })
  injectFault(world, { kind: 'disk', nodes: ['n2'], storing: 'fails', span: 2000 })
  injectFault(world, { kind: 'rejoin', nodes: ['n2'] })
  world.run(3000)
  expect(findEvents(world, 'store.failed').map(({ by }) => by)).toContain('n2')
  expect(world.host('n2').diskMode).toBe('works')
})

test('a slow disk keeps writes in order, and a crash loses pending writes (seed 15)', () => {
  const { world } = formCluster(2, { seed: 15 })
  const host = world.host('n2')
  injectFault(world, { kind: 'slow disk', nodes: ['n2'], maxLatency: 500, span: 1000 })
  const written: string[] = []
  const write = host.write.bind(host)
  host.write = (key, bytes) => {
    written.push(`${bytes?.[0]}`)
    write(key, bytes)
  }
  const store = (value: number): void =>
    world.drive(host, () => [
      { kind: 'persist', ticket: 2 * value, key: 'row', bytes: Uint8Array.of(value) },
    ])
  for (let value = 0; value < 5; value++) store(value)
  world.run(1000)
  expect(written).toEqual(['0', '1', '2', '3', '4'])
  expect(host.maxExtraWriteLatency).toBe(0)
  store(5)
  injectFault(world, { kind: 'crash', nodes: ['n2'] })
  world.run(1000)
  expect(written).toHaveLength(5)
})

test('a fault script applies its steps at their scheduled times (seed 14)', () => {
  const { world, hosts } = formCluster(4, { seed: 14 })
  const from = world.now
  const steps: readonly FaultStep[] = [
    { at: from + 1000, fault: { kind: 'crash', nodes: ['n2'] } },
    { at: from + 2000, fault: { kind: 'start', nodes: ['n2'] } },
    { at: from + 2000, fault: { kind: 'crash', nodes: ['n3'] } },
  ]
  scheduleFaults(world, steps)
  const formatLiveness = (): string =>
    hosts.map(({ node }) => (node === undefined ? '-' : '+')).join('')
  const livenessSamples = [500, 1000, 1000].map((span) => {
    world.run(span)
    return formatLiveness()
  })
  expect(livenessSamples).toEqual(['++++', '+-++', '++-+'])
})
