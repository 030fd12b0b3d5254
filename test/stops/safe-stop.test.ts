/** Tests which evidence a safe stop needs from the other nodes. */
import { expect, test } from '@jest/globals'
import { FINDINGS_METADATA_KEY, REPLICA_STATE_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { Random } from '../../src/base/random.ts'
import { getNodeName } from '../../src/cluster/record/record.ts'
import { createFinding } from '../../src/reports/finding.ts'
import { encodeFindings } from '../../src/reports/metadata/findings-metadata.ts'
import { encodeReplicaState } from '../../src/reports/replica-state.ts'
import type { RingView } from '../../src/reports/ring-view.ts'
import { isAlwaysNeeded } from '../../src/reports/stop-safety.ts'
import { applyChanges, bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.ts'
import { StopCluster } from './stop-cluster.ts'

const threeReplicas = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const CRASH_LOOP = ['up', 'suspect', 'down', 'up', 'suspect', 'down', 'up', 'suspect', 'down', 'up']

const publishing = (key: string, value: Uint8Array | null) => ({
  facts: value === null ? [] : [{ key, value, version: 1 }],
})

const requestStop = (cluster: StopCluster, name: string) =>
  cluster.settle(Random.from(1), cluster.requestStop(name))

const FAULTS: Readonly<Record<string, (cluster: StopCluster) => void>> = {
  'a replica has ended, which gossip has not noticed': (cluster) => cluster.end('n3'),
  'the node cannot connect to a replica': (cluster) => {
    cluster.isLinkOpen = (from, to) => from !== 'n1' || to !== 'n3'
  },
  'one replica cannot connect to the other': (cluster) => {
    cluster.isLinkOpen = (from, to) => from !== 'n2' || to !== 'n3'
  },
  'one replica takes the other for down': (cluster) => {
    cluster.getGossip = (observer, member) =>
      observer === 'n2' && member === 'n3' ? { liveness: 'down' } : {}
  },
  'another node has taken over the address of a replica': (cluster) => {
    cluster.getGossip = (observer, member) =>
      observer === 'n1' && member === 'n3' ? { address: 'n2' } : {}
  },
  'only a replica itself knows that it does not serve': (cluster) => {
    const stalled = publishing(REPLICA_STATE_METADATA_KEY, encodeReplicaState('stalled'))
    cluster.getGossip = (observer, member) => (observer === 'n3' && member === 'n3' ? stalled : {})
  },
  'the node has seen a replica crash repeatedly': (cluster) => {
    cluster.getEvidence = (observer, member) =>
      observer === 'n1' && member === 'n3' ? CRASH_LOOP : []
  },
  'only one replica has seen the other crash repeatedly': (cluster) => {
    cluster.getEvidence = (observer, member) =>
      observer === 'n2' && member === 'n3' ? CRASH_LOOP : []
  },
  'the store of a replica does not answer': (cluster) => {
    cluster.isStoreAnswering = (name) => name !== 'n3'
  },
  'a replica refuses a running coordinator': (cluster) => {
    cluster.servesCoordinator = (name, hostId) => name !== 'n3' || hostId !== hostIdFor('n2')
  },
  'a replica has a newer ring record': (cluster) => {
    const newer = applyChanges(threeReplicas, [{ kind: 'configure', name: 'app.a', value: '1' }])
    cluster.getRecord = (observer) => (observer === 'n3' ? newer : threeReplicas)
  },
}

test.each(Object.entries(FAULTS))('a stop and its check fail if %s', async (_, impose) => {
  const cluster = new StopCluster(threeReplicas)
  expect(await cluster.settle(Random.from(1), cluster.check('n1'))).toEqual([])
  impose(cluster)
  expect(await cluster.settle(Random.from(1), cluster.check('n1'))).toContain('rows.unavailable')
  expect(await requestStop(cluster, 'n1')).toContain('rows.unavailable')
  expect(cluster.stopped.size).toBe(0)
})

test('a stop succeeds without the confirmation of a replica that the quorums can spare', async () => {
  const cluster = new StopCluster(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), 5))
  cluster.end('n5')
  expect(await requestStop(cluster, 'n1')).toEqual([])
  expect(await requestStop(cluster, 'n2')).toContain('rows.unavailable')
})

test('waiting is called useless exactly if a healthy ring refuses the stop, and no change is pending', async () => {
  const names = ['n1', 'n2', 'n3', 'n4']
  for (let size = 1; size <= names.length; size++)
    for (let factor = 0; factor <= size; factor++) {
      const empty = bootstrapRing(...names.slice(0, size))
      const current = factor === 0 ? empty : withKeyspace(empty, factor)
      const isUseless = (...pendingRequests: object[]): boolean =>
        isAlwaysNeeded(hostIdFor('n1'), { current, pendingRequests } as unknown as RingView)
      const isRefused = (await requestStop(new StopCluster(current), 'n1')).length > 0
      expect([size, factor, isUseless(), isUseless({})]).toEqual([size, factor, isRefused, false])
    }
})

test('an unstable node may stop, so that it can be fixed', async () => {
  const cluster = new StopCluster(threeReplicas)
  cluster.getEvidence = (_, member) => (member === 'n3' ? CRASH_LOOP : [])
  expect(await requestStop(cluster, 'n3')).toEqual([])
})

test('the suspicions that replicas have refuted do not keep their accuser from stopping', async () => {
  const cluster = new StopCluster(threeReplicas)
  const refutations = ['refuted', 'refuted', 'refuted']
  cluster.getEvidence = (observer, member) => (observer === member ? refutations : [])
  expect(await requestStop(cluster, 'n3')).toEqual([])
})

test('a check reserves nothing, and makes no stop give way', async () => {
  const cluster = new StopCluster(threeReplicas)
  const checks = cluster.names.map((name) => cluster.check(name))
  expect(await cluster.settle(Random.from(1), Promise.all(checks))).toEqual([[], [], []])
  for (const name of cluster.names) {
    const others = cluster.names.filter((each) => each !== name).map((each) => cluster.check(each))
    expect(await requestStop(cluster, name)).toEqual([])
    await Promise.all(others)
    cluster.restart(name)
  }
})

test("the intention of a refused stop, or of a process that has ended, is in no other's way", async () => {
  const cluster = new StopCluster(threeReplicas)
  const [first = '', , last = ''] = cluster.names.toSorted((a, b) =>
    hostIdFor(a) < hostIdFor(b) ? -1 : 1,
  )
  cluster.isLinkOpen = (from) => from !== first
  expect(await requestStop(cluster, first)).not.toEqual([])
  cluster.isLinkOpen = () => true
  expect(await requestStop(cluster, last)).toEqual([])
  cluster.restart(last)

  void cluster.requestStop(first)
  cluster.restart(first)
  await cluster.settle(Random.from(1), Promise.resolve())
  expect(await requestStop(cluster, last)).toEqual([])
})

test.each([
  { voters: 18, tests: 17 * 8 },
  { voters: 19, tests: 0 },
])(
  '$voters voters test $tests links, because only those could cost the majority',
  async ({ voters, tests }) => {
    const names = Array.from({ length: voters }, (_, i) => `n${i + 1}`)
    const ring = bootstrapRing(...names)
    // A lock voter would test the links of that group too.
    const name = getNodeName(
      ring.record,
      names.map(hostIdFor).find((id) => !ring.record.locks?.voters.includes(id)) ?? '',
    )
    const cluster = new StopCluster(ring)
    expect(await requestStop(cluster, name)).toEqual([])
    expect(cluster.calls.filter(({ from }) => from !== name)).toHaveLength(tests)
  },
)

test('a stop fails if an agent gossips that it cannot connect to a replica', async () => {
  const cluster = new StopCluster(threeReplicas)
  const link = {
    name: 'n2',
    hostId: hostIdFor('n2'),
    address: '10.0.0.2:7946',
    connection: 'silent',
  } as const
  const findings = encodeFindings([createFinding('tcp.blocked', { links: [link] })])
  const { facts } = publishing(FINDINGS_METADATA_KEY, findings)
  cluster.getGossip = (_, member) => (member === 'n3' ? { facts } : {})
  expect(await requestStop(cluster, 'n1')).toContain('rows.unavailable')
})

test('a replica counts for a stop if it refuses only a coordinator that it sees as down', async () => {
  const cluster = new StopCluster(threeReplicas)
  cluster.servesCoordinator = (name, hostId) => name !== 'n3' || hostId !== hostIdFor('n1')
  cluster.getGossip = (observer, member) =>
    observer === 'n3' && member === 'n1' ? { liveness: 'down' } : {}
  expect(await requestStop(cluster, 'n1')).toEqual([])
})

const fiveReplicas = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), 5)

const REASONS_NOT_TO_COUNT: Readonly<Record<string, (cluster: StopCluster) => void>> = {
  'is unstable': (cluster) => {
    cluster.getEvidence = (_, member) => (member === 'n4' ? CRASH_LOOP : [])
  },
  'is suspected': (cluster) => {
    cluster.getGossip = (observer, member) =>
      observer === 'n1' && member === 'n4' ? { liveness: 'suspect' } : {}
  },
  'has a newer ring record': (cluster) => {
    const newer = applyChanges(fiveReplicas, [{ kind: 'configure', name: 'app.a', value: '1' }])
    cluster.getRecord = (observer) => (observer === 'n4' ? newer : fiveReplicas)
  },
}

test.each(Object.entries(REASONS_NOT_TO_COUNT))(
  'a member that %s keeps its quorum as a coordinator, but need not reply',
  async (_, impose) => {
    const cluster = new StopCluster(fiveReplicas)
    impose(cluster)
    expect(await cluster.settle(Random.from(1), cluster.check('n1'))).toEqual([])
    cluster.isLinkOpen = (from, to) => from !== 'n4' || to === 'n1' || to === 'n2'
    expect(await requestStop(cluster, 'n1')).toContain('rows.unavailable')
    cluster.end('n4')
    expect(await requestStop(cluster, 'n1')).toEqual([])
  },
)
