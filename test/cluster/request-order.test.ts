/** Tests the order in which the planner decides the requests of one plan. */
import { expect, test } from '@jest/globals'
import { createChangeRequest, type RingChange } from '../../src/cluster/change-request.ts'
import { sortRequests } from '../../src/cluster/plan/plan.ts'
import { createJoiningNode, hostIdFor } from './fixture.ts'

const CHANGES = {
  join: { kind: 'join', who: createJoiningNode('n5') },
  leave: { kind: 'leave', hostId: hostIdFor('n2'), force: false },
  remove: { kind: 'remove', hostIds: [hostIdFor('n3')], loseData: false },
  removeLeaving: { kind: 'remove', hostIds: [hostIdFor('n2')], loseData: false },
  replace: {
    kind: 'replace',
    hostId: hostIdFor('n4'),
    by: createJoiningNode('n6'),
    loseData: false,
  },
  rebalance: { kind: 'rebalance', bar: 1010 },
  drop: { kind: 'drop', name: 'shop' },
} satisfies Record<string, RingChange>

type Kind = keyof typeof CHANGES

/** @param submitted in the order of submission */
function sort(submitted: readonly Kind[]): string[] {
  const requests = submitted.map((kind, i) =>
    createChangeRequest(hostIdFor('n1'), 1, i, CHANGES[kind]),
  )
  return sortRequests(requests.toReversed()).map(({ change }) => change.kind)
}

test('removals and replacements precede earlier joins and decommissions', () => {
  const submitted = ['leave', 'replace', 'join', 'remove'] as const
  expect(sort(submitted)).toEqual(['replace', 'remove', 'leave', 'join'])
})

test('a removal does not change the order of the other requests', () => {
  expect(sort(['join', 'rebalance', 'remove'])).toEqual(['remove', 'join', 'rebalance'])
})

test('a removal stays behind the requests that precede every join and decommission', () => {
  expect(sort(['drop', 'remove'])).toEqual(['drop', 'remove'])
  expect(sort(['drop', 'join', 'remove'])).toEqual(['drop', 'remove', 'join'])
})

test("a removal stays behind its node's decommission, and the joins that it may share a movement with", () => {
  expect(sort(['join', 'leave', 'removeLeaving'])).toEqual(['join', 'leave', 'remove'])
})

test("a node's decommission precedes its removal, whichever was requested first", () => {
  const submitted = ['removeLeaving', 'join', 'remove', 'leave'] as const
  expect(sort(submitted)).toEqual(['leave', 'remove', 'remove', 'join'])
  expect(sort(['join', 'leave', 'remove'])).toEqual(['remove', 'join', 'leave'])
})
