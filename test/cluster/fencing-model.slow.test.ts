/**
 * An exhaustive test of one row with fencing tokens, several datacenters, a range movement and lost
 * disks. See `fencing-model/explore.ts`.
 */
import { describe, expect, test } from '@jest/globals'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { sample } from '../harness/soak.ts'
import { explore, type Scenario } from './fencing-model/explore.ts'
import type { ClientRequest } from './fencing-model/requests.ts'
import type { Topology } from './fencing-model/timeline.ts'
import { hostIdFor, createJoiningNode } from './fixture.ts'

const write = (token: number): ClientRequest => ({ kind: 'write', token, dc: 'dc1' })
const remove = (token: number): ClientRequest => ({ kind: 'delete', token, dc: 'dc1' })
const read = (token: number): ClientRequest => ({ kind: 'read', token, dc: 'dc1' })
const localWrite = (dc = 'dc2'): ClientRequest => ({ kind: 'write', dc })
const inOrder = (...requests: ClientRequest[]): Scenario['script'] => requests.map((one) => [one])

/** n1 and n2 are a global quorum, and n3 alone is the local quorum of dc2. */
const STABLE: Topology = { nodes: ['dc1', 'dc1', 'dc2'] }
const THREE_DATACENTERS: Topology = { nodes: ['dc1', 'dc2', 'dc3'] }
const ADDING_DC2: Topology = {
  ...STABLE,
  replication: { dc1: 2 },
  change: () => ({
    kind: 'alter',
    name: 'shop',
    replication: networkTopologyStrategy({ dc1: 2, dc2: 1 }),
  }),
}
const REMOVING_DESTROYED_DC2: Topology = {
  nodes: ['dc1', 'dc1', 'dc1', 'dc2', 'dc2'],
  destroyed: ['n4', 'n5'],
  change: () => ({ kind: 'remove', hostIds: [hostIdFor('n4'), hostIdFor('n5')], loseData: true }),
}

const DECOMMISSIONING_IN_DC2: Topology = {
  nodes: ['dc1', 'dc1', 'dc2', 'dc2'],
  replication: { dc1: 2, dc2: 1 },
  change: () => ({ kind: 'leave', hostId: hostIdFor('n3'), force: false }),
}

function replacingDestroyed(name: string, dc: string): Topology {
  return {
    ...STABLE,
    destroyed: [name],
    change: () => {
      const by = createJoiningNode(`n4@${dc}/rack1`, 1, MAX_FEATURE_LEVEL)
      return { kind: 'replace', hostId: hostIdFor(name), by, loseData: true }
    },
  }
}

const HAZARDS: readonly (readonly [string, Scenario])[] = [
  [
    'a LOCAL_QUORUM write to a guarded row',
    { topology: STABLE, script: inOrder(write(1), localWrite()) },
  ],
  [
    'a LOCAL_QUORUM write after the holder has deleted the row',
    { topology: STABLE, script: inOrder(remove(1), localWrite()) },
  ],
  [
    'a LOCAL_QUORUM write after a deletion and a write of the next holder',
    { topology: STABLE, script: inOrder(remove(1), write(2), localWrite()) },
  ],
  [
    'a LOCAL_QUORUM write before the first read with a token',
    { topology: STABLE, script: inOrder(localWrite(), read(1)) },
  ],
  [
    'a LOCAL_QUORUM write during the first read with a token, while dc2 loses the row',
    { topology: STABLE, script: [[read(1), localWrite()]], corrupts: ['n3'] },
  ],
  [
    'a LOCAL_QUORUM write to a deleted row that dc2 loses',
    { topology: STABLE, script: inOrder(remove(1), localWrite()), corrupts: ['n3'] },
  ],
  [
    'a LOCAL_QUORUM write in dc3 while dc1 loses the row',
    {
      topology: THREE_DATACENTERS,
      script: inOrder(write(1), read(2), localWrite('dc3')),
      corrupts: ['n1'],
    },
  ],
  [
    'a LOCAL_QUORUM write in a datacenter that is being added',
    { topology: ADDING_DC2, script: inOrder(remove(1), localWrite()) },
  ],
  [
    'a LOCAL_QUORUM write while the replica in dc2 is decommissioned',
    { topology: DECOMMISSIONING_IN_DC2, script: inOrder(remove(1), localWrite()) },
  ],
  [
    'a write of a former holder to a deleted row that dc2 loses',
    { topology: STABLE, script: inOrder(remove(2), write(1)), corrupts: ['n3'] },
  ],
]

test.each(HAZARDS)('%s is safe, and can still succeed', (_, scenario) => {
  expect(explore(scenario)).toEqual({ violation: undefined, canSucceed: true })
})

test('a later token, which only a global quorum has, survives the removal of a datacenter', () => {
  // Without `addOverlapQuorum`, the remaining replicas each merge one other and can all miss it.
  const script = inOrder(write(1), write(2), write(1))
  const scenario = { topology: REMOVING_DESTROYED_DC2, script, flawlessRequests: sample(0, 1) }
  expect(explore(scenario).violation).toBeUndefined()
})

const REQUESTS = [localWrite(), write(1), write(2), remove(1), remove(2), read(1), read(2)]

/** The requests that the rules must reject or protect, whatever came before. */
const PROBES = [localWrite(), write(1)]

const ENVIRONMENTS: readonly (readonly [string, Omit<Scenario, 'script'>])[] = [
  ['dc2 loses the row', { topology: STABLE, corrupts: ['n3'] }],
  ['a replica in dc1 loses the row', { topology: STABLE, corrupts: ['n1'] }],
  ['the replica in dc2 is decommissioned', { topology: DECOMMISSIONING_IN_DC2 }],
  ['dc2 is added', { topology: ADDING_DC2 }],
  ['the destroyed replica in dc2 is replaced', { topology: replacingDestroyed('n3', 'dc2') }],
  ['a destroyed replica in dc1 is replaced', { topology: replacingDestroyed('n2', 'dc1') }],
]

function findUnsafe(environment: Omit<Scenario, 'script'>, scripts: Scenario['script'][]) {
  return scripts.filter((script) => explore({ ...environment, script }).violation)
}

describe.each(sample(ENVIRONMENTS, ENVIRONMENTS.slice(0, 1)))('while %s', (_, environment) => {
  test.each(REQUESTS)('all pairs of requests that begin with %j are safe', (first) => {
    const scripts = REQUESTS.map((second) => inOrder(first, second))
    expect(findUnsafe(environment, scripts)).toEqual([])
  })
})

test.each(sample(REQUESTS, []).concat(localWrite('dc1')))(
  'a LOCAL_QUORUM write to a deleted row that dc2 loses is safe concurrently with %j',
  (other) => {
    const script = [[remove(1)], [localWrite(), other]]
    expect(findUnsafe({ topology: STABLE, corrupts: ['n3'] }, [script])).toEqual([])
  },
)

test.each(REQUESTS)('all triples that begin with %j are safe while dc2 loses the row', (first) => {
  const scripts = REQUESTS.flatMap((second) => PROBES.map((last) => inOrder(first, second, last)))
  expect(findUnsafe({ topology: STABLE, corrupts: ['n3'] }, scripts)).toEqual([])
})
