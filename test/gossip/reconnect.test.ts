/**
 * Tests reconnect attempts in virtual time: the rate is shared by the whole cluster, and spread
 * evenly over the unreachable targets.
 */
import { describe, expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.ts'
import type { MemberTable } from '../../src/gossip/table/members.ts'
import { MissingMembers } from '../../src/gossip/table/missing-members.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import { Reconnector, type ReconnectAttempt } from '../../src/gossip/membership/reconnect.ts'
import { SeedList } from '../../src/gossip/membership/seeds.ts'
import { createTestIdentity, createMemberTable, createProtocolSettings } from './fixture.ts'

const ATTEMPTS_PER_SECOND = 4

interface Fixture {
  readonly seeds: SeedList
  readonly missing: MissingMembers
  readonly reconnect: Reconnector
}

function createFixture(members: MemberTable, seed = 1): Fixture {
  const seeds = new SeedList(createTestIdentity(0).address, members, new Outbox())
  const missing = new MissingMembers(members)
  const settings = createProtocolSettings({ reconnectRate: ATTEMPTS_PER_SECOND })
  const reconnect = new Reconnector(settings, members, seeds, missing, Random.from(seed))
  return { seeds, missing, reconnect }
}

function collectAttempts({ reconnect }: Fixture, until: number): ReconnectAttempt[] {
  const attempts: ReconnectAttempt[] = []
  for (let now = reconnect.wakeAt; now <= until; now = reconnect.wakeAt) {
    const attempt = reconnect.takeDueAttempt(now)
    if (attempt !== undefined) attempts.push(attempt)
  }
  return attempts
}

describe('reconnect attempts', () => {
  test.each([[4], [30], [200]])(
    'of %d nodes add up to the configured cluster-wide rate',
    (present) => {
      const minutes = 5
      let total = 0
      for (let seed = 0; seed < present; seed++) {
        const members = createMemberTable(present + 1)
        members.set(1, 'down', 0, 0)
        const fixture = createFixture(members, seed)
        fixture.reconnect.start(0)
        total += collectAttempts(fixture, minutes * 60_000).length
      }
      const rate = total / (minutes * 60)
      expect(rate).toBeGreaterThan(ATTEMPTS_PER_SECOND * 0.9)
      expect(rate).toBeLessThan(ATTEMPTS_PER_SECOND * 1.15)
    },
  )

  test('of a single node stay below five per second', () => {
    const members = createMemberTable(2)
    members.set(1, 'down', 0, 0)
    const fixture = createFixture(members)
    fixture.reconnect.start(0)
    expect(collectAttempts(fixture, 60_000).length).toBeLessThan(300)
  })

  test('are not made before start, or while every member is reachable', () => {
    const fixture = createFixture(createMemberTable(5))
    expect(fixture.reconnect.wakeAt).toBe(Infinity)
    fixture.reconnect.start(0)
    expect(collectAttempts(fixture, 60_000)).toEqual([])
  })

  test('are spread evenly over down members, unjoined seeds and missing members', () => {
    const members = createMemberTable(6)
    for (const index of [1, 2]) members.set(index, 'down', 0, 0)
    members.set(3, 'left', 0, 0)
    const fixture = createFixture(members)
    fixture.seeds.set({ addresses: ['10.9.9.9:1'] }, 0)
    fixture.missing.addFromDisk({ identity: createTestIdentity(9), incarnation: 4 })
    fixture.missing.addFromDisk({ identity: createTestIdentity(4), incarnation: 4 })
    fixture.reconnect.start(0)
    const counts = new Map<string, number>()
    for (const attempt of collectAttempts(fixture, 400_000)) {
      const target =
        attempt.kind === 'member'
          ? `member ${attempt.index}`
          : attempt.kind === 'seed'
            ? attempt.address
            : attempt.member.identity.name
      counts.set(target, (counts.get(target) ?? 0) + 1)
    }
    expect([...counts.keys()].sort()).toEqual(['10.9.9.9:1', 'member 1', 'member 2', 'n9'])
    const values = [...counts.values()]
    expect(Math.max(...values) / Math.min(...values)).toBeLessThan(1.5)
  })

  test.each([4, 40, 400])(
    'reach the latest failure in a third of the cases after %d crashes',
    (crashes) => {
      const members = createMemberTable(crashes + 2)
      for (let index = 1; index < members.end; index++) members.set(index, 'down', 0, index)
      const fixture = createFixture(members)
      fixture.reconnect.start(1000)
      const targets = collectAttempts(fixture, 400_000).map((each) => 'index' in each && each.index)
      expect(targets.filter((index) => index === crashes + 1).length).toBeGreaterThan(
        targets.length / 3,
      )
      expect(new Set(targets).size).toBeGreaterThan(crashes / 2)
    },
  )
})

describe('missing members', () => {
  test('stay listed until the member table contains them in any state', () => {
    const members = createMemberTable(2)
    const missing = new MissingMembers(members)
    missing.addFromDisk({ identity: createTestIdentity(7), incarnation: 0 })
    missing.addFromDisk({ identity: createTestIdentity(8), incarnation: 0 })
    expect(missing.pruneAndListToPing().map(({ identity }) => identity.name)).toEqual(['n7', 'n8'])
    members.add({ identity: createTestIdentity(7), state: 'left', incarnation: 0 }, 0)
    expect(missing.pruneAndListToPing().map(({ identity }) => identity.name)).toEqual(['n8'])
  })
})
