/** Tests the settings that disable individual protocol features for comparison with plain SWIM. */
import { describe, expect, test } from '@jest/globals'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import { MAX_RECEIVED_FRAME_BYTES } from '../../../src/gossip/dissemination/message-sender.ts'
import type { ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import { lifeguardParts, plainSwim } from '../../../simulations/protocols/variants.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { sample } from '../../harness/soak.ts'
import {
  listMarkedDown,
  formCluster,
  measureDetectionTime,
  nth,
  findEvents,
  hasGossipConverged,
  type FormedCluster,
} from './cluster-helpers.ts'

type Variant = Partial<ProtocolSettings>

interface OutageResult extends FormedCluster {
  /**
   * Message kinds and transports used after the outage, such as `ping stream` or `nack datagram`.
   */
  readonly sent: ReadonlySet<string>
  readonly since: number
  readonly detectionMs: number | undefined
}

/** Forms a cluster, powers off some machines and runs for another 30 seconds. */
function runOutage(count: number, victims: number, settings: Variant, seed: number): OutageResult {
  const { world, hosts } = formCluster(count, { seed, settings })
  const sent = new Set<string>()
  world.network.onSent = ({ bytes, via }) => {
    const message = decodeGossipMessage(bytes, MAX_RECEIVED_FRAME_BYTES)
    if (!('kind' in message)) sent.add(`${message.body.kind} ${via}`)
  }
  const since = world.now
  const dead = hosts.slice(2, 2 + victims)
  injectFault(world, { kind: 'outage', nodes: dead.map(({ name }) => name) })
  world.run(30_000)
  return {
    world,
    hosts,
    sent,
    since,
    detectionMs: measureDetectionTime(world, dead, world.live, since),
  }
}

describe('plain SWIM (seed 1)', () => {
  const swim = runOutage(30, 1, plainSwim, 1)
  const defaults = runOutage(30, 1, {}, 1)

  test('uses no nacks, stream pings or phi monitoring', () => {
    expect(defaults.sent).toContain('nack datagram')
    expect(defaults.sent).toContain('ping stream')
    expect(swim.sent).not.toContain('nack datagram')
    expect(swim.sent).not.toContain('ping stream')
    expect(countMonitoredPeers(swim.world)).toBe(0)
    expect(countMonitoredPeers(defaults.world)).toBeGreaterThan(29)
  })

  test('takes over 5 log10 N seconds to detect a failure, and the default protocol about half that or less', () => {
    const shortest = 5000 * Math.log10(30)
    expect(swim.detectionMs).toBeGreaterThan(shortest + 500)
    expect(swim.detectionMs).toBeLessThan(shortest + 5000)
    expect(defaults.detectionMs).toBeLessThan(shortest / 2 + 500)
    expect(listMarkedDown(swim.world, swim.since)).toEqual(['n3'])
  })

  test.each(Object.entries(lifeguardParts))(
    'still detects a failure with the Lifeguard component %s',
    (_, component) => {
      const { detectionMs, world, since } = runOutage(
        sample(30, 16),
        1,
        { ...plainSwim, ...component },
        2,
      )
      expect(detectionMs).toBeLessThan(15_000)
      expect(listMarkedDown(world, since)).toEqual(['n3'])
      expect(hasGossipConverged(world)).toBe(true)
    },
  )
})

/** Counts the peers monitored by phi, summed over all live nodes. */
function countMonitoredPeers(world: World): number {
  return world.live.reduce((sum, host) => {
    const { members } = assertDefined(host.node, 'running node').view(world.now)
    return sum + members.filter(({ phi }) => phi !== null).length
  }, 0)
}

/** Pauses a node for two seconds and returns the evidence for how its suspicions were cleared. */
function collectRefutations(settings: Variant, seed: number): string[] {
  const { world, hosts } = formCluster(20, { seed, settings })
  const paused = nth(hosts, 5)
  world.stall(paused, 2000)
  world.run(10_000)
  expect(findEvents(world, 'member.refuted').length).toBeGreaterThan(0)
  return hosts.flatMap((host) => listRefutationDetails(host, paused))
}

function listRefutationDetails(observer: VirtualHost, subject: VirtualHost): string[] {
  const evidence = assertDefined(observer.node, 'running node').evidence(subject.hostId)
  return evidence.filter(({ kind }) => kind === 'refuted').map(({ detail }) => detail)
}

test('without phiSuspicion, failure detection on the wan profile is slower', () => {
  const sumDetectionTimes = (settings: Variant): number => {
    let sum = 0
    for (let seed = 1; seed <= sample(8, 4); seed++) {
      const world = new World({ seed, settings, profile: 'wan', link: { loss: 0.01 } })
      const hosts = Array.from({ length: 30 }, (_, index) => world.add(`n${index + 1}`))
      world.settle(hosts)
      world.run(30_000)
      const since = world.now
      const dead = hosts.slice(2, 3)
      injectFault(world, { kind: 'outage', nodes: ['n3'] })
      const measure = () => measureDetectionTime(world, dead, world.live, since)
      world.until(() => measure() !== undefined, 14_000, 1000)
      sum += measure() ?? Infinity
    }
    return sum
  }
  expect(sumDetectionTimes({ phiSuspicion: false })).toBeGreaterThan(1.04 * sumDetectionTimes({}))
})

test("without implicitRefutation, only rumors clear a suspicion, not the suspect's own messages", () => {
  const isDirectEvidence = (detail: string): boolean => detail.startsWith('responded directly')
  expect(collectRefutations({}, 3).some(isDirectEvidence)).toBe(true)
  expect(collectRefutations({ implicitRefutation: false }, 3).some(isDirectEvidence)).toBe(false)
})
