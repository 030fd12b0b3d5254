/** Checks that the row services keep no state about members that have left the ring. */
import { expect, test } from '@jest/globals'
import type { NodeEvent } from '../../../../src/node/node.ts'
import { applyChanges, finishMoves, hostIdFor } from '../../../cluster/fixture.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import { joinNodes, streamTo } from './data-cluster/movements.ts'

/** Returns the fields, reachable from `root`, that hold a map or set with this key. */
function findCollectionsWithKey(root: object, key: string): string[] {
  const fields: string[] = []
  const visited = new Set<object>()
  const visit = (owner: object): void => {
    visited.add(owner)
    for (const [field, value] of Object.entries(owner) as [string, unknown][]) {
      if (value instanceof Map || value instanceof Set) {
        if (value.has(key) && !Array.isArray(owner)) fields.push(field)
      } else if (typeof value === 'object' && value !== null && !visited.has(value)) visit(value)
    }
  }
  visit(root)
  return fields
}

test('the row services forget a member that has left the ring, and only that member', async () => {
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 })
  await joinNodes(cluster, ['n4@dc1/rack1'])
  await streamTo(cluster, ['n4'])
  cluster.setRecords(...cluster.records, finishMoves(cluster.ring))
  const { services } = cluster.getNode('n4')
  for (const key of ['a', 'b', 'c', 'd', 'e', 'f'])
    void cluster.clients.start({ key, value: key, via: 'n4', isSingle: true }, 1000)
  await cluster.advance(2000)
  const findState = (name: string) => findCollectionsWithKey(services, hostIdFor(name))
  const stateOfRemainingMember = findState('n2')
  expect(findState('n1')).toEqual(expect.arrayContaining(['writeSemaphores', 'linkLimiters']))

  const leave = { kind: 'leave', hostId: hostIdFor('n1'), force: false } as const
  cluster.setRecords(...cluster.records, finishMoves(applyChanges(cluster.ring, [leave])))
  const { digest, record } = cluster.ring
  const event: NodeEvent = {
    kind: 'ring.changed',
    epoch: record.epoch,
    digest,
    why: [],
    reasons: [],
  }
  services.handleEvent(event)

  expect(findState('n1')).toEqual([])
  expect(findState('n2')).toEqual(stateOfRemainingMember)
  await services.close()
})
