/** The gossiped build of an agent. */
import { expect, test } from '@jest/globals'
import { BUILD_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { findBuild, groupByBuild } from '../../src/reports/build-info.ts'
import { encodeBuild } from '../../src/cluster/changes/wire/build-metadata.ts'

const build = { version: '0.2.0', commit: '1a2b3c4d', featureLevel: 5 }

function createMember(name: string, value?: Uint8Array) {
  const facts = value === undefined ? [] : [{ key: BUILD_METADATA_KEY, value, version: 1 }]
  return { name, facts, gone: null }
}

test.each([build, { ...build, commit: null }])('a gossiped build decodes to itself: %j', (sent) => {
  expect(findBuild(createMember('n1', encodeBuild(sent)))).toEqual(sent)
})

test('a gossiped build may have further fields from a later version', () => {
  expect(findBuild(createMember('n1', encodeUtf8('0.2.0 1a2b3c4d 5 linux')))).toEqual(build)
})

test.each(['', '0.2.0', '0.2.0 1a2b3c4d five', '\u001b[2J 1a2b3c4d 5'])(
  'a malformed gossiped build counts as unknown: %j',
  (text) => {
    expect(findBuild(createMember('n1', encodeUtf8(text)))).toBeNull()
  },
)

test('members are grouped by build, without members that have left', () => {
  const members = [
    createMember('n3', encodeBuild(build)),
    createMember('n2'),
    createMember('n1', encodeBuild(build)),
    { ...createMember('n4'), gone: 'left' as const },
  ]
  expect(groupByBuild(members)).toEqual([
    { build: null, nodes: ['n2'] },
    { build, nodes: ['n1', 'n3'] },
  ])
})
