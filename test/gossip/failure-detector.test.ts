/**
 * Tests how probe outcomes and phi affect the target's state and the prober's local health, in
 * virtual time.
 */
import { describe, expect, test } from '@jest/globals'
import type { Effect, Millis } from '../../src/base/machine.js'
import { Random } from '../../src/base/random.js'
import type { GossipEvent } from '../../src/gossip/event.js'
import { SELF, type RowNumber } from '../../src/gossip/table/members.js'
import { Gossip } from '../../src/gossip/gossip.js'
import type { Probe } from '../../src/gossip/probes/prober.js'
import { PHI_MAX } from '../../src/gossip/probes/phi.js'
import { settingsFor, type GossipSettings } from '../../src/gossip/settings.js'
import { Writer } from '../../src/base/bytes.js'
import { markOf } from '../../src/gossip/wire/cluster-identity.js'
import { writeHead } from '../../src/gossip/wire/codec.js'
import { node } from './fixture.js'

const PROBED: RowNumber = 1

/**
 * Creates a node in a cluster of eight that received an ack at 600 ms, and a probe that it started
 * at 500 ms.
 */
function prober(
  unheard: RowNumber[] = [],
  more: Partial<Probe> = {},
  changes: Partial<GossipSettings> = {},
): { gossip: Gossip; probe: Probe } {
  const self = node(0)
  const settings = settingsFor('lan', changes)
  const options = { ...self, settings, cluster: 'test', restored: null, wall: 1_000_000 }
  const gossip = new Gossip({ ...options, random: Random.from(1) }, 0)
  for (let i = 1; i < 8; i++) gossip.roster.admit(node(i), 0, 0)
  gossip.isolation.proved(600)
  const { tag } = node(PROBED)
  const probed = { seq: 1, row: PROBED, tag, steady: false, again: false, startedAt: 500 }
  const outcome = { stage: 'indirect', deadline: 1000, unheard, refused: false } as const
  return { gossip, probe: { ...probed, ...outcome, ...more } }
}

function state({ members }: Gossip): string {
  return members.state(PROBED)
}

describe('a failed probe', () => {
  test('worsens local health by one for each relay that sent no nack', () => {
    const { gossip, probe } = prober([2, 3])
    gossip.detector.failed(probe, 1000)
    expect(gossip.health.score).toBe(2)
  })

  test('does not count relays that have since gone down or left', () => {
    const { gossip, probe } = prober([2, 3])
    gossip.members.set(2, 'down', 0, 900)
    gossip.members.set(3, 'left', 0, 900)
    gossip.detector.failed(probe, 1000)
    expect([gossip.health.score, state(gossip)]).toEqual([0, 'suspect'])
  })

  test('with a refused connection suspects the target at once, even with degraded local health', () => {
    const { gossip, probe } = prober([2, 3], { refused: true })
    gossip.health.worsen(3)
    gossip.detector.failed(probe, 1000)
    expect([gossip.health.score, state(gossip)]).toEqual([3, 'suspect'])
  })

  test('needs a second failure before suspicion if local health is degraded', () => {
    const { gossip, probe } = prober([2])
    gossip.detector.failed(probe, 1000)
    expect([gossip.prober.size, state(gossip)]).toEqual([1, 'alive'])
    gossip.detector.failed({ ...probe, again: true }, 2000)
    expect(state(gossip)).toBe('suspect')
  })
})

describe('phi above the threshold', () => {
  const LONG = 60_000

  /** Creates a node whose monitored peers never respond, and returns one of those peers. */
  function listener(settings: Partial<GossipSettings> = {}): {
    gossip: Gossip
    subject: RowNumber
  } {
    const { gossip } = prober([], {}, settings)
    gossip.edges.take(1000, false)
    const subject = [1, 2, 3, 4, 5, 6, 7].find((row) => gossip.edges.observes(row)) ?? SELF
    return { gossip, subject }
  }

  test('suspects the peer once', () => {
    const { gossip, subject } = listener()
    gossip.isolation.proved(LONG)
    gossip.detector.silent(LONG)
    gossip.detector.silent(LONG + 1)
    expect(gossip.members.state(subject)).toBe('suspect')
    expect(gossip.suspicions.accusers(subject)).toEqual([{ by: node(0).tag, phi: PHI_MAX }])
  })

  test("confirms another node's suspicion", () => {
    const { gossip, subject } = listener()
    const about = gossip.members.tag(subject)
    const accusers = [{ by: node(9).tag, phi: 9 }]
    const claim = { kind: 'claim', about, state: 'suspect', incarnation: 0, accusers } as const
    gossip.detector.hear(claim, 1000)
    gossip.isolation.proved(LONG)
    gossip.detector.silent(LONG)
    expect(gossip.suspicions.accusers(subject).map(({ by }) => by)).toEqual([
      node(9).tag,
      node(0).tag,
    ])
  })

  test('is ignored if no member has responded since the ack was due', () => {
    const { gossip, subject } = listener({ isolationCap: 2 * LONG })
    gossip.detector.silent(LONG)
    expect(gossip.members.state(subject)).toBe('alive')
  })

  test('is ignored if phiAccuses is off', () => {
    const { gossip, subject } = listener({ phiAccuses: false })
    gossip.isolation.proved(LONG)
    gossip.detector.silent(LONG)
    expect(gossip.members.state(subject)).toBe('alive')
  })
})

describe('a probe answered by a different instance', () => {
  test('suspects the target at once, even with degraded local health', () => {
    const { gossip, probe } = prober([2, 3])
    gossip.health.worsen(3)
    gossip.detector.displaced(probe, 700)
    expect([gossip.health.score, state(gossip)]).toEqual([3, 'suspect'])
  })

  test("does not affect the target's next generation", () => {
    const { gossip, probe } = prober()
    gossip.roster.admit(node(PROBED, { generation: 2000 }), 0, 650)
    gossip.detector.displaced(probe, 700)
    expect(state(gossip)).toBe('alive')
  })
})

test('verifying a down rumor has no effect once the member has been forgotten', () => {
  const { gossip } = prober()
  const { tag } = node(PROBED)
  const down = { state: 'down', incarnation: 0, accusers: [] } as const
  const claim = { kind: 'claim', about: tag, ...down } as const
  gossip.detector.hear(claim, 700)
  expect(gossip.suspicions.verifying.get(PROBED)).toBe(claim)
  gossip.detector.bury(PROBED, 'left', 800)
  gossip.roster.forget(PROBED, 900)
  gossip.detector.believe(PROBED, claim, 1000)
  expect(gossip.members.has(PROBED)).toBe(false)
})

test("a member that reuses a forgotten member's index inherits no round-trip times", () => {
  const { gossip } = prober()
  gossip.trips.measured(PROBED, 300)
  gossip.detector.bury(PROBED, 'left', 800)
  gossip.roster.forget(PROBED, 900)
  expect(gossip.roster.admit(node(9), 0, 1000)).toBe(PROBED)
  expect(gossip.trips.of(PROBED)).toBe(null)
})

/** Reports every requested disk write as successful. */
function storeAll(gossip: Gossip, effects: readonly Effect<GossipEvent>[], now: Millis): void {
  for (const effect of effects)
    if (effect.kind === 'persist') gossip.stored(effect.ticket, true, now)
}

test('a down rumor is not confirmed by silence while the local node was restarting its generation', () => {
  const { gossip } = prober()
  storeAll(gossip, gossip.command({ kind: 'start' }, 0), 0)
  const accusers = [{ by: node(3).tag, phi: 9 }]
  const { tag } = node(PROBED)
  gossip.detector.hear({ kind: 'claim', about: tag, state: 'down', incarnation: 0, accusers }, 10)
  // The node ignores all messages until its new generation is persisted.
  const effects = gossip.command({ kind: 'rejoin' }, 20)
  storeAll(gossip, effects, 5000)
  gossip.wake(5001)
  expect(state(gossip)).toBe('alive')
  gossip.wake(9000)
  expect(state(gossip)).toBe('down')
})

test('a down member can be pinged again after a different node responded at its address', () => {
  const { gossip } = prober()
  storeAll(gossip, gossip.command({ kind: 'start' }, 0), 0)
  gossip.members.set(PROBED, 'down', 0, 0)
  const { tag, address } = node(PROBED)
  const refuted = {
    kind: 'claim',
    about: tag,
    state: 'alive',
    incarnation: 1,
    accusers: [],
  } as const
  gossip.detector.hear(refuted, 1)
  expect(gossip.suspicions.inquiring.has(PROBED)).toBe(true)
  const out = new Writer(1400)
  const sender = { cluster: markOf('test'), sender: node(2).tag, incarnation: 0, digest: 0 }
  const seq = gossip.contacts.number() - 1
  writeHead(out, { ...sender, whoAreYou: false, settled: false }, { kind: 'mistaken', seq })
  gossip.receive(address, out.take(), 'datagram', 2)
  expect(gossip.suspicions.inquiring.has(PROBED)).toBe(false)
})
