/**
 * Renamed settings, flags and commands: both names have the same effect wherever one is accepted.
 */
import { describe, expect, test } from '@jest/globals'
import type { Command } from 'commander'
import { selectVariants, applySettingOptions } from '../../simulations/command/plan.js'
import type { Scenario } from '../../simulations/engine/scenario.js'
import { parseGossipScenario } from '../../simulations/command/gossip-file.js'
import { LiveSettings } from '../../src/agent/configuration/live-settings.js'
import { agentSettings } from '../../src/agent/configuration/settings.js'
import {
  acceptedNames,
  environmentName,
  flagName,
  resolveSettings,
} from '../../src/base/settings.js'
import type { Setting } from '../../src/base/settings.js'
import { addAgentCommand } from '../../src/cli/agent-command.js'
import { createBaseProgram } from '../../src/cli/base-program.js'
import { buildProgram } from '../../src/cli/program.js'
import { runCli } from '../../src/cli/run.js'
import { gossipSettings, createGossipSettings } from '../../src/gossip/settings.js'
import { configurationOf, loadConfiguration } from '../../src/index.js'
import { FakeContext } from './fake-context.js'

type SettingValues = Readonly<Record<string, unknown>>

/** Each renamed setting with a valid value other than its default. */
const renamedSettings = Object.entries<Setting>(agentSettings).flatMap(([key, setting]) => {
  if (setting.name === undefined) return []
  const defaultValue = setting.default
  const value =
    setting.kind === 'number'
      ? defaultValue === setting.max
        ? setting.min
        : setting.max
      : defaultValue !== true
  return [{ key, name: setting.name, value, defaultValue }]
})

async function load(
  flags: SettingValues,
  env: Record<string, string> = {},
  file: SettingValues = {},
) {
  const readFile = (): Promise<string> => Promise.resolve(JSON.stringify(file))
  const loaded = await loadConfiguration({ flags: { ...flags, config: 'a.json' }, env, readFile })
  if (loaded.kind === 'refused') throw new RangeError(loaded.problems.join('\n'))
  return loaded.configuration
}

async function parseAgentFlags(values: SettingValues): Promise<SettingValues> {
  const context = new FakeContext()
  const program = createBaseProgram(context)
  let parsed: SettingValues = {}
  addAgentCommand(program, context, ({ flags }) => {
    parsed = flags
    return Promise.resolve()
  })
  const args = Object.entries(values).map(([name, value]) => `${flagName(name)}=${String(value)}`)
  await program.parseAsync(['agent', ...args], { from: 'user' })
  return parsed
}

const toEnvironment = (values: SettingValues): Record<string, string> =>
  Object.fromEntries(
    Object.entries(values).map(([name, value]) => [environmentName(name), String(value)]),
  )

const toAssignments = (values: SettingValues): string[] =>
  Object.entries(values).map(([name, value]) => `${name}=${String(value)}`)

function readSettingsOfScenario(settings: SettingValues) {
  const read = parseGossipScenario({ nodes: 3, settings }, 'test')
  if (read.kind === 'invalid') throw new RangeError(JSON.stringify(read.problems))
  return read.buildScenario(1)
}

/** The settings that the nodes of a scenario get. */
function toGossipSettings({ profile, ...overrides }: Scenario['settings']) {
  return createGossipSettings(profile, overrides)
}

/** Each way to give settings, as a function from the input to the resulting values by key. */
const SOURCES: [string, object, (values: SettingValues) => object | Promise<object>][] = [
  ['flags', agentSettings, async (values) => load(await parseAgentFlags(values))],
  ['environment variables', agentSettings, (values) => load({}, toEnvironment(values))],
  ['the settings file', agentSettings, (values) => load({}, {}, values)],
  ['configurationOf', agentSettings, (values) => configurationOf(values)],
  ['settingsFor', gossipSettings, (values) => createGossipSettings('wan', values)],
  [
    'a scenario file',
    gossipSettings,
    (values) => toGossipSettings(readSettingsOfScenario(values).settings),
  ],
  [
    'simulate --set',
    gossipSettings,
    (values) =>
      toGossipSettings(
        applySettingOptions(readSettingsOfScenario({}), { seed: 1, set: toAssignments(values) })
          .settings,
      ),
  ],
  [
    'simulate --compare',
    gossipSettings,
    (values) =>
      createGossipSettings(
        'lan',
        selectVariants(`murmur:${toAssignments(values).join()}`)[1]?.settings,
      ),
  ],
]

describe.each(SOURCES)('renamed settings in %s', (_, table, apply) => {
  const cases = renamedSettings.filter(({ key }) => key in table)
  const expected = Object.fromEntries(cases.map(({ key, value }) => [key, value]))
  const documented = Object.fromEntries(cases.map(({ name, value }) => [name, value]))

  test.each([
    ['the former name', expected],
    ['the documented name', documented],
    ['both names with the same value', { ...expected, ...documented }],
  ])('are applied under %s', async (_name, values) => {
    expect(await apply(values)).toMatchObject(expected)
  })

  test('are rejected if the two names have different values', async () => {
    const values = { relays: 1, indirectProbes: 2 }
    await expect((async () => apply(values))()).rejects.toThrow(/relays.*indirectProbes/i)
  })
})

test('every renamed setting reports a conflict under its former name', () => {
  for (const { key, name, value, defaultValue } of renamedSettings) {
    const { problems } = resolveSettings(agentSettings, { [key]: value, [name]: defaultValue })
    expect(problems.map(({ setting }) => setting)).toEqual([key])
  }
})

test('no name of a setting is accepted for two settings', () => {
  const names = Object.entries<Setting>(agentSettings).flatMap(([key, setting]) =>
    acceptedNames(key, setting),
  )
  expect(new Set(names).size).toBe(names.length)
})

test('a flag overrides the file, whichever name each of them uses', async () => {
  expect(await load({ copyRate: 1 }, {}, { streamThroughput: 2 })).toMatchObject({ copyRate: 1 })
  expect(await load({ streamThroughput: 1 }, {}, { copyRate: 2 })).toMatchObject({ copyRate: 1 })
})

test('a documented name overrides the profile, and has a type', () => {
  const configuration = configurationOf({ profile: 'wan', maxProbeTimeout: 900, ballotTimeout: 70 })
  expect(configuration).toMatchObject({ gossip: { ackCap: 900 }, ring: { ballotPatience: 70 } })
  // @ts-expect-error a string that is no number
  expect(() => configurationOf({ streamThroughput: 'fast' })).toThrow(RangeError)
})

test.each(['streamThroughput', 'copyRate'])('a running agent sets and resets %s', (name) => {
  const rates: number[] = []
  const listeners = {
    logLevel: undefined,
    streamThroughput: (rate: number) => void rates.push(rate),
  }
  const live = new LiveSettings({ logLevel: 'info', streamThroughput: 32 }, listeners)
  expect([live.set(name, '200'), live.set(name, undefined)]).toEqual([undefined, undefined])
  expect(rates).toEqual([200, 32])
  expect(live.list()).toMatchObject([{ name: 'copyRate', value: 32 }])
})

function findCommand(path: string): Command {
  let command: Command | undefined = buildProgram(new FakeContext())
  for (const word of path.split(' '))
    command = command?.commands.find((each) => each.name() === word)
  if (command === undefined) throw new Error(`no command ${path}`)
  return command
}

describe.each([
  ['rebalance', '--max-imbalance', '--bar', { maxImbalance: 1.2 }, '1.2', '1.3'],
  ['kv get', '--consistency', '--level', { consistency: 'ALL' }, 'ALL', 'ONE'],
  ['kv put', '--fencing-token', '--fence', { fencingToken: 'a:1' }, 'a:1', 'a:2'],
  ['snapshot restore', '--consistency', '--level', { consistency: 'ALL' }, 'ALL', 'ONE'],
])('%s %s', (path, flag, former, expected, value, otherValue) => {
  test(`has the same effect as ${former}`, () => {
    for (const args of [
      [flag, value],
      [former, value],
      [former, value, flag, value],
    ]) {
      const command = findCommand(path)
      command.parseOptions(args)
      expect(command.opts()).toMatchObject(expected)
    }
  })

  test(`is a usage error together with a different ${former}`, () => {
    const parse = (): unknown => findCommand(path).parseOptions([flag, value, former, otherValue])
    expect(parse).toThrow(expect.objectContaining({ exitCode: 2 }))
  })

  test(`lists ${former} in its help`, () => {
    expect(findCommand(path).helpInformation()).toContain(`\n  ${former} <`)
  })
})

test.each([
  ['bootstrap', 'found'],
  ['join-token', 'code'],
])('cluster %s is also listed and accepted as cluster %s', async (name, former) => {
  const help = async (...words: string[]): Promise<string> => {
    const context = new FakeContext()
    expect(await runCli(['cluster', ...words, '--help'], context)).toBe(0)
    return context.out.text
  }
  expect(await help(former)).toBe(await help(name))
  for (const word of [name, former]) expect(await help()).toContain(`\n  ${word} `)
})
