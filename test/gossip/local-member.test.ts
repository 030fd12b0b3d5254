/**
 * Tests the lifecycle of the local member: it stays silent until its generation is persisted,
 * refutes suspicions, ends by leaving or draining, and starts a new generation if peers believe
 * that it left.
 */
import { describe, expect, test } from '@jest/globals'
import { EvidenceLog } from '../../src/gossip/table/evidence.js'
import { WallTime } from '../../src/gossip/table/wall-time.js'
import {
  WIRE_NUMBER_LIMIT,
  type MemberUpdate,
  type MemberIntroduction,
} from '../../src/gossip/wire/member-update.js'
import { Counters } from '../../src/gossip/counters.js'
import type { GossipEvent } from '../../src/gossip/event.js'
import { LocalHealth } from '../../src/gossip/probes/local-health.js'
import type { Identity } from '../../src/gossip/identity.js'
import { LocalMember } from '../../src/gossip/membership/local-member.js'
import { SELF, type MemberTable } from '../../src/gossip/table/members.js'
import { Outbox } from '../../src/gossip/outbox.js'
import type { MemberState } from '../../src/gossip/precedence.js'
import { RumorQueue } from '../../src/gossip/dissemination/rumors.js'
import { createClocks, createTestIdentity, createMemberTable } from './fixture.js'
import { createGossipSettings } from '../../src/gossip/settings.js'

const WALL = 5_000_000

interface Fixture {
  readonly life: LocalMember
  readonly members: MemberTable
  readonly health: LocalHealth
  readonly rumors: RumorQueue
  /** Returns the write IDs (by key) and the events since the last call. */
  readonly drain: () => { tickets: Map<string, number>; events: GossipEvent[] }
}

function createUnstarted(): Fixture {
  const [members, outbox, rumors] = [createMemberTable(3), new Outbox(), new RumorQueue(4)]
  const health = new LocalHealth(createGossipSettings('lan'), outbox)
  const parts = { members, rumors, outbox, health, counters: new Counters() }
  const evidence = new EvidenceLog(new WallTime(WALL, 0))
  const life = new LocalMember({ ...parts, clocks: createClocks(outbox, WALL), evidence }, 'test')
  const drain = () => {
    const tickets = new Map<string, number>()
    const events: GossipEvent[] = []
    for (const effect of outbox.drain()) {
      if (effect.kind === 'persist') tickets.set(effect.key, effect.ticket)
      if (effect.kind === 'event') events.push(effect.event)
    }
    return { tickets, events }
  }
  return { life, members, health, rumors, drain }
}

function createRunning(): Fixture {
  const fixture = createUnstarted()
  fixture.life.start(0)
  for (const ticket of fixture.drain().tickets.values())
    fixture.life.handleWriteResult(ticket, true, 0)
  fixture.drain()
  return fixture
}

function updateAboutSelf(state: MemberState, incarnation: number): MemberUpdate {
  return {
    kind: 'member-update',
    about: createTestIdentity(0).tag,
    state,
    incarnation,
    accusers: [],
  }
}

function introduction(identity: Identity, state: MemberState = 'alive'): MemberIntroduction {
  return { kind: 'introduction', identity, state, incarnation: 0, age: 0 }
}

const kinds = (events: readonly GossipEvent[]): string[] => events.map(({ kind }) => kind)

describe('a starting node', () => {
  test('persists its identity and generation, and gossips only once both are stored', () => {
    const { life, rumors, drain } = createUnstarted()
    life.start(0)
    const { tickets, events } = drain()
    expect([...tickets.keys()]).toEqual(['node', 'generation', 'seen'])
    expect([life.phase, events, rumors.hasPending]).toEqual(['starting', [], false])
    const [own = 0, generation = 0, seen = 0] = tickets.values()
    expect(life.handleWriteResult(seen, true, 1)).toBe(false)
    expect(life.handleWriteResult(generation, true, 1)).toBe(false)
    expect(life.running).toBe(false)
    expect(life.handleWriteResult(own, true, 2)).toBe(true)
    expect([life.running, rumors.hasPending]).toEqual([true, true])
    expect(drain().events).toEqual([
      { kind: 'gossip.started', self: createTestIdentity(0) },
      { kind: 'member.up', member: createTestIdentity(0), incarnation: 0 },
    ])
  })

  test('fails permanently if either write fails', () => {
    for (const failing of [0, 1]) {
      const { life, drain } = createUnstarted()
      life.start(0)
      const tickets = [...drain().tickets.values()]
      tickets.forEach((ticket, i) => life.handleWriteResult(ticket, i !== failing, 0))
      expect(life.phase).toBe('failed')
      expect(kinds(drain().events)).toEqual(['store.failed'])
      life.start(1)
      expect(drain().tickets.size).toBe(0)
    }
  })

  test('ignores updates about itself until it is running', () => {
    const { life, drain } = createUnstarted()
    expect(life.handleUpdateAboutSelf(updateAboutSelf('suspect', 0), 0)).toBe(false)
    expect(life.handleUpdateAboutSelf(updateAboutSelf('left', 0), 0)).toBe(false)
    expect(drain().tickets.size).toBe(0)
  })
})

describe('an update about the local node', () => {
  test.each(['suspect', 'down'] as const)(
    'with state %s is refuted with a higher incarnation',
    (state) => {
      const { life, members, health } = createRunning()
      expect(life.handleUpdateAboutSelf(updateAboutSelf(state, 4), 10)).toBe(true)
      expect([members.state(SELF), members.incarnation(SELF)]).toEqual(['alive', 5])
      expect(health.score).toBe(1)
    },
  )

  test('that was already refuted gets a reply but does not worsen local health again', () => {
    const { life, members, health } = createRunning()
    life.handleUpdateAboutSelf(updateAboutSelf('suspect', 4), 10)
    expect(life.handleUpdateAboutSelf(updateAboutSelf('suspect', 4), 11)).toBe(true)
    expect([members.incarnation(SELF), health.score]).toEqual([5, 1])
  })

  test('with state alive and a higher incarnation is adopted silently', () => {
    const { life, members } = createRunning()
    expect(life.handleUpdateAboutSelf(updateAboutSelf('alive', 7), 10)).toBe(false)
    expect(members.incarnation(SELF)).toBe(7)
    expect(life.handleUpdateAboutSelf(updateAboutSelf('alive', 3), 10)).toBe(false)
    expect(members.incarnation(SELF)).toBe(7)
  })

  test('with an incarnation near the limit starts a new generation instead of wrapping', () => {
    const { life, members, drain } = createRunning()
    life.handleUpdateAboutSelf(updateAboutSelf('suspect', WIRE_NUMBER_LIMIT - 1), 10)
    expect(life.phase).toBe('starting')
    life.handleWriteResult(drain().tickets.get('generation') ?? 0, true, 11)
    expect([life.running, members.incarnation(SELF)]).toEqual([true, 0])
  })

  test.each(['removed', 'replaced'] as const)('with state %s stops the node permanently', (as) => {
    const { life, drain } = createRunning()
    expect(life.handleUpdateAboutSelf(updateAboutSelf(as, 0), 10)).toBe(false)
    life.handleUpdateAboutSelf(updateAboutSelf(as, 0), 11)
    expect([life.phase, drain().events]).toEqual(['failed', [{ kind: 'self.banned', as }]])
    expect(life.startNewGeneration(12)).toBe(false)
    expect(life.phase).toBe('failed')
  })
})

describe('a new generation', () => {
  test('starts on a rumor that the node left, is persisted before use, and keeps the metadata', () => {
    const { life, members, drain } = createRunning()
    members.setMetadata(SELF, [{ key: 'a', version: 3, value: null }], 3)
    expect(life.handleUpdateAboutSelf(updateAboutSelf('left', 0), 10_000)).toBe(false)
    const { tickets, events } = drain()
    expect([life.phase, [...tickets.keys()], events]).toEqual(['starting', ['generation'], []])
    life.handleWriteResult(tickets.get('generation') ?? 0, true, 10_001)
    const next = createTestIdentity(0, { generation: 5010 })
    expect(members.identity(SELF)).toEqual(next)
    expect([members.metadataVersion(SELF), members.metadata(SELF).length]).toEqual([3, 1])
    expect(drain().events).toMatchObject([
      { kind: 'self.reborn', self: next },
      { kind: 'member.up' },
    ])
  })

  test('exceeds the previous one even if the clock has not advanced', () => {
    const { life, members, drain } = createRunning()
    for (const expected of [5000, 5001, 5002]) {
      life.startNewGeneration(0)
      life.handleWriteResult(drain().tickets.get('generation') ?? 0, true, 0)
      expect(members.identity(SELF).generation).toBe(expected)
    }
  })
})

describe('an instance with the local host ID', () => {
  test('and a higher generation is a conflict that stops the local node', () => {
    const { life, drain } = createRunning()
    const other = createTestIdentity(0, { generation: 2000, address: '10.7.7.7:1' })
    life.handleOwnHostId(introduction(other), 10)
    expect(life.phase).toBe('failed')
    expect(drain().events).toEqual([
      { kind: 'identity.conflict', address: '10.7.7.7:1', generation: 2000 },
    ])
  })

  test('and the same generation: the lower address starts a new generation and the higher one stops', () => {
    const [low, high] = [createRunning(), createRunning()]
    low.life.handleOwnHostId(introduction(createTestIdentity(0, { address: '10.7.7.7:1' })), 10)
    expect(low.life.phase).toBe('starting')
    high.life.handleOwnHostId(introduction(createTestIdentity(0, { address: '10.0.0.0:1' })), 10)
    expect([high.life.phase, kinds(high.drain().events)]).toEqual(['failed', ['identity.conflict']])
  })

  test('and a lower generation is ignored', () => {
    const { life, drain } = createRunning()
    life.handleOwnHostId(introduction(createTestIdentity(0, { generation: 999 }), 'down'), 10)
    expect([life.running, drain().events]).toEqual([true, []])
  })

  test('that is the local instance itself is refuted only if reported down', () => {
    const { life, members } = createRunning()
    expect(life.handleOwnHostId(introduction(createTestIdentity(0), 'down'), 10)).toBe(true)
    expect(members.incarnation(SELF)).toBe(1)
    expect(life.handleOwnHostId(introduction(createTestIdentity(0)), 10)).toBe(false)
  })
})

describe('a graceful shutdown', () => {
  test.each([
    ['left', false],
    ['down', true],
  ] as const)('as %s is announced once, and emits self.left on completion', (state, drained) => {
    const { life, members, drain } = createRunning()
    expect(life.beginDeparture(state, 10)).toBe(true)
    expect([life.phase, members.state(SELF)]).toEqual(['ending', state])
    expect(life.beginDeparture(state, 11)).toBe(false)
    life.finishDeparture(0)
    expect(life.phase).toBe('ended')
    expect(drain().events).toEqual([{ kind: 'self.left', drained }])
  })

  test('is rejected if the node has not started', () => {
    expect(createUnstarted().life.beginDeparture('left', 0)).toBe(false)
  })
})

test('a running node persists its last-seen time every ten minutes', () => {
  const { life, drain } = createRunning()
  const times: number[] = []
  for (let i = 0; i < 3; i++) {
    times.push(life.wakeAt)
    life.wake(life.wakeAt - 1)
    expect(drain().tickets.size).toBe(0)
    life.wake(life.wakeAt)
    expect([...drain().tickets.keys()]).toEqual(['seen'])
  }
  expect(times).toEqual([600_000, 1_200_000, 1_800_000])
})
