/**
 * Compares the tally of acknowledgements for each consistency level with a naive reference
 * implementation.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { getAckRequirements, AckTally } from '../../src/features/kv/core/requests/consistency.js'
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

const localReplicas = ['a', 'b', 'c'].map((id) => member(id, 'dc1'))
const remoteReplicas = ['x', 'y'].map((id) => member(id, 'dc2'))
const twoDcReplication = networkTopologyStrategy({ dc1: 3, dc2: 2 })

function isLevelMet(
  level: ConsistencyLevel,
  yes: readonly string[],
  replication: Replication = twoDcReplication,
): boolean {
  const tally = new AckTally(
    getAckRequirements(
      level,
      { members: [...localReplicas, ...remoteReplicas], replication },
      'dc1',
    ),
  )
  for (const id of yes) tally.accept(id)
  return tally.isMet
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
    expect(isLevelMet(level, yes.split(''))).toBe(enough)
  })

  test('SimpleStrategy ignores datacenters', () => {
    expect(isLevelMet('LOCAL_QUORUM', ['a', 'b'], simpleStrategy(5))).toBe(false)
    expect(isLevelMet('EACH_QUORUM', ['a', 'x', 'y'], simpleStrategy(5))).toBe(true)
  })
})

test('no consistency level can be met without replicas', () => {
  for (const level of CONSISTENCY_LEVELS) {
    const tally = new AckTally(
      getAckRequirements(level, { members: [], replication: twoDcReplication }, 'dc1'),
    )
    expect([level, tally.isMet, tally.isImpossible]).toEqual([level, false, true])
  }
})

const members = fc
  .uniqueArray(fc.nat(30), { minLength: 1, maxLength: 7 })
  .chain((ids) =>
    fc.tuple(...ids.map((id) => fc.constantFrom('dc1', 'dc2').map((dc) => member(String(id), dc)))),
  )
const answers = fc.array(fc.constantFrom('yes', 'no', 'silent'), { minLength: 7, maxLength: 7 })

/** Reference implementation that follows the documented definition of each level. */
function isEnoughByDefinition(
  level: ConsistencyLevel,
  all: readonly Member[],
  yes: readonly Member[],
): boolean {
  const dcs = [...new Set(all.map(({ dc }) => dc))]
  const hasMajority = (dc?: string): boolean => {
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
      return hasMajority()
    case 'LOCAL_QUORUM':
      return hasMajority('dc1')
    case 'EACH_QUORUM':
      return dcs.every((dc) => hasMajority(dc))
  }
}

test('the tally agrees with the reference on whether a level is met or unreachable', () => {
  fc.assert(
    fc.property(
      fc.constantFrom(...CONSISTENCY_LEVELS),
      members,
      answers,
      (level, all, responses) => {
        const tally = new AckTally(
          getAckRequirements(level, { members: all, replication: twoDcReplication }, 'dc1'),
        )
        all.forEach(({ id }, i) => {
          if (responses[i] === 'yes') tally.accept(id)
          if (responses[i] === 'no') tally.reject(id)
        })
        const yes = all.filter((_, i) => responses[i] === 'yes')
        const possible = all.filter((_, i) => responses[i] !== 'no')
        expect(tally.isMet).toBe(isEnoughByDefinition(level, all, yes))
        expect(tally.isImpossible).toBe(!isEnoughByDefinition(level, all, possible))
        expect(tally.isMet).toBe(tally.shortfalls.length === 0)
      },
    ),
  )
})

test('any two quorums of the same replicas intersect', () => {
  fc.assert(
    fc.property(members, answers, answers, (all, some, others) => {
      const yes = (responses: readonly string[]): Member[] =>
        all.filter((_, i) => responses[i] === 'yes')
      const [one, two] = [yes(some), yes(others)]
      fc.pre(isEnoughByDefinition('QUORUM', all, one) && isEnoughByDefinition('QUORUM', all, two))
      expect(one.some((each) => two.includes(each))).toBe(true)
    }),
  )
})
