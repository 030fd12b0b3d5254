/**
 * A rolling redeploy in which every node restarts with an empty disk. The next node is stopped as
 * soon as the previous one claims to be back, so any premature claim costs the ring its quorum.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Node } from '../../../src/node/node.ts'
import { sample } from '../../harness/soak.ts'
import {
  bootstrapCluster,
  listRingMembers,
  getRingRecord,
  waitForRingRecord,
} from './ring-helpers.ts'

const POLL_INTERVAL_MS = 0.25

type ReadinessCheck = (node: Node, now: number) => boolean

const allAreUpAndNormal: ReadinessCheck = (node, now) => {
  const { nodes } = node.status(now)
  return nodes.filter((it) => it.liveness === 'up' && it.state === 'normal').length === 3
}

/** Like `/readyz`, which also waits for a first peer. */
const isReady: ReadinessCheck = (node, now) =>
  node.view(now).members.length > 1 && !node.isTakingOver

function redeploy(
  seed: number,
  isBack: ReadinessCheck,
): { resets: number | undefined; members: string[] } {
  const { world, hosts } = bootstrapCluster(3, { seed })
  world.run(5000)
  for (const host of hosts) {
    world.sendCommand(host, { kind: 'drain' })
    world.run(1000)
    world.crash(host)
    world.loseDisk(host)
    world.run(3000)
    const node = world.start(host, world.seedsOf(host))
    const isDone = (): boolean => isBack(node, world.now)
    // Poll frequently at first, when the node knows least and a premature claim is most likely.
    assertDefined(
      world.until(isDone, 50, POLL_INTERVAL_MS) ?? world.until(isDone, 60_000, 5),
      'its return',
    )
  }
  waitForRingRecord(world, hosts, ({ locks }) => locks?.before.length === 0, 60_000)
  const record = getRingRecord(assertDefined(hosts[0], 'a host'))
  expect(record.banned.map(({ as }) => as)).toEqual(['replaced', 'replaced', 'replaced'])
  return { resets: record.locks?.resets, members: listRingMembers(record) }
}

const seeds = Array.from({ length: sample(50, 2) }, (_, index) => index + 1)

test.each(seeds)('a redeploy that waits for three UN nodes keeps the ring (seed %i)', (seed) => {
  expect(redeploy(seed, allAreUpAndNormal).members).toEqual(['n1', 'n2', 'n3'])
})

test.each(seeds)(
  'a redeploy that waits for readiness also keeps the lock state (seed %i)',
  (seed) => {
    expect(redeploy(seed, isReady)).toEqual({ resets: 0, members: ['n1', 'n2', 'n3'] })
  },
)
