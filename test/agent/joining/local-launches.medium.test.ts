/**
 * Pairs every way to launch a program with every other, and compares who joins whom with the
 * released builds. The programs are real files, and each identity is read as at a start.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { toConfiguration } from '../../../src/agent/configuration/configuration.ts'
import { openEphemeralState } from '../../../src/agent/disk/data-directory.ts'
import { isUncertainJoin, areLookalikes, selectPeers } from '../../../src/agent/joining/likeness.ts'
import { readLocalIdentity, type LocalIdentity } from '../../../src/agent/joining/local-identity.ts'
import { joinsIn060, joinsIn070 } from './released-discovery.ts'

/** `release` is where the link `shop/current` points at the start. */
const SITES = [
  { owner: 'shop', release: 1, cwd: 'shop', code: 'shop/current' },
  { owner: 'shop', release: 2, cwd: 'shop', code: 'shop/current' },
  { owner: 'shop', release: 2, cwd: 'shop', code: 'shop/releases/2' },
  { owner: 'shop', release: 1, cwd: 'shop/current', code: 'shop/releases/1' },
  { owner: 'shop', release: 2, cwd: 'shop/current', code: 'shop/releases/2' },
  { owner: 'staging', release: 2, cwd: 'shop/releases/staging', code: 'shop/releases/staging' },
] as const
const PM2 = '/pm2/lib/ProcessContainerFork.js'
const STORAGE = { default: {}, dataDir: { dataDir: '/data' }, ephemeral: { ephemeral: true } }

/** npm and the cluster module start a script as `node` does. */
const PROGRAMS = [
  { script: 'server', launcher: 'node', main: 'server.js' },
  { script: 'server', launcher: 'node', main: '.' },
  { script: 'server', launcher: 'pm2', main: 'server.js' },
  { script: 'test', launcher: 'node', main: 'test.js' },
  { script: 'cron', launcher: 'node', main: 'cron.js' },
  { script: 'cron', launcher: 'pm2', main: 'cron.js' },
] as const

const SET_UPS = [true, false].flatMap((isNamed) =>
  SITES.flatMap((site) =>
    PROGRAMS.flatMap((program) =>
      (['default', 'dataDir', 'ephemeral'] as const).map((storage) => {
        return { isNamed, ...site, ...program, storage }
      }),
    ),
  ),
)

type SetUp = (typeof SET_UPS)[number]
type Launch = SetUp & { readonly identity: LocalIdentity }

/** `a` starts while `b` runs. */
interface Pair {
  readonly a: Launch
  readonly b: Launch
  readonly self: LocalIdentity
  readonly other: LocalIdentity
  readonly rings: keyof typeof RINGS
  readonly joins: boolean
}

const MEMBER = { isNew: false, hasRing: true, hostId: 'b' }
const RINGS = {
  none: [{}, {}],
  other: [{}, MEMBER],
  shared: [{ ...MEMBER, hostId: 'a', peers: ['b'] }, MEMBER],
  separate: [{ ...MEMBER, hostId: 'a' }, MEMBER],
}

let root = ''
const pairs: Pair[] = []

async function launch(setUp: SetUp): Promise<Launch> {
  const { isNamed, release, cwd, code, launcher, main, storage } = setUp
  const link = join(root, 'shop/current')
  rmSync(link, { force: true })
  symlinkSync(join(root, `shop/releases/${release}`), link, 'junction')
  const settings = { expect: 1, ...(isNamed && { cluster: 'shop' }), ...STORAGE[storage] }
  const script = join(root, code, main)
  const before = { cwd: process.cwd(), argv: process.argv, env: process.env }
  try {
    process.chdir(join(root, cwd))
    process.argv = ['node', launcher === 'pm2' ? PM2 : script]
    process.env = { ...before.env, pm_exec_path: script }
    const identity = await readLocalIdentity(toConfiguration(settings), openEphemeralState())
    return { ...setUp, identity }
  } finally {
    process.chdir(before.cwd)
    process.argv = before.argv
    process.env = before.env
  }
}

beforeAll(async () => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'murmur-launches-')))
  for (const release of ['1', '2', 'staging']) {
    const folder = join(root, 'shop/releases', release)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'package.json'), '{ "name": "shop", "main": "server.js" }')
    for (const name of ['server', 'test', 'cron']) writeFileSync(join(folder, `${name}.js`), '')
  }
  const launches: Launch[] = []
  for (const setUp of SET_UPS) launches.push(await launch(setUp))
  for (const rings of ['none', 'other', 'shared', 'separate'] as const) {
    const [ownState, otherState] = RINGS[rings]
    const others = launches.map((b) => ({ b, other: { ...b.identity, ...otherState } }))
    for (const a of launches) {
      const self = { ...a.identity, ...ownState }
      for (const { b, other } of others)
        if (a.isNamed === b.isNamed)
          pairs.push({ a, b, self, other, rings, joins: selectPeers(self, [other]).length > 0 })
    }
  }
})

afterAll(() => {
  pairs.length = 0
  rmSync(root, { recursive: true })
})

const isFresh = ({ rings }: Pair): boolean => rings === 'none' || rings === 'other'
const areBoth = ({ a, b }: Pair, has: (each: Launch) => boolean): boolean => has(a) && has(b)
const isPm2 = ({ launcher }: Launch): boolean => launcher === 'pm2'
const isJoinedByName = (pair: Pair): boolean =>
  pair.a.isNamed &&
  (areBoth(pair, isPm2) ||
    (pair.a.script === pair.b.script && areBoth(pair, ({ storage }) => storage === 'ephemeral')))
const isWarned = ({ self, other, joins }: Pair): boolean =>
  joins ? isUncertainJoin(self, other) : areLookalikes(self, other)
const getDirectory = ({ cwd, code }: Launch): string => (cwd === 'shop/current' ? code : cwd)
const joinsAs = ({ self, other }: Pair, own?: string, others?: string): boolean =>
  selectPeers({ ...self, application: own }, [{ ...other, application: others }]).length > 0

test.each<[string, (pair: Pair) => boolean, (pair: Pair) => boolean]>([
  ['members of one ring join', ({ rings }) => rings === 'shared', ({ joins }) => joins],
  [
    'one script with one name and one working directory joins under any launcher',
    (pair) =>
      isFresh(pair) &&
      pair.a.isNamed &&
      pair.a.cwd === pair.b.cwd &&
      pair.a.script === pair.b.script,
    ({ joins }) => joins,
  ],
  [
    'one name is enough for the ephemeral agents of one script, and under PM2',
    (pair) => isFresh(pair) && isJoinedByName(pair),
    ({ joins }) => joins,
  ],
  [
    'what 0.6.0 and 0.7.0 both joined joins, if it is one script or has a name',
    ({ a, b, self, other }) =>
      (a.isNamed || a.script === b.script) && joinsIn060(self, other) && joinsIn070(self, other),
    ({ joins }) => joins,
  ],
  [
    'what 0.7.0 kept apart stays apart',
    ({ self, other }) => !joinsIn070(self, other),
    ({ joins }) => !joins,
  ],
  [
    'in all other cases, another script stays apart',
    (pair) => pair.rings !== 'shared' && pair.a.script !== pair.b.script && !isJoinedByName(pair),
    ({ joins }) => !joins,
  ],
  [
    'a staging copy that 0.6.0 kept apart stays apart, unless both are ephemeral',
    (pair) =>
      pair.rings !== 'shared' &&
      pair.a.owner !== pair.b.owner &&
      !joinsIn060(pair.self, pair.other) &&
      !isJoinedByName(pair),
    ({ joins }) => !joins,
  ],
  [
    'what 0.7.0 joined is not kept apart silently',
    ({ self, other, joins }) => !joins && joinsIn070(self, other),
    isWarned,
  ],
  [
    'a join across working directories or scripts is not silent',
    (pair) =>
      isFresh(pair) &&
      pair.joins &&
      (getDirectory(pair.a) !== getDirectory(pair.b) || pair.a.script !== pair.b.script),
    isWarned,
  ],
  [
    'a restart, or another instance from the same path and directory, is silent',
    ({ a, b, rings }) =>
      rings === 'shared' ||
      (a.code === b.code && a.main === b.main && getDirectory(a) === getDirectory(b)),
    (pair) => pair.joins && !isWarned(pair),
  ],
  [
    'scripts in one working directory join if they declare one application',
    (pair) => isFresh(pair) && pair.a.cwd === pair.b.cwd,
    (pair) => joinsAs(pair, 'shop', 'shop'),
  ],
  [
    'an application that only one of two agents declares changes nothing',
    ({ rings }) => rings === 'other',
    (pair) => joinsAs(pair, 'shop') === pair.joins && joinsAs(pair, 'shop', 'blog') === pair.joins,
  ],
  [
    'declaring an application joins neither two rings nor a staging copy with a disk',
    ({ a, b, rings }) => rings === 'separate' || (a.owner !== b.owner && a.storage === 'default'),
    (pair) => joinsAs(pair, 'shop', 'shop') === pair.joins,
  ],
  [
    'two new agents agree',
    ({ rings }) => rings === 'none',
    ({ self, other, joins }) => joins === selectPeers(other, [self]).length > 0,
  ],
])('%s', (_, applies, holds) => {
  const cases = pairs.filter(applies)
  expect(cases.length).toBeGreaterThan(0)
  expect(cases.find((pair) => !holds(pair))).toBeUndefined()
})
