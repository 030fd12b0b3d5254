/**
 * Tests the advice for rejoining with a new data directory: it lists exactly the flags that are
 * needed.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getManagedKeyringPath } from '../../../src/agent/configuration/managed-keyring.ts'
import { adviseRejoin, adviseFreshStart } from '../../../src/agent/configuration/rejoin-advice.ts'
import { checkReplaceSetting } from '../../../src/agent/configuration/replace-setting.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { createFatalError } from '../../../src/agent/process/fatal.ts'

const UNENCRYPTED = { dataDir: '/data', seeds: [], join: '', keyring: '', new: false }
const ENCRYPTED = { ...UNENCRYPTED, keyring: getManagedKeyringPath('/data') }
const PEER_ADDRESSES = ['10.0.0.1:7946', '10.0.0.2:7946']

let base = ''
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-back-'))
})
afterEach(() => rmSync(base, { recursive: true, force: true }))

test.each([
  {
    scenario: '--seeds if the cluster is unencrypted',
    settings: UNENCRYPTED,
    flags: ['--seeds 10.0.0.1:7946,10.0.0.2:7946'],
  },
  {
    scenario: '--join if the key was in the data directory',
    settings: ENCRYPTED,
    flags: ['--join FILE'],
  },
  {
    scenario: '--join and --new if the node had bootstrapped the ring',
    settings: { ...ENCRYPTED, new: true },
    flags: ['--join FILE', '--new'],
  },
  {
    scenario: 'only --replace if seeds are set',
    settings: { ...UNENCRYPTED, seeds: PEER_ADDRESSES },
    flags: [],
  },
  {
    scenario: 'only --replace if a join token is set',
    settings: { ...ENCRYPTED, seeds: PEER_ADDRESSES, join: 'murmur1-a' },
    flags: [],
  },
  {
    scenario: '--join if the seeds require a key',
    settings: { ...ENCRYPTED, seeds: PEER_ADDRESSES },
    flags: ['--join FILE'],
  },
])('rejoin advice names $scenario', ({ settings, flags }) => {
  const step = adviseRejoin(settings, { peerAddresses: PEER_ADDRESSES, replaces: 'n3' })
  const advice = step.do === 'mend' ? step.how : ''
  expect(advice.match(/--[a-z]+( [\w.:,]+)?/g)).toEqual(
    ['--replace n3', ...flags].map((flag) => expect.stringContaining(flag)),
  )
})

test('the only node of a ring needs no extra flags to bootstrap again', () => {
  const step = adviseRejoin({ ...ENCRYPTED, new: true }, { peerAddresses: [], replaces: 'n1' })
  expect(step).toMatchObject({ how: expect.not.stringContaining('--') })
})

test('the old data directory is moved to an unused path', () => {
  const dataDir = join(base, 'n1')
  mkdirSync(dataDir)
  for (const name of ['n1.away', 'n1.away-2']) {
    expect(adviseFreshStart({ ...ENCRYPTED, dataDir })[0]).toMatchObject({
      argv: ['mv', dataDir, join(base, name)],
    })
    mkdirSync(join(base, name))
  }
})

test('a removed node is not advised to use --replace', () => {
  const settings = configurationOf({ dataDir: join(base, 'n1'), seeds: '10.0.0.1:7946' })
  const banned = createFatalError({ kind: 'self.banned', as: 'removed' }, settings, {
    peerAddresses: PEER_ADDRESSES,
    replaces: 'n1',
  })
  expect(banned).toMatchObject({ code: 'self.banned', steps: [{ do: 'run' }, { do: 'mend' }] })
  expect(banned.message).not.toContain('--replace')
})

test('--replace without seeds or a join token gives a warning', () => {
  const emptyDirectory = { restored: null, restoredRing: { record: null }, isStale: false }
  const settings = { ...UNENCRYPTED, replace: 'n3' }
  expect(checkReplaceSetting(settings, emptyDirectory)?.steps).toMatchObject([
    { how: expect.stringContaining('--join FILE') },
  ])
  expect(
    checkReplaceSetting({ ...settings, seeds: PEER_ADDRESSES }, emptyDirectory),
  ).toBeUndefined()
})
