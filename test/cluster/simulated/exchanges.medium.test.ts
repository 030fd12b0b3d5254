/** Follows the manual's procedure "Exchange a host" in a simulated ring of three. */
import { expect, test } from '@jest/globals'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { listMoveParts } from '../../../src/cluster/record/batch.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import { Node } from '../../../src/node/node.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  listRingMembers,
  startJoiningHost,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const SETTINGS = withDefaults(ringSettings, { joiningNodeTimeout: 30_000 })

/** Runs until n4 streams the rows of n3. */
function startExchange() {
  const { world, hosts } = bootstrapCluster(3, {
    seed: 1,
    keepsData: true,
    make: (options, now) => new Node({ ...options, ringSettings: SETTINGS }, now),
  })
  const n1 = nth(hosts, 0)
  const old = nth(hosts, 2)
  createShopKeyspace(world, hosts)
  submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '40' })
  waitForRingRecord(world, hosts, ({ config }) => config.length === 1)
  const successor = startJoiningHost(world, 'n4')
  world.run(30_000)
  submitChange(world, n1, { kind: 'leave', hostId: old.hostId, force: false })
  // The decommission extends the window of the join.
  world.run(30_000)
  expect(getRingView(n1).pendingRequests).toHaveLength(2)
  submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '' })
  world.run(10_000)
  expect(getRingRecord(n1).moves).toMatchObject([{ kind: 'exchange', stage: 'prepare' }])
  const finish = (): string[] => {
    for (const { move } of getRingView(successor).copies)
      world.sendCommand(successor, { kind: 'copied', move })
    waitForRingRecord(world, [n1, successor], ({ moves }) => moves.length === 0)
    return listRingMembers(getRingRecord(n1))
  }
  return { world, n1, old, successor, finish }
}

test('the new node streams once, and no other node streams', () => {
  const { world, finish } = startExchange()
  expect(finish()).toEqual(['n1', 'n2', 'n4'])
  expect(findEvents(world, 'ring.copy').map(({ by }) => by)).toEqual(['n4'])
})

test('the exchange completes if the old node dies', () => {
  const { world, old, finish } = startExchange()
  world.crash(old)
  world.run(20_000)
  expect(finish()).toEqual(['n1', 'n2', 'n4'])
})

test('if the new node dies, the doctor names the exchange, and the old node stays', () => {
  const { world, n1, successor } = startExchange()
  const join = listMoveParts(getRingRecord(n1)).find(({ kind }) => kind === 'join')
  world.crash(successor)
  world.run(20_000)
  const finding = diagnoseAt(world, n1).find(({ code }) => code === 'movement.waits')
  expect(finding?.evidence).toMatchObject({ change: 'exchange n3 for n4' })
  expect(finding?.steps).toContainEqual(
    expect.objectContaining({ argv: ['murmur', 'cancel', join?.id] }),
  )
  world.run(30_000)
  const record = getRingRecord(n1)
  expect(record).toMatchObject({ moves: [], banned: [{ name: 'n4', as: 'cancelled' }] })
  expect(record.members.map(({ state }) => state)).toEqual(['normal', 'normal', 'normal'])
})
