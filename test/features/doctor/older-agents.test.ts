/** Tests that the views show an agent outside the ring that an upgrade has left behind. */
import { expect, test } from '@jest/globals'
import { BUILD_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { formatStatusFooter } from '../../../src/cli/layout/status.ts'
import { encodeBuild } from '../../../src/cluster/changes/wire/build-metadata.ts'
import { BASE_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { encodeRecord } from '../../../src/cluster/record/record-codec.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import type { MemberView } from '../../../src/gossip/view.ts'
import { createClusterStatus } from '../../../src/reports/status.ts'
import {
  createGossipView,
  createMember,
  createRingView,
  fourNodeRing,
  NOW,
} from '../../cluster/views.ts'
import { NEXT_LEVEL } from '../../cluster/feature-levels.ts'

const members = ['n1', 'n2', 'n3', 'n4'].map((name) => createMember(name))
const upgradable = encodeRecord({
  ...fourNodeRing.record,
  features: BASE_FEATURE_LEVEL,
  members: fourNodeRing.record.members.map((member) => ({ ...member, features: NEXT_LEVEL })),
})

function createHost(name: string, isOld: boolean, fields: Partial<MemberView> = {}): MemberView {
  const [version, featureLevel] = isOld ? ['1.0.0', BASE_FEATURE_LEVEL] : ['2.0.0', NEXT_LEVEL]
  const value = encodeBuild({ version, commit: null, featureLevel })
  const facts = [{ key: BUILD_METADATA_KEY, value, version: 1 }]
  return createMember(name, { role: 'application-host', gossipOnly: true, facts, ...fields })
}

test('the doctor advises a higher level only once no older agent runs', () => {
  const advise = (...hosts: MemberView[]) =>
    diagnose(createGossipView(...members, ...hosts), createRingView(upgradable ?? null), NOW).find(
      ({ code }) => code === 'features.unused',
    )
  expect(advise(createHost('web1', true), createHost('web2', false))).toMatchObject({
    evidence: { olderAgents: ['web1'] },
    steps: [{ do: 'mend' }],
  })
  expect(advise(createHost('web1', true, { liveness: 'down' }))).toMatchObject({
    steps: [{ do: 'run', argv: ['murmur', 'config', 'upgrade'] }],
  })
})

test('status --versions has the versions of the application hosts', () => {
  const hosts = [createHost('web1', true), createHost('web2', false), createHost('web3', false)]
  const status = createClusterStatus(createGossipView(...members, ...hosts))
  const lines = formatStatusFooter(status, { showVersions: true })
  expect(lines.filter((line) => line.includes('web'))).toEqual([
    expect.stringMatching(/1\.0\.0.*\(web1\)/),
    expect.stringMatching(/2\.0\.0.*\(web2, web3\)/),
  ])
})
