/** Compares the verdict of `murmur agent --check` with a real start from the same settings. */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import {
  chmodSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { readNodeManifest } from '../../src/agent/disk/node-manifest.ts'
import { OperatorError } from '../../src/agent/failure.ts'
import { encodeJoinToken } from '../../src/agent/keys/join-token.ts'
import { generateKey } from '../../src/agent/keys/keyring.ts'
import { runCli } from '../../src/cli/run.ts'
import { runAgent } from '../../src/compose/agent.ts'
import { MAX_SERVICES } from '../../src/reports/metadata/service-codecs.ts'
import { FakeContext } from '../cli/fake-context.ts'
import { until } from '../harness/until.ts'

type Settings = Readonly<Record<string, unknown>>

const base = mkdtempSync(join(tmpdir(), 'murmur-check-'))
const host = join(base, 'host')
const dataDir = join(host, 'data')
const missing = join(base, 'missing/file')
const file = join(base, 'source')
const USUAL = { name: 'a', rack: '1.1', bind: '127.0.0.1:0', api: 'off', dataDir, kv: true }
const foreignToken = encodeJoinToken({
  cluster: 'murmuration',
  seeds: [],
  key: generateKey([]),
  ring: 'abababab',
  kv: true,
})

const start = (settings: Settings) => runAgent(configurationOf({ ...USUAL, ...settings }))

/** Saves the data directories of a member, and of a node without a ring. */
beforeAll(async () => {
  for (const isMember of [true, false]) {
    const agent = await start({ new: isMember })
    await until(async () => (await readNodeManifest(dataDir))?.hasRing === isMember)
    await agent.stop('now')
    renameSync(host, join(base, isMember ? 'member' : 'non-member'))
  }
})

afterAll(() => rmSync(base, { recursive: true }))

function restore(saved: string): void {
  rmSync(host, { recursive: true, force: true })
  if (saved !== 'new node') cpSync(join(base, saved), host, { recursive: true })
}

function editManifest(fields: Settings): void {
  const path = join(dataDir, 'witness.json')
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), ...fields }))
}

const listFiles = () =>
  readdirSync(base, { recursive: true, encoding: 'utf8' }).map((path) => [
    path,
    statSync(join(base, path)).mtimeMs,
  ])

async function check(settings: Settings, ...flags: string[]) {
  writeFileSync(file, JSON.stringify({ ...USUAL, ...settings }))
  const before = listFiles()
  const context = new FakeContext()
  const exitCode = await runCli(['agent', '--config', file, '--check', '--json', ...flags], context)
  expect(listFiles()).toEqual(before)
  const { problems } = JSON.parse(context.out.text) as { problems: string[] }
  return { exitCode, problems }
}

/** @returns the code with which the start fails, if it does */
async function expectSameVerdict(settings: Settings): Promise<string | undefined> {
  const verdict = await check(settings, '--strict')
  const code = await start(settings).then(
    (agent) => agent.stop('now').then(() => undefined),
    (error: unknown) => (error instanceof OperatorError ? error.code : String(error)),
  )
  expect(verdict).toEqual(
    code === undefined
      ? { exitCode: 0, problems: [] }
      : { exitCode: 1, problems: expect.arrayContaining([code]) },
  )
  return code
}

const CHANGES: Readonly<Record<string, Settings>> = {
  'no change': {},
  'another name': { name: 'b' },
  'another rack': { rack: 'r2' },
  'another datacenter': { dc: 'dc2' },
  'another token count': { tokens: 4 },
  'another cluster': { cluster: 'other' },
  'no store': { kv: false },
  'two stores': { externalData: true },
  'an ephemeral store': { ephemeral: true },
  'a missing engine': { storage: missing },
  'an unused engine': { kv: false, storage: missing },
  'an open API': { api: '0.0.0.0:0' },
  'an open Consul API': { consul: '0.0.0.0:0' },
  'a socket in a missing directory': { api: `unix:${missing}` },
  'a missing certificate': { api: '127.0.0.1:0', apiCert: missing, apiKey: missing },
  'required encryption': { encryption: 'require' },
  "another cluster's join token": { join: foreignToken },
  'a missing join token': { join: missing },
  'a tie-breaker that bootstraps': { tokens: 0, expect: 1 },
  'both new and replace': { new: true, replace: 'b' },
  'an unused application': { application: 'shop' },
  'a file as data directory': { dataDir: file },
  'a recording over another file': { record: file },
  'a recording in a missing directory': { record: missing },
  'too many services': { service: Array.from({ length: MAX_SERVICES + 1 }, (_, i) => `s${i}:1`) },
}

describe.each(['new node', 'non-member', 'member'])('on a %s', (saved) => {
  test.each(Object.entries(CHANGES))(
    'agent --check predicts the start with %s',
    async (_, settings) => {
      restore(saved)
      await expectSameVerdict(settings)
    },
  )
})

const remove = (name: string) => () => rmSync(join(dataDir, name), { recursive: true })
const setKeyringMode = (mode: number) => () => chmodSync(join(dataDir, 'keyring'), mode)

test.each<[string, string | undefined, () => void, Settings]>([
  ['a lost state database', 'data.damaged', remove('state'), {}],
  ['lost rows', 'rows.missing', remove('rows'), {}],
  ['a lost keyring', 'keyring.missing', remove('keyring'), { encryption: 'require' }],
  ['a lost keyring and a foreign token', 'join.other', remove('keyring'), { join: foreignToken }],
  ['a keyring of its group', undefined, setKeyringMode(0o660), {}],
  ['a keyring of all users', 'keyring.open', setKeyringMode(0o664), {}],
  ['another engine', 'rows.other-engine', () => undefined, { storage: `unix:${missing}` }],
  ['a newer manifest', 'data.newer', () => editManifest({ format: 99 }), {}],
  ['an older manifest', undefined, () => editManifest({ member: undefined }), {}],
  [
    'an older manifest and another rack',
    'place.changed',
    () => editManifest({ member: undefined }),
    { rack: 'r2' },
  ],
  [
    'a corrected rack',
    undefined,
    () => editManifest({ place: { dc: 'dc1', rack: 'wrong', tokens: 16 } }),
    {},
  ],
])('agent --check predicts the start of a member with %s', async (_, code, prepare, settings) => {
  restore('member')
  prepare()
  expect(await expectSameVerdict(settings)).toBe(code)
})

test.each([
  ['place.changed', { rack: 'r2' }],
  ['log.unwritable', { logFile: missing }],
  ['program.missing', { program: missing }],
  ['port.taken', { bind: '127.0.0.1:7000', api: '127.0.0.1:7000' }],
  ['address.absent', { dns: '203.0.113.7:8600' }],
])('without --strict, agent --check reports %s and succeeds', async (code, settings) => {
  restore('member')
  expect(await check(settings)).toEqual({ exitCode: 0, problems: [code] })
})

test('agent --check --strict refuses a rack that an older version misread, beside the running agent', async () => {
  restore('member')
  const agent = await start({})
  try {
    writeFileSync(file, JSON.stringify(USUAL).replace('"1.1"', '1.10'))
    expect(
      await runCli(['agent', '--config', file, '--check', '--strict'], new FakeContext()),
    ).toBe(1)
  } finally {
    await agent.stop('now')
  }
})
