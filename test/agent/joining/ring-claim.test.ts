/** Claims in one process. Other processes are in `model/real-facts.slow.test.ts`. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { ClaimNames } from '../../../src/agent/joining/claim-names.ts'
import * as rules from '../../../src/agent/joining/claim-rules.ts'
import type { LocalIdentity } from '../../../src/agent/joining/local-identity.ts'
import { RingClaim } from '../../../src/agent/joining/ring-claim.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { Scope } from '../../../src/agent/system/scope.ts'

const { HOME } = process.env
let home = ''

beforeEach(() => {
  home = process.env['HOME'] = mkdtempSync(join(tmpdir(), 'murmur-claim-'))
})

afterEach(() => {
  if (HOME === undefined) delete process.env['HOME']
  else process.env['HOME'] = HOME
  rmSync(home, { recursive: true })
})

async function takeBootstrap(scope: Scope, script: string, cluster = 'shop'): Promise<boolean> {
  const identity = { cluster, program: join(home, script), script: join(home, script) }
  const claim = await RingClaim.open(configurationOf({ cluster }), identity, 'discovery', scope)
  return claim?.takeBootstrap((others) => [...others]).length === 0
}

test('a claim excludes all scripts with its name, and ends with its scope', async () => {
  const [first, second] = [0, 1].map(() => new Scope(machineClock, () => undefined)) as [
    Scope,
    Scope,
  ]
  const taken = [await takeBootstrap(first, 'web'), await takeBootstrap(second, 'job')]
  taken.push(await takeBootstrap(second, 'job', 'blog'))
  await first.close()
  taken.push(await takeBootstrap(second, 'job'))
  await second.close()
  expect(taken).toEqual([true, false, true, true])
  expect(readdirSync(join(home, '.murmur/claims'))).toEqual([])
})

test('the file of a process that has ended does not count, although its PID is in use', () => {
  const names = new ClaimNames(home)
  names.show(['murmur.test'])
  const files = readdirSync(join(home, 'claims'))
  names.show([])
  for (const file of files) writeFileSync(join(home, 'claims', file), '')
  expect([files.length, names.list().includes('murmur.test')]).toEqual([1, false])
})

const LAUNCH: rules.Launch = { mode: 'discovery', uid: 1, hasHome: true, temporaryHome: undefined }
const WEB = { cluster: 'shop', program: '/a/web.js', script: '/a/web.js', scriptId: 'web.js' }
const JOB = { program: '/b/job.js', script: '/b/job.js', scriptId: 'job.js' }
const UNNAMED = { cluster: 'murmuration' }
const PACKAGE = { ...UNNAMED, project: 'shop', entry: 'main.js' }

test.each<[string, Partial<LocalIdentity>, Partial<LocalIdentity>, Partial<rules.Launch>, boolean]>(
  [
    ['another script', {}, JOB, {}, true],
    ['another script with a join token', {}, JOB, { mode: 'token' }, true],
    ['another script without a home', {}, JOB, { hasHome: false }, true],
    ['another script of another user', {}, JOB, { uid: 2 }, false],
    ['the script of another user, with `new`', {}, {}, { uid: 2, mode: 'new' }, true],
    ['a test with a temporary home', {}, JOB, { temporaryHome: '/tmp/1' }, false],
    ['another script of an unnamed package', PACKAGE, { ...PACKAGE, ...JOB }, {}, true],
    [
      'an unnamed script with the same file name',
      UNNAMED,
      { ...JOB, ...UNNAMED, scriptId: 'web.js' },
      {},
      false,
    ],
  ],
)('whether an agent shares a key with %s', (_, own, other, launch, expected) => {
  const keys = rules.listClaimKeys({ ...WEB, ...own }, LAUNCH)
  const others = rules.listClaimKeys({ ...WEB, ...other }, { ...LAUNCH, ...launch })
  expect(others.some((key) => keys.includes(key))).toBe(expected)
})

const HOLDER: rules.Claim = {
  ...{ stage: 'ring', ring: 'other', host: 'peer', program: 'web', process: 'b', pid: 2, port: 1 },
  ...{ isEphemeral: false, hasPeers: false },
}

test('a former member meets all agents of the ring that a recovery has made without it', () => {
  const others = [HOLDER, { ...HOLDER, host: 'later' }, { ...HOLDER, host: 'x', ring: 'third' }]
  const countRivals = (former: Partial<rules.FormerPeers>, claims = others): number =>
    rules.selectRivals('own', { hosts: [], metHosts: [], ring: undefined, ...former }, claims)
      .length
  const former = [{}, { hosts: ['peer'] }, { ring: 'other' }, { metHosts: ['peer'] }]
  expect(former.map((each) => countRivals(each))).toEqual([3, 1, 1, 3])
  expect(countRivals({ metHosts: ['peer'] }, [{ ...HOLDER, isEphemeral: true }])).toBe(0)
})

test.each<['new' | 'stored', Partial<rules.Claim>, number]>([
  ['stored', { isEphemeral: true, program: 'job' }, Infinity],
  ['stored', { isEphemeral: true, process: 'a' }, 0],
  ['stored', {}, rules.SHORT_WAIT_MS],
  ['new', {}, rules.LONG_WAIT_MS],
  ['new', { hasPeers: true }, 0],
  ['new', { program: 'job' }, 0],
])('a %s start waits for a holder with %j for %d ms', (kind, holder, expected) => {
  const start = { isNew: kind === 'new', isStored: kind === 'stored' }
  const own = { ...HOLDER, process: 'a' }
  expect(rules.getWaitLimit(own, start, [{ ...HOLDER, ...holder }])).toBe(expected)
})
