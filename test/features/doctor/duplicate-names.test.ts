/** Tests that the doctor tells apart nodes with the same name. */
import { expect, test } from '@jest/globals'
import type { AdvisedStep } from '../../../src/base/text/advice.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import type { RingView } from '../../../src/reports/ring-view.ts'
import { applyChanges, bootstrapRing, hostIdFor, withKeyspace } from '../../cluster/fixture.ts'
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
} from '../../cluster/views.ts'
import { summarizeStep, findAdvisedSteps } from './advised-steps.ts'

/**
 * Gives n3 the name of n4 and a recent start time, as if both ran on one host and n3 restarted
 * after n4 went down.
 */
const renameN3ToN4 = <T extends { readonly name: string }>(each: T): T =>
  each.name === 'n3' ? { ...each, name: 'n4', address: '10.0.0.4:7947', since: NOW } : each

function createRingViewWithDuplicateName(encoded: EncodedRecord): RingView {
  return createRingView({
    ...encoded,
    record: { ...encoded.record, members: encoded.record.members.map(renameN3ToN4) },
  })
}

test('the doctor reports members that share a name', () => {
  const same = allMembers.map((each) => ({ ...each, name: 'same' }))
  const found = diagnose(createGossipView(...same), createRingView(fourNodeRing), NOW)
  const evidence = { node: 'same', hostIds: allMembers.map(({ hostId }) => hostId) }
  expect(found).toMatchObject([{ code: 'name.shared', evidence }])
})

test.each<[string, EncodedRecord, string[]]>([
  ['at RF 3', fourNodeRing, ['n4']],
  ['at RF 1', withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 1), ['n4']],
  ['in a ring without quorum', fourNodeRing, ['n2', 'n4']],
  [
    'while it is removed',
    applyChanges(fourNodeRing, [{ kind: 'remove', hostIds: [hostIdFor('n4')], loseData: false }]),
    ['n4'],
  ],
])(
  'the advice for a down member ignores a restarted member with the same name and host: %s',
  (_, encoded, downNames) => {
    const steps = findAdvisedSteps(
      'node.down',
      createGossipView(...membersWithDown(...downNames).map(renameN3ToN4)),
      createRingViewWithDuplicateName(encoded),
    )
    expect(steps.map((step) => summarizeStep(step).replaceAll(hostIdFor('n4'), 'n4'))).toEqual(
      findAdvisedSteps(
        'node.down',
        createGossipView(...membersWithDown(...downNames)),
        createRingView(encoded),
      ).map(summarizeStep),
    )
  },
)

test.each<[string, EncodedRecord, boolean]>([
  ['first if every range has a quorum', fourNodeRing, true],
  ['last if that may lose rows', withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 1), false],
])(
  'if a member with the name of a down one runs on another host, removal is advised %s',
  (_, encoded, isFirst) => {
    const members = membersWithDown('n4').map((each) =>
      each.name === 'n3' ? { ...each, name: 'n4' } : each,
    )
    const steps = findAdvisedSteps(
      'node.down',
      createGossipView(...members),
      createRingViewWithDuplicateName(encoded),
    )
    const argv = ['murmur', 'remove', hostIdFor('n4')]
    expect(steps[0]).toMatchObject(isFirst ? { argv, when: 'disk gone' } : { do: 'start' })
  },
)

test('the advice for a down member ignores a non-joining node with the same name at another address', () => {
  const steps = (name: string): readonly AdvisedStep[] => {
    const outsider = {
      ...createMemberWithFinding('n5', 'node.outside', 'it does not join the ring'),
      name,
    }
    return findAdvisedSteps(
      'node.down',
      createGossipView(...membersWithDown('n4'), outsider),
      createRingView(fourNodeRing),
    )
  }
  expect(steps('n4')).toEqual(steps('n5'))
})

test('the failing disk of a node hides no finding about another node with the same name', () => {
  const view = [
    createMember('n1'),
    createMember('n2'),
    renameN3ToN4(createMemberWithFinding('n3', 'disk.failing')),
    createMember('n4'),
  ]
  const peers = ['n3', 'n4'].map((name) => createPeerView(name, fourNodeRing, { votes: false }))
  const found = diagnose(
    createGossipView(...view),
    { ...createRingViewWithDuplicateName(fourNodeRing), peers },
    NOW,
  )
  expect(found.filter(({ code }) => code === 'voter.mute')).toHaveLength(1)
})

test('a down bootstrap node is not assumed to have lost its disk because another one has the same name', () => {
  const initialMembers = ['n1', 'n2'].map((name) => ({ hostId: hostIdFor(name), name: 'n1' }))
  const view = createGossipView(createMember('n1'), {
    ...createMember('n2', { liveness: 'down' }),
    name: 'n1',
  })
  const steps = findAdvisedSteps(
    'ring.founding',
    view,
    createRingView(null, { votedDigest: 'ab', initialMembers }),
  )
  expect(steps).toMatchObject([{ do: 'start' }, { do: 'mend', when: 'disk gone' }])
})
