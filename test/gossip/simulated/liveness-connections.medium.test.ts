/**
 * Tests liveness connections: a process exit is detected cluster-wide within a second, and other
 * connection failures cause no false positives.
 */
import { describe, expect, test } from '@jest/globals'
import { injectFault, type Fault } from '../../../simulations/engine/fault.ts'
import { World } from '../../../simulations/engine/world.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import { MAX_RECEIVED_FRAME_BYTES } from '../../../src/gossip/dissemination/message-sender.ts'
import { sample } from '../../harness/soak.ts'
import {
  listMarkedDown,
  sumCounter,
  formCluster,
  measureDetectionTime,
  listHostNames,
  nth,
  findEvents,
  hasGossipConverged,
} from './cluster-helpers.ts'

const SEED_COUNT = sample(4, 1)

describe('a crash is detected by all nodes', () => {
  test.each([
    { clusterSize: 2, victims: 1, deadlineMs: 500 },
    { clusterSize: 3, victims: 1, deadlineMs: 500 },
    { clusterSize: 5, victims: 1, deadlineMs: 700 },
    { clusterSize: 30, victims: 1, deadlineMs: 800 },
    { clusterSize: 30, victims: 3, deadlineMs: 900 },
    { clusterSize: 120, victims: 1, deadlineMs: 800 },
  ])(
    '$victims of $clusterSize within $deadlineMs ms (from seed 1 on)',
    ({ clusterSize, victims, deadlineMs }) => {
      for (let seed = 1; seed <= SEED_COUNT; seed++) {
        const world = new World({ seed })
        const hosts = Array.from({ length: clusterSize }, (_, index) => world.add(`n${index + 1}`))
        world.settle(hosts)
        world.run(2000 + 617 * seed)
        const since = world.now
        const dead = hosts.slice(1, 1 + victims)
        for (const host of dead) world.crash(host)
        world.run(deadlineMs)
        expect(measureDetectionTime(world, dead, world.live, since)).toBeLessThan(deadlineMs)
        expect(listMarkedDown(world, since)).toEqual(listHostNames(dead))
      }
    },
  )

  test('with evidence that names the observer whose connection was refused (seed 9)', () => {
    const { world, hosts } = formCluster(12, { seed: 9 })
    const { hostId } = nth(hosts, 4)
    world.crash(nth(hosts, 4))
    world.run(2000)
    for (const { node } of world.live) {
      const evidence = node?.evidence(hostId) ?? []
      expect(evidence.some(({ by, phi }) => /^n\d+$/.test(by) && (phi ?? 0) > 0)).toBe(true)
      const downEntry = evidence.find(({ kind }) => kind === 'down')
      expect(downEntry?.detail).toMatch(/^its process exited: it refused connections from n\d+$/)
    }
  })

  test('by probing if its observers crash with it (from seed 1 on)', () => {
    for (let seed = 1; seed <= SEED_COUNT; seed++) {
      const { world, hosts } = formCluster(20, { seed })
      const since = world.now
      const dead = hosts.slice(2, 9)
      for (const host of dead) world.crash(host)
      world.run(5000)
      expect(measureDetectionTime(world, dead, world.live, since)).toBeDefined()
    }
  })

  test('only after a suspicion if the machine fails without closing connections (seed 10)', () => {
    const { world } = formCluster(12, { seed: 10 })
    const since = world.now
    injectFault(world, { kind: 'outage', nodes: ['n5'] })
    world.run(8000)
    expect(sumCounter(world, 'lines.ended')).toBe(0)
    expect(findEvents(world, 'member.down', since)[0]?.at).toBeGreaterThan(since + 1400)
  })
})

describe('no node is marked down', () => {
  const others = ['n1', 'n2', 'n4', 'n5', 'n6', 'n7', 'n8']
  const target = ['n3']
  const faults: Record<string, Fault> = {
    'if a firewall briefly refuses connections': {
      kind: 'refuse',
      from: others,
      to: target,
      breaks: false,
      datagrams: true,
      span: 1000,
    },
    'if a proxy restarts': {
      kind: 'refuse',
      from: others,
      to: target,
      breaks: true,
      datagrams: false,
      span: 5000,
    },
    "if an observer's outgoing connections break": {
      kind: 'refuse',
      from: target,
      to: others,
      breaks: true,
      datagrams: true,
      span: 1000,
    },
    'if a process pauses briefly': { kind: 'stall', nodes: target, span: 1300 },
  }

  test.each(Object.entries(faults))('%s (from seed 1 on)', (_, fault) => {
    for (let seed = 1; seed <= SEED_COUNT; seed++) {
      const { world } = formCluster(8, { seed })
      injectFault(world, fault)
      world.run(12_000)
      expect(listMarkedDown(world)).toEqual([])
      expect(hasGossipConverged(world)).toBe(true)
    }
  })

  test('or suspected if a process restarts within 0.3 s (seed 11)', () => {
    const { world, hosts } = formCluster(8, { seed: 11 })
    world.crash(nth(hosts, 2))
    world.run(300)
    world.start(nth(hosts, 2))
    world.run(5000)
    expect([listMarkedDown(world), findEvents(world, 'member.suspect')]).toEqual([[], []])
    expect(hasGossipConverged(world)).toBe(true)
  })
})

test('a peer that closes idle connections is not marked down, and reconnects back off (seed 12)', () => {
  const { world, hosts } = formCluster(2, { seed: 12 })
  const one = nth(hosts, 0)
  const other = nth(hosts, 1)
  let connects = 0
  world.network.onSent = ({ from, via, bytes }) => {
    const message = decodeGossipMessage(bytes, MAX_RECEIVED_FRAME_BYTES)
    if ('kind' in message || message.body.kind !== 'ping' || via === 'datagram') return
    if (from === one) connects++
    world.after(5000, () => {
      world.breakConnection(one, other)
    })
  }
  world.run(3_600_000)
  expect(listMarkedDown(world)).toEqual([])
  expect(findEvents(world, 'member.suspect')).toEqual([])
  expect(connects).toBeGreaterThan(4)
  expect(connects).toBeLessThan(30)
})
