/** A former name of a setting or flag fails on every way in, and the error has the present name. */
import { describe, expect, test } from '@jest/globals'
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { toConfiguration } from '../../src/agent/configuration/configuration.ts'
import { LiveSettings } from '../../src/agent/configuration/live-settings.ts'
import { agentSettings } from '../../src/agent/configuration/settings.ts'
import { FORMER_SETTINGS } from '../../src/base/settings/former-settings.ts'
import { environmentName, flagName } from '../../src/base/settings/settings.ts'
import { readLocalState, writeLocalState } from '../../src/cli/client/local-cluster-state.ts'
import { runCli } from '../../src/cli/run.ts'
import { configurationOf, loadConfiguration } from '../../src/index.ts'
import { resolveOptions } from '../../src/membership/options.ts'
import { FakeContext } from './fake-context.ts'

/** The 46 former names, each with its present one. */
const RENAMED = [...FORMER_SETTINGS].flatMap(([former, present]) =>
  present === null ? [] : [{ former, present }],
)
const FORMER_VALUES = Object.fromEntries([...FORMER_SETTINGS.keys()].map((name) => [name, 1]))

/** Matches a text that has the first name, and later the second. */
const naming = (former: string, present: string): RegExp =>
  new RegExp(`${former}\\b.* ${present}\\b`)

async function listProblems(env: Record<string, string>, file: object): Promise<readonly string[]> {
  const readFile = () => Promise.resolve(JSON.stringify(file))
  const result = await loadConfiguration({ flags: { config: 'a.json' }, env, readFile })
  return result.kind === 'refused' ? result.problems : []
}

async function runForUsageError(...args: string[]): Promise<string> {
  const context = new FakeContext()
  expect(await runCli(args, context)).toBe(2)
  return context.err.text
}

async function withFolder(use: (dir: string) => unknown): Promise<void> {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'murmur-former-'))
  await use(dir.path)
}

test('no former name is a setting, and each present one is', () => {
  expect(Object.keys(FORMER_VALUES).filter((name) => name in agentSettings)).toEqual([])
  expect(RENAMED.filter(({ present }) => present in agentSettings)).toHaveLength(46)
})

describe('all former names are refused at once', () => {
  const expectAll = (spell: (name: string) => string) => [
    ...RENAMED.map(({ former, present }) =>
      expect.stringMatching(naming(spell(former), spell(present))),
    ),
    expect.stringContaining(spell('secondChance')),
  ]

  test('as keys of a file', async () => {
    expect(await listProblems({}, FORMER_VALUES)).toEqual(expectAll(String))
  })

  test('as variables, unless they are empty', async () => {
    const setAll = (value: string) =>
      Object.fromEntries(Object.keys(FORMER_VALUES).map((name) => [environmentName(name), value]))
    expect(await listProblems(setAll('1'), {})).toEqual(expectAll(environmentName))
    expect(await listProblems(setAll(''), {})).toEqual([])
  })
})

test('a misspelling of the variable for an external store is refused', async () => {
  expect(await listProblems({ MURMUR_EXTERNAL_DAT: '1' }, {})).toHaveLength(1)
})

test('runAgent refuses a former name, also in a copy of a configuration', () => {
  const configuration = configurationOf({})
  for (const { former, present } of RENAMED)
    for (const settings of [
      { [former]: 1 },
      { ...configuration, [former]: 1 },
      { ...configuration, gossip: { ...configuration.gossip, [former]: 1 } },
      { ...configuration, ring: { ...configuration.ring, [former]: 1 } },
    ])
      expect(() => toConfiguration(settings)).toThrow(naming(former, present))
  expect(toConfiguration({ ...configuration })).toEqual(configuration)
})

test('createMembership refuses a former name', async () => {
  const gossip = Object.fromEntries([['relays', 1]])
  await expect(resolveOptions({ bind: '127.0.0.1:0', gossip })).rejects.toThrow(
    naming('relays', 'indirectProbes'),
  )
})

test.each([
  ['agent --check', '--own-data', flagName('externalData')],
  ['agent --check', '--copy-rate=1', flagName('streamThroughput')],
  ['rebalance', '--bar', '--max-imbalance'],
  ['kv get shop a', '--level', '--consistency'],
  ['kv put shop a b', '--fence', '--fencing-token'],
  ['simulate detection --dry-run --set', 'relays=1', 'indirectProbes'],
])('murmur %s %s names %s', async (command, former, present) => {
  expect(await runForUsageError(...command.split(' '), former)).toContain(present)
})

test.each(['up', 'add'])('murmur local %s refuses a former flag, and stores nothing', (command) =>
  withFolder(async (dir) => {
    const error = await runForUsageError('local', command, '--dir', dir, '--', '--own-data')
    expect(error).toContain('--external-data')
    expect(readdirSync(dir)).toEqual([])
  }),
)

test.each([
  [
    '--own-data --copy-rate 2 --relays=1',
    '--external-data --stream-throughput 2 --indirect-probes=1',
  ],
  ['--second-chance false --kv', '--kv'],
  ['--second-chance --rack relays --second-chance=true', '--rack relays'],
])('the stored flags %s of a local cluster are read as %s', (stored, expected) =>
  withFolder((dir) => {
    const createState = (line: string) => {
      const flags = line.split(' ')
      const agent = { name: 'n1', pid: null, bind: '127.0.0.1:1', api: '127.0.0.1:2', flags }
      return { format: 1 as const, basePort: 1, flags, agents: [agent] }
    }
    writeLocalState(dir, createState(stored))
    expect(readLocalState(dir)).toEqual(createState(expected))
  }),
)

test.each(['streamThroughput', 'copyRate'])(
  'the API sets and resets %s, and lists copyRate',
  (name) => {
    const rates: number[] = []
    const appliers = {
      logLevel: undefined,
      streamThroughput: (rate: number) => void rates.push(rate),
    }
    const live = new LiveSettings({ logLevel: 'info', streamThroughput: 32 }, appliers)
    expect([live.set(name, '200'), live.set(name, undefined)]).toEqual([undefined, undefined])
    expect(rates).toEqual([200, 32])
    expect(live.list()).toMatchObject([{ name: 'copyRate', value: 32 }])
  },
)
