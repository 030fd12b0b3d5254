/** Tests which node a user means by a host ID, name or address. */
import { expect, test } from '@jest/globals'
import { findMatchingNodes, findNodesByIdOrName } from '../../src/gossip/member-status.js'

const NODE = { hostId: 'a1', name: 'n1', address: '10.0.0.1:7946' }

test('a member of a ring record matches by host ID or name, but not by its old address', () => {
  expect(findNodesByIdOrName([NODE], 'A1')).toEqual([NODE])
  expect(findNodesByIdOrName([NODE], NODE.name)).toEqual([NODE])
  expect(findNodesByIdOrName([NODE], NODE.address)).toEqual([])
  expect(findMatchingNodes([NODE], NODE.address)).toEqual([NODE])
})
