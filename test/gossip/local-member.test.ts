/**
 * Tests the lifecycle of the local member: it stays silent until its generation is persisted,
 * refutes suspicions, ends by leaving or draining, and starts a new generation if peers believe
 * that it left.
 */
import { describe, expect, test } from '@jest/globals'
import { EvidenceLog } from '../../src/gossip/table/evidence.ts'
import { WallTime } from '../../src/gossip/table/wall-time.ts'
import {
  WIRE_NUMBER_LIMIT,
  type MemberUpdate,
  type MemberIntroduction,
} from '../../src/gossip/wire/member-update.ts'
import { Counters } from '../../src/gossip/counters.ts'
import type { GossipEvent } from '../../src/gossip/event.ts'
import { LocalHealth } from '../../src/gossip/probes/local-health.ts'
import type { Identity } from '../../src/gossip/identity.ts'
import { LocalMember } from '../../src/gossip/membership/local-member.ts'
import { SELF, type MemberTable } from '../../src/gossip/table/members.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import type { MemberState } from '../../src/gossip/precedence.ts'
import { RumorQueue } from '../../src/gossip/dissemination/rumors.ts'
import {
  createProtocolSettings,
  createClocks,
  createTestIdentity,
  createMemberTable,
} from './fixture.ts'

const WALL = 5_000_000

interface Fixture {
  readonly localMember: LocalMember
  readonly members: MemberTable
  readonly health: LocalHealth
  readonly rumors: RumorQueue
  /** Returns the write IDs (by key) and the events since the last call. */
  readonly drain: () => { writeIds: Map<string, number>; events: GossipEvent[] }
}

function createUnstarted(): Fixture {
  const members = createMemberTable(3)
  const outbox = new Outbox()
  const rumors = new RumorQueue(4)
  const health = new LocalHealth(createProtocolSettings(), outbox)
  const deps = { members, rumors, outbox, health, counters: new Counters() }
  const evidence = new EvidenceLog(new WallTime(WALL, 0))
  const localMember = new LocalMember(
    { ...deps, clocks: createClocks(outbox, WALL), evidence },
    'test',
  )
  const drain = () => {
    const writeIds = new Map<string, number>()
    const events: GossipEvent[] = []
    for (const effect of outbox.drain()) {
      if (effect.kind === 'persist') writeIds.set(effect.key, effect.ticket)
      if (effect.kind === 'event') events.push(effect.event)
    }
    return { writeIds, events }
  }
  return { localMember, members, health, rumors, drain }
}

function createRunning(): Fixture {
  const fixture = createUnstarted()
  fixture.localMember.start(0)
  for (const writeId of fixture.drain().writeIds.values())
    fixture.localMember.handleWriteResult(writeId, true, 0)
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

const listKinds = (events: readonly GossipEvent[]): string[] => events.map(({ kind }) => kind)

describe('a starting node', () => {
  test('persists its identity and generation, and gossips only once both are stored', () => {
    const { localMember, rumors, drain } = createUnstarted()
    localMember.start(0)
    const { writeIds, events } = drain()
    expect([...writeIds.keys()]).toEqual(['node', 'generation', 'seen'])
    expect([localMember.phase, events, rumors.hasPending]).toEqual(['starting', [], false])
    const [identityWrite = 0, generationWrite = 0, lastSeenWrite = 0] = writeIds.values()
    expect(localMember.handleWriteResult(lastSeenWrite, true, 1)).toBe(false)
    expect(localMember.handleWriteResult(generationWrite, true, 1)).toBe(false)
    expect(localMember.running).toBe(false)
    expect(localMember.handleWriteResult(identityWrite, true, 2)).toBe(true)
    expect([localMember.running, rumors.hasPending]).toEqual([true, true])
    expect(drain().events).toEqual([
      { kind: 'gossip.started', self: createTestIdentity(0) },
      { kind: 'member.up', member: createTestIdentity(0), incarnation: 0 },
    ])
  })

  test('fails permanently if either write fails', () => {
    for (const failing of [0, 1]) {
      const { localMember, drain } = createUnstarted()
      localMember.start(0)
      const writeIds = [...drain().writeIds.values()]
      writeIds.forEach((writeId, i) => localMember.handleWriteResult(writeId, i !== failing, 0))
      expect(localMember.phase).toBe('failed')
      expect(listKinds(drain().events)).toEqual(['store.failed'])
      localMember.start(1)
      expect(drain().writeIds.size).toBe(0)
    }
  })

  test('ignores updates about itself until it is running', () => {
    const { localMember, drain } = createUnstarted()
    expect(localMember.handleUpdateAboutSelf(updateAboutSelf('suspect', 0), 0)).toBe(false)
    expect(localMember.handleUpdateAboutSelf(updateAboutSelf('left', 0), 0)).toBe(false)
    expect(drain().writeIds.size).toBe(0)
  })
})

describe('an update about the local node', () => {
  test.each(['suspect', 'down'] as const)(
    'with state %s is refuted with a higher incarnation',
    (state) => {
      const { localMember, members, health } = createRunning()
      expect(localMember.handleUpdateAboutSelf(updateAboutSelf(state, 4), 10)).toBe(true)
      expect([members.state(SELF), members.incarnation(SELF)]).toEqual(['alive', 5])
      expect(health.score).toBe(1)
    },
  )

  test('that was already refuted gets a reply but does not worsen local health again', () => {
    const { localMember, members, health } = createRunning()
    localMember.handleUpdateAboutSelf(updateAboutSelf('suspect', 4), 10)
    expect(localMember.handleUpdateAboutSelf(updateAboutSelf('suspect', 4), 11)).toBe(true)
    expect([members.incarnation(SELF), health.score]).toEqual([5, 1])
  })

  test('with state alive and a higher incarnation is adopted silently', () => {
    const { localMember, members } = createRunning()
    expect(localMember.handleUpdateAboutSelf(updateAboutSelf('alive', 7), 10)).toBe(false)
    expect(members.incarnation(SELF)).toBe(7)
    expect(localMember.handleUpdateAboutSelf(updateAboutSelf('alive', 3), 10)).toBe(false)
    expect(members.incarnation(SELF)).toBe(7)
  })

  test('with an incarnation near the limit starts a new generation instead of wrapping', () => {
    const { localMember, members, drain } = createRunning()
    localMember.handleUpdateAboutSelf(updateAboutSelf('suspect', WIRE_NUMBER_LIMIT - 1), 10)
    expect(localMember.phase).toBe('starting')
    localMember.handleWriteResult(drain().writeIds.get('generation') ?? 0, true, 11)
    expect([localMember.running, members.incarnation(SELF)]).toEqual([true, 0])
  })

  test.each(['removed', 'replaced'] as const)('with state %s stops the node permanently', (as) => {
    const { localMember, drain } = createRunning()
    expect(localMember.handleUpdateAboutSelf(updateAboutSelf(as, 0), 10)).toBe(false)
    localMember.handleUpdateAboutSelf(updateAboutSelf(as, 0), 11)
    expect([localMember.phase, drain().events]).toEqual(['failed', [{ kind: 'self.banned', as }]])
    expect(localMember.startNewGeneration(12)).toBe(false)
    expect(localMember.phase).toBe('failed')
  })
})

describe('a new generation', () => {
  test('starts on a rumor that the node left, is persisted before use, and keeps the metadata', () => {
    const { localMember, members, drain } = createRunning()
    members.setMetadata(SELF, [{ key: 'a', version: 3, value: null }], 3)
    expect(localMember.handleUpdateAboutSelf(updateAboutSelf('left', 0), 10_000)).toBe(false)
    const { writeIds, events } = drain()
    expect([localMember.phase, [...writeIds.keys()], events]).toEqual([
      'starting',
      ['generation'],
      [],
    ])
    localMember.handleWriteResult(writeIds.get('generation') ?? 0, true, 10_001)
    const next = createTestIdentity(0, { generation: 5010 })
    expect(members.identity(SELF)).toEqual(next)
    expect([members.metadataVersion(SELF), members.metadata(SELF).length]).toEqual([3, 1])
    expect(drain().events).toMatchObject([
      { kind: 'self.reborn', self: next },
      { kind: 'member.up' },
    ])
  })

  test('exceeds the previous one even if the clock has not advanced', () => {
    const { localMember, members, drain } = createRunning()
    for (const expected of [5000, 5001, 5002]) {
      localMember.startNewGeneration(0)
      localMember.handleWriteResult(drain().writeIds.get('generation') ?? 0, true, 0)
      expect(members.identity(SELF).generation).toBe(expected)
    }
  })
})

describe('an instance with the local host ID', () => {
  test('and a higher generation is a conflict that stops the local node', () => {
    const { localMember, drain } = createRunning()
    const other = createTestIdentity(0, { generation: 2000, address: '10.7.7.7:1' })
    localMember.handleOwnHostId(introduction(other), 10)
    expect(localMember.phase).toBe('failed')
    expect(drain().events).toEqual([
      { kind: 'identity.conflict', address: '10.7.7.7:1', generation: 2000 },
    ])
  })

  test('and the same generation: the lower address starts a new generation and the higher one stops', () => {
    const low = createRunning()
    const high = createRunning()
    low.localMember.handleOwnHostId(
      introduction(createTestIdentity(0, { address: '10.7.7.7:1' })),
      10,
    )
    expect(low.localMember.phase).toBe('starting')
    high.localMember.handleOwnHostId(
      introduction(createTestIdentity(0, { address: '10.0.0.0:1' })),
      10,
    )
    expect([high.localMember.phase, listKinds(high.drain().events)]).toEqual([
      'failed',
      ['identity.conflict'],
    ])
  })

  test('and a lower generation is ignored', () => {
    const { localMember, drain } = createRunning()
    localMember.handleOwnHostId(
      introduction(createTestIdentity(0, { generation: 999 }), 'down'),
      10,
    )
    expect([localMember.running, drain().events]).toEqual([true, []])
  })

  test('that is the local instance itself is refuted only if reported down', () => {
    const { localMember, members } = createRunning()
    expect(localMember.handleOwnHostId(introduction(createTestIdentity(0), 'down'), 10)).toBe(true)
    expect(members.incarnation(SELF)).toBe(1)
    expect(localMember.handleOwnHostId(introduction(createTestIdentity(0)), 10)).toBe(false)
  })
})

describe('a graceful shutdown', () => {
  test.each([
    { state: 'left', drained: false },
    { state: 'down', drained: true },
  ] as const)(
    'as $state is announced once, and emits self.left on completion',
    ({ state, drained }) => {
      const { localMember, members, drain } = createRunning()
      expect(localMember.beginDeparture(state, 10)).toBe(true)
      expect([localMember.phase, members.state(SELF)]).toEqual(['ending', state])
      expect(localMember.beginDeparture(state, 11)).toBe(false)
      localMember.finishDeparture(0)
      expect(localMember.phase).toBe('ended')
      expect(drain().events).toEqual([{ kind: 'self.left', drained }])
    },
  )

  test('is rejected if the node has not started', () => {
    expect(createUnstarted().localMember.beginDeparture('left', 0)).toBe(false)
  })
})

test('a running node persists its last-seen time every ten minutes', () => {
  const { localMember, drain } = createRunning()
  const times: number[] = []
  for (let i = 0; i < 3; i++) {
    times.push(localMember.wakeAt)
    localMember.wake(localMember.wakeAt - 1)
    expect(drain().writeIds.size).toBe(0)
    localMember.wake(localMember.wakeAt)
    expect([...drain().writeIds.keys()]).toEqual(['seen'])
  }
  expect(times).toEqual([600_000, 1_200_000, 1_800_000])
})
