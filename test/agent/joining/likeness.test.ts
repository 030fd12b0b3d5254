import { expect, test } from '@jest/globals'
import {
  listProgramNames,
  areLookalikes,
  identifyProgram,
  selectPeers,
  yieldsTo,
} from '../../../src/agent/joining/likeness.ts'
import { findScript, type LocalIdentity } from '../../../src/agent/joining/local-identity.ts'

function createAgent(script: string, fields: Partial<LocalIdentity> = {}): LocalIdentity {
  return { cluster: 'murmuration', program: script, script, isNew: true, expect: 1, ...fields }
}

const PM2 = '/pm2/lib/ProcessContainerFork.js'
/** Releases of one script, in one working directory. */
const SHOP = { cluster: 'shop', scriptId: 'shop:app.js', directory: '/x' }
const STORED = { isNew: false, hasRing: true }

const CASES: readonly (readonly [
  string,
  LocalIdentity,
  LocalIdentity,
  'peers' | 'warned' | 'apart',
])[] = [
  ['one name', createAgent('/a', SHOP), createAgent('/b', SHOP), 'peers'],
  [
    'one name and two initial sizes',
    createAgent('/a', SHOP),
    createAgent('/b', { ...SHOP, expect: 3 }),
    'warned',
  ],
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
    createAgent('/a', { dataParent: '/x', scriptId: 'a' }),
    createAgent(PM2, { dataParent: '/x', scriptId: 'a' }),
    'peers',
  ],
  [
    'two packages under PM2',
    createAgent('/shop', { program: PM2, project: 'shop' }),
    createAgent('/blog', { program: PM2, project: 'blog' }),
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
    'two scripts of one package under PM2',
    createAgent('/web', { program: PM2, project: 'shop', entry: 'web', dataParent: '/x' }),
    createAgent('/worker', { program: PM2, project: 'shop', entry: 'worker', dataParent: '/y' }),
    'warned',
  ],
  [
    'one script in two releases of a package under PM2',
    createAgent('/1/web', { program: PM2, project: 'shop', entry: 'web', dataParent: '/1' }),
    createAgent('/2/web', { program: PM2, project: 'shop', entry: 'web', dataParent: '/2' }),
    'peers',
  ],
  [
    'one script in two checkouts of a package',
    createAgent('/1/web', { project: 'shop', entry: 'web', dataParent: '/1' }),
    createAgent('/2/web', { project: 'shop', entry: 'web', dataParent: '/2' }),
    'warned',
  ],
]

test.each(CASES)(
  'two local agents with %s agree on whether they are peers',
  (_, a, b, expected) => {
    const judge = (self: LocalIdentity, other: LocalIdentity): string => {
      if (selectPeers(self, [other]).length > 0) return 'peers'
      return areLookalikes(self, other) ? 'warned' : 'apart'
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

test('no agent takes seeds from two rings, or from an agent that is joining another', () => {
  const web = createAgent('/web', { ...SHOP, ...STORED })
  const worker = createAgent('/worker', { ...SHOP, ...STORED })
  const all = [web, worker, createAgent('/web', SHOP)]
  expect(selectPeers(createAgent('/worker', { ...SHOP, ...STORED }), all)).toEqual([worker])
  expect(selectPeers(createAgent('/worker', SHOP), all)).toEqual([worker])
  expect(selectPeers(createAgent('/cron', SHOP), all)).toEqual([web])
})

test.each([
  ['its container', PM2, '/shop/app.js', '/shop/app.js'],
  ['npm', '/shop/app.js', '/usr/bin/npm', '/shop/app.js'],
])('under PM2, the script of an application started by %s is its own', (_, main, path, script) => {
  expect(findScript(main, { pm_exec_path: path })).toBe(script)
})

test('under PM2, an agent leaves the bootstrap to an older one without expect only if it runs the same script', () => {
  const self = createAgent('/worker', { program: PM2 })
  expect(yieldsTo(self, createAgent('/web', { program: PM2, expect: 0 }))).toBe(false)
  expect(yieldsTo(self, createAgent('/worker', { program: PM2, expect: 0 }))).toBe(true)
})

test.each([
  { project: 'shop', isShared: true },
  { project: 'blog', isShared: false },
])(
  'containers of shop and $project with one path for their scripts share a name: $isShared',
  ({ project, isShared }) => {
    const [shop = [], other = []] = ['shop', project].map((name) =>
      listProgramNames(createAgent('/app/index.js', { project: name })),
    )
    expect(shop.some((name) => other.includes(name))).toBe(isShared)
  },
)

test("two tests share no name, although both run their runner's file", () => {
  expect(listProgramNames(createAgent('/app/node_modules/jest/bin/jest.js'))).toEqual([])
})

test.each([
  { fields: {}, isSame: false },
  { fields: { cluster: 'shop' }, isSame: true },
  { fields: { project: 'shop' }, isSame: true },
])(
  'with $fields, index.js in two folders is one program with `new`: $isSame',
  ({ fields, isSame }) => {
    const [a, b] = ['/a/index.js', '/b/index.js'].map((script) =>
      identifyProgram(createAgent(script, { scriptId: 'index.js', ...fields })),
    )
    expect(a === b).toBe(isSame)
  },
)
