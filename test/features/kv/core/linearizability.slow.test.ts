/**
 * Checks that a row at QUORUM is a linearizable multi-writer register, under clock skew, write
 * barriers, broken links and restarts of coordinators and replicas.
 */
import { expect, test } from '@jest/globals'
import { FORWARD_METHOD } from '../../../../src/features/kv/core/requests/forwarding-codec.ts'
import {
  BATCH_READ_METHOD,
  BATCH_WRITE_METHOD,
  DIGEST_READ_METHOD,
  REPLICA_REQUEST_METHOD,
} from '../../../../src/features/kv/core/requests/request-codec.ts'
import {
  applyChanges,
  bootstrapRing,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'
import { sample } from '../../../harness/soak.ts'
import { withReplication } from './data-cluster/layouts.ts'
import { findViolation, runBurstHistory, runRandomHistory } from './random-history.ts'

const RUNS = sample(300, 150)

// With three replicas, two nodes only coordinate.
const fiveNodes = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), 3)
const singleReplica = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 1)
const twoDatacenters = withReplication(
  bootstrapRing('n1@dc1/rack1', 'n2@dc1/rack1', 'n3@dc2/rack1', 'n4@dc2/rack1', 'n5@dc2/rack1'),
  { dc1: 2, dc2: 3 },
)

/** Each datacenter has more nodes than replicas. */
const largeDatacenters = withReplication(
  bootstrapRing(...[1, 2, 3, 4, 5, 6, 7].map((i) => `n${i}@dc${i <= 3 ? 1 : 2}/rack1`)),
  { dc1: 1, dc2: 2 },
)

const BATCH_METHODS = [BATCH_READ_METHOD, BATCH_WRITE_METHOD]

test.each([
  ['with three replicas', fiveNodes, [...BATCH_METHODS, FORWARD_METHOD, REPLICA_REQUEST_METHOD]],
  ['with one replica', singleReplica, BATCH_METHODS],
  ['in two datacenters', twoDatacenters, [FORWARD_METHOD, DIGEST_READ_METHOD]],
])('random histories are linearizable %s', async (_, ring, expectedMethods) => {
  let completedCount = 0
  const methods = new Set<string>()
  for (let seed = 1; seed <= RUNS; seed++) {
    const { clients, network } = await runRandomHistory(seed, ring)
    const { operations } = clients
    expect([seed, findViolation(operations)]).toEqual([seed, undefined])
    completedCount += operations.filter(({ completedAt }) => completedAt !== undefined).length
    for (const { method } of network.calls) methods.add(method)
  }
  expect(completedCount).toBeGreaterThan(30 * RUNS)
  expect([...methods]).toEqual(expect.arrayContaining(expectedMethods))
})

test.each([
  ['in one datacenter', fiveNodes],
  ['in two datacenters', largeDatacenters],
])('bursts of rows with different replicas are linearizable during a join %s', async (_, ring) => {
  const joining = applyChanges(ring, [{ kind: 'join', who: createJoiningNode('n9') }])
  const burstRuns = Math.ceil(RUNS / 4)
  let completedCount = 0
  for (let seed = 1; seed <= burstRuns; seed++) {
    const operations = await runBurstHistory(seed, ring, joining)
    expect([seed, findViolation(operations)]).toEqual([seed, undefined])
    completedCount += operations.filter(({ completedAt }) => completedAt !== undefined).length
  }
  expect(completedCount).toBeGreaterThan(40 * burstRuns)
})
