/**
 * Tests that `murmur doctor` reports each condition that blocks or endangers the ring, with the
 * right remediation steps.
 */
import {
  REPLICA_STATE_METADATA_KEY,
  ENCRYPTION_METADATA_KEY,
  MISSED_WRITES_METADATA_KEY,
  STREAMING_METADATA_KEY,
} from '../../../src/base/metadata-keys.ts'
import { rejectOperation } from '../../../src/cluster/plan/step.ts'
import { expect, test } from '@jest/globals'
import { explainMissingRing } from '../../../src/reports/no-ring.ts'
import { formatSteps } from '../../../src/base/text/advice.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { encodeStreamProgress } from '../../../src/cluster/changes/wire/streaming-metadata.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import type { FindingCode } from '../../../src/reports/finding.ts'
import { encodeMissedWrites } from '../../../src/reports/metadata/missed-writes-metadata.ts'
import type { RingView } from '../../../src/reports/ring-view.ts'
import type { GossipView, MemberView } from '../../../src/gossip/view.ts'
import { createFirstRecord } from '../../../src/cluster/plan/first-record.ts'
import { encodeReplicaState } from '../../../src/reports/replica-state.ts'
import {
  applyChanges,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../cluster/fixture.ts'
import {
  NOW,
  fourNodeRing,
  createMember,
  createGossipView,
  createRingView,
  createPeerView,
  allMembers,
  membersWithDown,
  createMemberWithFinding,
  KV_STORE_METADATA,
  withLockVoters,
} from '../../cluster/views.ts'
import { summarizeStep, findAdvisedSteps } from './advised-steps.ts'

const ACCEPT_ENCRYPTION_METADATA = {
  key: ENCRYPTION_METADATA_KEY,
  value: encodeUtf8('accept 1:aaaa'),
  version: 1,
}

interface DoctorCase {
  readonly condition: string
  readonly code: FindingCode
  readonly view: GossipView
  readonly ringView: RingView
  readonly isCritical: boolean
  readonly evidence: Record<string, unknown>
  /** Matches the advice, as `summarizeStep` abbreviates it. 'mend' is a manual fix. */
  readonly steps: RegExp
}

test('a healthy ring has no findings', () => {
  expect(diagnose(createGossipView(...allMembers), createRingView(fourNodeRing), NOW)).toEqual([])
})

const rejectingN3 = createMember('n3', {
  facts: [
    ...createMemberWithFinding('n3').facts,
    {
      key: REPLICA_STATE_METADATA_KEY,
      value: encodeReplicaState('rejecting-writes'),
      version: 1,
    },
  ],
})

test.each<DoctorCase>([
  {
    condition: 'a lost majority of lock voters',
    code: 'locks.frozen',
    view: createGossipView(
      createMember('n1'),
      ...['n2', 'n3'].map((name) => createMember(name, { liveness: 'down' })),
    ),
    ringView: createRingView(withLockVoters(fourNodeRing)),
    isCritical: true,
    evidence: { voters: 3, unavailable: ['n2', 'n3'], arePrevious: false },
    steps: /^start n2,n3,n4;/,
  },
  {
    condition: 'no ring',
    code: 'ring.none',
    view: createGossipView(...allMembers),
    ringView: createRingView(null),
    isCritical: false,
    evidence: {},
    steps: /^run murmur cluster bootstrap$/,
  },
  {
    condition: 'no ring, and an unreachable seed that may belong to one',
    code: 'ring.none',
    view: {
      ...createGossipView(createMember('n1', { self: true })),
      seeds: [{ address: '10.0.0.9:7946', state: 'trying', tries: 3 }],
    },
    ringView: createRingView(null),
    isCritical: false,
    evidence: { silentSeed: { address: '10.0.0.9:7946' } },
    steps: /^mend$/,
  },
  {
    condition: 'no ring, and a seed that responds but is rejected',
    code: 'ring.none',
    view: {
      ...createGossipView(createMember('n1', { self: true })),
      seeds: [{ address: '10.0.0.9:7946', state: 'trying', tries: 0, leadsTo: 'refused' }],
    },
    ringView: createRingView(null),
    isCritical: false,
    evidence: { silentSeed: { address: '10.0.0.9:7946', leadsTo: 'refused' } },
    steps: /^mend$/,
  },
  {
    condition: 'a node that left the ring but crashed before leaving gossip',
    code: 'node.banned',
    view: createGossipView(...allMembers.slice(0, 3), createMember('n4', { liveness: 'down' })),
    ringView: createRingView(
      finishMoves(
        applyChanges(fourNodeRing, [{ kind: 'leave', hostId: hostIdFor('n4'), force: true }]),
      ),
    ),
    isCritical: false,
    evidence: { node: 'n4', as: 'left', isDown: true },
    steps: /^run murmur forget n4$/,
  },
  {
    condition: 'ranges without quorum because one replica is down and another rejects writes',
    code: 'ranges.unavailable',
    view: createGossipView(
      ...membersWithDown('n4').slice(0, 2),
      rejectingN3,
      ...membersWithDown('n4').slice(3),
    ),
    ringView: createRingView(fourNodeRing),
    isCritical: true,
    evidence: { down: ['n4'], rejectingWrites: ['n3'] },
    steps: /^mend; start n4;/,
  },
  {
    condition: 'ranges that are degraded only because a replica rejects writes',
    code: 'ranges.degraded',
    view: createGossipView(...allMembers.slice(0, 2), rejectingN3, ...allMembers.slice(3)),
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { down: [], rejectingWrites: ['n3'], unavailable: 0 },
    steps: /^mend$/,
  },
  {
    condition: 'a local node that is still joining',
    code: 'node.outside',
    view: createGossipView(...allMembers),
    ringView: createRingView(null, { peers: [createPeerView('n2', fourNodeRing)] }),
    isCritical: false,
    evidence: { reason: 'joining', members: ['n2'] },
    steps: /^wait$/,
  },
  {
    condition: 'a local node that cannot join because most voters are down',
    code: 'ring.frozen',
    view: createGossipView(...allMembers),
    ringView: createRingView(null, {
      peers: [
        createPeerView('n2', fourNodeRing),
        createPeerView('n3', fourNodeRing),
        createPeerView('n4', fourNodeRing, { present: false }),
      ],
      unconfirmedRecords: [
        { epoch: 2, digest: fourNodeRing.digest, by: hostIdFor('n2'), confirmed: 2, needed: 3 },
      ],
    }),
    isCritical: true,
    evidence: { members: ['n2', 'n3'], confirmed: 2, needed: 3 },
    steps: /^mend; run murmur doctor on n2$/,
  },
  {
    condition: 'a joining node whose version is too old for the ring',
    code: 'program.too-old',
    view: createGossipView(...allMembers),
    ringView: createRingView(null, { unsupportedRecord: { epoch: 7, features: 2, understood: 1 } }),
    isCritical: true,
    evidence: { requiredLevel: 2, supportedLevel: 1, ringEpoch: 7, epoch: null },
    steps: /^mend$/,
  },
  {
    condition: 'a member whose version is too old for the ring',
    code: 'program.too-old',
    view: createGossipView(...allMembers),
    ringView: createRingView(fourNodeRing, {
      unsupportedRecord: { epoch: 7, features: 2, understood: 1 },
    }),
    isCritical: true,
    evidence: { supportedLevel: 1, epoch: fourNodeRing.record.epoch },
    steps: /^mend$/,
  },
  {
    condition: 'a bootstrap in progress',
    code: 'ring.founding',
    view: createGossipView(...allMembers),
    ringView: createRingView(null, { votedDigest: 'ab'.repeat(32) }),
    isCritical: false,
    evidence: { clusterId: 'ab'.repeat(32), down: [] },
    steps: /^wait$/,
  },
  {
    condition: 'a bootstrap that waits for a node that is down',
    code: 'ring.founding',
    view: createGossipView(...membersWithDown('n3')),
    ringView: createRingView(null, {
      votedDigest: 'ab'.repeat(32),
      initialMembers: fourNodeRing.record.members,
    }),
    isCritical: false,
    evidence: { down: [{ name: 'n3' }] },
    steps: /^start n3; mend$/,
  },
  {
    condition: 'two rings that a joining node can reach',
    code: 'ring.several',
    view: createGossipView(...allMembers),
    ringView: createRingView(null, {
      foreignRings: [
        { id: 'aa11', from: '10.0.0.1:1' },
        { id: 'bb22', from: '10.0.0.2:1' },
      ],
    }),
    isCritical: true,
    evidence: { cluster: 'demo', clusterIds: ['aa11', 'bb22'] },
    steps: /^mend$/,
  },
  {
    condition: 'a joining node whose ring was superseded by a recovery',
    code: 'node.outside',
    view: createGossipView(...allMembers),
    ringView: createRingView(null, {
      peers: [createPeerView('n3', fourNodeRing, { present: false })],
      foreignRings: [{ id: 'aa11', from: '10.0.0.1:1' }],
    }),
    isCritical: false,
    evidence: { reason: 'ring-superseded', clusterId: 'aa11' },
    steps: /^mend$/,
  },
  {
    condition: 'another ring with the same cluster name',
    code: 'ring.foreign',
    view: createGossipView(...allMembers),
    ringView: createRingView(fourNodeRing, {
      foreignRings: [{ id: 'aa11', from: '10.0.0.9:7946' }],
    }),
    isCritical: true,
    evidence: { node: '10.0.0.9:7946', otherClusterId: 'aa11' },
    steps: /^run murmur status on 10\.0\.0\.9:7946; mend; mend$/,
  },
  {
    condition: 'another ring with different encryption keys',
    code: 'key.unknown',
    view: createGossipView(
      createMemberWithFinding(
        'n1',
        'key.unknown',
        '10.0.0.9:7946 has another key 1 than this node',
        { peers: [{ address: '10.0.0.9:7946' }] },
      ),
    ),
    ringView: createRingView(bootstrapRing('n1')),
    isCritical: true,
    evidence: { soleFounder: 'n1', peers: [{ address: '10.0.0.9:7946' }] },
    steps: /^run murmur status on 10\.0\.0\.9:7946; stop n1; mend; join; mend$/,
  },
  {
    condition: 'a single-node ring bootstrapped beside the ring of the cluster',
    code: 'ring.foreign',
    view: createGossipView(createMember('n1')),
    ringView: createRingView(bootstrapRing('n1'), {
      foreignRings: [{ id: 'aa11', from: '10.0.0.9:7946' }],
    }),
    isCritical: true,
    evidence: { soleFounder: 'n1', node: '10.0.0.9:7946', otherClusterId: 'aa11' },
    steps: /^run murmur status on 10\.0\.0\.9:7946; stop n1; mend; join; mend$/,
  },
  {
    condition: 'a member that was started with the data of another cluster',
    code: 'ring.foreign',
    view: createGossipView(...membersWithDown('n3')),
    ringView: createRingView(fourNodeRing, {
      foreignRings: [{ id: 'aa11', from: createJoiningNode('n3').address }],
    }),
    isCritical: true,
    evidence: { node: 'n3', address: createJoiningNode('n3').address, otherClusterId: 'aa11' },
    steps: /^run murmur doctor on n3; mend$/,
  },
  {
    condition: 'a member that restarted without its data directory and has a new host ID',
    code: 'node.down',
    view: createGossipView(...membersWithDown('n3'), {
      ...createMember('n9'),
      name: 'n3',
      address: createJoiningNode('n3').address,
    }),
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { node: 'n3' },
    steps: /^start n3; run murmur replace n3 --by 0+-.*9$/,
  },
  {
    condition: 'a ring voter with a stale disk',
    code: 'voter.mute',
    view: createGossipView(...allMembers),
    ringView: createRingView(fourNodeRing, {
      peers: [createPeerView('n3', fourNodeRing, { votes: false })],
    }),
    isCritical: true,
    evidence: { node: 'n3' },
    steps: /^stop n3; replace n3$/,
  },
  {
    condition: 'a ring that cannot lose another voter',
    code: 'voters.few',
    view: createGossipView(...membersWithDown('n4')),
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { voters: 4, available: 3, needed: 3 },
    steps: /^start n4;/,
  },
  {
    condition: 'too few voters',
    code: 'ring.frozen',
    view: createGossipView(...membersWithDown('n3', 'n4')),
    ringView: createRingView(fourNodeRing),
    isCritical: true,
    evidence: {
      voters: 4,
      available: 2,
      needed: 3,
      down: ['n3', 'n4'].map((node) => ({ node, address: createJoiningNode(node).address })),
    },
    steps: /^start n3,n4; reconnect n3,n4; run murmur join HOST:PORT\.\.\.; read ring\.frozen$/,
  },
  {
    condition: 'a two-node ring with one node down',
    code: 'ring.frozen',
    view: createGossipView(createMember('n1'), createMember('n2', { liveness: 'down' })),
    ringView: createRingView(bootstrapRing('n1', 'n2')),
    isCritical: true,
    evidence: { voters: 2, available: 1, needed: 2 },
    steps: /^start n2; reconnect n2; run murmur join HOST:PORT; read ring\.frozen$/,
  },
  {
    condition: 'a member not seen in gossip since startup',
    code: 'node.down',
    view: createGossipView(...allMembers.slice(0, 3)),
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { node: 'n4' },
    steps: /^start n4; reconnect n4; replace n4; run murmur remove n4$/,
  },
  {
    condition: 'ranges with a replica down',
    code: 'ranges.degraded',
    view: createGossipView(...membersWithDown('n4')),
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { keyspace: 'shop', total: 32, unavailable: 0 },
    steps: /^start n4;/,
  },
  {
    condition: 'a replication factor above the number of nodes',
    code: 'keyspace.few-nodes',
    view: createGossipView(...allMembers.slice(0, 3)),
    ringView: createRingView(withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 5)),
    isCritical: false,
    evidence: { keyspace: 'shop', dc: 'dc1', replicationFactor: 5, nodes: 3 },
    steps: /^mend$/,
  },
  {
    condition: 'a node that autoReplace will soon remove',
    code: 'node.expiring',
    view: createGossipView(...membersWithDown('n4')),
    ringView: createRingView(
      applyChanges(fourNodeRing, [{ kind: 'configure', name: 'autoReplace', value: 'true' }]),
      { autoReplaceFrom: new Map([[hostIdFor('n4'), NOW - 60_000]]) },
    ),
    isCritical: false,
    evidence: { node: 'n4', secondsLeft: 3540 },
    steps: /^start n4; run murmur config set autoReplace false$/,
  },
  {
    condition: 'a node with an outdated ring record',
    code: 'node.behind',
    view: createGossipView(...allMembers),
    ringView: createRingView(fourNodeRing, {
      peers: [createPeerView('n3', fourNodeRing, { epoch: 1, digest: 'ab' })],
    }),
    isCritical: false,
    evidence: { node: 'n3', epoch: 1, ringEpoch: 2 },
    steps: /^mend; mend$/,
  },
  {
    condition: 'an application host with an outdated ring record',
    code: 'node.behind',
    view: createGossipView(...allMembers, createMember('n9', { role: 'application-host' })),
    ringView: createRingView(fourNodeRing, {
      peers: [createPeerView('n9', fourNodeRing, { epoch: 1, digest: 'ab' })],
    }),
    isCritical: false,
    evidence: { node: 'n9', epoch: 1, ringEpoch: 2 },
    steps: /^mend; mend$/,
  },
  {
    condition: 'a record that the voters do not confirm',
    code: 'record.doubted',
    view: createGossipView(...allMembers),
    ringView: createRingView(fourNodeRing, {
      unconfirmedRecords: [
        { epoch: 9, digest: 'cd', by: hostIdFor('n3'), confirmed: 1, needed: 3 },
      ],
    }),
    isCritical: true,
    evidence: { node: 'n3', epoch: 9 },
    steps: /^stop n3; replace n3$/,
  },
  {
    condition: 'an unconfirmed record while the local disk may be the stale one',
    code: 'record.doubted',
    view: createGossipView(...membersWithDown('n2', 'n4')),
    ringView: createRingView(fourNodeRing, {
      unconfirmedRecords: [
        { epoch: 9, digest: 'cd', by: hostIdFor('n3'), confirmed: 1, needed: 3 },
      ],
    }),
    isCritical: true,
    evidence: { node: 'n3', epoch: 9 },
    steps: /^mend$/,
  },
  {
    condition: 'a node without a data store among nodes that have one',
    code: 'data.mixed',
    view: createGossipView(
      ...allMembers.map((each) =>
        each.name === 'n3' ? each : { ...each, facts: [KV_STORE_METADATA] },
      ),
    ),
    ringView: createRingView(fourNodeRing),
    isCritical: true,
    evidence: { members: expect.arrayContaining([{ name: 'n3', store: '' }]) },
    steps: /^restart n3$/,
  },
  {
    condition: 'a node without a data store while a restart is unsafe',
    code: 'data.mixed',
    view: createGossipView(
      ...membersWithDown('n4').map((each) =>
        each.name === 'n3' ? each : { ...each, facts: [KV_STORE_METADATA] },
      ),
    ),
    ringView: createRingView(fourNodeRing, {
      peers: [createPeerView('n2', fourNodeRing, { votes: false })],
    }),
    isCritical: true,
    evidence: { members: expect.arrayContaining([{ name: 'n3', store: '' }]) },
    steps: /^keep n3; start n4/,
  },
  {
    condition: 'a node without a keyring while a restart is unsafe',
    code: 'encryption.partial',
    view: createGossipView(
      ...membersWithDown('n3', 'n4').map((each) =>
        each.self ? { ...each, facts: [ACCEPT_ENCRYPTION_METADATA] } : each,
      ),
    ),
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { mode: 'off', nodes: ['n2'] },
    steps: /^copy keyring; keep n2; start n3,n4/,
  },
  {
    condition: 'an unconfirmed record while all voters are up and several have stale disks',
    code: 'record.doubted',
    view: createGossipView(...allMembers),
    ringView: createRingView(fourNodeRing, {
      unconfirmedRecords: [
        { epoch: 9, digest: 'cd', by: hostIdFor('n3'), confirmed: 1, needed: 3 },
      ],
      peers: ['n1', 'n2'].map((name) => createPeerView(name, fourNodeRing, { votes: false })),
    }),
    isCritical: true,
    evidence: { node: 'n3', epoch: 9 },
    steps: /^keep n1,n2; read voter.mute$/,
  },
  {
    condition: 'a node whose clock is a year ahead',
    code: 'clock.refused',
    view: {
      ...createGossipView(...allMembers),
      clocks: [{ hostId: hostIdFor('n3'), name: 'n3', ahead: 4e10, refused: true }],
    },
    ringView: createRingView(fourNodeRing),
    isCritical: true,
    evidence: { node: 'n3', aheadMs: 4e10 },
    steps: /^mend$/,
  },
  {
    condition: 'a full member table',
    code: 'members.full',
    view: { ...createGossipView(...allMembers), fullTable: { node: 'n1', maxMembers: 4 } },
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { node: 'n1', maxMembers: 4 },
    steps: /^mend$/,
  },
  {
    condition: 'a blocked change',
    code: 'intent.waits',
    view: createGossipView(...allMembers),
    ringView: createRingView(fourNodeRing, {
      blockedChanges: [{ id: 'f00', why: 'waits for n2 to copy', missing: [] }],
    }),
    isCritical: false,
    evidence: { id: 'f00', reason: 'waits for n2 to copy' },
    steps: /^wait; run murmur cancel f00$/,
  },
  {
    condition: 'a change blocked by a node that lost its disk, while another node is down',
    code: 'intent.waits',
    view: createGossipView(...membersWithDown('n3', 'n4'), createMember('n5'), {
      ...createMember('n9'),
      name: 'n3',
      address: createJoiningNode('n3').address,
    }),
    ringView: createRingView(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), {
      blockedChanges: [{ id: 'f00', why: 'waits for n3 to copy', missing: [hostIdFor('n3')] }],
    }),
    isCritical: false,
    evidence: { id: 'f00', waitingFor: [hostIdFor('n3')] },
    steps: /^start n3; run murmur replace n3 --by \S+9; start n4;/,
  },
  {
    condition: 'a node that is in gossip but not in the ring',
    code: 'node.outside',
    view: createGossipView(...allMembers, createMember('n9')),
    ringView: createRingView(fourNodeRing),
    isCritical: false,
    evidence: { node: 'n9', reason: 'not-joined', isDown: false },
    steps: /^wait$/,
  },
  {
    condition: 'a decommissioned node that is still running',
    code: 'node.banned',
    view: createGossipView(...allMembers),
    ringView: createRingView(
      finishMoves(
        applyChanges(fourNodeRing, [{ kind: 'leave', hostId: hostIdFor('n4'), force: true }]),
      ),
    ),
    isCritical: false,
    evidence: { node: 'n4', isDown: false },
    steps: /^stop n4; join$/,
  },
])(
  'the doctor reports $code for $condition',
  ({ code, view, ringView, isCritical, evidence, steps }) => {
    const found = diagnose(view, ringView, NOW).find((each) => each.code === code)
    expect(found).toMatchObject({
      grave: isCritical,
      evidence,
      next: formatSteps(found?.steps ?? []),
    })
    expect((found?.steps ?? []).map(summarizeStep).join('; ')).toMatch(steps)
  },
)

test('the doctor gives advice if the bootstrap record would be too large', () => {
  const obstacle = rejectOperation('it does not fit', 'Take fewer')
  const [found] = diagnose(createGossipView(...allMembers), createRingView(null, { obstacle }), NOW)
  const { why: reason, next } = obstacle
  expect(found).toMatchObject({ code: 'ring.too-large', grave: true, evidence: { reason }, next })
})

test.each([
  [[3, 1], true],
  [[6, 6, 1], true],
  [[4], false],
  [[2, 1, 1], false],
  [[3, 2, 2], false],
])('with racks of %j nodes, the doctor reports a small rack: %s', (sizes, isReported) => {
  const racks = sizes.flatMap((size, rack) => Array<string>(size).fill(`r${rack}`))
  const ring = withKeyspace(bootstrapRing(...racks.map((rack, i) => `n${i + 1}@${rack}`)))
  const found = diagnose(createGossipView(...allMembers), createRingView(ring), NOW)
  expect(found.filter(({ code }) => code === 'rack.small')).toMatchObject(
    isReported
      ? [{ evidence: { rack: racks.at(-1), nodes: 1, largestRack: expect.any(String) } }]
      : [],
  )
})

test('the doctor reports an uneven ring only if no automatic rebalance will run', () => {
  const eightNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7', 'n8')
  let encoded = withKeyspace(eightNodeRing, 1)
  for (const name of ['n5', 'n6', 'n7', 'n8'])
    encoded = finishMoves(
      applyChanges(encoded, [{ kind: 'leave', hostId: hostIdFor(name), force: true }]),
    )
  const off = applyChanges(encoded, [{ kind: 'configure', name: 'autoRebalance', value: 'false' }])
  const strict = applyChanges(encoded, [{ kind: 'configure', name: 'rebalanceGain', value: '1' }])
  const reported = [encoded, off, strict].map((each) =>
    diagnose(createGossipView(...allMembers), createRingView(each), NOW).find(
      ({ code }) => code === 'ring.uneven',
    ),
  )
  const manualSteps = ['run murmur rebalance']
  expect(reported.map((each) => each?.steps.map(summarizeStep))).toEqual([
    undefined,
    manualSteps,
    manualSteps,
  ])
})

test.each([
  ['outside of a ring', null],
  ['in a ring', fourNodeRing],
])('the doctor reports a seed of another cluster, on a node %s', (_, encoded) => {
  const seeds = [
    { address: '10.0.0.8:7946', state: 'foreign', tries: 1 },
    { address: '10.0.0.9:7946', state: 'trying', tries: 3 },
  ] as const
  const found = diagnose(
    { ...createGossipView(...allMembers), seeds },
    createRingView(encoded),
    NOW,
  )
  expect(found.filter(({ code }) => code === 'seed.foreign')).toMatchObject([
    {
      grave: true,
      // Only a node outside a ring can switch clusters.
      evidence: { seed: '10.0.0.8:7946', cluster: 'demo', canSwitch: encoded === null },
    },
  ])
})

test('a removed node is not reported as foreign once a new node runs at its address', () => {
  const { address } = createJoiningNode('n9')
  const gone = { ...createMember('n9', { liveness: 'down' }), gone: 'removed' } as const
  const foreignRings = [{ id: 'aa11', from: gone.hostId }]
  const codes = (...extraMembers: readonly MemberView[]): string[] =>
    diagnose(
      createGossipView(...allMembers, gone, ...extraMembers),
      createRingView(fourNodeRing, { foreignRings }),
      NOW,
    ).map(({ code }) => code)
  expect(codes()).toEqual(['ring.foreign'])
  expect(codes({ ...createMember('n8'), address })).not.toContain('ring.foreign')
})

test('key.unknown is listed before the quorum loss that it causes', () => {
  const others = ['n2', 'n3', 'n4'].map((name) => createMember(name, { liveness: 'down' }))
  const found = diagnose(
    createGossipView(createMemberWithFinding('n1', 'key.unknown'), ...others),
    createRingView(fourNodeRing),
    NOW,
  )
  expect(found.map(({ code }) => code).slice(0, 2)).toEqual(['key.unknown', 'ring.frozen'])
})

test('agents with the loopback key are not told to copy a keyring, which they lack', () => {
  const [n2, ...others] = ['n2', 'n3', 'n4'].map((name) => createMember(name, { liveness: 'down' }))
  const peer = assertDefined(n2, 'n2')
  const n1 = createMemberWithFinding('n1', 'key.unknown', 'another key', {
    peers: [{ address: peer.address }],
  })
  const key = { ...ACCEPT_ENCRYPTION_METADATA, value: encodeUtf8('require 0:aaaa') }
  const view = createGossipView({ ...n1, facts: [...n1.facts, key] }, peer, ...others)
  const found = diagnose(view, createRingView(fourNodeRing), NOW)
  const steps = found.find(({ code }) => code === 'key.unknown')?.steps
  expect(steps?.map((step) => step.do)).toEqual(['mend'])
})

test('node.expiring is not reported for a node that is down but has no countdown', () => {
  const encoded = applyChanges(fourNodeRing, [
    { kind: 'configure', name: 'autoReplace', value: 'true' },
  ])
  const found = diagnose(createGossipView(...membersWithDown('n4')), createRingView(encoded), NOW)
  const codes = found.map(({ code }) => code)
  expect(codes).toContain('node.down')
  expect(codes).not.toContain('node.expiring')
})

test('a ring in which every node replicates all data is not uneven, whatever the token counts', () => {
  const encoded = withKeyspace(
    createFirstRecord(
      [createJoiningNode('n1'), createJoiningNode('n2'), createJoiningNode('n3', 32)],
      0,
    ),
  )
  const found = diagnose(
    createGossipView(createMember('n1'), createMember('n2'), createMember('n3')),
    createRingView(encoded),
    NOW,
  )
  expect(found.map(({ code }) => code)).not.toContain('ring.uneven')
})

test('a joining node that is down counts against write availability, because writes need a quorum of the new replicas too', () => {
  const findRangeFindings = (replicationFactor: number, ...downNames: string[]) => {
    const encoded = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), replicationFactor)
    const joining = applyChanges(encoded, [{ kind: 'join', who: createJoiningNode('n5') }])
    return diagnose(
      createGossipView(...membersWithDown(...downNames), createMember('n5', { liveness: 'down' })),
      createRingView(joining),
      NOW,
    ).filter(({ code }) => code.startsWith('ranges.'))
  }
  expect(findRangeFindings(2)).toMatchObject([
    { code: 'ranges.unavailable', evidence: { down: ['n5'] } },
  ])
  expect(findRangeFindings(3)).toEqual([])
  expect(findRangeFindings(3, 'n4')).toMatchObject([
    { code: 'ranges.unavailable', evidence: { down: ['n4', 'n5'] } },
  ])
})

test('locks.frozen is reported during a handover if most previous lock voters are down', () => {
  const encoded = withLockVoters(fourNodeRing)
  const locks = {
    ...assertDefined(encoded.record.locks, 'voters'),
    before: [hostIdFor('n2')],
  }
  const duringHandover = createRingView({ ...encoded, record: { ...encoded.record, locks } })
  const findFrozenEvidence = (name: string): object[] =>
    diagnose(createGossipView(...membersWithDown(name)), duringHandover, NOW).flatMap(
      ({ code, evidence }) => (code === 'locks.frozen' ? evidence : []),
    )
  expect(findFrozenEvidence('n2')).toEqual([{ voters: 1, unavailable: ['n2'], arePrevious: true }])
  expect(findFrozenEvidence('n3')).toEqual([])
})

test('a removed previous lock voter counts as unavailable during a handover', () => {
  const encoded = withLockVoters(fourNodeRing)
  const locks = {
    ...assertDefined(encoded.record.locks, 'voters'),
    before: ['n1', 'n4', 'n9'].map(hostIdFor),
  }
  const duringHandover = createRingView({ ...encoded, record: { ...encoded.record, locks } })
  const steps = (...downNames: string[]): string[] =>
    findAdvisedSteps(
      'locks.frozen',
      createGossipView(...membersWithDown(...downNames)),
      duringHandover,
    ).map(summarizeStep)
  expect([steps('n4')[0], steps()]).toEqual(['start n4', []])
})

test('the downtime of a replica ends when it returns, even if a down coordinator last reported it absent', () => {
  const absence = {
    hostId: hostIdFor('n2'),
    keyspace: 'shop',
    epoch: 1,
    from: 1000,
    away: 0,
    since: 1000,
  }
  const facts = [
    {
      key: MISSED_WRITES_METADATA_KEY,
      value: assertDefined(encodeMissedWrites([absence]), 'a metadata value'),
      version: 1,
    },
  ]
  const reported = (replica: Partial<MemberView>, liveness: MemberView['liveness']): unknown => {
    const view = [
      createMember('n1'),
      createMember('n2', replica),
      createMember('n3'),
      createMember('n4', { liveness, facts }),
    ]
    const found = diagnose(createGossipView(...view), createRingView(fourNodeRing), NOW)
    return found.find(({ code }) => code === 'replica.behind')?.evidence
  }
  expect(reported({ since: 31_000 }, 'down')).toMatchObject({ downMs: 30_000 })
  expect(reported({ since: 500 }, 'down')).toMatchObject({ downMs: NOW - 1000 })
  expect(reported({ since: 31_000 }, 'up')).toMatchObject({ downMs: NOW - 1000 })
  expect(reported({ since: 31_000, liveness: 'down' }, 'down')).toMatchObject({
    downMs: NOW - 1000,
  })
})

test('a node of another ring is no longer reported after `murmur forget`', () => {
  const peers = [createPeerView('n5', bootstrapRing('n5'), { present: false })]
  const forgotten = createMember('n5', { liveness: 'down', gone: 'left' })
  expect(
    diagnose(
      createGossipView(...allMembers, forgotten),
      createRingView(fourNodeRing, { peers }),
      NOW,
    ),
  ).toEqual([])
  const seeds = [{ address: '10.0.0.8:7946', state: 'foreign', tries: 1 }] as const
  const found = diagnose(
    { ...createGossipView(...allMembers, forgotten), seeds },
    createRingView(fourNodeRing, { peers }),
    NOW,
  )
  expect(found.map(({ code }) => code)).toEqual(['seed.foreign'])
})

test('copy.waits is not reported from the last gossiped progress of a down node', () => {
  const progress = {
    ranges: 2,
    rangesDone: 1,
    fraction: 0.5,
    bytes: 1,
    bytesLeft: 1,
    secondsLeft: 1,
  }
  const copy = { move: 'f00', ...progress, waitsFor: ['no room'], causes: ['full'] } as const
  const facts = [
    {
      key: STREAMING_METADATA_KEY,
      value: assertDefined(encodeStreamProgress([copy]), 'a metadata value'),
      version: 1,
    },
  ]
  const found = (liveness: MemberView['liveness']): string[] =>
    findAdvisedSteps(
      'copy.waits',
      createGossipView(...allMembers.slice(0, 3), createMember('n4', { liveness, facts })),
      createRingView(fourNodeRing),
    ).map(summarizeStep)
  expect([found('up'), found('down')]).toEqual([['mend', 'run murmur cancel f00'], []])
})

test('a seed that is up as a member is not reported as silent before it has acked a ping', () => {
  const seed = createMember('n2')
  const view = {
    ...createGossipView(createMember('n1', { self: true }), seed),
    seeds: [{ address: seed.address, state: 'trying', tries: 1 } as const],
  }
  expect(explainMissingRing(view, { bootstrap: null }).evidence).toEqual({})
})

test.each([
  { wait: 'stored-ring', fact: 'token', obstacle: 'stored-ring' },
  { wait: 'unmet-seed', fact: 'token', obstacle: 'token' },
  { wait: undefined, fact: 'token', obstacle: 'token' },
  { wait: undefined, fact: 'former-ring', obstacle: undefined },
] as const)(
  'ring.none advises a bootstrap only without an obstacle: %j',
  ({ wait, fact, obstacle }) => {
    const view = createGossipView(createMember('n1', { self: true }))
    const { evidence, steps } = explainMissingRing(view, {
      bootstrap: null,
      bootstrapFacts: [{ kind: fact, what: fact, steps: [] }],
      ...(wait && { bootstrapWait: { kind: wait, what: wait, steps: [] } }),
    })
    expect(evidence).toEqual(obstacle ? { obstacle: { kind: obstacle, what: obstacle } } : {})
    expect(steps.some((step) => step.do === 'run')).toBe(obstacle === undefined)
  },
)
