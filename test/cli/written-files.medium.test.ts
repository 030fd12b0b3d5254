/**
 * Tests files that the docs tell users to create, in the encodings that their shells produce. Windows
 * PowerShell 5 writes UTF-16 with a byte-order mark. All must be read the same way, and no file may
 * exhaust the parser's memory or stack.
 */
import { afterAll, beforeEach, describe, expect, test } from '@jest/globals'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openCertificate } from '../../src/features/security/api/certificate.ts'
import { parseGrants } from '../../src/features/security/api/grants.ts'
import {
  MAX_CONFIGURATION_BYTES,
  readBoundedFile,
} from '../../src/agent/configuration/configuration-file.ts'
import {
  loadConfiguration,
  type ConfigurationResult,
} from '../../src/agent/configuration/configuration.ts'
import { openKeyring } from '../../src/agent/disk/keyring-file.ts'
import { decodeTextFile } from '../../src/client/text-encoding.ts'
import { runCli } from '../../src/cli/run.ts'
import { readUserToken, TOKEN_VARIABLE } from '../../src/client/user-token.ts'
import { initialPem } from '../features/security/api/certificates.ts'
import { FakeContext } from './fake-context.ts'
import { createTestScope } from '../agent/test-scope.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-written-'))
const file = (name: string): string => join(folder, name)
let context: FakeContext

beforeEach(() => {
  context = new FakeContext()
  context.cwd = folder
})
afterAll(() => rmSync(folder, { recursive: true }))

const runCommand = (words: string): Promise<number> => runCli(words.split(' '), context)
const crlf = (text: string): string => text.replaceAll('\n', '\r\n')
/**
 * How each shell encodes a file whose first part is written with `>` and whose second is appended
 * with `>>`.
 */
const shells: readonly (readonly [string, (first: string, appended?: string) => Buffer])[] = [
  ['PowerShell', (text, appended = '') => Buffer.from(`\ufeff${crlf(text + appended)}`, 'utf16le')],
  [
    'an editor that adds a byte-order mark',
    (text, appended = '') => Buffer.from(`\ufeff${crlf(text)}\ufeff${crlf(appended)}`),
  ],
]

function load(config: string): Promise<ConfigurationResult> {
  return loadConfiguration({
    flags: { config: file(config) },
    env: {},
    readFile: readBoundedFile,
  })
}

describe.each(shells)('files written by %s', (_, encode) => {
  test('are accepted as a configuration', async () => {
    for (const [name, text, appended] of [
      ['a.yaml', 'name: Zoë\n', 'rack: r7\n'],
      ['a.json', '{ "name": "Zoë",\n', '"rack": "r7" }\n'],
    ] as const) {
      writeFileSync(file(name), encode(text, appended))
      expect(await load(name)).toMatchObject({ configuration: { name: 'Zoë', rack: 'r7' } })
    }
  })

  test('are accepted as a keyring or tokens file, and can be appended to', async () => {
    const [key1, key2] = ['1', '2'].map((id) => `${id} ${id.repeat(64)}\n`)
    writeFileSync(file('keyring'), encode(key1 ?? '', key2), { mode: 0o600 })
    expect(await runCommand(`key new ${file('keyring')}`)).toBe(0)
    expect((await openKeyring(file('keyring'))).keys.map(({ id }) => id)).toEqual([1, 2, 3])
    const [alice, bob] = ['alice', 'bob'].map((name) => `${name} rows ${'a'.repeat(64)}\n`)
    writeFileSync(file('tokens'), encode(alice ?? '', bob))
    expect(await runCommand(`access new ${file('tokens')} carol`)).toBe(0)
    const { grants, problems } = parseGrants(decodeTextFile(readFileSync(file('tokens'))))
    expect([grants.map(({ name }) => name), problems]).toEqual([['alice', 'bob', 'carol'], []])
  })

  test('are accepted as an API token, a certificate and a key', async () => {
    writeFileSync(file('token'), encode('murmur_abc\n'))
    expect(readUserToken({ [TOKEN_VARIABLE]: file('token') })).toBe('murmur_abc')
    writeFileSync(file('cert.pem'), encode(`${initialPem.cert}\n`))
    writeFileSync(file('key.pem'), encode(`${initialPem.key}\n`))
    const files = { apiCert: file('cert.pem'), apiKey: file('key.pem') }
    const certificate = await openCertificate(createTestScope(), files, () => undefined)
    certificate.close()
  })

  test('are accepted as a scenario and a topology', async () => {
    writeFileSync(
      file('s.yaml'),
      encode('nodes: 2\n', 'steps: []\nfaultPhase: 1s\nrecoveryPhase: 1s\n'),
    )
    expect([await runCommand('simulate s.yaml'), context.err.text]).toEqual([0, ''])
    writeFileSync(
      file('t.json'),
      encode(
        '{ "strategy": "SimpleStrategy", "replication": { "replication_factor": 1 },\n',
        '"nodes": [{ "name": "a", "tokens": ["0"] }] }\n',
      ),
    )
    expect([await runCommand('plan ownership --topology t.json'), context.err.text]).toEqual([
      0,
      '',
    ])
  })
})

test.each([
  ['snapshot save plain/x --api 127.0.0.1:2', 'ENOTDIR'],
  ['snapshot save x --api 127.0.0.1:2', 'Cannot reach an agent'],
  ['key new FOLDER', 'is a directory'],
])('murmur %s fails with a clear message', async (commandLine, expected) => {
  writeFileSync(file('plain'), '')
  const words = commandLine.split(' ').map((word) => (word === 'FOLDER' ? folder : word))
  expect([await runCli(words, context), context.err.text]).toEqual([
    1,
    expect.stringContaining(expected),
  ])
})

test('a tokens file that is not UTF-8 gets an error with the fix', async () => {
  writeFileSync(file('latin'), Buffer.from('zoë read\n', 'latin1'))
  for (const words of ['list', 'new'])
    expect(
      await runCommand(`access ${words} ${file('latin')}${words === 'new' ? ' al' : ''}`),
    ).toBe(1)
  const expected = /line 1 .* Save it as UTF-8\.\n/g
  expect(context.err.text.match(expected)).toHaveLength(2)
})

describe('a file that would exhaust the parser', () => {
  const nested = '['.repeat(200_000)
  const aliasBomb = ['b', 'c', 'd', 'e', 'f', 'g', 'h'].map((name, i) => {
    return `${name}: [${Array.from({ length: 9 }, () => `*${'abcdefg'[i]}`).join()}]\n`.replace(
      ' ',
      ` &${name} `,
    )
  })

  test.each([
    ['nested', `a: ${nested}`, 'it is nested more than 100 levels'],
    [
      'nested by lines',
      Array.from({ length: 300 }, (_, i) => `${' '.repeat(i)}a:\n`).join(''),
      'it is nested more than 100 levels',
    ],
    ['that refers to itself', 'seeds: &a [*a]\n', 'it is nested more than 100 levels', '*a'],
    [
      'that refers to itself twice',
      'seeds: &a [*a, *a]\n',
      'it is nested more than 100 levels',
      '*a',
    ],
    [
      'with exponential aliases',
      `a: &a [1, 2]\n${aliasBomb.join('')}`,
      'the YAML aliases expand to more than 100',
      'its aliases expand to more than',
    ],
    [
      'too large',
      '#'.repeat(MAX_CONFIGURATION_BYTES + 1),
      `it is larger than ${MAX_CONFIGURATION_BYTES} bytes`,
    ],
  ])('is rejected with the reason: YAML %s', async (_, text, expected, ofScenario = expected) => {
    writeFileSync(file('bad.yaml'), text)
    expect(await load('bad.yaml')).toEqual({
      kind: 'refused',
      problems: [expect.stringContaining(`bad.yaml: ${expected}`)],
    })
    if (expected.startsWith('it is larger')) return
    expect(await runCommand('simulate bad.yaml')).toBe(2)
    expect(context.err.text).toContain(ofScenario)
  })

  test('is rejected if it is deeply nested JSON', async () => {
    writeFileSync(file('bad.json'), `{ "a": ${nested}${']'.repeat(200_000)} }`)
    expect(await load('bad.json')).toMatchObject({ kind: 'refused' })
    expect(await runCommand('plan ownership --topology bad.json')).toBe(2)
    expect(context.err.text).toContain('nested more than 100 levels')
  })
})
