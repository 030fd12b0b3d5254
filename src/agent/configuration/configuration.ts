/**
 * Where an agent's settings come from: a file, then the environment, then flags, each winning over
 * the one before. The answer is either all values, frozen, or every problem at once, each with its
 * place.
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
 * What an agent is started with. The protocol's numbers are those of the profile where none was
 * given.
 */
export interface Configuration extends Values<typeof ownSettings> {
  readonly gossip: GossipSettings
  readonly ring: RingSettings
  /** Where the values came from. */
  readonly origins: Origins
  /**
   * Where the API listens if it cannot at `api`; '' where that was meant for this agent. MURMUR_API says
   * whom commands ask, and released builds listened there.
   */
  readonly apiElse: string
}

/** Settings that are ready to be used, or all that is wrong with them. */
export type Loaded =
  | {
      readonly kind: 'settled'
      readonly configuration: Configuration
      /** One sentence each: what was taken, and is perhaps not what was meant. */
      readonly warnings: readonly string[]
      /** Names as released builds read them, where they read others, by setting. */
      readonly misread: Readonly<Record<string, string>>
    }
  /** One sentence each, with its place: a flag, a variable, or a key of the file. */
  | { readonly kind: 'refused'; readonly problems: readonly string[] }

/** Where settings are read from. */
export interface Sources {
  /**
   * Values as given on the command line or by a program, by setting name (`dataDir`); undefined is
   * not given.
   */
  readonly flags: Readonly<Record<string, unknown>>
  readonly env: Readonly<Record<string, string | undefined>>
  /** How the file is read; only called when one is named. */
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
  // No error, for released builds took it, and agents on one machine do reach each other so.
  if (/^(0\.0\.0\.0|\[::\]):/.test(configuration.advertise))
    warnings.push(
      msg`Other hosts cannot reach the advertised address ${configuration.advertise}. Set
        ${setting('advertise')} to an address of this host.`.text,
    )
  return { kind: 'settled', configuration, warnings, misread: Object.fromEntries(misread) }
}

/**
 * The defaults with some values replaced, for embedding. The compiler refuses a name or a value that
 * is mistyped; what only shows when it runs is thrown. @throws {RangeError} naming every problem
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
  /** Those values that came in quotes, with them: released builds took the quotes for a part of a name. */
  readonly quoted: Readonly<Record<string, string>>
}

/** Text in quotes, which a shell takes off and `docker --env-file` leaves. */
const QUOTED = /^(["'])(.*)\1$/

/** An empty variable counts as none. */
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

/** The variable that says which agent the commands of `murmur` ask. */
const ASKED = 'MURMUR_API'

/** The value of MURMUR_API, if an agent could listen there: see `apiElse`. */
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

/** Settings that name a place on the disk. */
const PATHS = Object.entries<Setting>(agentSettings).flatMap(([key, setting]) =>
  setting.kind === 'text' && setting.path === true ? [key] : [],
)

/**
 * `~` is the home folder, as in a shell, which leaves it alone behind `=` and in files. Where an
 * earlier build has made a folder that is really called `~`, that folder is meant.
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
 * What Kubernetes and Docker set for a service of any name that begins with `murmur`: MURMUR_PORT,
 * MURMUR_API_SERVICE_HOST, MURMUR_DATA_PORT_7946_TCP_ADDR.
 */
const OF_SERVICES =
  /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$/

/**
 * Variables that are no settings: the token of a lock, which `murmur lock` gives to the command that it
 * runs (that may be an agent), and the token that commands show to agents.
 */
const OF_COMMANDS: readonly string[] = ['MURMUR_TOKEN', TOKEN_VARIABLE, ASKED]

/** Settings that released builds lack. They started beside the likes of these variables, so those only warn. */
const LATER: readonly string[] = [
  ...['service', 'dns', 'dnsZone', 'ephemeral', 'keepLocks', 'skipSuspects'],
  ...['logFile', 'logSize', 'logAge', 'logKeep'],
  ...Object.values<Setting>(agentSettings).flatMap(({ name }) => name ?? []),
].map(variableNamed)

/** Variables that nearly name a setting; all others are left alone. */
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
