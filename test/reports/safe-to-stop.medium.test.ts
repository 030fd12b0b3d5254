/**
 * Tests the check whether a node can be stopped safely, for each resource that the cluster could
 * lose without it.
 */
import { expect, test } from '@jest/globals'
import {
  REPAIR_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
  SERVICES_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
  STORE_STATUS_METADATA_KEY,
  UNHEALTHY_SERVICES_METADATA_KEY,
} from '../../src/base/metadata-keys.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { getNodeName } from '../../src/cluster/record/record.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { PeerView, RingView } from '../../src/reports/ring-view.ts'
import type { RecentObservations } from '../../src/reports/availability.ts'
import { findStopObjections, computeFailureTolerance } from '../../src/reports/stop-safety.ts'
import { assessOutage } from '../../src/reports/outage.ts'
import { encodeRepairMetadata } from '../../src/reports/metadata/repair-metadata.ts'
import { encodeStoreStatus } from '../../src/reports/metadata/store-metadata.ts'
import { encodeReplicaState, REPLICA_STATES } from '../../src/reports/replica-state.ts'
import type { GossipView, Liveness, MemberView } from '../../src/gossip/view.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { getAckRequirements } from '../../src/features/kv/core/requests/consistency.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { encodeServices } from '../../src/reports/metadata/service-metadata.ts'
import { encodeServiceHealth } from '../../src/reports/metadata/service-health-metadata.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../cluster/fixture.ts'

/** How the cluster differs from a healthy one. */
interface Conditions {
  /** By node name. Nodes that are not listed are up. */
  readonly liveness?: Readonly<Record<string, Liveness>>
  readonly ringOverrides?: Partial<RingView>
  /** The names of the nodes that report that they reject writes. */
  readonly rejectingWrites?: readonly string[]
}

/** Returns n1's gossip view and ring view. */
function createViews(
  encoded: EncodedRecord | null,
  { liveness = {}, ringOverrides = {}, rejectingWrites = [] }: Conditions = {},
): readonly [GossipView, RingView] {
  const members = (encoded?.record.members ?? []).map(({ hostId, name }) => {
    const value = rejectingWrites.includes(name) ? encodeReplicaState('rejecting-writes') : null
    const facts = value === null ? [] : [{ key: REPLICA_STATE_METADATA_KEY, value, version: 1 }]
    const member: Partial<MemberView> = {
      hostId,
      name,
      role: 'storing',
      since: 0,
      gone: null,
      facts,
    }
    return { ...member, liveness: liveness[name] ?? 'up' } as MemberView
  })
  const view = { self: hostIdFor('n1'), members } as unknown as GossipView
  const ring = {
    current: encoded,
    votedDigest: '',
    peers: [],
    blockedChanges: [],
    ...ringOverrides,
  } as unknown as RingView
  return [view, ring]
}

function getObjectionCodes(encoded: EncodedRecord | null, conditions?: Conditions): string[] {
  return findStopObjections(...createViews(encoded, conditions)).map(({ code }) => code)
}

const names = ['n1', 'n2', 'n3', 'n4', 'n5'] as const
const fiveNodeRing = withKeyspace(bootstrapRing(...names), 3)

test('stopping is safe if all other nodes are up, or if nothing depends on the node', () => {
  expect(getObjectionCodes(fiveNodeRing)).toEqual([])
  expect(getObjectionCodes(null)).toEqual([])
  expect(getObjectionCodes(bootstrapRing('n1'))).toEqual([])
})

test.each(['down', 'suspect'] as const)(
  'stopping is unsafe while another replica is %s',
  (liveness) => {
    expect(getObjectionCodes(fiveNodeRing, { liveness: { n2: liveness } })).toEqual([
      'rows.unavailable',
    ])
  },
)

test('stopping is unsafe while another replica rejects writes, but that replica may stop', () => {
  const encoded = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
  expect(getObjectionCodes(encoded, { rejectingWrites: ['n3'] })).toEqual(['rows.unavailable'])
  const { mayFail, needed } = computeFailureTolerance(
    encoded.record,
    ...createViews(encoded, { rejectingWrites: ['n3'] }),
  )
  expect([mayFail, [...needed.keys()].sort()]).toEqual([
    0,
    [hostIdFor('n1'), hostIdFor('n2')].sort(),
  ])
})

/** Assesses three replicas with the built-in store, of which n3 publishes only these entries. */
function assessWithMetadata(entries: Readonly<Record<string, Uint8Array | null>>) {
  const encoded = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
  const [healthy, ring] = createViews(encoded)
  const members = healthy.members.map((member) => {
    const facts = Object.entries(member.name === 'n3' ? entries : KV_STORE).flatMap(
      ([key, value]) => (value === null ? [] : [{ key, value, version: 1 }]),
    )
    return { ...member, facts }
  })
  const view = { ...healthy, members }
  return {
    objections: findStopObjections(view, ring).map(({ code }) => code),
    mayFail: computeFailureTolerance(encoded.record, view, ring).mayFail,
    absent: [...assessOutage(encoded.record, view, ring).rejectingWrites],
  }
}

const KV_STORE = { [STORE_KIND_METADATA_KEY]: encodeUtf8('kv') }
const N3_COUNTS = { objections: [], mayFail: 1, absent: [] }
const N3_IS_ABSENT = { objections: ['rows.unavailable'], mayFail: 0, absent: [hostIdFor('n3')] }

test.each([...REPLICA_STATES, 'a state of a later version'])(
  'a replica that gossips "%s" counts only if that means that it serves',
  (state) => {
    const entries = { ...KV_STORE, [REPLICA_STATE_METADATA_KEY]: encodeUtf8(state) }
    expect(assessWithMetadata(entries)).toEqual(state === 'serving' ? N3_COUNTS : N3_IS_ABSENT)
  },
)

test('a member that has not reported a store is no replica while the others have one', () => {
  expect(assessWithMetadata({})).toEqual(N3_IS_ABSENT)
})

test('stopping is unsafe if the ring quorum needs the node because another voter is down or non-voting', () => {
  const ring = bootstrapRing('n1', 'n2', 'n3')
  expect(getObjectionCodes(ring)).toEqual([])
  expect(getObjectionCodes(ring, { liveness: { n3: 'down' } })).toEqual([
    'ring.frozen',
    'locks.frozen',
  ])
  const nonVoting = { hostId: hostIdFor('n3'), present: true, votes: false } as PeerView
  expect(getObjectionCodes(ring, { ringOverrides: { peers: [nonVoting] } })).toEqual([
    'ring.frozen',
    'locks.frozen',
  ])
  expect(getObjectionCodes(bootstrapRing('n1', 'n2'))).toEqual(['ring.frozen'])
})

test('stopping is unsafe while another replica has a stale disk and serves no rows', () => {
  const nonVoting = { hostId: hostIdFor('n2'), present: true, votes: false } as PeerView
  expect(getObjectionCodes(fiveNodeRing, { ringOverrides: { peers: [nonVoting] } })).toEqual([
    'rows.unavailable',
  ])
})

test('no node may stop while the ring has no quorum, because a restarted node would serve no rows', () => {
  const ring = bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5')
  const views = createViews(ring, { liveness: { n3: 'down', n4: 'down', n5: 'down' } })
  expect(computeFailureTolerance(ring.record, ...views).needed.size).toBe(5)
})

test('without a ring quorum, a node may stop if a majority of its datacenter would confirm its disk', () => {
  const ring = bootstrapRing('n1', 'n2', 'n3', 'n4@dc2/r', 'n5@dc2/r', 'n6@dc2/r')
  const getCodes = (store: string, liveness: Conditions['liveness']): string[] => {
    const [view, ringView] = createViews(
      { ...ring, record: { ...ring.record, locks: null } },
      { liveness: { n4: 'down', n5: 'down', n6: 'down', ...liveness } },
    )
    const facts = [{ key: STORE_KIND_METADATA_KEY, value: encodeUtf8(store), version: 1 }]
    const members = view.members.map((member) => ({ ...member, facts }))
    return findStopObjections({ ...view, members }, ringView).map(({ code }) => code)
  }
  expect(getCodes('kv', {})).toEqual([])
  expect(getCodes('kv', { n2: 'down', n3: 'down' })).toEqual(['ring.frozen'])
  expect(getCodes('own', {})).toEqual(['ring.frozen'])
})

/** Evidence that n3 refuted a suspicion `refutedAgoMs` ms ago. */
const createRecentEvidence = (refutedAgoMs: number): RecentObservations => ({
  now: 1_000_000,
  lockTtl: 5000,
  evidence: (hostId) =>
    hostId === hostIdFor('n3')
      ? [{ time: 1_000_000 - refutedAgoMs, kind: 'refuted', by: 'n1', phi: null, detail: '' }]
      : [],
})

test('a member that has only just refuted a suspicion counts as unavailable', () => {
  const views = createViews(bootstrapRing('n1', 'n2', 'n3'))
  const getCodes = (refutedAgoMs: number): string[] =>
    findStopObjections(...views, createRecentEvidence(refutedAgoMs)).map(({ code }) => code)
  expect(getCodes(1000)).toEqual(['ring.frozen', 'locks.frozen'])
  expect(getCodes(60_000)).toEqual([])
})

test('stopping is unsafe while another lock voter is in its startup grace period', () => {
  const bootstrapped = bootstrapRing(...names)
  const { record } = bootstrapped
  const voters = record.members.slice(0, 3).map(({ hostId }) => hostId)
  const locks = { since: 1, voters, before: [], began: 1, resets: 0 }
  const encoded = { ...bootstrapped, record: { ...record, locks } }
  const getCodes = (uptimeMs: number, lockTtl = 5000): string[] => {
    const [view, ring] = createViews(encoded)
    const members = view.members.map((each) => {
      return { ...each, since: each.hostId === voters[1] ? 1_000_000 - uptimeMs : 0 }
    })
    const selfView = { ...view, self: voters[0] ?? '', members }
    return findStopObjections(selfView, ring, { ...createRecentEvidence(60_000), lockTtl }).map(
      ({ code }) => code,
    )
  }
  expect(getCodes(1000)).toEqual(['locks.frozen'])
  expect(getCodes(5000)).toEqual([])
  expect([getCodes(19_000, 60_000), getCodes(21_000, 60_000)]).toEqual([['locks.frozen'], []])
})

test('stopping is unsafe while new lock voters need to copy state from the node', () => {
  const bootstrapped = bootstrapRing(...names)
  const voters = ['n1', 'n2', 'n3'].map(hostIdFor)
  const getCodes = (previousVoters: readonly string[]): string[] => {
    const locks = { since: 2, voters, before: previousVoters, began: 1, resets: 0 }
    return getObjectionCodes({ ...bootstrapped, record: { ...bootstrapped.record, locks } })
  }
  expect([getCodes([hostIdFor('n1')]), getCodes([hostIdFor('n2')]), getCodes([])]).toEqual([
    ['locks.frozen'],
    [],
    [],
  ])
})

test('stopping is unsafe if the node has the last healthy one of several service instances', () => {
  const web = { id: 'web', name: 'web', host: '10.0.0.1', port: 80, tags: [], texts: [] }
  const getObjectionTexts = (
    ...states: readonly ('up' | 'failing' | 'drained' | '')[]
  ): string[] => {
    const [view, ring] = createViews(bootstrapRing('n1', 'n2', 'n3'))
    const members = view.members.map((member, i) => {
      const state = states[i] ?? ''
      const unhealthy = state === 'failing' ? [{ id: 'web', state, words: '' }] : []
      const facts = [
        {
          key: SERVICES_METADATA_KEY,
          version: 1,
          value: encodeServices(state === '' ? [] : [web]),
        },
        {
          key: UNHEALTHY_SERVICES_METADATA_KEY,
          version: 1,
          value: encodeServiceHealth({ unhealthy }),
        },
      ].flatMap(({ value, ...entry }) => (value === null ? [] : [{ ...entry, value }]))
      const stopped = state === 'drained' && ({ liveness: 'down', gone: 'left' } as const)
      return { ...member, address: '10.0.0.1:7946', facts, ...stopped }
    })
    return findStopObjections({ ...view, members }, ring).map(({ what }) => what)
  }
  expect(getObjectionTexts('up', 'up')).toEqual([])
  expect(getObjectionTexts('up', 'failing')).toEqual([expect.stringMatching(/web .*n2/)])
  expect(getObjectionTexts('up', 'drained')).toContainEqual(expect.stringMatching(/web .*n2/))
  expect(getObjectionTexts('failing', 'up')).toEqual([])
  expect(getObjectionTexts('up')).toEqual([])
})

test('a replica whose database service is not up counts as unavailable, unless it uses the built-in store', () => {
  const db = { id: 'db', name: 'db', host: '10.0.0.1', port: 80, tags: [], texts: [] }
  const getObjectionTexts = (drainingNode: string, storeKind: string): string[] => {
    const [view, ring] = createViews(withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3))
    const members = view.members.map((member) => {
      const unhealthy =
        member.name === drainingNode ? [{ id: 'db', state: 'draining', words: '' } as const] : []
      const facts = [
        { key: SERVICES_METADATA_KEY, version: 1, value: encodeServices([db]) },
        {
          key: UNHEALTHY_SERVICES_METADATA_KEY,
          version: 1,
          value: encodeServiceHealth({ unhealthy }),
        },
        { key: STORE_KIND_METADATA_KEY, version: 1, value: Buffer.from(storeKind) },
      ].flatMap(({ value, ...entry }) => (value === null ? [] : [{ ...entry, value }]))
      return { ...member, address: '10.0.0.1:7946', facts }
    })
    return findStopObjections({ ...view, members }, ring).map(({ what }) => what)
  }
  expect(getObjectionTexts('n2', 'own')).toEqual([
    expect.stringMatching(/no quorum.*db on n2 is draining$/),
  ])
  expect(getObjectionTexts('n1', 'own')).toEqual([])
  expect(getObjectionTexts('n2', 'kv')).toEqual([])
})

test.each([
  ['another store cannot reach it', 'n2', true, ['n1', 'n2']],
  ['only the store of the node that would stop cannot reach it', 'n1', true, ['n1', 'n2']],
  ['it is only behind, as it may be until a repair', 'n2', false, []],
])(
  'mayFail and the stop check agree on a store that has missed writes if %s',
  (_, reporter, isUnreachable, needed) => {
    const encoded = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
    const recent: RecentObservations = { now: 1_000_000, evidence: () => [], lockTtl: 5000 }
    const hints = [{ hostId: hostIdFor('n3'), count: 0, lastUnhintedMissAt: 0 }]
    const report = encodeRepairMetadata({ keyspaces: [], hints })
    const [{ members, ...rest }, ring] = createViews(encoded)
    const view = {
      ...rest,
      members: members.map((member) => {
        const unreachable = member.name === reporter && isUnreachable ? [hostIdFor('n3')] : []
        const status = encodeStoreStatus({ state: 'up', address: null }, unreachable)
        const facts = [
          { key: REPAIR_METADATA_KEY, value: member.name === reporter ? report : null },
          { key: STORE_STATUS_METADATA_KEY, value: status },
        ].flatMap(({ key, value }) => (value === null ? [] : [{ key, value, version: 1 }]))
        return { ...member, since: 0, facts }
      }),
    }
    const tolerance = computeFailureTolerance(encoded.record, view, ring, recent)
    expect({
      mayFail: tolerance.mayFail,
      needed: [...tolerance.needed.keys()].map((id) => getNodeName(encoded.record, id)).sort(),
      codes: findStopObjections(view, ring, recent).map(({ code }) => code),
    }).toEqual(
      needed.length > 0
        ? { mayFail: 0, needed, codes: ['rows.unavailable'] }
        : { mayFail: 1, needed, codes: [] },
    )
  },
)

test('stopping is unsafe at RF 1 and RF 2', () => {
  expect(getObjectionCodes(withKeyspace(bootstrapRing('n1'), 1))).toEqual(['rows.unavailable'])
  expect(getObjectionCodes(withKeyspace(bootstrapRing(...names), 1))).toEqual(['rows.unavailable'])
  expect(getObjectionCodes(withKeyspace(bootstrapRing(...names), 2))).toEqual(['rows.unavailable'])
})

test('replica availability is checked per datacenter', () => {
  const placed = ['n1@dc1/r', 'n2@dc1/r', 'n3@dc1/r', 'n4@dc2/r', 'n5@dc2/r', 'n6@dc2/r']
  const twoDatacenterRing = applyChanges(bootstrapRing(...placed), [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 3 }) },
  ])
  expect(getObjectionCodes(twoDatacenterRing, { liveness: { n4: 'down' } })).toEqual([])
  expect(getObjectionCodes(twoDatacenterRing, { liveness: { n2: 'down' } })).toEqual([
    'rows.unavailable',
  ])
})

test.each([
  { nodes: [3, 2], factors: [3, 3] },
  { nodes: [4, 2], factors: [3, 1] },
  { nodes: [3, 3, 3], factors: [3, 3, 3] },
  { nodes: [4, 2, 1], factors: [3, 2, 1] },
])(
  'whichever nodes are down, no safe stop ends a quorum that a range has: $factors replicas on $nodes nodes',
  ({ nodes, factors }) => {
    const dcs = nodes.flatMap((count, i) => Array<string>(count).fill(`dc${i + 1}`))
    const replication = networkTopologyStrategy(
      Object.fromEntries(factors.map((factor, i) => [`dc${i + 1}`, factor])),
    )
    const encoded = applyChanges(bootstrapRing(...dcs.map((dc, i) => `n${i + 1}@${dc}/r`)), [
      { kind: 'create', name: 'shop', replication },
    ])
    const { record } = encoded
    const placement = getPlacement(getTokenRing(record), replication)
    const quorums = Array.from({ length: placement.ring.size }, (_, i) => {
      const replicaSet = { members: placement.replicasAt(i), replication }
      return (['QUORUM', 'EACH_QUORUM'] as const).flatMap((level) =>
        getAckRequirements(level, replicaSet, 'dc1'),
      )
    }).flat()
    const wronglySafe: string[] = []
    for (let downBits = 0; downBits < 2 ** dcs.length; downBits++) {
      const down = record.members.filter((_, i) => (downBits >> i) % 2 === 1)
      const liveness = Object.fromEntries(down.map(({ name }) => [name, 'down' as const]))
      const { needed } = computeFailureTolerance(record, ...createViews(encoded, { liveness }))
      const essential = quorums.flatMap(({ count, from }) => {
        const up = from.filter((id) => down.every(({ hostId }) => hostId !== id))
        return up.length === count ? up : []
      })
      for (const hostId of new Set(essential))
        if (needed.get(hostId)?.some(({ code }) => code === 'rows.unavailable') !== true)
          wronglySafe.push(`${getNodeName(record, hostId)} without ${Object.keys(liveness).join()}`)
    }
    expect(wronglySafe).toEqual([])
  },
)

test('stopping is unsafe while the node takes part in a range movement or a bootstrap', () => {
  const joining = applyChanges(fiveNodeRing, [{ kind: 'join', who: createJoiningNode('n6') }])
  expect(joining.record.moves).toHaveLength(1)
  expect(getObjectionCodes(joining)).toEqual(['movement.waits'])
  expect(getObjectionCodes(null, { ringOverrides: { votedDigest: 'ab' } })).toEqual([
    'ring.founding',
  ])
})

test('computeFailureTolerance reports how many more nodes may fail, and which are essential if none may', () => {
  const getTolerance = (
    encoded: EncodedRecord,
    liveness: Readonly<Record<string, Liveness>> = {},
  ) => {
    const { mayFail, needed } = computeFailureTolerance(
      encoded.record,
      ...createViews(encoded, { liveness }),
    )
    return { mayFail, needed: [...needed.keys()].sort() }
  }
  expect(getTolerance(bootstrapRing(...names))).toEqual({ mayFail: 2, needed: [] })
  expect(getTolerance(fiveNodeRing)).toEqual({ mayFail: 1, needed: [] })
  // A write needs a majority of the new replicas too.
  const joining = applyChanges(fiveNodeRing, [{ kind: 'join', who: createJoiningNode('n6') }])
  expect([getTolerance(joining).mayFail, getTolerance(joining, { n6: 'down' }).mayFail]).toEqual([
    1, 0,
  ])
  // Each rack has one replica of every range, so with n2 down, n1 in the same rack is not
  // essential.
  const racks = ['a', 'b', 'c'].flatMap((rack, i) => [
    `n${2 * i + 1}@dc1/${rack}`,
    `n${2 * i + 2}@dc1/${rack}`,
  ])
  const sixNodeRing = withKeyspace(bootstrapRing(...racks), 3)
  const others = ['n3', 'n4', 'n5', 'n6'].map(hostIdFor).sort()
  expect(getTolerance(sixNodeRing, { n2: 'down' })).toEqual({ mayFail: 0, needed: others })
})
