/**
 * Tests joins that cannot proceed: the joining node reports why, and its request ends when the node
 * is removed.
 */
import { expect, test } from '@jest/globals'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import {
  bootstrapCluster,
  startJoiningHost,
  createShopKeyspace,
  getRingRecord,
  getRingView,
} from './ring-helpers.ts'
import { FINDINGS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { createFinding } from '../../../src/reports/finding.ts'
import { encodeFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

/**
 * Creates a ring in which a join is blocked because n3 is down and holds the only replica of some
 * ranges.
 */
function createBlockedJoin(seed = 1) {
  const { world, hosts } = bootstrapCluster(3, { seed })
  createShopKeyspace(world, hosts, 1)
  const n1 = nth(hosts, 0)
  const n3 = nth(hosts, 2)
  world.crash(n3)
  world.run(15_000)
  const joiningNode = startJoiningHost(world, 'n4')
  world.run(5000)
  expect(getRingView(n1).pendingRequests.map(({ change }) => change.kind)).toEqual(['join'])
  return { world, n1, n3, joiningNode }
}

/**
 * Restarts a joining node without its ring record. It may fetch the record again before a peer reports
 * the rollback. It has lost no vote, so it must then join, and the next seed is tried.
 */
function createDetectedRollback(seed = 1): ReturnType<typeof createBlockedJoin> {
  const blocked = createBlockedJoin(seed)
  const { world, n1, n3, joiningNode } = blocked
  world.crash(joiningNode)
  joiningNode.disk.delete(ringKeys.record)
  for (const host of [joiningNode, n3]) world.start(host, world.seedsOf(host))
  world.run(10_000)
  const hasJoined = getRingRecord(n1).members.some(({ hostId }) => hostId === joiningNode.hostId)
  if (!hasJoined || seed === 10) return blocked
  expect(findEvents(world, 'ring.muted')).toEqual([])
  return createDetectedRollback(seed + 1)
}

test('a joining node whose rolled-back disk is detected is advised to start over, and joins with an empty disk', () => {
  const { world, n1, joiningNode } = createDetectedRollback()
  expect(findEvents(world, 'ring.muted').map(({ by }) => by)).toEqual(['n4'])
  expect(findEvents(world, 'ring.refused').map(({ event }) => event)).toMatchObject([
    { wish: 'join', steps: [{ do: 'stop', node: 'n4' }, { do: 'join' }] },
  ])
  world.crash(joiningNode)
  world.loseDisk(joiningNode)
  world.start(joiningNode, world.seedsOf(joiningNode))
  world.run(30_000)
  expect(getRingRecord(n1).members.map(({ hostId }) => hostId)).toContain(joiningNode.hostId)
})

test.each(['left', 'removed'] as const)(
  "a dead node's join request ends once the node is marked %s",
  (as) => {
    const { world, n1, joiningNode } = createBlockedJoin()
    world.crash(joiningNode)
    world.run(15_000)
    expect(getRingView(n1).pendingRequests).toHaveLength(1)
    world.sendCommand(n1, { kind: 'ban', hostId: joiningNode.hostId, as })
    world.run(5000)
    expect(
      world.live.flatMap((host) => [
        ...getRingView(host).pendingRequests,
        ...getRingView(host).blockedChanges,
      ]),
    ).toEqual([])
  },
)

test.each(['to', 'from'])('doctor names a blocked TCP link %s a node that cannot join', (way) => {
  const { world, n1, joiningNode } = createBlockedJoin()
  const [reporter, { name, hostId, address }] = way === 'to' ? [n1, joiningNode] : [joiningNode, n1]
  const getAdvice = () => diagnoseAt(world, n1).find(({ code }) => code === 'node.outside')?.steps
  // So far only the request is at fault, and it has its own finding.
  expect(getAdvice()).toBeUndefined()
  expect(diagnoseAt(world, n1).map(({ code }) => code)).toContain('intent.waits')
  const links = [{ name, hostId, address, connection: 'silent' as const }]
  const finding = createFinding('tcp.blocked', { links })
  const value = encodeFindings([finding])
  world.sendCommand(reporter, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
  world.run(3000)
  expect(getAdvice()).toMatchObject([{ do: 'mend' }, ...finding.steps])
})

test('a node that waits for a ring without a quorum gets the advice that restores the quorum', () => {
  const { world, n1 } = createBlockedJoin()
  world.crash(world.host('n2'))
  world.run(30_000)
  const getAdvice = (code: string) => diagnoseAt(world, n1).find((it) => it.code === code)?.steps[0]
  expect(getAdvice('node.outside')).toMatchObject({ do: 'start' })
  expect(getAdvice('node.outside')).toEqual(getAdvice('ring.frozen'))
})
