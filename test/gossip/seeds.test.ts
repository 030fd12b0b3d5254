/** Tests the state of seed addresses (trying, joined, foreign) and updates to the seed list. */
import { describe, expect, test } from '@jest/globals'
import { Outbox } from '../../src/gossip/outbox.ts'
import type { MemberTable } from '../../src/gossip/table/members.ts'
import { SeedList } from '../../src/gossip/membership/seeds.ts'
import { drainEvents, createTestIdentity, createMemberTable } from './fixture.ts'

const LOCAL_ADDRESS = createTestIdentity(0).address
const A = createTestIdentity(1).address
const B = createTestIdentity(2).address
const C = '10.9.9.9:1'

function createSeeds(...addresses: string[]): {
  seeds: SeedList
  outbox: Outbox
  members: MemberTable
} {
  const members = createMemberTable(4)
  const outbox = new Outbox()
  const seeds = new SeedList(LOCAL_ADDRESS, members, outbox)
  seeds.set({ addresses }, 0)
  return { seeds, outbox, members }
}

describe('a seed', () => {
  test('is tried until a live member responds there, and again once that member is down', () => {
    const { seeds, outbox, members } = createSeeds(A, B)
    expect(seeds.listUnjoined()).toEqual([A, B])
    seeds.handleAck(A, createTestIdentity(1))
    seeds.handleAck(A, createTestIdentity(1))
    expect(drainEvents(outbox)).toEqual([
      { kind: 'seed.joined', address: A, member: createTestIdentity(1) },
    ])
    expect(seeds.listUnjoined()).toEqual([B])
    members.set(1, 'suspect', 0, 0)
    expect(seeds.listUnjoined()).toEqual([B])
    members.set(1, 'down', 0, 0)
    expect(seeds.listUnjoined()).toEqual([A, B])
    seeds.handleAck(A, createTestIdentity(3))
    expect(drainEvents(outbox)).toMatchObject([
      { kind: 'seed.joined', member: createTestIdentity(3) },
    ])
  })

  test('that does not respond is reported on the first try and every twentieth after it', () => {
    const { seeds, outbox } = createSeeds(A)
    for (let tries = 1; tries <= 45; tries++) seeds.handleTimeout(A)
    const reportedTries = drainEvents(outbox).map((event) => ('tries' in event ? event.tries : 0))
    expect(reportedTries).toEqual([1, 21, 41])
    seeds.handleAck(A, createTestIdentity(1))
    seeds.handleTimeout(A)
    expect(seeds.views()).toEqual([{ address: A, state: 'joined', tries: 0 }])
  })

  test('of another cluster stays foreign until a member of this cluster responds there', () => {
    const { seeds } = createSeeds(A)
    seeds.markForeign(A)
    expect(seeds.views()).toEqual([{ address: A, state: 'foreign', tries: 0 }])
    seeds.handleAck(A, createTestIdentity(1))
    expect(seeds.views()).toMatchObject([{ state: 'joined' }])
  })

  test('stays foreign while the other cluster keeps responding, despite some lost replies', () => {
    const { seeds } = createSeeds(A)
    for (let tries = 0; tries < 100; tries++) {
      if (tries % 4 === 0) seeds.markForeign(A)
      seeds.handleTimeout(A)
      expect(seeds.views()).toMatchObject([{ state: 'foreign' }])
    }
    for (let tries = 0; tries < 10; tries++) seeds.handleTimeout(A)
    expect(seeds.views()).toMatchObject([{ state: 'trying' }])
  })

  test('is not created by a response or timeout from an unlisted address', () => {
    const { seeds, outbox } = createSeeds()
    seeds.handleAck(A, createTestIdentity(1))
    seeds.handleTimeout(A)
    seeds.markForeign(A)
    expect([seeds.views(), drainEvents(outbox)]).toEqual([[], []])
  })
})

describe('the seed list', () => {
  test('is deduplicated, excludes the local address and has at most 64 entries', () => {
    expect(createSeeds(A, LOCAL_ADDRESS, A, B).seeds.listUnjoined()).toEqual([A, B])
    const many = Array.from({ length: 100 }, (_, i) => `10.1.1.${i}:1`)
    expect(createSeeds(...many).seeds.listUnjoined()).toEqual(many.slice(0, 64))
  })

  test('keeps the state of retained addresses when it is resolved again', () => {
    const { seeds, outbox } = createSeeds(A, B)
    seeds.handleAck(A, createTestIdentity(1))
    seeds.handleTimeout(B)
    drainEvents(outbox)
    seeds.set({ addresses: [C, B, A] }, 0)
    expect(seeds.views()).toEqual([
      { address: C, state: 'trying', tries: 0 },
      { address: B, state: 'trying', tries: 1 },
      { address: A, state: 'joined', tries: 0 },
    ])
    seeds.set({ addresses: [C] }, 0)
    expect(seeds.views()).toHaveLength(1)
  })

  test('retries addresses from an old view until a member is known there, or they stay silent long after joining', () => {
    const { seeds, outbox } = createSeeds(A)
    for (const address of [B, C, A, LOCAL_ADDRESS])
      seeds.addFallback(createTestIdentity(9, { address }))
    expect(seeds.listUnjoined()).toEqual([A, C])
    expect(seeds.views()).toHaveLength(2)
    for (let tries = 0; tries < 1000; tries++) seeds.handleTimeout(C)
    seeds.handleAck(A, createTestIdentity(1))
    drainEvents(outbox)
    for (let tries = 0; tries < 50; tries++) seeds.handleTimeout(C)
    expect(seeds.listUnjoined()).toEqual([C])
    expect(seeds.views()).toHaveLength(1)
    for (let tries = 0; tries < 50; tries++) seeds.handleTimeout(C)
    expect([seeds.listUnjoined(), drainEvents(outbox)]).toEqual([[], []])
  })
})

describe('a pooled seed', () => {
  const ANY_NODE = 0

  /** A responds at time 0, B responds and then fails, and C never responds. */
  function createPool(pooled = [A, B, C]) {
    const { seeds, members } = createSeeds()
    const lookUp = (now: number) => seeds.set({ addresses: pooled, pooled }, now)
    lookUp(0)
    seeds.handleAck(A, createTestIdentity(1))
    seeds.handleAck(B, createTestIdentity(2))
    members.set(2, 'down', 0, 0)
    return { seeds, members, lookUp }
  }

  test('that is silent is pinged while its answer is new, and once DNS has long confirmed it', () => {
    const { seeds, lookUp } = createPool()
    const listTargets = (now: number) => [B, C].map((address) => seeds.findTarget(address, now))
    expect(listTargets(4999)).toEqual([undefined, ANY_NODE])
    expect(listTargets(5000)).toEqual([undefined, undefined])
    const targets = [30_000, 60_000, 90_000].map((now) => {
      lookUp(now)
      return listTargets(now)
    })
    expect(targets).toEqual([
      [undefined, undefined],
      [undefined, ANY_NODE],
      [ANY_NODE, ANY_NODE],
    ])
  })

  test('in doubt is pinged as the member that is present at its address', () => {
    const { seeds, members } = createPool()
    members.set(2, 'alive', 1, 0)
    expect(seeds.findTarget(B, 10_000)).toBe(createTestIdentity(2).hostTag)
  })

  test.each([
    { pooled: [B, C], target: ANY_NODE },
    { pooled: [B, C, LOCAL_ADDRESS], target: undefined },
  ])(
    'is the last resort only of a node that the pool $pooled does not list',
    ({ pooled, target }) => {
      expect(createPool(pooled).seeds.findTarget(B, 10_000)).toBe(target)
    },
  )
})
