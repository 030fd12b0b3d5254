/**
 * Tests the randomized round-robin probe order (SWIM, section 4.3): each live member is probed once
 * per cycle, and so at least every 2N - 1 probes.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Random } from '../../src/base/random.ts'
import { SELF, type MemberTable } from '../../src/gossip/table/members.ts'
import { ProbeOrder } from '../../src/gossip/probes/probe-order.ts'
import { createTestIdentity, createMemberTable } from './fixture.ts'

function createProbeOrder(members: MemberTable, seed: number): ProbeOrder {
  return new ProbeOrder(members, Random.from(seed).fork('rotation'))
}

function takeTargets(order: ProbeOrder, count: number): (number | undefined)[] {
  return Array.from({ length: count }, () => order.takeNext())
}

const size = fc.integer({ min: 2, max: 40 })

test('each cycle probes every other member once', async () => {
  await fc.assert(
    fc.property(fc.nat(), size, (seed, count) => {
      const order = createProbeOrder(createMemberTable(count), seed)
      const others = Array.from({ length: count - 1 }, (_, i) => i + 1)
      for (let cycle = 0; cycle < 3; cycle++) {
        expect(takeTargets(order, count - 1).sort((a = 0, b = 0) => a - b)).toEqual(others)
      }
    }),
  )
})

test('each member is probed at least every 2N - 1 probes, and cycles are reshuffled', () => {
  const count = 20
  const order = createProbeOrder(createMemberTable(count), 1)
  const targets = takeTargets(order, 400)
  const last = new Map<number | undefined, number>()
  targets.forEach((index, probe) => {
    expect(probe - (last.get(index) ?? 0)).toBeLessThanOrEqual(2 * count - 1)
    last.set(index, probe)
  })
  expect(targets.slice(0, 19)).not.toEqual(targets.slice(19, 38))
})

test('a new member is probed within the current cycle', async () => {
  await fc.assert(
    fc.property(fc.nat(), size, fc.nat(60), (seed, count, taken) => {
      const members = createMemberTable(count)
      const order = createProbeOrder(members, seed)
      takeTargets(order, taken)
      const remaining = (count - 1 - (taken % (count - 1))) % (count - 1)
      const index = members.add(
        { identity: createTestIdentity(99), state: 'alive', incarnation: 0 },
        0,
      )
      order.add(index)
      expect(takeTargets(order, remaining + 1)).toContain(index)
    }),
  )
})

test('suspected members are probed, but down and departed members are not', () => {
  const members = createMemberTable(5)
  const order = createProbeOrder(members, 3)
  takeTargets(order, 2)
  members.set(1, 'down', 0, 0)
  members.set(2, 'left', 0, 0)
  members.set(3, 'suspect', 0, 0)
  expect(new Set(takeTargets(order, 12))).toEqual(new Set([3, 4]))
})

test('a node without live peers has no probe target, and never probes itself', () => {
  const members = createMemberTable(1)
  const order = createProbeOrder(members, 4)
  order.add(SELF)
  expect(takeTargets(order, 3)).toEqual([undefined, undefined, undefined])
  members.add({ identity: createTestIdentity(1), state: 'down', incarnation: 0 }, 0)
  expect(order.takeNext()).toBeUndefined()
  members.set(1, 'alive', 1, 0)
  expect(order.takeNext()).toBe(1)
})

test('flapping members do not starve the others of probes', () => {
  const order = createProbeOrder(createMemberTable(10), 1)
  const probed = Array.from({ length: 200 }, () => {
    for (const index of [1, 2]) order.add(index)
    return order.takeNext()
  })
  expect(new Set(probed.slice(-40)).size).toBe(9)
})
