/**
 * Tests dedicated gossip rounds in virtual time: they run only while rumors are pending, within a
 * bandwidth limit.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { plainSwim } from '../../simulations/variants.js'
import { NEVER } from '../../src/base/machine.js'
import { Random } from '../../src/base/random.js'
import { ClusterIdentity } from '../../src/gossip/wire/cluster-identity.js'
import { choosePresent, NO_ROW } from '../../src/gossip/table/members.js'
import { Outbox } from '../../src/gossip/outbox.js'
import { MessageSender, RumorWriter } from '../../src/gossip/dissemination/message-sender.js'
import { Allowance, NEWS, GossipRounds, Rumors } from '../../src/gossip/dissemination/rumors.js'
import { settingsFor } from '../../src/gossip/settings.js'
import { clocksOf, node, tableOf } from './fixture.js'

const settings = settingsFor('lan')

describe('the bandwidth limiter', () => {
  test('admits at most its rate, plus a one-second burst and one message', () => {
    const step = fc.record({ pass: fc.nat(400), bytes: fc.integer({ min: 1, max: 1400 }) })
    fc.assert(
      fc.property(fc.array(step), (steps) => {
        const allowance = new Allowance(1000, 0)
        let [now, spent] = [0, 0]
        for (const { pass, bytes } of steps) {
          now += pass
          if (!allowance.open(now)) continue
          expect(spent).toBeLessThanOrEqual(1000 + now)
          allowance.spend(bytes)
          spent += bytes
        }
      }),
    )
  })

  test('reopens once the overspent bytes are replenished', () => {
    const allowance = new Allowance(1000, 0)
    allowance.spend(1500)
    expect([allowance.open(500), allowance.open(501), allowance.open(999999)]).toEqual([
      false,
      true,
      true,
    ])
    allowance.spend(1000)
    expect(allowance.open(999999)).toBe(false)
  })
})

describe('gossip rounds', () => {
  function roundsOf(size: number, more = {}) {
    const [members, rumors, outbox] = [tableOf(size), new Rumors(4), new Outbox()]
    const rumorWriter = new RumorWriter(
      members,
      { accusers: () => [], passed: () => undefined },
      256,
      1400,
    )
    const post = new MessageSender(
      {
        members,
        rumors,
        rumorWriter,
        outbox,
        tombstones: { settled: true },
        clocks: clocksOf(outbox),
      },
      new ClusterIdentity('test'),
      settingsFor('lan'),
    )
    const parts = { members, rumors, post }
    const rounds = new GossipRounds({ ...settings, ...more }, parts, Random.from(1), 0)
    return { rounds, rumors, outbox, members }
  }

  /**
   * Returns time, recipient and size of each datagram sent up to `until`. The last argument
   * postpones the round by that many milliseconds at each wake-up.
   */
  function sentUntil({ rounds, outbox }: ReturnType<typeof roundsOf>, until: number, off = 0) {
    const all: [number, string, number][] = []
    rounds.arm(0)
    for (let now = rounds.wakeAt; now <= until; now = rounds.wakeAt) {
      if (off > 0) rounds.putOff(now + off)
      rounds.wake(now)
      for (const effect of outbox.drain()) {
        if (effect.kind === 'send') all.push([now, effect.to, effect.bytes.length])
      }
      rounds.arm(now)
    }
    return all
  }

  test('send to a few members per period until the rumor is exhausted', () => {
    const it = roundsOf(20)
    it.rumors.spread(1, NEWS.state)
    const sent = sentUntil(it, 60_000)
    expect(sent.map(([now]) => now)).toEqual([0, 0, 0, 200, 200, 200, 400, 400])
    const firstRound = sent.slice(0, 3).map(([, to]) => to)
    expect(new Set(firstRound).size).toBe(3)
    expect(firstRound).not.toContain(node(0).address)
    expect(it.rounds.wakeAt).toBe(NEVER)
  })

  test('skip suspected members, except in plain SWIM, which has no other way to notify them', () => {
    const told = (variant: object): string[] => {
      const it = roundsOf(3, variant)
      it.members.set(2, 'suspect', 0, 0)
      it.rumors.spread(1, NEWS.state)
      return sentUntil(it, 0).map(([, to]) => to)
    }
    expect(told({})).not.toContain(node(2).address)
    expect(told(plainSwim)).toContain(node(2).address)
  })

  test('still run if every wake-up postpones them', () => {
    const it = roundsOf(20)
    it.rumors.spread(1, NEWS.state)
    const times = sentUntil(it, 60_000, 150).map(([now]) => now)
    expect(times).toHaveLength(8)
    expect(Math.max(...times)).toBeLessThan(10_000)
  })

  test('do not run without pending rumors or without peers', () => {
    expect(sentUntil(roundsOf(20), 60_000)).toEqual([])
    const alone = roundsOf(1)
    alone.rumors.spread(0, NEWS.introduction)
    expect(sentUntil(alone, 60_000)).toEqual([])
  })

  test('stay within the bandwidth limit with many pending rumors', () => {
    const it = roundsOf(60, { bandwidth: 4096 })
    for (let row = 1; row < 60; row++) it.rumors.spread(row, NEWS.introduction)
    const sent = sentUntil(it, 10_000)
    let bytes = 0
    for (const [now, , size] of sent) {
      bytes += size
      expect(bytes).toBeLessThanOrEqual(4096 * (1 + now / 1000) + 3 * 1400)
    }
    expect(bytes).toBeGreaterThan(16_000)
  })
})

describe('random peer selection', () => {
  test('returns distinct live peers other than the excluded one, up to the requested count', () => {
    const choice = fc.record({
      size: fc.integer({ min: 1, max: 12 }),
      count: fc.nat(6),
      seed: fc.nat(),
    })
    fc.assert(
      fc.property(choice, fc.nat(12), fc.nat(12), ({ size, count, seed }, down, without) => {
        const members = tableOf(size)
        if (down > 0 && down < size) members.set(down, 'down', 0, 0)
        const fits = Array.from({ length: size }, (_, row) => row).filter(
          (row) => row > 0 && row !== without && members.state(row) === 'alive',
        )
        const chosen = choosePresent(members, Random.from(seed), count, without)
        expect(new Set(chosen).size).toBe(chosen.length)
        expect(chosen.every((row) => fits.includes(row))).toBe(true)
        expect(chosen).toHaveLength(Math.min(count, fits.length))
      }),
    )
  })

  test('is roughly uniform', () => {
    const [members, random] = [tableOf(10), Random.from(5)]
    const counts = Array.from({ length: 10 }, () => 0)
    for (let i = 0; i < 3000; i++) {
      for (const row of choosePresent(members, random, 3, NO_ROW)) {
        counts[row] = (counts[row] ?? 0) + 1
      }
    }
    const others = counts.slice(1)
    expect(Math.max(...others) - Math.min(...others)).toBeLessThan(200)
  })
})
