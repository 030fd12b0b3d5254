import { expect, test } from '@jest/globals'
import {
  mayBeSameApplication,
  selectPeers,
  type LocalIdentity,
} from '../../../src/agent/joining/local-identity.js'

function createAgent(script: string, fields: Partial<LocalIdentity> = {}): LocalIdentity {
  return { cluster: 'murmuration', program: script, script, isNew: true, ...fields }
}

const PM2 = '/pm2/container.js'
const SHOP = { cluster: 'shop' }
const STORED = { isNew: false, hasRing: true }
const released = (program: string): LocalIdentity => ({ cluster: 'murmuration', program })

const CASES: readonly (readonly [
  string,
  LocalIdentity,
  LocalIdentity,
  'peers' | 'warned' | 'apart',
])[] = [
  ['one name', createAgent('/a', SHOP), createAgent('/b', { ...SHOP, ...STORED }), 'peers'],
  ['two names', createAgent('/a', SHOP), createAgent('/a', { cluster: 'blog' }), 'apart'],
  [
    'one script in two directories',
    createAgent('/a', { dataParent: '/x' }),
    createAgent('/a', { dataParent: '/y' }),
    'peers',
  ],
  [
    'one link to two releases',
    createAgent('/current', { program: '/1' }),
    createAgent('/current', { program: '/2' }),
    'peers',
  ],
  [
    'one directory and two launchers',
    createAgent('/a', { dataParent: '/x' }),
    createAgent(PM2, { dataParent: '/x' }),
    'peers',
  ],
  [
    'two packages under PM2',
    createAgent(PM2, { project: 'shop' }),
    createAgent(PM2, { project: 'blog' }),
    'apart',
  ],
  [
    'two packages in one directory',
    createAgent('/a', { project: 'shop', dataParent: '/x' }),
    createAgent('/b', { project: 'blog', dataParent: '/x' }),
    'warned',
  ],
  [
    'only the package in common',
    createAgent('/1', { project: 'shop' }),
    createAgent('/2', { project: 'shop' }),
    'warned',
  ],
  [
    'one name and two stored clusters',
    createAgent('/a', { ...SHOP, ...STORED }),
    createAgent('/b', { ...SHOP, ...STORED }),
    'warned',
  ],
  [
    'two packages and one stored cluster',
    createAgent(PM2, { ...STORED, project: 'shop', hostId: 'a' }),
    createAgent(PM2, { ...STORED, project: 'blog', peers: ['a'] }),
    'peers',
  ],
  [
    'one script, one of them on a released build',
    createAgent(PM2, { ...STORED, project: 'shop' }),
    released(PM2),
    'peers',
  ],
  ['two scripts, one of them on a released build', createAgent('/a'), released('/b'), 'apart'],
]

test.each(CASES)(
  'two local agents with %s agree on whether they are peers',
  (_, a, b, expected) => {
    const judge = (self: LocalIdentity, other: LocalIdentity): string => {
      if (selectPeers(self, [other]).length > 0) return 'peers'
      return mayBeSameApplication(self, other) ? 'warned' : 'apart'
    }
    expect([judge(a, b), judge(b, a)]).toEqual([expected, expected])
  },
)

test('of two stored clusters with its name, a new agent joins that of its own script', () => {
  const [web, worker] = ['/web', '/worker'].map((script) =>
    createAgent(script, { ...SHOP, ...STORED }),
  )
  expect(
    selectPeers(
      createAgent('/worker', SHOP),
      [web, worker].flatMap((each) => each ?? []),
    ),
  ).toEqual([worker])
})
