/** Tests the state of seed addresses (trying, joined, foreign) and updates to the seed list. */
import { describe, expect, test } from '@jest/globals'
import { Outbox } from '../../src/gossip/outbox.js'
import type { Members } from '../../src/gossip/table/members.js'
import { Seeds } from '../../src/gossip/membership/seeds.js'
import { eventsOf, node, tableOf } from './fixture.js'

const OWN = node(0).address
const [A, B, C] = [node(1).address, node(2).address, '10.9.9.9:1']

function seedsOf(...addresses: string[]): { seeds: Seeds; outbox: Outbox; members: Members } {
  const [members, outbox] = [tableOf(4), new Outbox()]
  const seeds = new Seeds(OWN, members, outbox)
  seeds.set(addresses)
  return { seeds, outbox, members }
}

describe('a seed', () => {
  test('is tried until a live member responds there, and again once that member is down', () => {
    const { seeds, outbox, members } = seedsOf(A, B)
    expect(seeds.unjoined()).toEqual([A, B])
    seeds.answered(A, node(1))
    seeds.answered(A, node(1))
    expect(eventsOf(outbox)).toEqual([{ kind: 'seed.joined', address: A, member: node(1) }])
    expect(seeds.unjoined()).toEqual([B])
    members.set(1, 'suspect', 0, 0)
    expect(seeds.unjoined()).toEqual([B])
    members.set(1, 'down', 0, 0)
    expect(seeds.unjoined()).toEqual([A, B])
    seeds.answered(A, node(3))
    expect(eventsOf(outbox)).toMatchObject([{ kind: 'seed.joined', member: node(3) }])
  })

  test('that does not respond is reported on the first try and every twentieth after it', () => {
    const { seeds, outbox } = seedsOf(A)
    for (let tries = 1; tries <= 45; tries++) seeds.silent(A)
    const said = eventsOf(outbox).map((event) => ('tries' in event ? event.tries : 0))
    expect(said).toEqual([1, 21, 41])
    seeds.answered(A, node(1))
    seeds.silent(A)
    expect(seeds.views()).toEqual([{ address: A, state: 'joined', tries: 0 }])
  })

  test('of another cluster stays foreign until a member of this cluster responds there', () => {
    const { seeds } = seedsOf(A)
    seeds.foreign(A)
    expect(seeds.views()).toEqual([{ address: A, state: 'foreign', tries: 0 }])
    seeds.answered(A, node(1))
    expect(seeds.views()).toMatchObject([{ state: 'joined' }])
  })

  test('stays foreign while the other cluster keeps responding, despite some lost replies', () => {
    const { seeds } = seedsOf(A)
    for (let tries = 0; tries < 100; tries++) {
      if (tries % 4 === 0) seeds.foreign(A)
      seeds.silent(A)
      expect(seeds.views()).toMatchObject([{ state: 'foreign' }])
    }
    for (let tries = 0; tries < 10; tries++) seeds.silent(A)
    expect(seeds.views()).toMatchObject([{ state: 'trying' }])
  })

  test('is not created by a response or timeout from an unlisted address', () => {
    const { seeds, outbox } = seedsOf()
    seeds.answered(A, node(1))
    seeds.silent(A)
    seeds.foreign(A)
    expect([seeds.views(), eventsOf(outbox)]).toEqual([[], []])
  })
})

describe('the seed list', () => {
  test('is deduplicated, excludes the local address and has at most 64 entries', () => {
    expect(seedsOf(A, OWN, A, B).seeds.unjoined()).toEqual([A, B])
    const many = Array.from({ length: 100 }, (_, i) => `10.1.1.${i}:1`)
    expect(seedsOf(...many).seeds.unjoined()).toEqual(many.slice(0, 64))
  })

  test('keeps the state of retained addresses when it is resolved again', () => {
    const { seeds, outbox } = seedsOf(A, B)
    seeds.answered(A, node(1))
    seeds.silent(B)
    eventsOf(outbox)
    seeds.set([C, B, A])
    expect(seeds.views()).toEqual([
      { address: C, state: 'trying', tries: 0 },
      { address: B, state: 'trying', tries: 1 },
      { address: A, state: 'joined', tries: 0 },
    ])
    seeds.set([C])
    expect(seeds.views()).toHaveLength(1)
  })

  test('retries addresses from an old view until a member is known there, or they stay silent long after joining', () => {
    const { seeds, outbox } = seedsOf(A)
    for (const address of [B, C, A, OWN]) seeds.lead(address)
    expect(seeds.unjoined()).toEqual([A, C])
    expect(seeds.views()).toHaveLength(2)
    for (let tries = 0; tries < 1000; tries++) seeds.silent(C)
    seeds.answered(A, node(1))
    eventsOf(outbox)
    for (let tries = 0; tries < 50; tries++) seeds.silent(C)
    expect(seeds.unjoined()).toEqual([C])
    expect(seeds.views()).toHaveLength(1)
    for (let tries = 0; tries < 50; tries++) seeds.silent(C)
    expect([seeds.unjoined(), eventsOf(outbox)]).toEqual([[], []])
  })
})
