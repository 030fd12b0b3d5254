/** Tests the simulated operators that repair rings in the swarm. */
import { expect, test } from '@jest/globals'
import { AdviceFollower } from '../../simulations/swarm/ring/simulated-parts/advice-follower.ts'
import { SimulatedOperator } from '../../simulations/swarm/ring/simulated-parts/advised-operator.ts'
import { isSalvageable } from '../../simulations/swarm/ring/simulated-parts/operator-cleanup.ts'
import { World } from '../../simulations/engine/world.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import {
  bootstrapCluster,
  startJoiningHost,
  createShopKeyspace,
  getRingRecord,
} from '../cluster/simulated/ring-helpers.ts'
import { nth } from '../gossip/simulated/cluster-helpers.ts'

test('a live joining node counts towards the quorum of the ranges already read from it', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  createShopKeyspace(world, hosts, 3)
  const joiningNode = startJoiningHost(world, 'n4')
  let readStageRecord: RingRecord | undefined
  const isJoining = (): boolean => {
    const record = getRingRecord(nth(hosts, 0))
    const moves = record.moves.map((move) => ({ ...move, stage: 'read-new' as const }))
    if (moves.length > 0) readStageRecord = { ...record, moves }
    return readStageRecord !== undefined && joiningNode.node?.record !== undefined
  }
  world.until(isJoining, 60_000, 1)
  const record = assertDefined(readStageRecord, 'a record with the join')
  world.crash(nth(hosts, 2))
  expect(isSalvageable(world, record)).toBe(true)
  world.crash(nth(hosts, 1))
  expect(isSalvageable(world, record)).toBe(false)
})

test('the operator bootstraps a ring if the doctor advises it', async () => {
  const world = new World({ seed: 1 })
  const hosts = world.boot(2)
  world.run(10_000)
  expect(hosts.map(({ node }) => node?.record)).toEqual([undefined, undefined])
  await new AdviceFollower(world, () => undefined).followNextFinding()
  world.run(20_000)
  expect(hosts.map((host) => getRingRecord(host).members.length)).toEqual([2, 2])
})

test('each replacement that the operator starts for the same node has its own name', async () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  const { name: node } = nth(hosts, 2)
  const operator = new SimulatedOperator({ world, hosts }, nth(hosts, 0), () => Promise.resolve(''))
  await operator.followSteps([
    { do: 'replace', node },
    { do: 'replace', node },
  ])
  expect(world.hosts.slice(3).map(({ name }) => name)).toEqual([`${node}'`, `${node}''`])
})

test('the doctor advises no further replacement while one waits for another dead node', async () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1 })
  createShopKeyspace(world, hosts, 2)
  for (const host of hosts.slice(3)) world.crash(host)
  world.run(20_000)
  const follower = new AdviceFollower(world, () => undefined)
  follower.abandonCrashedHosts()
  await follower.followNextFinding()
  world.run(5000)
  const { blockedChanges = [] } = nth(hosts, 0).node?.ringView() ?? {}
  expect(blockedChanges.map(({ reason }) => reason?.code)).toEqual(['wait.nodes-down'])
  const actions = follower.openFindings.flatMap(({ steps }) => steps.map((step) => step.do))
  expect(actions).not.toContain('replace')

  await follower.followNextFinding()
  world.run(30_000)
  expect(getRingRecord(nth(hosts, 0)).members).toHaveLength(3)
})
