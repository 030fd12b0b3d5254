/** Tests the doctor's advice in situations in which the usual steps would be wrong. */
import {
  EPHEMERAL_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
} from '../../../src/base/metadata-keys.ts'
import { expect, test } from '@jest/globals'
import { createAdvice } from '../../../src/base/text/advice.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import type { FindingCode } from '../../../src/reports/finding.ts'
import { checkNotJoined } from '../../../src/reports/no-ring.ts'
import { encodeReplicaState, type ReplicaState } from '../../../src/reports/replica-state.ts'
import {
  applyChanges,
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
  KV_STORE_METADATA,
} from '../../cluster/views.ts'
import { summarizeStep, findAdvisedSteps } from './advised-steps.ts'

test('an agent that expects more nodes says how many are missing, and advises no manual bootstrap', () => {
  const seeds = [{ address: '10.0.0.9:7946', state: 'trying', tries: 3 }] as const
  const bootstrap = { expected: 3, present: 1 }
  for (const view of [
    createGossipView(createMember('n1')),
    { ...createGossipView(createMember('n1')), seeds },
  ]) {
    const found = diagnose(view, createRingView(null, { bootstrap }), NOW)
    expect(found).toMatchObject([{ code: 'ring.none', evidence: { bootstrap } }])
    expect(found[0]?.steps.map(summarizeStep)).not.toContain('run murmur cluster bootstrap')
  }
})

test('a node of another ring with the same cluster name is not reported as a foreign seed or advised to join', () => {
  const other = bootstrapRing('n5')
  const { address } = createJoiningNode('n5')
  const seeds = [
    { address, state: 'foreign', tries: 1 },
    { address: '10.0.0.9:7946', state: 'foreign', tries: 1 },
  ] as const
  const view = {
    ...createGossipView(...allMembers, createMember('n5', { liveness: 'down' })),
    seeds,
  }
  const foreignRings = [{ id: 'aa11', from: '10.0.0.7:7946' }]
  const found = diagnose(
    view,
    createRingView(fourNodeRing, {
      peers: [createPeerView('n5', other)],
      foreignRings,
    }),
    NOW,
  )
  expect(found.map(({ code }) => code)).toEqual(['ring.foreign', 'ring.foreign', 'node.outside'])
  expect(found.at(-1)?.steps.map(summarizeStep)).toEqual(['run murmur forget n5'])
})

test.each([
  ['n3', true],
  ['n5', false],
])(
  '%s is down, and last had another ring. That is reported as ring.foreign: %s',
  (name, isMember) => {
    const members = allMembers.filter((member) => member.name !== name)
    const view = createGossipView(...members, createMember(name, { liveness: 'down' }))
    const peers = [createPeerView(name, fourNodeRing, { clusterId: 'aa11', present: false })]
    const found = diagnose(view, createRingView(fourNodeRing, { peers }), NOW)
    expect(found.some(({ code }) => code === 'ring.foreign')).toBe(isMember)
  },
)

test('a node that cannot join the remnant of an ephemeral ring gets advice for ephemeral rings', () => {
  const facts = [{ key: EPHEMERAL_METADATA_KEY, value: new Uint8Array(), version: 1 }]
  const unconfirmedRecords = [
    { epoch: 2, digest: fourNodeRing.digest, by: hostIdFor('n2'), confirmed: 1, needed: 3 },
  ]
  const view = createRingView(null, {
    peers: [createPeerView('n2', fourNodeRing)],
    unconfirmedRecords,
  })
  const found = checkNotJoined(
    createGossipView(createMember('n1'), createMember('n2', { facts })),
    view,
  )
  expect(found?.next).toContain('ephemeral')
})

test('a member that moved to the address of a down node is not mistaken for that node with an empty disk', () => {
  const { address } = createJoiningNode('n3')
  const moved = membersWithDown('n3').map((each) =>
    each.name === 'n2' ? { ...each, address } : each,
  )
  const steps = findAdvisedSteps(
    'node.down',
    createGossipView(...moved),
    createRingView(fourNodeRing),
  )
  expect(steps.map(summarizeStep).join('; ')).toBe(
    'start n3; reconnect n3; replace n3; run murmur remove n3',
  )
})

test('the stale disk of an already replaced member does not block the advice to replace another', () => {
  const ringAtRf2 = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 2)
  const peers = ['n3', 'n9'].map((name) => createPeerView(name, ringAtRf2, { votes: false }))
  const gone = createMember('n9', { liveness: 'down', gone: 'replaced' })
  const steps = findAdvisedSteps(
    'voter.mute',
    createGossipView(...allMembers, gone),
    createRingView(ringAtRf2, { peers }),
  )
  expect(steps.map(summarizeStep).join('; ')).toMatch(/^stop n3; replace n3; run murmur replace n3/)
})

test.each([
  [['kv', 'kv', 'own', 'kv'], 'n3', ['--external-data', 'false', '--kv']],
  [['own', 'kv', 'own', 'own'], 'n1', ['--external-data', 'false', '--kv']],
  [['', 'kv', '', ''], 'n1', ['--kv']],
  [['', 'own', '', ''], 'n1', ['--external-data']],
  [['own', 'own', '', 'kv'], 'n3', ['--kv']],
])(
  'the restart advice for mixed stores %j never makes a node lose its rows',
  (kinds, node, flags) => {
    const members = allMembers.map((each, i) => {
      return { ...each, facts: [{ ...KV_STORE_METADATA, value: encodeUtf8(kinds[i] ?? '') }] }
    })
    const steps = findAdvisedSteps(
      'data.mixed',
      createGossipView(...members),
      createRingView(fourNodeRing),
    )
    expect(steps.at(-1)).toMatchObject({ do: 'restart', node, flags })
  },
)

test('a change blocked by the record size limit gets its own advice instead of "wait"', () => {
  const blockedChange = {
    id: 'f00',
    why: 'no room',
    missing: [],
    ...createAdvice('Drop keyspaces'),
  }
  expect(
    findAdvisedSteps(
      'intent.waits',
      createGossipView(...allMembers),
      createRingView(fourNodeRing, { blockedChanges: [blockedChange] }),
    ),
  ).toEqual(blockedChange.steps)
})

test('the outdated epoch of a departed node does not cause advice to start voters that are all up', () => {
  const unconfirmedRecords = [
    { epoch: 9, digest: 'cd', by: hostIdFor('n3'), confirmed: 1, needed: 3 },
  ]
  const peers = [createPeerView('n5', fourNodeRing, { present: false, epoch: 1, digest: 'ab' })]
  const steps = findAdvisedSteps(
    'record.doubted',
    createGossipView(...allMembers),
    createRingView(fourNodeRing, { unconfirmedRecords, peers }),
  )
  expect(steps.map(summarizeStep)).toEqual(['stop n3', 'replace n3'])
})

test('a joining node that lost its disk is cancelled, because only a full member can be replaced', () => {
  const joiner = createJoiningNode('n5')
  const ring = applyChanges(fourNodeRing, [{ kind: 'join', who: joiner }])
  const withEmptyDisk = createMember('n9', { name: joiner.name, address: joiner.address })
  const view = createGossipView(
    ...allMembers,
    createMember('n5', { liveness: 'down' }),
    withEmptyDisk,
  )
  const finding = diagnose(view, createRingView(ring), NOW).find(({ code }) => code === 'node.down')
  expect(finding?.steps).toEqual([
    { do: 'start', nodes: ['n5'], at: joiner.address },
    { do: 'run', argv: ['murmur', 'cancel', ring.record.moves[0]?.id], when: 'disk gone' },
  ])
})

/** Returns the advice for n3, which is down, while n2 gossips a state. */
function adviseOnDownNodeBeside(
  state: ReplicaState,
  ring = fourNodeRing,
  code: FindingCode = 'node.down',
): string[] {
  const entry = { key: REPLICA_STATE_METADATA_KEY, value: encodeReplicaState(state), version: 1 }
  const members = [...membersWithDown('n3'), createMember('n5')].map((each) => {
    return { ...each, facts: [KV_STORE_METADATA, ...(each.name === 'n2' ? [entry] : [])] }
  })
  const blockedChanges = ring.record.moves.map(({ id }) => ({ id, why: '', missing: [] }))
  const ringView = createRingView(ring, { blockedChanges })
  return findAdvisedSteps(code, createGossipView(...members), ringView).map(summarizeStep)
}

test.each([
  { kind: 'remove', hostIds: [hostIdFor('n3')], loseData: false },
  { kind: 'replace', hostId: hostIdFor('n3'), by: createJoiningNode('n5'), loseData: false },
] as const)(
  'the advice for a $kind movement that waits because of lost rows leads out of the wait',
  (change) => {
    const ring = applyChanges(fourNodeRing, [change])
    for (const code of ['node.down', 'movement.waits'] as const)
      expect(adviseOnDownNodeBeside('lost-rows', ring, code)).toEqual([
        'start n3',
        'reconnect n3',
        `run murmur cancel ${ring.record.moves[0]?.id}`,
        'run murmur remove n3 --accept-data-loss',
      ])
    expect(adviseOnDownNodeBeside('serving', ring)).toEqual(['wait'])
    const accepted = applyChanges(fourNodeRing, [{ ...change, loseData: true }])
    expect(adviseOnDownNodeBeside('lost-rows', accepted)).toEqual(['wait'])
  },
)

test('a replica that has just restarted is no reason to advise accepting data loss', () => {
  expect(adviseOnDownNodeBeside('unconfirmed')).toEqual(adviseOnDownNodeBeside('serving'))
})
