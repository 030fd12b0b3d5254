/** Checks that the row services keep no state about members that have left the ring. */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.js'
import type { NodeEvent } from '../../../../src/cluster/node.js'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import { applyChanges, finishMoves, hostIdFor } from '../../../cluster/fixture.js'
import { LinkedDatacenters } from './linked-datacenters.js'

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
  const ring = await new LinkedDatacenters({ dc1: 3 }, { dc1: 3 }).start()
  await ring.join(['n4@dc1/rack1'])
  await ring.stream(['n4'])
  ring.records.push(finishMoves(ring.current))
  const { services } = ring.getNode('n4')
  for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) {
    const row = { keyspace: 'shop', key: encodeUtf8(key), value: encodeUtf8(key) }
    void services.keyValue.put({ ...row, level: 'QUORUM', seen: MIN_HLC_TIME }, 1000)
  }
  await ring.time.until(() => false, ring.time.now + 2000)
  const findState = (name: string) => findCollectionsWithKey(services, hostIdFor(name))
  const stateOfRemainingMember = findState('n2')
  expect(findState('n1')).toEqual(expect.arrayContaining(['writeSemaphores', 'linkLimiters']))

  const leave = { kind: 'leave', hostId: hostIdFor('n1'), force: false } as const
  ring.records.push(finishMoves(applyChanges(ring.current, [leave])))
  const { digest, record } = ring.current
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
