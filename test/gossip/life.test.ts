/**
 * Tests the lifecycle of the local member: it stays silent until its generation is persisted,
 * refutes suspicions, ends by leaving or draining, and starts a new generation if peers believe
 * that it left.
 */
import { describe, expect, test } from '@jest/globals'
import { EvidenceLog } from '../../src/gossip/table/evidence.js'
import { WallTime } from '../../src/gossip/table/wall-time.js'
import { NUMBER_LIMIT, type Claim, type MemberIntroduction } from '../../src/gossip/wire/claim.js'
import { Counters } from '../../src/gossip/counters.js'
import type { GossipEvent } from '../../src/gossip/event.js'
import { Health } from '../../src/gossip/probes/health.js'
import type { Identity } from '../../src/gossip/identity.js'
import { Life } from '../../src/gossip/membership/life.js'
import { SELF, type Members } from '../../src/gossip/table/members.js'
import { Outbox } from '../../src/gossip/outbox.js'
import type { MemberState } from '../../src/gossip/precedence.js'
import { Rumors } from '../../src/gossip/dissemination/rumors.js'
import { clocksOf, node, tableOf } from './fixture.js'
import { settingsFor } from '../../src/gossip/settings.js'

const WALL = 5_000_000

interface Lived {
  readonly life: Life
  readonly members: Members
  readonly health: Health
  readonly rumors: Rumors
  /** Returns the write IDs (by key) and the events since the last call. */
  readonly look: () => { tickets: Map<string, number>; events: GossipEvent[] }
}

function born(): Lived {
  const [members, outbox, rumors] = [tableOf(3), new Outbox(), new Rumors(4)]
  const health = new Health(settingsFor('lan'), outbox)
  const parts = { members, rumors, outbox, health, counters: new Counters() }
  const evidence = new EvidenceLog(new WallTime(WALL, 0))
  const life = new Life({ ...parts, clocks: clocksOf(outbox, WALL), evidence }, 'test')
  const look = () => {
    const tickets = new Map<string, number>()
    const events: GossipEvent[] = []
    for (const effect of outbox.drain()) {
      if (effect.kind === 'persist') tickets.set(effect.key, effect.ticket)
      if (effect.kind === 'event') events.push(effect.event)
    }
    return { tickets, events }
  }
  return { life, members, health, rumors, look }
}

function running(): Lived {
  const it = born()
  it.life.start(0)
  for (const ticket of it.look().tickets.values()) it.life.stored(ticket, true, 0)
  it.look()
  return it
}

function claim(state: MemberState, incarnation: number): Claim {
  return { kind: 'claim', about: node(0).tag, state, incarnation, accusers: [] }
}

function introduction(identity: Identity, state: MemberState = 'alive'): MemberIntroduction {
  return { kind: 'introduction', identity, state, incarnation: 0, age: 0 }
}

const kinds = (events: readonly GossipEvent[]): string[] => events.map(({ kind }) => kind)

describe('a starting node', () => {
  test('persists its identity and generation, and gossips only once both are stored', () => {
    const { life, rumors, look } = born()
    life.start(0)
    const { tickets, events } = look()
    expect([...tickets.keys()]).toEqual(['node', 'generation', 'seen'])
    expect([life.phase, events, rumors.pending]).toEqual(['starting', [], false])
    const [own = 0, generation = 0, seen = 0] = tickets.values()
    expect(life.stored(seen, true, 1)).toBe(false)
    expect(life.stored(generation, true, 1)).toBe(false)
    expect(life.running).toBe(false)
    expect(life.stored(own, true, 2)).toBe(true)
    expect([life.running, rumors.pending]).toEqual([true, true])
    expect(look().events).toEqual([
      { kind: 'gossip.started', self: node(0) },
      { kind: 'member.up', member: node(0), incarnation: 0 },
    ])
  })

  test('fails permanently if either write fails', () => {
    for (const failing of [0, 1]) {
      const { life, look } = born()
      life.start(0)
      const tickets = [...look().tickets.values()]
      tickets.forEach((ticket, i) => life.stored(ticket, i !== failing, 0))
      expect(life.phase).toBe('failed')
      expect(kinds(look().events)).toEqual(['store.failed'])
      life.start(1)
      expect(look().tickets.size).toBe(0)
    }
  })

  test('ignores updates about itself until it is running', () => {
    const { life, look } = born()
    expect(life.hear(claim('suspect', 0), 0)).toBe(false)
    expect(life.hear(claim('left', 0), 0)).toBe(false)
    expect(look().tickets.size).toBe(0)
  })
})

describe('an update about the local node', () => {
  test.each(['suspect', 'down'] as const)(
    'with state %s is refuted with a higher incarnation',
    (state) => {
      const { life, members, health } = running()
      expect(life.hear(claim(state, 4), 10)).toBe(true)
      expect([members.state(SELF), members.incarnation(SELF)]).toEqual(['alive', 5])
      expect(health.score).toBe(1)
    },
  )

  test('that was already refuted gets a reply but does not worsen local health again', () => {
    const { life, members, health } = running()
    life.hear(claim('suspect', 4), 10)
    expect(life.hear(claim('suspect', 4), 11)).toBe(true)
    expect([members.incarnation(SELF), health.score]).toEqual([5, 1])
  })

  test('with state alive and a higher incarnation is adopted silently', () => {
    const { life, members } = running()
    expect(life.hear(claim('alive', 7), 10)).toBe(false)
    expect(members.incarnation(SELF)).toBe(7)
    expect(life.hear(claim('alive', 3), 10)).toBe(false)
    expect(members.incarnation(SELF)).toBe(7)
  })

  test('with an incarnation near the limit starts a new generation instead of wrapping', () => {
    const { life, members, look } = running()
    life.hear(claim('suspect', NUMBER_LIMIT - 1), 10)
    expect(life.phase).toBe('starting')
    life.stored(look().tickets.get('generation') ?? 0, true, 11)
    expect([life.running, members.incarnation(SELF)]).toEqual([true, 0])
  })

  test.each(['removed', 'replaced'] as const)('with state %s stops the node permanently', (as) => {
    const { life, look } = running()
    expect(life.hear(claim(as, 0), 10)).toBe(false)
    life.hear(claim(as, 0), 11)
    expect([life.phase, look().events]).toEqual(['failed', [{ kind: 'self.banned', as }]])
    expect(life.reborn(12)).toBe(false)
    expect(life.phase).toBe('failed')
  })
})

describe('a new generation', () => {
  test('starts on a rumor that the node left, is persisted before use, and keeps the metadata', () => {
    const { life, members, look } = running()
    members.setFacts(SELF, [{ key: 'a', version: 3, value: null }], 3)
    expect(life.hear(claim('left', 0), 10_000)).toBe(false)
    const { tickets, events } = look()
    expect([life.phase, [...tickets.keys()], events]).toEqual(['starting', ['generation'], []])
    life.stored(tickets.get('generation') ?? 0, true, 10_001)
    const next = node(0, { generation: 5010 })
    expect(members.identity(SELF)).toEqual(next)
    expect([members.version(SELF), members.facts(SELF).length]).toEqual([3, 1])
    expect(look().events).toMatchObject([
      { kind: 'self.reborn', self: next },
      { kind: 'member.up' },
    ])
  })

  test('exceeds the previous one even if the clock has not advanced', () => {
    const { life, members, look } = running()
    for (const expected of [5000, 5001, 5002]) {
      life.reborn(0)
      life.stored(look().tickets.get('generation') ?? 0, true, 0)
      expect(members.identity(SELF).generation).toBe(expected)
    }
  })
})

describe('an instance with the local host ID', () => {
  test('and a higher generation is a conflict that stops the local node', () => {
    const { life, look } = running()
    const other = node(0, { generation: 2000, address: '10.7.7.7:1' })
    life.meet(introduction(other), 10)
    expect(life.phase).toBe('failed')
    expect(look().events).toEqual([
      { kind: 'identity.conflict', address: '10.7.7.7:1', generation: 2000 },
    ])
  })

  test('and the same generation: the lower address starts a new generation and the higher one stops', () => {
    const [low, high] = [running(), running()]
    low.life.meet(introduction(node(0, { address: '10.7.7.7:1' })), 10)
    expect(low.life.phase).toBe('starting')
    high.life.meet(introduction(node(0, { address: '10.0.0.0:1' })), 10)
    expect([high.life.phase, kinds(high.look().events)]).toEqual(['failed', ['identity.conflict']])
  })

  test('and a lower generation is ignored', () => {
    const { life, look } = running()
    life.meet(introduction(node(0, { generation: 999 }), 'down'), 10)
    expect([life.running, look().events]).toEqual([true, []])
  })

  test('that is the local instance itself is refuted only if reported down', () => {
    const { life, members } = running()
    expect(life.meet(introduction(node(0), 'down'), 10)).toBe(true)
    expect(members.incarnation(SELF)).toBe(1)
    expect(life.meet(introduction(node(0)), 10)).toBe(false)
  })
})

describe('a graceful shutdown', () => {
  test.each([
    ['left', false],
    ['down', true],
  ] as const)('as %s is announced once, and emits self.left on completion', (state, drained) => {
    const { life, members, look } = running()
    expect(life.end(state, 10)).toBe(true)
    expect([life.phase, members.state(SELF)]).toEqual(['ending', state])
    expect(life.end(state, 11)).toBe(false)
    life.ended(0)
    expect(life.phase).toBe('ended')
    expect(look().events).toEqual([{ kind: 'self.left', drained }])
  })

  test('is rejected if the node has not started', () => {
    expect(born().life.end('left', 0)).toBe(false)
  })
})

test('a running node persists its last-seen time every ten minutes', () => {
  const { life, look } = running()
  const times: number[] = []
  for (let i = 0; i < 3; i++) {
    times.push(life.wakeAt)
    life.wake(life.wakeAt - 1)
    expect(look().tickets.size).toBe(0)
    life.wake(life.wakeAt)
    expect([...look().tickets.keys()]).toEqual(['seen'])
  }
  expect(times).toEqual([600_000, 1_200_000, 1_800_000])
})
