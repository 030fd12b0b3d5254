/**
 * Compares the tally of acknowledgements for each consistency level with a naive reference
 * implementation.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { getAckRequirements, AckTally } from '../../src/rows/requests/consistency.js'
import { CONSISTENCY_LEVELS, type ConsistencyLevel } from '../../src/base/consistency-level.js'
import type { Member } from '../../src/ring/member.js'
import {
  networkTopologyStrategy,
  simpleStrategy,
  type Replication,
} from '../../src/ring/replication.js'

function member(id: string, dc: string): Member {
  return { id, dc, rack: 'r' }
}

const near = ['a', 'b', 'c'].map((id) => member(id, 'dc1'))
const far = ['x', 'y'].map((id) => member(id, 'dc2'))
const both = networkTopologyStrategy({ dc1: 3, dc2: 2 })

function met(
  level: ConsistencyLevel,
  yes: readonly string[],
  replication: Replication = both,
): boolean {
  const tally = new AckTally(
    getAckRequirements(level, { members: [...near, ...far], replication }, 'dc1'),
  )
  for (const id of yes) tally.accept(id)
  return tally.met
}

describe('required acknowledgements with replicas a, b, c in dc1 and x, y in dc2', () => {
  test.each<[ConsistencyLevel, string, boolean]>([
    ['ONE', 'y', true],
    ['TWO', 'y', false],
    ['TWO', 'ay', true],
    ['QUORUM', 'ab', false],
    ['QUORUM', 'abx', true],
    ['LOCAL_QUORUM', 'axy', false],
    ['LOCAL_QUORUM', 'ac', true],
    ['EACH_QUORUM', 'abcx', false],
    ['EACH_QUORUM', 'abxy', true],
    ['ALL', 'abcx', false],
    ['ALL', 'abcxy', true],
  ])('%s with acks from %s is met: %s', (level, yes, enough) => {
    expect(met(level, yes.split(''))).toBe(enough)
  })

  test('SimpleStrategy ignores datacenters', () => {
    expect(met('LOCAL_QUORUM', ['a', 'b'], simpleStrategy(5))).toBe(false)
    expect(met('EACH_QUORUM', ['a', 'x', 'y'], simpleStrategy(5))).toBe(true)
  })
})

test('no consistency level can be met without replicas', () => {
  for (const level of CONSISTENCY_LEVELS) {
    const tally = new AckTally(getAckRequirements(level, { members: [], replication: both }, 'dc1'))
    expect([level, tally.met, tally.hopeless]).toEqual([level, false, true])
  }
})

const members = fc
  .uniqueArray(fc.nat(30), { minLength: 1, maxLength: 7 })
  .chain((ids) =>
    fc.tuple(...ids.map((id) => fc.constantFrom('dc1', 'dc2').map((dc) => member(String(id), dc)))),
  )
const answers = fc.array(fc.constantFrom('yes', 'no', 'silent'), { minLength: 7, maxLength: 7 })

/** Reference implementation that follows the documented definition of each level. */
function enough(level: ConsistencyLevel, all: readonly Member[], yes: readonly Member[]): boolean {
  const dcs = [...new Set(all.map(({ dc }) => dc))]
  const most = (dc?: string): boolean => {
    const among = (list: readonly Member[]): number =>
      list.filter((each) => dc === undefined || each.dc === dc).length
    return among(yes) * 2 > among(all)
  }
  switch (level) {
    case 'ONE':
      return yes.length >= 1
    case 'TWO':
      return yes.length >= 2
    case 'ALL':
      return yes.length === all.length
    case 'QUORUM':
      return most()
    case 'LOCAL_QUORUM':
      return most('dc1')
    case 'EACH_QUORUM':
      return dcs.every((dc) => most(dc))
  }
}

test('the tally agrees with the reference on whether a level is met or unreachable', () => {
  fc.assert(
    fc.property(fc.constantFrom(...CONSISTENCY_LEVELS), members, answers, (level, all, said) => {
      const tally = new AckTally(
        getAckRequirements(level, { members: all, replication: both }, 'dc1'),
      )
      all.forEach(({ id }, i) => {
        if (said[i] === 'yes') tally.accept(id)
        if (said[i] === 'no') tally.refuse(id)
      })
      const yes = all.filter((_, i) => said[i] === 'yes')
      const possible = all.filter((_, i) => said[i] !== 'no')
      expect(tally.met).toBe(enough(level, all, yes))
      expect(tally.hopeless).toBe(!enough(level, all, possible))
      expect(tally.met).toBe(tally.short.length === 0)
    }),
  )
})

test('any two quorums of the same replicas intersect', () => {
  fc.assert(
    fc.property(members, answers, answers, (all, some, others) => {
      const yes = (said: readonly string[]): Member[] => all.filter((_, i) => said[i] === 'yes')
      const [one, two] = [yes(some), yes(others)]
      fc.pre(enough('QUORUM', all, one) && enough('QUORUM', all, two))
      expect(one.some((each) => two.includes(each))).toBe(true)
    }),
  )
})
