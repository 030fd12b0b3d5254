/**
 * Loads an agent's settings. Flags override environment variables, which override the configuration
 * file. The result is either a frozen configuration or a list of all problems, each with its
 * source.
 */
import { containsToken, redactSecrets } from '../../base/secrets.js'
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { msg, setting } from '../../base/message.js'
import { findClosestName } from '../../base/closest-name.js'
import { acceptedNames, environmentName, flagName, indexByKey } from '../../base/settings.js'
import { resolveSettings, resolveOverrides, getEnvironmentVariable } from '../../base/settings.js'
import type { SettingProblem, Setting, SettingValues } from '../../base/settings.js'
import { ringSettings, type RingSettings } from '../../cluster/ring-settings.js'
import { findSettingConflicts } from '../../gossip/setting-conflicts.js'
import { gossipSettings, createGossipSettings, type GossipSettings } from '../../gossip/settings.js'
import type { AgentSettings, RuntimeKeys, RuntimeText, UsualSettings } from './agent-settings.js'
import { readConfigurationFile, type ReadFile } from './configuration-file.js'
import { TOKEN_VARIABLE } from '../../client/user-token.js'
import { assignOrigin, type Origins } from './origins.js'
import { agentSettings, coreAgentSettings } from './settings.js'

/**
 * The validated settings of an agent. Protocol parameters that are not set come from the profile.
 */
export interface Configuration extends SettingValues<typeof coreAgentSettings> {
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

/** The result of loading settings: a valid configuration (`settled`), or all problems found. */
export type ConfigurationResult =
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
export interface ConfigurationSources {
  /**
   * Values from the command line or the application, by setting name (`dataDir`). Undefined means
   * not set.
   */
  readonly flags: Readonly<Record<string, unknown>>
  readonly env: Readonly<Record<string, string | undefined>>
  /** Reads the configuration file. Called only if one is named. */
  readonly readFile: ReadFile
}

type RawSettings = Readonly<Record<string, unknown>>

/** Reads settings as `murmur agent` does: a file, then variables, then flags. */
export async function loadConfiguration(
  sources: ConfigurationSources,
): Promise<ConfigurationResult> {
  const flags = omitUndefined(sources.flags)
  const { env, quoted } = readEnvironment(sources.env)
  const cliApi = 'api' in flags || 'api' in env ? undefined : readCliApiVariable(sources.env)
  const path = expandHome(flags['config'] ?? env['config'])
  const file = typeof path === 'string' ? await readConfigurationFile(path, sources.readFile) : {}
  const misspelled = findMisspelledVariables(sources.env)
  const problems = [
    ...(file.problem === undefined ? [] : [file.problem]),
    ...validateSettings(file.values ?? {}, (key) => `${String(path)}: ${key}`),
    ...misspelled.refused,
    ...validateSettings(env, getVariableName),
    ...validateSettings(flags, flagName),
  ]
  if (problems.length > 0) return { kind: 'refused', problems }
  const settings: Record<string, unknown> = {
    ...indexByKey(agentSettings, file.values ?? {}),
    ...indexByKey(agentSettings, env),
    ...indexByKey(agentSettings, flags),
  }
  if (cliApi !== undefined) settings['api'] = cliApi
  const warnings = [...(file.warning === undefined ? [] : [file.warning]), ...misspelled.warned]
  for (const key of PATH_SETTINGS)
    settings[key] = expandHome(settings[key], (text) => warnings.push(text))
  const misread = [
    ...Object.entries(file.misread ?? {}).filter(([key]) => !(key in env || key in flags)),
    ...Object.entries(quoted).filter(([key]) => !(key in flags)),
  ]
  const apiFromFile = file.values?.['api']
  const fallbackApi = typeof apiFromFile === 'string' ? apiFromFile : coreAgentSettings.api.default
  const of = {
    ...expandOriginAliases(assignOrigin(file.values ?? {}, { file: String(path) })),
    ...expandOriginAliases(
      Object.fromEntries(
        Object.keys(env).map((name) => [name, { variable: getVariableName(name) }]),
      ),
    ),
    ...expandOriginAliases(assignOrigin(flags, 'flag')),
    ...(cliApi && { api: { variable: CLI_API_VARIABLE } }),
  }
  const configuration = buildConfiguration(
    settings,
    { usual: 'flag', of },
    cliApi ? fallbackApi : '',
  )
  // Only a warning: released versions accept this, and it works between agents on one machine.
  if (/^(0\.0\.0\.0|\[::\]):/.test(configuration.advertise))
    warnings.push(
      msg`Other hosts cannot reach the advertised address ${configuration.advertise}. Set
        ${setting('advertise')} to an address of this host.`.text,
    )
  for (const { description } of findSettingConflicts(configuration.gossip))
    warnings.push(`${description}.`)
  warnings.push(...warnOfMisplacedTokens(settings))
  return { kind: 'settled', configuration, warnings, misread: Object.fromEntries(misread) }
}

/** Only a warning, because released versions start with these settings. */
function warnOfMisplacedTokens(settings: RawSettings): string[] {
  // A health check may need an API token, and its definition stays on this host.
  return Object.entries(settings)
    .filter(([key, value]) => key !== 'join' && key !== 'service' && containsToken(String(value)))
    .map(
      ([key]) =>
        msg`${setting(key)} contains a secret token, which other users may get to see. Remove it,
          and replace the token.`.text,
    )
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
export function configurationOf(settings: UsualSettings): Configuration
export function configurationOf<T extends RawSettings>(settings: RuntimeKeys<T>): Configuration
export function configurationOf<Text extends string>(
  settings: AgentSettings<RuntimeText<Text>>,
): Configuration
export function configurationOf(settings: RawSettings): Configuration {
  return buildConfiguration(
    settings,
    { usual: 'program', of: expandOriginAliases(assignOrigin(settings, 'program')) },
    '',
  )
}

/**
 * Returns the configuration for the first argument of `runAgent`.
 *
 * @throws {TypeError} if it is not an object
 * @throws {RangeError} listing every invalid setting
 */
export function toConfiguration(settings: unknown): Configuration {
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    throw new TypeError(`The agent's settings must be an object, such as { name: 'worker-1' }`)
  if (isConfiguration(settings)) return settings
  const raw: RawSettings = { ...settings }
  return configurationOf(raw)
}

function isConfiguration(value: object): value is Configuration {
  return 'origins' in value
}

function buildConfiguration(
  settings: RawSettings,
  origins: Origins,
  apiElse: string,
): Configuration {
  const { values, problems } = resolveSettings(agentSettings, omitUndefined(settings))
  if (problems.length > 0)
    throw new RangeError(redactSecrets(problems.map((problem) => problem.says).join('; ')))
  const gossipOverrides = Object.entries(
    resolveOverrides(agentSettings, omitUndefined(settings)).values,
  ).filter(([key]) => Object.hasOwn(gossipSettings, key))
  const gossip = Object.freeze(
    createGossipSettings(values.profile, Object.fromEntries(gossipOverrides)),
  )
  const ringEntries = Object.entries(values).filter(([key]) => Object.hasOwn(ringSettings, key))
  const ring = Object.freeze(resolveSettings(ringSettings, Object.fromEntries(ringEntries)).values)
  return Object.freeze({ ...values, gossip, ring, origins, apiElse })
}

/** Lists each origin under all names of its setting, because a message may use any of them. */
function expandOriginAliases(origins: Origins['of']): Origins['of'] {
  return Object.fromEntries(
    Object.entries<Setting>(agentSettings).flatMap(([key, setting]) => {
      const names = acceptedNames(key, setting)
      const origin = names.map((name) => origins[name]).find((each) => each !== undefined)
      return origin === undefined ? [] : names.map((name) => [name, origin])
    }),
  )
}

function validateSettings(settings: RawSettings, formatSource: (key: string) => string): string[] {
  return resolveSettings(agentSettings, settings).problems.map((problem) =>
    formatProblem(problem, formatSource),
  )
}

/** `tokens: 0 is not valid, ...` becomes `--tokens: 0 is not valid, ...`. */
function formatProblem(problem: SettingProblem, formatSource: (key: string) => string): string {
  return `${formatSource(problem.setting)}: ${problem.says.slice(problem.setting.length + 2)}`
}

interface EnvironmentSettings {
  readonly env: RawSettings
  /**
   * The values that were quoted, with their quotes. Older versions treated the quotes as part of
   * the value.
   */
  readonly quoted: Readonly<Record<string, string>>
}

/** Matches a quoted value. A shell strips the quotes, but `docker --env-file` does not. */
const QUOTED_PATTERN = /^(["'])(.*)\1$/

/** Empty variables are treated as unset. */
function readEnvironment(variables: ConfigurationSources['env']): EnvironmentSettings {
  const env: Record<string, string> = {}
  const quoted: Record<string, string> = {}
  for (const [key, variable] of VARIABLE_BY_SETTING) {
    const value = variables[variable] ?? ''
    const inner = QUOTED_PATTERN.exec(value)?.[2]
    if (inner !== undefined) quoted[key] = value
    if ((inner ?? value) !== '') env[key] = inner ?? value
  }
  return { env, quoted }
}

/** The variable that selects the agent for CLI commands. */
const CLI_API_VARIABLE = 'MURMUR_API'

/** Returns MURMUR_API if it is a valid listen address. See `apiElse`. */
function readCliApiVariable(variables: ConfigurationSources['env']): string | undefined {
  const value = (variables[CLI_API_VARIABLE] ?? '').replace(QUOTED_PATTERN, '$2')
  return value === '' || coreAgentSettings.api.problem(value) !== undefined ? undefined : value
}

/** The variable for each accepted name of a setting. */
const VARIABLE_BY_SETTING = new Map(
  Object.entries<Setting>(agentSettings).flatMap(([key, setting]) =>
    acceptedNames(key, setting).map(
      (name) => [name, getEnvironmentVariable(name, setting)] as const,
    ),
  ),
)

function getVariableName(key: string): string {
  return VARIABLE_BY_SETTING.get(key) ?? environmentName(key)
}

const PATH_SETTINGS = Object.entries<Setting>(agentSettings).flatMap(([key, setting]) =>
  setting.kind === 'text' && setting.path === true ? [key] : [],
)

/**
 * Expands a leading `~`, which shells do not do after `=` or in files. If a path literally named
 * `~` exists, as older versions could create, it is used unchanged.
 */
function expandHome(path: unknown, warn: (text: string) => void = () => undefined): unknown {
  if (typeof path !== 'string' || !/^~(\/|$)/.test(path)) return path
  const expanded = join(homedir(), path.slice(1))
  if (!existsSync(path)) return expanded
  warn(
    `Using the existing directory literally named ${path}; the tilde was ` +
      `not expanded. To use ${expanded}, move the directory there.`,
  )
  return path
}

/**
 * Matches the variables that Kubernetes and Docker set for a service whose name begins with
 * `murmur`: MURMUR_PORT, MURMUR_API_SERVICE_HOST, MURMUR_DATA_PORT_7946_TCP_ADDR.
 */
const SERVICE_LINK_PATTERN =
  /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$/

/**
 * Variables that are not agent settings: the fencing token that `murmur lock` passes to its command
 * (which may be an agent), and the CLI's API token and address.
 */
const CLI_VARIABLES: readonly string[] = ['MURMUR_TOKEN', TOKEN_VARIABLE, CLI_API_VARIABLE]

/**
 * Variables that older versions do not know. Those versions start despite near misses of these
 * names, so a near miss is only a warning.
 */
const WARN_ONLY_VARIABLES: readonly string[] = [
  ...['service', 'dns', 'dnsZone', 'ephemeral', 'keepLocks', 'skipSuspects'],
  ...['logFile', 'logSize', 'logAge', 'logKeep', 'checkNetworks', 'advertiseInternal'],
  'streamInterDcThroughput',
  ...Object.values<Setting>(agentSettings).flatMap(({ name }) => name ?? []),
].map(getVariableName)

/** Reports variables whose name is close to a setting's. Other unknown variables are ignored. */
function findMisspelledVariables(
  env: ConfigurationSources['env'],
): Readonly<Record<'refused' | 'warned', string[]>> {
  const names = [...VARIABLE_BY_SETTING.values()]
  const refused: string[] = []
  const warned: string[] = []
  for (const name of Object.keys(env)) {
    if (!name.startsWith('MURMUR_') || names.includes(name)) continue
    if (CLI_VARIABLES.includes(name) || SERVICE_LINK_PATTERN.test(name)) continue
    const closest = findClosestName(
      name.slice(7),
      names.map((known) => known.slice(7)),
    )
    if (closest === undefined) continue
    const messages = WARN_ONLY_VARIABLES.includes(`MURMUR_${closest}`) ? warned : refused
    messages.push(`${name}: unknown variable, did you mean MURMUR_${closest}?`)
  }
  return { refused, warned }
}

function omitUndefined(settings: RawSettings): RawSettings {
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined))
}
