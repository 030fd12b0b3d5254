/** Tests where a member of a large ring fetches a record that it has missed. */
import { expect, test } from '@jest/globals'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import { decodeRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { getRingRecord } from './ring-helpers.ts'

const MEMBERS = 66

test('a member of a large ring keeps asking the only peer that is known to have a later record', () => {
  const world = createWorldWithRing({ nodes: MEMBERS, tokens: 1 })
  world.run(2000)
  const record = getRingRecord(nth(world.hosts, 0))
  const others = world.hosts.filter(({ hostId }) => !record.committee.includes(hostId))
  const holder = nth(others, 1)
  const requests: string[] = []
  world.network.onSent = ({ to, bytes }) => {
    if (decodeRingMessage(bytes)?.body.kind === 'fetchRecords') requests.push(to)
  }
  world.sendCommand(nth(others, 0), { kind: 'behind', epoch: record.epoch + 1, by: holder.hostId })
  expect(world.until(() => requests.length === 3, 10_000, 100)).toBeDefined()
  expect(new Set(requests)).toEqual(new Set([holder.address]))
})
