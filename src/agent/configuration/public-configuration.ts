/**
 * The configuration as the library exports it. There, a renamed setting has its released key. This
 * file translates between that and the documented name, under which the agent reads the setting.
 */
import { toDocumentedNames, toReleasedKeys } from '../../base/released-keys.js'
import type { WithReleasedKeys } from '../../base/released-keys.js'
import type { AgentSettings, RuntimeKeys, RuntimeText, UsualSettings } from './agent-settings.js'
import { configurationOf, loadConfiguration } from './configuration.js'
import type { Configuration, ConfigurationResult, ConfigurationSources } from './configuration.js'
import { RELEASED_AGENT_KEYS } from './settings.js'

type RawSettings = Readonly<Record<string, unknown>>
type ReleasedFields = WithReleasedKeys<Configuration, typeof RELEASED_AGENT_KEYS>

/**
 * The validated settings of an agent. Protocol parameters that are not set come from the profile.
 */
// oxlint-disable-next-line typescript/no-empty-object-type -- it was released as an interface
export interface PublicConfiguration extends ReleasedFields {}

/** The result of loading settings: a valid configuration (`settled`), or all problems found. */
export type PublicConfigurationResult = ConfigurationResult<PublicConfiguration>

/** Reads settings as `murmur agent` does: a file, then variables, then flags. */
export async function loadPublicConfiguration(
  sources: ConfigurationSources,
): Promise<PublicConfigurationResult> {
  const result = await loadConfiguration(sources)
  if (result.kind === 'refused') return result
  return { ...result, configuration: toPublicConfiguration(result.configuration) }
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
export function publicConfigurationOf(settings: UsualSettings): PublicConfiguration
export function publicConfigurationOf<T extends RawSettings>(
  settings: RuntimeKeys<T>,
): PublicConfiguration
export function publicConfigurationOf<Text extends string>(
  settings: AgentSettings<RuntimeText<Text>>,
): PublicConfiguration
export function publicConfigurationOf(settings: RawSettings): PublicConfiguration {
  return toPublicConfiguration(configurationOf(settings))
}

function toPublicConfiguration(configuration: Configuration): PublicConfiguration {
  return Object.freeze(toReleasedKeys(configuration, RELEASED_AGENT_KEYS))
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
  if (isConfiguration(settings))
    return Object.freeze(toDocumentedNames(settings, RELEASED_AGENT_KEYS))
  const raw: RawSettings = { ...settings }
  return configurationOf(raw)
}

function isConfiguration(value: object): value is PublicConfiguration {
  return 'origins' in value
}
