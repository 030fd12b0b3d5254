/** Tests which node a user means by a host ID, name or address. */
import { expect, test } from '@jest/globals'
import { findMatchingNodes } from '../../src/gossip/member-status.ts'

const NODE = { hostId: 'a1', name: 'n1', address: '10.0.0.1:7946' }

test.each(['A1', NODE.name, NODE.address])('%s selects the node', (reference) => {
  expect(findMatchingNodes([NODE], reference)).toEqual([NODE])
})

test.each([
  ['10.0.0.1:7946', '10.0.0.1', true],
  ['10.0.0.1:7946', '10.0.0.1:7947', false],
  ['10.0.0.11:7946', '10.0.0.1', false],
  ['[fd00::3]:7946', 'fd00::3', true],
  ['[fd00::3]:7946', '[fd00::3]', true],
  ['[fd00::3]:7946', 'FD00:0:0:0:0:0:0:3', true],
  ['[fd00::3]:7946', '[fd00:0::3]:7946', true],
  ['[fd00::3]:7946', 'fd00::3:7946', false],
  ['', '', false],
])('a node at "%s" matches "%s": %s', (address, reference, matches) => {
  expect(findMatchingNodes([{ ...NODE, address }], reference)).toHaveLength(Number(matches))
})

test("a name that is another node's address matches both nodes", () => {
  const nodes = [NODE, { hostId: 'b2', name: '10.0.0.1', address: '10.0.0.2:7946' }]
  expect(findMatchingNodes(nodes, '10.0.0.1')).toEqual(nodes)
})

test.each([null, 'replaced'] as const)(
  'the name of a node that is named after its IP address selects no other node there (gone: %s)',
  (gone) => {
    const named = { hostId: 'b2', name: '10.0.0.1', address: '10.0.0.1:7947', gone }
    expect(findMatchingNodes([NODE, named], '10.0.0.1')).toEqual([named])
  },
)
