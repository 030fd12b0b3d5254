/** Tests the doctor's findings on application hosts: their keys, and the rebuilds that they hold up. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { FINDINGS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { keepRootCauses } from '../../../src/features/doctor/core/root-causes.ts'
import type { MemberView } from '../../../src/gossip/view.ts'
import { createFinding, type Finding } from '../../../src/reports/finding.ts'
import { encodeFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import type { KeyMismatch } from '../../../src/reports/findings/security-findings.ts'
import { bootstrapRing } from '../../cluster/fixture.ts'
import {
  createGossipView,
  createMember,
  createPeerView,
  createRingView,
  fourNodeRing,
  NOW,
} from '../../cluster/views.ts'

const HOST = { role: 'application-host' } as const

function createKeyFinding(sender: KeyMismatch['sender'], outdated?: 'join' | 'keyring'): Finding {
  const peers = [{ address: '10.0.0.9:7946', sender, problem: 'unknown-key' } as const]
  return createFinding('key.unknown', { peers, ...(outdated && { outdated }) })
}

function withFinding(member: MemberView, finding: Finding): MemberView {
  const value = assertDefined(encodeFindings([finding]), 'a metadata value')
  return { ...member, facts: [{ key: FINDINGS_METADATA_KEY, value, version: 1 }] }
}

test.each([
  { others: {}, evidence: { members: ['n2', 'n3'] } },
  { others: HOST, evidence: { applicationHosts: ['n2', 'n3'] } },
])('a new member that cannot join a remnant of a ring names $evidence', ({ others, evidence }) => {
  const view = createGossipView(
    createMember('n1'),
    createMember('n2', HOST),
    createMember('n3', others),
  )
  const peers = ['n2', 'n3'].map((name) => createPeerView(name, fourNodeRing))
  const by = createMember('n2').hostId
  const unconfirmedRecords = [
    { epoch: 2, digest: fourNodeRing.digest, by, confirmed: 0, needed: 3 },
  ]
  expect(diagnose(view, createRingView(null, { peers, unconfirmedRecords }), NOW)).toMatchObject([
    { code: 'ring.frozen', evidence },
  ])
})

test.each([
  { sender: 'member', grave: true, codes: ['key.unknown'] },
  { sender: 'application-host', grave: false, codes: ['key.unknown', 'key.rotation'] },
] as const)(
  'another key of a $sender is critical, and hides a rotation: $grave',
  ({ sender, grave, codes }) => {
    const finding = createKeyFinding(sender)
    expect(finding.grave).toBe(grave)
    const found = keepRootCauses([finding, { ...finding, code: 'key.rotation' }])
    expect(found.map(({ code }) => code)).toEqual(codes)
  },
)

test.each([
  { finding: createKeyFinding('member', 'join'), settings: ['join'] },
  { finding: createKeyFinding('member', 'keyring'), settings: ['keyring'] },
  { finding: createKeyFinding('application-host'), settings: ['keyring'] },
])("a host's outdated key needs one step, even in a ring of one: %#", ({ finding, settings }) => {
  const view = createGossipView(withFinding(createMember('n1'), finding))
  const found = diagnose(view, createRingView(bootstrapRing('n1')), NOW)
  const { steps = [], evidence } = found.find(({ code }) => code === 'key.unknown') ?? {}
  expect(evidence).toEqual(finding.evidence)
  expect(steps).toMatchObject([
    {
      parts: expect.arrayContaining(
        settings.map((setting) => expect.objectContaining({ setting })),
      ),
    },
  ])
})
