/** Tests where the members of a large ring fetch a record that their relay has not passed on. */
import { expect, test } from '@jest/globals'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.js'
import { assertDefined } from '../../../src/base/assert.js'
import { decodeRingMessage } from '../../../src/cluster/changes/wire/message.js'
import { getRingVoters } from '../../../src/cluster/record/record.js'
import { nth } from '../../gossip/simulated/cluster-helpers.js'
import { getRingEpoch, getRingRecord, submitChange } from './ring-helpers.js'

const MEMBERS = 66

test('members of a large ring that all miss a record spread their requests for it', () => {
  const world = createWorldWithRing({ nodes: MEMBERS, tokens: 1 })
  world.run(2000)
  const record = getRingRecord(nth(world.hosts, 0))
  const voters = getRingVoters(record).map(({ name }) => world.host(name))
  const requests: string[] = []
  const requesters = new Set<string>()
  world.network.onSent = ({ from, to, bytes }) => {
    if (voters.includes(from) || decodeRingMessage(bytes)?.body.kind !== 'fetchRecords') return
    requests.push(to)
    requesters.add(from.name)
  }
  // Every push to a member that is no voter gets lost.
  for (const host of world.hosts.filter((each) => !voters.includes(each))) {
    const node = assertDefined(host.node, 'a running node')
    const receive = node.receive.bind(node)
    node.receive = (from, bytes, via, now) =>
      decodeRingMessage(bytes)?.body.kind === 'recordDeltas' && !requesters.has(host.name)
        ? []
        : receive(from, bytes, via, now)
  }
  submitChange(world, nth(voters, 0), { kind: 'configure', name: 'app.mode', value: 'new' })
  const isSpread = (): boolean => world.hosts.every((host) => getRingEpoch(host) > record.epoch)
  expect(world.until(isSpread, 3000, 100)).toBeDefined()
  expect(requesters.size).toBe(MEMBERS - voters.length)
  const counts = world.hosts.map(({ address }) => requests.filter((to) => to === address).length)
  expect(Math.max(...counts)).toBeLessThan(MEMBERS / 4)
})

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
