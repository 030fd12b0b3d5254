/** Tests that safe stops exclude each other in any interleaving, and that waiting ones all succeed. */
import { describe, expect, test } from '@jest/globals'
import { SERVICES_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { Random } from '../../src/base/random.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getNodeName, getRingVoters } from '../../src/cluster/record/record.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { encodeServices } from '../../src/reports/metadata/service-metadata.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { sample } from '../harness/soak.ts'
import { applyChanges, bootstrapRing, createJoiningNode, withKeyspace } from '../cluster/fixture.ts'
import { StopCluster } from './stop-cluster.ts'

const listNames = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i + 1}`)

const RINGS: Readonly<Record<string, EncodedRecord>> = {
  'three replicas on three nodes': withKeyspace(bootstrapRing(...listNames(3)), 3),
  'five replicas on five nodes': withKeyspace(bootstrapRing(...listNames(5)), 5),
  'five voters without a keyspace': bootstrapRing(...listNames(5)),
  'three replicas on two nodes in each of three racks': withKeyspace(
    bootstrapRing(...listNames(6).map((name, i) => `${name}@dc1/r${i % 3}`)),
    3,
  ),
  'three replicas in each of two datacenters': applyChanges(
    bootstrapRing(...listNames(6).map((name, i) => `${name}@dc${(i % 2) + 1}/r`)),
    [{ kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 3 }) }],
  ),
}

/** Lists the groups that need a majority, without the product's own list of them. */
function listGroups({ record }: EncodedRecord): string[][] {
  const ring = getTokenRing(record)
  const replicaGroups = record.keyspaces.flatMap(({ replication }) =>
    Array.from({ length: ring.size }, (_, i) =>
      getPlacement(ring, replication).replicasAt(i),
    ).flatMap((replicas) =>
      replicas.map(({ dc }) => replicas.filter((each) => each.dc === dc).map(({ id }) => id)),
    ),
  )
  const voters = getRingVoters(record).map(({ hostId }) => hostId)
  return [...replicaGroups, voters, record.locks?.voters ?? voters].map((group) =>
    group.map((hostId) => getNodeName(record, hostId)),
  )
}

/**
 * Requests stops at random moments, among lost messages, restarts and gossip that lags at will.
 * @returns the number of approved stops
 */
async function runInterleaving(
  cluster: StopCluster,
  seed: number,
  check: () => void,
): Promise<number> {
  const random = Random.from(seed)
  const knownDown = new Set<string>()
  const { getGossip } = cluster
  cluster.getGossip = (observer, member) => ({
    ...getGossip(observer, member),
    ...(observer !== member && knownDown.has(`${observer} ${member}`) && { liveness: 'down' }),
  })
  // An attempt takes this many messages. Some runs have bursts of requests, and others few.
  const attemptSteps = 2 * cluster.names.length ** 2
  const requestsPerAttempt = random.pick([1, 2, 8])
  const happens = (timesPerAttempt: number): boolean =>
    random.between(0, attemptSteps) < timesPerAttempt
  let approved = 0
  for (let step = 0; step < 10 * attemptSteps; step++) {
    const [name = '', other = ''] = random.sample(cluster.names, 2)
    const isStopped = cluster.stopped.has(name)
    const { length } = cluster.inFlight
    if (!isStopped && length < attemptSteps / 2 && (length === 0 || happens(requestsPerAttempt)))
      void cluster.requestStop(name).then((codes) => (approved += codes.length === 0 ? 1 : 0))
    if (happens(isStopped ? 2 : 0.1)) cluster.restart(name)
    else if (isStopped && happens(2)) cluster.end(name)
    if (isStopped && happens(2)) knownDown.add(`${other} ${name}`)
    else if (!isStopped) knownDown.delete(`${other} ${name}`)
    await cluster.step(random, happens(0.2) ? 'drop' : 'deliver')
    check()
  }
  return approved
}

const SEEDS = Array.from({ length: sample(1000, 20) }, (_, seed) => seed)

describe.each(Object.entries(RINGS))('with %s', (_, ring) => {
  test('no interleaving of safe stops takes the majority from a group', async () => {
    const groups = [
      ...new Map(listGroups(ring).map((each) => [each.toSorted().join(), each])).values(),
    ]
    let approved = 0
    for (const seed of SEEDS) {
      const cluster = new StopCluster(ring)
      approved += await runInterleaving(cluster, seed, () => {
        const lost = groups.find(
          (group) => 2 * group.filter((name) => !cluster.stopped.has(name)).length <= group.length,
        )
        if (lost) throw new Error(`seed ${seed}: ${[...cluster.stopped].join()} of ${lost.join()}`)
      })
    }
    expect(approved).toBeGreaterThan(SEEDS.length / 2)
  })

  test('if all nodes keep requesting a stop in lockstep, at least one succeeds in every round', async () => {
    for (const seed of SEEDS.filter((each) => each % 4 === 0)) {
      const random = Random.from(seed)
      const cluster = new StopCluster(ring)
      let waiting = cluster.names
      while (waiting.length > 0) {
        await cluster.settle(random, Promise.all(waiting.map((name) => cluster.requestStop(name))))
        expect({ seed, hasProgress: cluster.stopped.size > 0 }).toEqual({ seed, hasProgress: true })
        waiting = waiting.filter((name) => !cluster.stopped.has(name))
        for (const name of [...cluster.stopped]) cluster.restart(name)
      }
    }
  })
})

test('no interleaving of safe stops ends all instances of a service', async () => {
  const web = { id: 'web', name: 'web', host: '10.0.0.1', port: 80, tags: [], texts: [] }
  const facts = [
    { key: SERVICES_METADATA_KEY, version: 1, value: encodeServices([web]) ?? new Uint8Array() },
  ]
  const hosts = ['n1', 'n2']
  for (const seed of SEEDS) {
    const cluster = new StopCluster(bootstrapRing(...listNames(5)))
    cluster.getGossip = (_, member) => (hosts.includes(member) ? { facts } : {})
    await runInterleaving(cluster, seed, () => {
      if (hosts.every((name) => cluster.stopped.has(name))) throw new Error(`seed ${seed}`)
    })
    expect(cluster.calls.length).toBeGreaterThan(0)
  }
})

test('a stop involves only the fellow replicas and voters of the node, however large the ring', async () => {
  const names = listNames(120)
  const ring = withKeyspace(
    createFirstRecord(
      names.map((name) => createJoiningNode(name, 2)),
      0,
    ),
    3,
  )
  const groups = listGroups(ring)
  const isInGroup = (...nodes: string[]) =>
    groups.some((group) => nodes.every((each) => group.includes(each)))
  const cluster = new StopCluster(ring)
  expect(await cluster.settle(Random.from(1), cluster.requestStop('n1'))).toEqual([])
  expect(cluster.calls.length).toBeGreaterThan(0)
  expect(cluster.calls.filter(({ from, to }) => !isInGroup('n1', from, to))).toEqual([])
})
