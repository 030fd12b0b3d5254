/**
 * Tests dedicated gossip rounds in virtual time: they run only while rumors are pending, within a
 * bandwidth limit.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { plainSwim } from '../../simulations/protocols/variants.ts'
import { NEVER } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import { ClusterIdentity } from '../../src/gossip/wire/cluster-identity.ts'
import { NO_MEMBER } from '../../src/gossip/table/members.ts'
import { pickRandomMembers } from '../../src/gossip/table/random-members.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import { MessageSender, RumorWriter } from '../../src/gossip/dissemination/message-sender.ts'
import {
  TokenBucket,
  RUMOR_CONTENT,
  GossipRounds,
  RumorQueue,
} from '../../src/gossip/dissemination/rumors.ts'
import {
  createProtocolSettings,
  createClocks,
  createTestIdentity,
  createMemberTable,
} from './fixture.ts'

const settings = createProtocolSettings()

describe('the bandwidth limiter', () => {
  test('admits at most its rate, plus a one-second burst and one message', async () => {
    const step = fc.record({ elapsedMs: fc.nat(400), bytes: fc.integer({ min: 1, max: 1400 }) })
    await fc.assert(
      fc.property(fc.array(step), (steps) => {
        const bucket = new TokenBucket(1000, 0)
        let now = 0
        let spent = 0
        for (const { elapsedMs, bytes } of steps) {
          now += elapsedMs
          if (!bucket.refillAndCheck(now)) continue
          expect(spent).toBeLessThanOrEqual(1000 + now)
          bucket.spend(bytes)
          spent += bytes
        }
      }),
    )
  })

  test('reopens once the overspent bytes are replenished', () => {
    const bucket = new TokenBucket(1000, 0)
    bucket.spend(1500)
    expect([
      bucket.refillAndCheck(500),
      bucket.refillAndCheck(501),
      bucket.refillAndCheck(999999),
    ]).toEqual([false, true, true])
    bucket.spend(1000)
    expect(bucket.refillAndCheck(999999)).toBe(false)
  })
})

describe('gossip rounds', () => {
  function createRounds(size: number, overrides = {}, extraTime = 0) {
    const members = createMemberTable(size)
    const rumors = new RumorQueue(4)
    const outbox = new Outbox()
    const rumorWriter = new RumorWriter(
      members,
      { accusers: () => [], getUnverifiedReport: () => undefined },
      256,
      1400,
    )
    const messageSender = new MessageSender(
      {
        members,
        rumors,
        rumorWriter,
        outbox,
        tombstones: { checkCanAcknowledge: () => true },
        clocks: createClocks(outbox),
      },
      new ClusterIdentity('test'),
      createProtocolSettings(),
    )
    const deps = { members, rumors, messageSender, overload: { extraTime: () => extraTime } }
    const rounds = new GossipRounds({ ...settings, ...overrides }, deps, Random.from(1), 0)
    return { rounds, rumors, outbox, members }
  }

  /** Returns time, recipient and size of each datagram sent up to `until`. */
  function collectSent({ rounds, outbox }: ReturnType<typeof createRounds>, until: number) {
    const all: [number, string, number][] = []
    rounds.scheduleRound(0)
    for (let now = rounds.wakeAt; now <= until; now = rounds.wakeAt) {
      rounds.wake(now)
      for (const effect of outbox.drain()) {
        if (effect.kind === 'send') all.push([now, effect.to, effect.bytes.length])
      }
      rounds.scheduleRound(now)
    }
    return all
  }

  test('send to a few members per period until the rumor is exhausted', () => {
    const fixture = createRounds(20)
    fixture.rumors.spread(1, RUMOR_CONTENT.state)
    const sent = collectSent(fixture, 60_000)
    expect(sent.map(([now]) => now)).toEqual([0, 0, 0, 200, 200, 200, 400, 400])
    const firstRound = sent.slice(0, 3).map(([, to]) => to)
    expect(new Set(firstRound).size).toBe(3)
    expect(firstRound).not.toContain(createTestIdentity(0).address)
    expect(fixture.rounds.wakeAt).toBe(NEVER)
  })

  test('are not caused by a spent rumor, which gets only the upper half of the bandwidth', () => {
    const fixture = createRounds(20, { bandwidth: 1000 })
    fixture.members.set(3, 'suspect', 0, 0)
    fixture.members.setMetadata(2, [{ key: 'k', version: 1, value: new Uint8Array(250) }], 1)
    fixture.rumors.spent.add(2, 0, 8)
    fixture.rumors.spent.hasSignOfLoss = true
    expect(collectSent(fixture, 60_000)).toEqual([])
    fixture.rumors.spread(1, RUMOR_CONTENT.state)
    const sent = collectSent(fixture, 60_000)
    expect(sent.map(([now]) => now)).toEqual([0, 0, 0, 200, 200, 200, 400, 400])
    expect(sent.slice(0, 3).map(([, , size]) => size > 250)).toEqual([true, true, false])
  })

  test.each([
    { extraTime: 200, interval: 800 },
    { extraTime: 4000, interval: 2200 },
  ])('are $interval ms apart in an overload of $extraTime ms', ({ extraTime, interval }) => {
    const fixture = createRounds(20, {}, extraTime)
    fixture.rumors.spread(1, RUMOR_CONTENT.state)
    const [first = 0, second = 0] = new Set(collectSent(fixture, 60_000).map(([now]) => now))
    expect(second - first).toBe(interval)
  })

  test('skip suspected members, except in plain SWIM, which has no other way to notify them', () => {
    const listRecipients = (variant: object): string[] => {
      const fixture = createRounds(3, variant)
      fixture.members.set(2, 'suspect', 0, 0)
      fixture.rumors.spread(1, RUMOR_CONTENT.state)
      return collectSent(fixture, 0).map(([, to]) => to)
    }
    expect(listRecipients({})).not.toContain(createTestIdentity(2).address)
    expect(listRecipients(plainSwim)).toContain(createTestIdentity(2).address)
  })

  test('do not run without pending rumors or without peers', () => {
    expect(collectSent(createRounds(20), 60_000)).toEqual([])
    const alone = createRounds(1)
    alone.rumors.spread(0, RUMOR_CONTENT.introduction)
    expect(collectSent(alone, 60_000)).toEqual([])
  })

  test('stay within the bandwidth limit with many pending rumors', () => {
    const fixture = createRounds(60, { bandwidth: 4096 })
    for (let index = 1; index < 60; index++)
      fixture.rumors.spread(index, RUMOR_CONTENT.introduction)
    const sent = collectSent(fixture, 10_000)
    let bytes = 0
    for (const [now, , size] of sent) {
      bytes += size
      expect(bytes).toBeLessThanOrEqual(4096 * (1 + now / 1000) + 3 * 1400)
    }
    expect(bytes).toBeGreaterThan(16_000)
  })
})

describe('random peer selection', () => {
  test('returns distinct live peers other than the excluded one, up to the requested count', async () => {
    const choice = fc.record({
      size: fc.integer({ min: 1, max: 12 }),
      count: fc.nat(6),
      seed: fc.nat(),
    })
    await fc.assert(
      fc.property(choice, fc.nat(12), fc.nat(12), ({ size, count, seed }, down, excluded) => {
        const members = createMemberTable(size)
        if (down > 0 && down < size) members.set(down, 'down', 0, 0)
        const eligible = Array.from({ length: size }, (_, index) => index).filter(
          (index) => index > 0 && index !== excluded && members.state(index) === 'alive',
        )
        const chosen = pickRandomMembers(members, Random.from(seed), count, excluded)
        expect(new Set(chosen).size).toBe(chosen.length)
        expect(chosen.every((index) => eligible.includes(index))).toBe(true)
        expect(chosen).toHaveLength(Math.min(count, eligible.length))
      }),
    )
  })

  test('is roughly uniform', () => {
    const members = createMemberTable(10)
    const random = Random.from(5)
    const counts = Array.from({ length: 10 }, () => 0)
    for (let i = 0; i < 3000; i++) {
      for (const index of pickRandomMembers(members, random, 3, NO_MEMBER)) {
        counts[index] = (counts[index] ?? 0) + 1
      }
    }
    const others = counts.slice(1)
    expect(Math.max(...others) - Math.min(...others)).toBeLessThan(200)
  })
})
