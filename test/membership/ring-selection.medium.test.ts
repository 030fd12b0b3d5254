/** Tests weights, racks and the limits of a ring, on lists of members that no test could start. */
import { expect, test } from '@jest/globals'
import type { ClusterMember, MemberRingOptions } from '../../src/entry/gossip.ts'
import { createSelector } from '../../src/membership/ring/selection.ts'
import { RingSnapshot } from '../../src/membership/ring/snapshot.ts'
import { MAX_RING_MEMBERS } from '../../src/ring/ring.ts'
import { MAX_RING_TOKENS } from '../../src/ring/sorted-tokens.ts'

const KEYS = Array.from({ length: 3000 }, (_, i) => `user:${i}`)

function createMembers(count: number, vary = (_: number): Partial<ClusterMember> => ({})) {
  return Array.from({ length: count }, (_, i): ClusterMember => {
    const identity = { id: `id${i}`, name: `m${i}`, address: `m${i}:7946` }
    return { ...identity, dc: 'dc1', rack: 'rack1', metadata: {}, ...vary(i) }
  })
}

function select(members: readonly ClusterMember[], options: MemberRingOptions = {}) {
  const warnings: string[] = []
  const selection = createSelector(options, ({ name }, { code }) =>
    warnings.push(`${code} ${name}`),
  )(members)
  const tokenCounts = [...selection.values()].map(({ tokenCount }) => tokenCount)
  return { selection, warnings, tokenCounts }
}

function buildRing(members: readonly ClusterMember[], options?: MemberRingOptions): RingSnapshot {
  return new RingSnapshot().update(select(members, options).selection)
}

test("a weight scales a member's share, and moves only that member's keys", () => {
  const members = createMembers(5)
  const before = buildRing(members)
  const after = before.update(
    select(members, { weight: ({ name }) => (name === 'm0' ? 4 : 1) }).selection,
  )
  const receivers = KEYS.filter((key) => before.owner(key) !== after.owner(key)).map(
    (key) => after.owner(key)?.name,
  )
  expect(new Set(receivers)).toEqual(new Set(['m0']))
  expect(KEYS.filter((key) => after.owner(key)?.name === 'm0').length / KEYS.length).toBeCloseTo(
    0.5,
    1,
  )
})

test.each<[unknown, number[], string[]]>([
  [1e-9, [1], []],
  [100, [12_800], []],
  [1e300, [12_800], ['ring.weight-capped m0']],
  [Infinity, [12_800], ['ring.weight-capped m0']],
  ...[0, -1, NaN, '2', undefined].map((weight): [unknown, number[], string[]] => [
    weight,
    [],
    ['ring.weight-invalid m0'],
  ]),
])('the weight %p gives the token counts %p', (weight, tokenCounts, warnings) => {
  const options = { weight: () => weight } as MemberRingOptions
  expect(select(createMembers(1), options)).toMatchObject({ tokenCounts, warnings })
})

test.each([undefined, '', 7, '\ud800'])('a member with the id %p owns no keys', (id) => {
  const options = { id: () => id } as MemberRingOptions
  expect(select(createMembers(1), options)).toMatchObject({
    tokenCounts: [],
    warnings: ['ring.id-invalid m0'],
  })
})

test('of two members at one address, the lower host ID owns the keys in any order', () => {
  const members = createMembers(2, () => ({ address: 'shared:7946' }))
  for (const list of [members, members.toReversed()]) {
    expect(buildRing(list).owners('key', 2)).toEqual([members[0]])
    expect(select(list).warnings).toEqual(['ring.id-repeated m1'])
  }
})

test('too many tokens cost only the heavy members some', () => {
  const { tokenCounts, warnings } = select(createMembers(400), {
    weight: ({ name }) => (name === 'm0' ? 1 : 100),
  })
  expect(tokenCounts).toEqual([128, ...new Array<number>(399).fill(3200)])
  expect(warnings).toHaveLength(399)
})

test('too many members are cut to the same ones in any order', () => {
  const members = createMembers(MAX_RING_MEMBERS + 2)
  const { selection, tokenCounts } = select(members)
  expect(selection.size).toBe(MAX_RING_MEMBERS)
  expect(tokenCounts.reduce((a, b) => a + b)).toBeLessThanOrEqual(MAX_RING_TOKENS)
  expect(
    select(members.toReversed())
      .selection.keys()
      .every((id) => selection.has(id)),
  ).toBe(true)
})

test('owners begin with the owner, and use as many racks of all datacenters as they can', () => {
  const ring = buildRing(
    createMembers(12, (i) => ({ dc: `dc${i % 2}`, rack: `r${Number(i > 9)}` })),
  )
  for (const count of [1, 2, 4, 5, 6, 12, 1e9, Infinity])
    for (const key of KEYS.slice(0, 30)) {
      const owners = ring.owners(key, count)
      expect(owners[0]).toBe(ring.owner(key))
      expect(new Set(owners).size).toBe(Math.min(count, 12))
      expect(new Set(owners.map(({ dc, rack }) => dc + rack)).size).toBe(Math.min(count, 4))
    }
  for (const count of [0, -1, 1.5, NaN]) expect(() => ring.owners('key', count)).toThrow(RangeError)
})

test('a new rack or datacenter changes the hash and the owners', () => {
  const before = buildRing(createMembers(4))
  for (const moved of [{ rack: 'other' }, { dc: 'other' }]) {
    const after = before.update(select(createMembers(4, (i) => (i === 0 ? moved : {}))).selection)
    expect(after.hash).not.toBe(before.hash)
    expect(KEYS.every((key) => after.owners(key, 2).some(({ name }) => name === 'm0'))).toBe(true)
  }
})
