/** Tests what an operator is told about a replacement that is queued, or no longer possible. */
import { expect, test } from '@jest/globals'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { adviseOnDownMembers } from '../../../src/reports/outage.ts'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  startJoiningHost,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const DETECTION_MS = 15_000

function startReplacement(world: World, name: string, replaces: string): void {
  const host = world.add(name)
  host.replaces = replaces
  world.start(host, world.seedsOf(host))
  world.run(DETECTION_MS)
}

function listAdvisedActions(world: World): string[] {
  const host = world.host('n1')
  const view = assertDefined(host.node, 'a running node').view(world.now)
  return adviseOnDownMembers(view, getRingView(host)).map((step) => step.do)
}

test('no further replacement is advised while one is queued and its agent runs', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1, keepsData: true })
  const first = world.host('n1')
  createShopKeyspace(world, hosts)
  // Nothing reports its ranges as streamed, so this join keeps the replacement in the queue.
  startJoiningHost(world, 'joiner')
  world.run(DETECTION_MS)
  world.crash(world.host('n5'))
  world.run(DETECTION_MS)
  expect(listAdvisedActions(world)).toContain('replace')

  startReplacement(world, 'spare', 'n5')
  expect(getRingRecord(first).moves.map(({ kind }) => kind)).toEqual(['join'])
  expect(getRingView(first).pendingRequests.map(({ change }) => change.kind)).toEqual(['replace'])
  expect(listAdvisedActions(world)).toEqual(['wait'])

  world.crash(world.host('spare'))
  world.run(DETECTION_MS)
  expect(listAdvisedActions(world)).toContain('replace')
})

test('the replacement of a removed member is refused with the epoch of its removal', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  const first = world.host('n1')
  const removed = world.host('n3')
  world.crash(removed)
  world.run(DETECTION_MS)
  submitChange(world, first, { kind: 'remove', hostIds: [removed.hostId], loseData: false })
  waitForRingRecord(world, hosts.slice(0, 2), ({ banned }) => banned.length === 1)
  const epoch = getRingRecord(first).banned[0]?.epoch

  startReplacement(world, 'spare', 'n3')
  expect(findEvents(world, 'ring.refused')).toMatchObject([
    {
      by: 'spare',
      event: { wish: 'replace', reason: expect.stringMatching(`^n3 .* ${epoch}\\b`) },
    },
  ])
})
