/**
 * Tests configuration loading: sources, precedence, and that all errors are reported together with
 * their origin.
 */
import { expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  configurationOf,
  loadConfiguration,
  type ConfigurationResult,
} from '../../../src/agent/configuration/configuration.ts'
import { findMisspelledVariables } from '../../../src/agent/configuration/environment.ts'
import { agentSettings } from '../../../src/agent/configuration/settings.ts'
import { STRICT_VARIABLES } from '../../../src/agent/configuration/strict-variables.ts'
import { getEnvironmentVariable, type Setting } from '../../../src/base/settings/settings.ts'

interface ConfigSources {
  readonly flags?: Record<string, unknown>
  readonly env?: Record<string, string>
  readonly file?: string
}

async function load({ flags = {}, env = {}, file }: ConfigSources): Promise<ConfigurationResult> {
  return loadConfiguration({
    flags,
    env,
    readFile: () =>
      file === undefined ? Promise.reject(new Error('no file')) : Promise.resolve(file),
  })
}

async function loadProblems(sources: ConfigSources): Promise<readonly string[]> {
  const loaded = await load(sources)
  return loaded.kind === 'refused' ? loaded.problems : []
}

test('the defaults form a valid configuration', async () => {
  const loaded = await load({})
  expect(loaded).toMatchObject({
    kind: 'settled',
    configuration: {
      bind: '127.0.0.1:7946',
      api: '127.0.0.1:7980',
      cluster: 'murmuration',
      dc: 'dc1',
      rack: 'rack1',
      tokens: 16,
      seeds: [],
      dataDir: './murmur-data',
      gossip: { probePeriod: 1000 },
    },
  })
})

test('a flag overrides an environment variable, which overrides the file', async () => {
  const loaded = await load({
    file: 'dc: file\nrack: file\nname: file\nseeds: [a.example:1, "[::1]:7946"]\n',
    env: { MURMUR_DC: 'variable', MURMUR_RACK: 'variable', MURMUR_CONFIG: 'murmur.yaml' },
    flags: { dc: 'flag', name: undefined },
  })
  expect(loaded).toMatchObject({
    configuration: {
      dc: 'flag',
      rack: 'variable',
      name: 'file',
      seeds: ['a.example:1', '[::1]:7946'],
    },
  })
})

test('the configuration is frozen', () => {
  const configuration = configurationOf({})
  expect(Object.isFrozen(configuration) && Object.isFrozen(configuration.gossip)).toBe(true)
})

test('a profile does not override explicit settings', () => {
  const { gossip } = configurationOf({ profile: 'wan', maxProbeTimeout: '900' })
  expect(gossip).toMatchObject({ suspicionFactor: 4, minProbeTimeout: 400, maxProbeTimeout: 900 })
})

test('all errors are reported together, each with its origin and the valid values', async () => {
  expect(
    await loadProblems({
      file: 'tokns: 3\nprofile: fast\n',
      env: {
        MURMUR_TOKENS: '1025',
        MURMUR_SEEDS: 'nowhere',
        MURMUR_DTA_DIR: 'x',
        MURMUR_SERVICE_HOST: 'x',
        MURMUR_TOKEN: '7',
      },
      flags: { config: 'conf.yml', bind: '127.0.0.1', probePeriod: 'soon', dc: '' },
    }),
  ).toEqual([
    'conf.yml: tokns: unknown setting, did you mean tokens?',
    'conf.yml: profile: "fast" is not valid; expected one of lan, calm, wan',
    'MURMUR_DTA_DIR: unknown variable, did you mean MURMUR_DATA_DIR?',
    'MURMUR_SEEDS: "nowhere" is not valid; expected HOST:PORT with a port from 0 to 65535 (IPv6: [::1]:7946)',
    'MURMUR_TOKENS: "1025" is not valid; expected 0 to 1024 tokens',
    '--bind: "127.0.0.1" is not valid; expected HOST:PORT with a port from 0 to 65535 (IPv6: [::1]:7946)',
    '--dc: is 0 bytes long; expected 1 to 64 bytes',
    '--probe-period: "soon" is not valid; expected 50 to 60000 ms',
  ])
})

test('an unknown variable gives only a warning if the setting that it resembles is not strict', async () => {
  expect(await load({ env: { MURMUR_NS: 'prod' } })).toMatchObject({
    kind: 'settled',
    warnings: ['MURMUR_NS: unknown variable, did you mean MURMUR_DNS?'],
  })
})

test('a misspelled variable stops the agent only if it resembles a strict one', () => {
  const names = Object.entries<Setting>(agentSettings).map(([key, setting]) =>
    getEnvironmentVariable(key, setting).replace('MURMUR_', ''),
  )
  const strict = names.filter((name) => {
    // In lower case, a name is closest to its own variable, whichever other settings exist.
    const { refused, warned } = findMisspelledVariables({ [`MURMUR_${name.toLowerCase()}`]: '1' })
    expect([...refused, ...warned]).toEqual([expect.stringContaining(`MURMUR_${name}`)])
    return refused.length > 0
  })
  expect(new Set(strict)).toEqual(new Set(STRICT_VARIABLES))
  expect(STRICT_VARIABLES).toHaveLength(92)
})

test('an unknown flag is rejected with a suggestion', async () => {
  expect(await loadProblems({ flags: { seds: 'a:1' } })).toEqual([
    '--seds: unknown setting, did you mean seeds?',
  ])
})

test('an empty environment variable counts as unset', async () => {
  expect(await loadProblems({ env: { MURMUR_TOKENS: '', MURMUR_BIND: '' } })).toEqual([])
})

test.each([
  ['conf.toml', 'x', 'conf.toml: expected a mapping of setting names to values'],
  ['conf.yaml', 'tags: { role: web }', /murmur tag set/],
  ['conf.yaml', 'datacenter: east', /\bdc\b/],
  ['conf.yaml', 'seeds: ["[fe80::2%lo]:7946"]', /IPv6 zone/],
  ['conf.json', '{', /^conf\.json: /],
  ['conf.yaml', 'a: [', /^conf\.yaml: /],
  ['conf.yaml', '- a', 'conf.yaml: expected a mapping of setting names to values'],
  ['conf.yaml', 'config: other.yaml', /^conf\.yaml: config \(in a file\): unknown setting/],
])('the file %s containing %j is rejected with one error', async (config, file, expected) => {
  const reported = await loadProblems({ file, flags: { config } })
  expect(reported).toHaveLength(1)
  if (typeof expected === 'string') expect(reported[0]).toBe(expected)
  else expect(reported[0]).toMatch(expected)
})

test.each([
  ['source', 'rack: r1'],
  ['agent.json20270102-41-x7', '\t{\n\t"rack":\t"r1"\n}'],
])('a valid file is accepted under the temporary name %s', async (config, file) => {
  expect(await loadProblems({ file, flags: { config } })).toEqual([])
})

test('a missing configuration file is reported', async () => {
  const missing = Object.assign(new Error('ENOENT'), { code: 'ENOENT' })
  const loaded = await loadConfiguration({
    flags: { config: 'gone.json' },
    env: {},
    readFile: () => Promise.reject(missing),
  })
  expect(loaded).toEqual({
    kind: 'refused',
    problems: [expect.stringMatching(/^gone\.json: .*no such file/)],
  })
})

test.each(['', '\n', '# nothing yet\n'])(
  'a file containing only %j loads with a warning',
  async (file) => {
    const loaded = await load({ file, flags: { config: 'murmur.yaml' } })
    const warnings = [expect.stringMatching(/murmur\.yaml (is empty|contains no settings)/)]
    expect(loaded).toMatchObject({ kind: 'settled', warnings })
  },
)

test.each([
  ['a.yaml', 'name: 007\nrack: 1.10\ndc: 1e3\ncluster: true\ntokens: 0x10\nseeds: [n1:7]\n'],
  ['a.YML', 'name: 007\r\nrack: 1.10\r\ndc: 1e3\r\ncluster: true\r\ntokens: 16\r\nseeds: n1:7\r\n'],
  [
    'a.json',
    '{\n\t"name": "007", "rack": 1.10, "dc": 1e3, "cluster": true, "tokens": 16, "seeds": "n1:7" }',
  ],
])('names that look like numbers in %s keep their spelling', async (config, file) => {
  const names = {
    name: '007',
    rack: '1.10',
    dc: '1e3',
    cluster: 'true',
    tokens: 16,
    seeds: ['n1:7'],
  }
  const loaded = await load({ file, flags: { config } })
  expect(loaded).toMatchObject({ configuration: names })
})

test.each(['a.yaml', 'a.json'])('a duplicate key in %s is rejected', async (config) => {
  const file = '{ "rack": "r1", "rack": "r2" }'
  expect(await loadProblems({ file, flags: { config } })).toEqual([expect.stringMatching(/unique/)])
})

test('advertising a wildcard address gives a warning', async () => {
  for (const advertise of ['0.0.0.0:7946', '[::]:7946'])
    expect(await load({ flags: { advertise } })).toMatchObject({
      warnings: [expect.stringContaining(`address ${advertise}`)],
    })
  expect(await load({ flags: { advertise: '10.0.0.1:7946' } })).toMatchObject({ warnings: [] })
})

test('a Unix socket for the API must be a path with a slash', async () => {
  const expected = /unix:x\.sock" is not valid; expected a path with a slash/
  expect(await loadProblems({ flags: { api: 'unix:x.sock' } })).toEqual([
    expect.stringMatching(expected),
  ])
})

test('spaces in lists and quotes around variable values are stripped', async () => {
  const env = { MURMUR_SEEDS: '"n1:7, n2:7 ,"', MURMUR_RACK: "'r1'", MURMUR_TOKENS: '"8"' }
  const loaded = await load({ env })
  const configuration = { seeds: ['n1:7', 'n2:7'], rack: 'r1', tokens: 8 }
  expect(loaded).toMatchObject({ configuration })
})

test('~ expands to the home directory unless a directory with that literal name exists', async () => {
  const loadDataDir = async (dataDir: string): Promise<ConfigurationResult> =>
    load({ env: { MURMUR_DATA_DIR: dataDir } })
  expect(await loadDataDir('~/murmur')).toMatchObject({
    configuration: { dataDir: join(homedir(), 'murmur') },
  })
  // This applies to every path setting, including `join`, which may name a token file.
  const withPaths = await load({
    flags: { join: '~/code' },
    env: { MURMUR_HEALTH_FILE: '~/health' },
  })
  const code = join(homedir(), 'code')
  const healthFile = join(homedir(), 'health')
  expect(withPaths).toMatchObject({ configuration: { join: code, healthFile } })
  expect(await loadDataDir('~other/x')).toMatchObject({ configuration: { dataDir: '~other/x' } })
  const originalCwd = process.cwd()
  const folder = mkdtempSync(join(tmpdir(), 'murmur-home-'))
  mkdirSync(join(folder, '~/murmur'), { recursive: true })
  process.chdir(folder)
  try {
    const warnings = [expect.stringContaining('named ~/murmur')]
    expect(await loadDataDir('~/murmur')).toMatchObject({
      configuration: { dataDir: '~/murmur' },
      warnings,
    })
  } finally {
    process.chdir(originalCwd)
    rmSync(folder, { recursive: true })
  }
})

test('service variables injected by an orchestrator are ignored', async () => {
  const createVariables = (prefix: string): [string, string][] =>
    [
      'SERVICE_HOST',
      'SERVICE_PORT',
      'SERVICE_PORT_HTTP',
      'PORT',
      'PORT_7946_UDP',
      'PORT_7946_UDP_ADDR',
    ].map((name) => [`${prefix}_${name}`, 'tcp://10.0.0.1:7946'])
  const services = [
    'MURMUR',
    'MURMUR_DATA',
    'MURMUR_SEED',
    'MURMUR_NAMES',
    'MURMUR_EXPECT',
  ].flatMap(createVariables)
  expect(await loadProblems({ env: Object.fromEntries(services) })).toEqual([])
  expect(await loadProblems({ env: { MURMUR_SEED: 'n1:7' } })).toHaveLength(1)
})

test.each(['srv:_murmur._udp.example.com', 'n1:7946', '[::1]:7946', '10.0.0.1:1'])(
  'the seed %s is accepted',
  async (seed) => {
    expect(await loadProblems({ flags: { seeds: seed } })).toEqual([])
  },
)

test.each(['srv:example.com', 'n1', 'n1:0', '::1:7946', 'a b:1x'])(
  'the seed %s is rejected',
  async (seed) => {
    expect(await loadProblems({ flags: { seeds: seed } })).toHaveLength(1)
  },
)

test('protocol tuning settings are hidden from the short help', () => {
  expect(agentSettings.probePeriod).toMatchObject({ rare: true, default: 1000 })
  expect(agentSettings.bind).not.toHaveProperty('rare')
})

test.each(['off', '127.0.0.1:0', 'http://127.0.0.1:7980'])('api may be %s', async (api) => {
  expect(await loadProblems({ env: { MURMUR_API: api } })).toEqual([])
})
