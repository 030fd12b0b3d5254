/**
 * Tests that removals and replacements are planned before joins and decommissions, with default
 * settings. A batch that was rolled back for a dead node otherwise starts again before its removal.
 */
import { describe, expect, test } from '@jest/globals'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  listRingMembers,
  startJoiningHost,
  submitChange,
} from './ring-helpers.ts'

const STREAM_MS = 20_000
const SETTLE_MS = 300_000

function createRing(size: number) {
  const { world, hosts } = bootstrapCluster(size, {
    seed: 1,
    tokens: 4,
    keepsData: true,
  })
  createShopKeyspace(world, hosts)
  const { onEvent } = world
  world.onEvent = (entry) => {
    onEvent(entry)
    const { by, event } = entry
    const host = world.host(by)
    if (event.kind === 'ring.decommissioned') world.after(0, () => world.crash(host))
    if (event.kind !== 'ring.copy') return
    world.after(STREAM_MS, () => world.sendCommand(host, { kind: 'copied', move: event.move }))
  }
  const getRecord = () =>
    world.live
      .flatMap(({ node }) => node?.record?.record ?? [])
      .reduce((a, b) => (a.epoch < b.epoch ? b : a))
  return {
    world,
    getRecord,
    countStreams: (name: string): number =>
      findEvents(world, 'ring.copy').filter(({ by }) => by === name).length,
    remove: (name: string): void => {
      const hostIds = [world.host(name).hostId]
      submitChange(world, world.host('n2'), { kind: 'remove', hostIds, loseData: false })
    },
    replace: (name: string): void => {
      const host = world.add('r1')
      host.replaces = world.host(name).hostId
      world.start(host, [world.host('n2').address])
    },
  }
}

describe('two of three hosts are exchanged in a batch, and the third dies', () => {
  function createBatchWithDeadNode() {
    const ring = createRing(3)
    const { world } = ring
    const n2 = world.host('n2')
    const setWindow = (value: string): void =>
      submitChange(world, n2, { kind: 'configure', name: 'batchWindow', value })
    setWindow('3600')
    world.run(3000)
    for (const name of ['j2', 'j3']) startJoiningHost(world, name)
    world.run(8000)
    for (const { hostId } of [n2, world.host('n3')])
      submitChange(world, n2, { kind: 'leave', hostId, force: false })
    world.run(5000)
    setWindow('')
    world.run(5000)
    world.crash(world.host('n1'))
    world.run(40_000)
    expect(getRingRecord(n2)).toMatchObject({
      config: [],
      moves: [{ kind: 'exchange', stage: 'read-new' }],
    })
    return ring
  }

  test('its replacement completes, and then the batch, which streams only once more', () => {
    const { world, getRecord, replace, countStreams } = createBatchWithDeadNode()
    replace('n1')
    world.run(SETTLE_MS)
    expect(listRingMembers(getRecord())).toEqual(['j2', 'j3', 'r1'])
    expect(['j2', 'j3', 'r1'].map(countStreams)).toEqual([2, 2, 1])
    expect(getRecord().locks?.resets).toBe(0)
  })

  test('its removal completes, and then both nodes join', () => {
    const { world, getRecord, remove, countStreams } = createBatchWithDeadNode()
    remove('n1')
    world.run(SETTLE_MS)
    expect(getRecord()).toMatchObject({ moves: [], locks: { resets: 0 } })
    expect(getRecord().banned).toContainEqual(
      expect.objectContaining({ name: 'n1', as: 'removed' }),
    )
    expect(listRingMembers(getRecord())).toEqual(expect.arrayContaining(['j2', 'j3']))
    expect(['j2', 'j3'].map(countStreams)).toEqual([2, 2])
  })
})

test('a waiting decommission of a dead node completes before the later removal of that node', () => {
  const { world, getRecord, remove } = createRing(6)
  startJoiningHost(world, 'j1')
  world.run(5000)
  world.crash(world.host('n6'))
  const { hostId } = world.host('n6')
  startJoiningHost(world, 'j2')
  submitChange(world, world.host('n2'), { kind: 'leave', hostId, force: false })
  world.run(10_000)
  remove('n6')
  world.run(SETTLE_MS)
  expect(getRecord().banned).toMatchObject([{ name: 'n6', as: 'left' }])
  expect(listRingMembers(getRecord())).toEqual(['j1', 'j2', 'n1', 'n2', 'n3', 'n4', 'n5'])
})

describe('a join completes beside a removal that cannot start', () => {
  test('because its node is up', () => {
    const { world, getRecord, remove } = createRing(4)
    remove('n4')
    startJoiningHost(world, 'j1')
    world.run(2 * STREAM_MS)
    expect(listRingMembers(getRecord())).toEqual(['j1', 'n1', 'n2', 'n3', 'n4'])
  })

  test('because it needs a second node that is down', () => {
    const { world, getRecord, remove } = createRing(7)
    world.crash(world.host('n6'))
    world.crash(world.host('n7'))
    world.run(15_000)
    remove('n7')
    world.run(5000)
    world.start(world.add('j1', { dc: 'dc2' }), [world.host('n2').address])
    world.run(STREAM_MS)
    expect(listRingMembers(getRecord())).toContain('j1')
    expect(getRingView(world.host('n2')).blockedChanges).toMatchObject([
      { reason: { code: 'wait.nodes-down', nodes: ['n6', 'n7'] } },
    ])
  })
})
