/** Tests that the names which released versions gave to a node's commands and views still work. */
/* oxlint-disable typescript/no-deprecated -- the deprecated names are the subject */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../../src/base/assert.js'
import { RING_METADATA_KEY } from '../../../src/base/metadata-keys.js'
import { Ring } from '../../../src/ring/ring.js'
import { bootstrapCluster, getRingRecord, waitForRingRecord } from './ring-helpers.js'

test('a change submitted as `wish` is listed under that name, and takes effect', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  const host = at(hosts, 0)
  const wish = { kind: 'configure', name: 'app.schema', value: '7' } as const

  world.sendCommand(host, { kind: 'intend', wish })
  world.run(50)

  const view = assertDefined(host.node, 'a node').ringView()
  for (const requests of [view.localRequests, view.pendingRequests, view.own, view.intents])
    expect(requests).toMatchObject([{ wish, change: wish }])
  waitForRingRecord(world, hosts, ({ config }) => config.length > 0)
  expect(getRingRecord(host).config).toEqual([{ name: 'app.schema', value: '7' }])
})

test('`said` returns the metadata that each member publishes', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  world.run(2000)
  const node = assertDefined(at(hosts, 0).node, 'a node')

  expect(node.said(RING_METADATA_KEY).size).toBe(3)
  expect(node.said(RING_METADATA_KEY)).toEqual(node.getMetadata(RING_METADATA_KEY))
})

test('the released names of the queries return what their successors return', () => {
  const { hosts } = bootstrapCluster(3, { seed: 1 })
  const node = assertDefined(at(hosts, 0).node, 'a node')
  const { hostId } = at(hosts, 1)
  const marker = Symbol('result')
  const methods = [
    ['settle', 'preloadMembers', [[], 7]],
    ['isForgetful', 'hasEphemeralMembers', []],
    ['isMute', 'hasUnusableDisk', [hostId]],
    ['isCurrent', 'isUpToDate', [hostId]],
    ['keeps', 'getStoreKind', [hostId]],
    ['hasQuietLocks', 'isInLockGrace', [7]],
    ['lastWords', 'createExitMessages', []],
  ] as const

  for (const [released, current, args] of methods) {
    const receiver = { [current]: (...received: unknown[]) => [marker, ...received] }
    expect(Reflect.apply(node[released], receiver, args)).toEqual([marker, ...args])
  }
  expect(Reflect.get(node, 'isVoteRefused', { hasVoteWriteFailed: marker })).toBe(marker)
  expect(Reflect.get(node, 'lockStanding', { lockVoterStatus: marker })).toBe(marker)
})

test('`clashes` lists the tokens that two members claim', () => {
  const tokens = [{ hi: 0, lo: 8 }]
  const ring = Ring.of(['a', 'b'].map((id) => ({ id, dc: 'dc1', rack: 'rack1', tokens })))

  expect(ring.clashes).toMatchObject([{ winner: { id: 'a' }, loser: { id: 'b' } }])
})
