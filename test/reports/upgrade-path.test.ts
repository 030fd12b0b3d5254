import { expect, test } from '@jest/globals'
import { BUILD_METADATA_KEY } from '../../src/base/metadata-keys.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import { encodeBuild } from '../../src/reports/build-info.js'
import { checkUpgradePath } from '../../src/reports/upgrade-path.js'
import { createJoiningNode, hostIdFor } from '../cluster/fixture.js'

/** @param featureLevel undefined for an agent of version 0.1.0, which gossips no build */
function createMember(name: string, featureLevel: number | undefined) {
  const build = featureLevel && encodeBuild({ version: '0.0.0', commit: null, featureLevel })
  const facts = build ? [{ key: BUILD_METADATA_KEY, value: build, version: 1 }] : []
  return { hostId: hostIdFor(name), facts }
}

test.each([
  { ring: 1, peer: undefined, warns: true },
  { ring: 4, peer: 5, warns: true },
  { ring: 4, peer: MAX_FEATURE_LEVEL, warns: false },
  { ring: 5, peer: 5, warns: true },
  { ring: 6, peer: 6, warns: true },
  { ring: 6, peer: 7, warns: true },
  { ring: 7, peer: 7, warns: true },
  { ring: 8, peer: 8, warns: true },
  { ring: 8, peer: 9, warns: true },
  { ring: 9, peer: 9, warns: true },
  { ring: 10, peer: 10, warns: true },
  { ring: 11, peer: 11, warns: true },
  { ring: 12, peer: 12, warns: false },
])('an upgrade at level $ring beside a peer of level $peer warns: $warns', (each) => {
  const founders = ['n1', 'n2'].map((name) => createJoiningNode(name, 8, each.ring))
  const members = [createMember('n1', MAX_FEATURE_LEVEL), createMember('n2', each.peer)]
  const finding = { code: 'upgrade.unsupported', evidence: { level: each.ring, nodes: ['n2'] } }
  expect(checkUpgradePath({ members }, createFirstRecord(founders, 0).record)).toMatchObject(
    each.warns ? [finding] : [],
  )
})
