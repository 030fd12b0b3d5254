/**
 * Loads an agent's settings. Flags override environment variables, which override the configuration
 * file. The result is either a frozen configuration or a list of all problems, each with its
 * source.
 */
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { msg, setting } from '../../base/message.js'
import { nearest } from '../../base/nearest.js'
import { acceptedNames, environmentName, flagName, indexByKey } from '../../base/settings.js'
import { settle, settleGiven, variableOf } from '../../base/settings.js'
import type { Problem, Setting, Values } from '../../base/settings.js'
import { ringSettings, type RingSettings } from '../../cluster/ring-settings.js'
import { gossipSettings, settingsFor, type GossipSettings } from '../../gossip/settings.js'
import type { AgentSettings, RuntimeKeys, RuntimeText, UsualSettings } from './agent-settings.js'
import { readConfigurationFile, type ReadFile } from './configuration-file.js'
import { TOKEN_VARIABLE } from '../../client/own-token.js'
import { originsOf, type Origins } from './origins.js'
import { agentSettings, ownSettings } from './settings.js'

/**
 * The validated settings of an agent. Protocol parameters that are not set come from the profile.
 */
export interface Configuration extends Values<typeof ownSettings> {
  readonly gossip: GossipSettings
  readonly ring: RingSettings
  /** The source of each value. */
  readonly origins: Origins
  /**
   * The address to use if the API cannot listen at `api`, or '' for none. It is set if `api` came
   * from MURMUR_API, which is meant for CLI commands but which older versions also listened on.
   */
  readonly apiElse: string
}

/** The result of loading settings: a configuration, or all problems found. */
export type Loaded =
  | {
      readonly kind: 'settled'
      readonly configuration: Configuration
      /** One sentence for each value that was accepted but may be a mistake. */
      readonly warnings: readonly string[]
      /** By setting, the value that older versions would have read, if it differs. */
      readonly misread: Readonly<Record<string, string>>
    }
  /** One sentence per problem, naming its flag, variable or key in the file. */
  | { readonly kind: 'refused'; readonly problems: readonly string[] }

/** Where settings are read from. */
export interface Sources {
  /**
   * Values from the command line or the application, by setting name (`dataDir`). Undefined means
   * not set.
   */
  readonly flags: Readonly<Record<string, unknown>>
  readonly env: Readonly<Record<string, string | undefined>>
  /** Reads the configuration file. Called only if one is named. */
  readonly readFile: ReadFile
}

type Given = Readonly<Record<string, unknown>>

/** Reads settings as `murmur agent` does: a file, then variables, then flags. */
export async function loadConfiguration(sources: Sources): Promise<Loaded> {
  const flags = present(sources.flags)
  const { env, quoted } = fromEnvironment(sources.env)
  const asked = 'api' in flags || 'api' in env ? undefined : askedIn(sources.env)
  const path = homed(flags['config'] ?? env['config'])
  const file = typeof path === 'string' ? await readConfigurationFile(path, sources.readFile) : {}
  const likes = misspelt(sources.env)
  const problems = [
    ...(file.problem === undefined ? [] : [file.problem]),
    ...problemsOf(file.values ?? {}, (key) => `${String(path)}: ${key}`),
    ...likes.refused,
    ...problemsOf(env, variableNamed),
    ...problemsOf(flags, flagName),
  ]
  if (problems.length > 0) return { kind: 'refused', problems }
  const given: Record<string, unknown> = {
    ...indexByKey(agentSettings, file.values ?? {}),
    ...indexByKey(agentSettings, env),
    ...indexByKey(agentSettings, flags),
  }
  if (asked !== undefined) given['api'] = asked
  const warnings = [...(file.warning === undefined ? [] : [file.warning]), ...likes.warned]
  for (const key of PATHS) given[key] = homed(given[key], (text) => warnings.push(text))
  const misread = [
    ...Object.entries(file.misread ?? {}).filter(([key]) => !(key in env || key in flags)),
    ...Object.entries(quoted).filter(([key]) => !(key in flags)),
  ]
  const inFile = file.values?.['api']
  const elsewhere = typeof inFile === 'string' ? inFile : ownSettings.api.default
  const of = {
    ...underAllNames(originsOf(file.values ?? {}, { file: String(path) })),
    ...underAllNames(
      Object.fromEntries(Object.keys(env).map((name) => [name, { variable: variableNamed(name) }])),
    ),
    ...underAllNames(originsOf(flags, 'flag')),
    ...(asked && { api: { variable: ASKED } }),
  }
  const configuration = settled(given, { usual: 'flag', of }, asked ? elsewhere : '')
  // Only a warning: released versions accept this, and it works between agents on one machine.
  if (/^(0\.0\.0\.0|\[::\]):/.test(configuration.advertise))
    warnings.push(
      msg`Other hosts cannot reach the advertised address ${configuration.advertise}. Set
        ${setting('advertise')} to an address of this host.`.text,
    )
  return { kind: 'settled', configuration, warnings, misread: Object.fromEntries(misread) }
}

/**
 * Builds a configuration for an embedded agent from the defaults and the given settings. Misspelled
 * literal names and values are compile errors.
 *
 * @throws {RangeError} listing every invalid setting
 *
 * @example
 *   configurationOf({ name: 'worker-1', dataDir: './data', seeds: ['10.0.0.2:7946'], api: 'off' })
 */
export function configurationOf(given: UsualSettings): Configuration
export function configurationOf<T extends Given>(given: RuntimeKeys<T>): Configuration
export function configurationOf<Text extends string>(
  given: AgentSettings<RuntimeText<Text>>,
): Configuration
export function configurationOf(given: Given): Configuration {
  return settled(given, { usual: 'program', of: underAllNames(originsOf(given, 'program')) }, '')
}

function settled(given: Given, origins: Origins, apiElse: string): Configuration {
  const { values, problems } = settle(agentSettings, present(given))
  if (problems.length > 0) throw new RangeError(problems.map((problem) => problem.says).join('; '))
  const chosen = Object.entries(settleGiven(agentSettings, present(given)).values).filter(([key]) =>
    Object.hasOwn(gossipSettings, key),
  )
  const gossip = Object.freeze(settingsFor(values.profile, Object.fromEntries(chosen)))
  const ofRing = Object.entries(values).filter(([key]) => Object.hasOwn(ringSettings, key))
  const ring = Object.freeze(settle(ringSettings, Object.fromEntries(ofRing)).values)
  return Object.freeze({ ...values, gossip, ring, origins, apiElse })
}

/** Lists each origin under all names of its setting, because a message may use any of them. */
function underAllNames(origins: Origins['of']): Origins['of'] {
  return Object.fromEntries(
    Object.entries<Setting>(agentSettings).flatMap(([key, setting]) => {
      const names = acceptedNames(key, setting)
      const origin = names.map((name) => origins[name]).find((each) => each !== undefined)
      return origin === undefined ? [] : names.map((name) => [name, origin])
    }),
  )
}

function problemsOf(given: Given, place: (key: string) => string): string[] {
  return settle(agentSettings, given).problems.map((problem) => placed(problem, place))
}

/** `tokens: 0 is not valid, ...` becomes `--tokens: 0 is not valid, ...`. */
function placed(problem: Problem, place: (key: string) => string): string {
  return `${place(problem.setting)}: ${problem.says.slice(problem.setting.length + 2)}`
}

interface FromEnvironment {
  readonly env: Given
  /**
   * The values that were quoted, with their quotes. Older versions treated the quotes as part of
   * the value.
   */
  readonly quoted: Readonly<Record<string, string>>
}

/** Matches a quoted value. A shell strips the quotes, but `docker --env-file` does not. */
const QUOTED = /^(["'])(.*)\1$/

/** Empty variables are treated as unset. */
function fromEnvironment(variables: Sources['env']): FromEnvironment {
  const env: Record<string, string> = {}
  const quoted: Record<string, string> = {}
  for (const [key, variable] of VARIABLES) {
    const value = variables[variable] ?? ''
    const inner = QUOTED.exec(value)?.[2]
    if (inner !== undefined) quoted[key] = value
    if ((inner ?? value) !== '') env[key] = inner ?? value
  }
  return { env, quoted }
}

/** The variable that selects the agent for CLI commands. */
const ASKED = 'MURMUR_API'

/** Returns MURMUR_API if it is a valid listen address. See `apiElse`. */
function askedIn(variables: Sources['env']): string | undefined {
  const value = (variables[ASKED] ?? '').replace(QUOTED, '$2')
  return value === '' || ownSettings.api.problem(value) !== undefined ? undefined : value
}

/** The variable for each accepted name of a setting. */
const VARIABLES = new Map(
  Object.entries<Setting>(agentSettings).flatMap(([key, setting]) =>
    acceptedNames(key, setting).map((name) => [name, variableOf(name, setting)] as const),
  ),
)

function variableNamed(key: string): string {
  return VARIABLES.get(key) ?? environmentName(key)
}

const PATHS = Object.entries<Setting>(agentSettings).flatMap(([key, setting]) =>
  setting.kind === 'text' && setting.path === true ? [key] : [],
)

/**
 * Expands a leading `~`, which shells do not do after `=` or in files. If a path literally named
 * `~` exists, as older versions could create, it is used unchanged.
 */
function homed(path: unknown, warn: (text: string) => void = () => undefined): unknown {
  if (typeof path !== 'string' || !/^~(\/|$)/.test(path)) return path
  const meant = join(homedir(), path.slice(1))
  if (!existsSync(path)) return meant
  warn(
    `Using the existing directory literally named ${path}; the tilde was ` +
      `not expanded. To use ${meant}, move the directory there.`,
  )
  return path
}

/**
 * Matches the variables that Kubernetes and Docker set for a service whose name begins with
 * `murmur`: MURMUR_PORT, MURMUR_API_SERVICE_HOST, MURMUR_DATA_PORT_7946_TCP_ADDR.
 */
const OF_SERVICES =
  /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$/

/**
 * Variables that are not agent settings: the fencing token that `murmur lock` passes to its command
 * (which may be an agent), and the CLI's API token and address.
 */
const OF_COMMANDS: readonly string[] = ['MURMUR_TOKEN', TOKEN_VARIABLE, ASKED]

/**
 * Variables that older versions do not know. Those versions start despite near misses of these
 * names, so a near miss is only a warning.
 */
const LATER: readonly string[] = [
  ...['service', 'dns', 'dnsZone', 'ephemeral', 'keepLocks', 'skipSuspects'],
  ...['logFile', 'logSize', 'logAge', 'logKeep'],
  ...Object.values<Setting>(agentSettings).flatMap(({ name }) => name ?? []),
].map(variableNamed)

/** Reports variables whose name is close to a setting's. Other unknown variables are ignored. */
function misspelt(env: Sources['env']): Readonly<Record<'refused' | 'warned', string[]>> {
  const names = [...VARIABLES.values()]
  const [refused, warned]: [string[], string[]] = [[], []]
  for (const name of Object.keys(env)) {
    if (!name.startsWith('MURMUR_') || names.includes(name)) continue
    if (OF_COMMANDS.includes(name) || OF_SERVICES.test(name)) continue
    const near = nearest(
      name.slice(7),
      names.map((known) => known.slice(7)),
    )
    if (near === undefined) continue
    const said = LATER.includes(`MURMUR_${near}`) ? warned : refused
    said.push(`${name}: unknown variable, did you mean MURMUR_${near}?`)
  }
  return { refused, warned }
}

function present(given: Given): Given {
  return Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
}
