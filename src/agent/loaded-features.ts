/** Imports the features that an agent's settings turn on, and holds their states. */
import { assert, assertDefined } from '../base/assert.ts'
import { msg, setting } from '../base/text/message.ts'
import type { Configuration } from './configuration/configuration.ts'
import { OperatorError } from './failure.ts'
import type { Feature, FeatureEntry, FeatureSet, FeatureState } from './feature.ts'

type SettingName = keyof Configuration

/** Settings that only a feature can honour. A build without that feature must not ignore them. */
const FEATURE_SETTINGS = [
  ...(['keyring', 'tokensFile', 'apiCert', 'apiKey', 'encryption'] as const),
  ...(['kv', 'externalData', 'consul', 'dns', 'record'] as const),
]

export class LoadedFeatures implements FeatureSet {
  readonly enabled: readonly Feature[]
  states: readonly FeatureState[] = []
  private readonly disabled: readonly FeatureEntry[]
  private readonly stateByFeature = new Map<Feature, FeatureState>()

  constructor(enabled: readonly Feature[], disabled: readonly FeatureEntry[] = []) {
    this.enabled = enabled
    this.disabled = disabled
  }

  /** @throws {OperatorError} feature.missing */
  static async load(
    entries: readonly FeatureEntry[],
    configuration: Configuration,
  ): Promise<LoadedFeatures> {
    const isInUse = (name: SettingName): boolean =>
      name === 'api' || name === 'encryption'
        ? configuration[name] !== 'off'
        : Boolean(configuration[name])
    const loadable = entries.filter(({ load }) => load !== undefined)
    const enabled = loadable.filter(({ enabledBy }) => enabledBy?.some(isInUse) ?? true)
    for (const name of FEATURE_SETTINGS.filter(isInUse))
      if (!enabled.some(({ enabledBy }) => enabledBy?.includes(name)))
        throw new OperatorError(
          'feature.missing',
          msg`This build lacks the feature that ${setting(name)} turns on.`,
          name === 'encryption'
            ? msg`Set ${setting(name, 'off')}, or use a complete build.`
            : 'Remove the setting, or use a complete build.',
        )
    const earlier = new Set<string>()
    for (const { name, requires = [] } of enabled) {
      for (const required of requires)
        assert(earlier.has(required), `${name} must be listed after the feature ${required}`)
      earlier.add(name)
    }
    const disabled = loadable.filter((entry) => !enabled.includes(entry))
    return new LoadedFeatures(await importFeatures(enabled), disabled)
  }

  setState<State extends FeatureState>(feature: Feature<State>, state: State): void {
    this.stateByFeature.set(feature, state)
    this.states = this.enabled.flatMap((each) => this.stateByFeature.get(each) ?? [])
  }

  find<State extends FeatureState>(feature: Feature<State>): State | undefined {
    // oxlint-disable-next-line typescript/consistent-type-assertions -- `setState` checks the type
    return this.stateByFeature.get(feature) as State | undefined
  }

  get<State extends FeatureState>(feature: Feature<State>): State {
    return assertDefined(this.find(feature), 'the state of a required feature')
  }

  /** @param name limits the result to the features that this setting would turn on */
  loadDisabled(name?: SettingName): Promise<readonly Feature[]> {
    return importFeatures(
      this.disabled.filter(({ enabledBy }) => name === undefined || enabledBy?.includes(name)),
    )
  }
}

async function importFeatures(entries: readonly FeatureEntry[]): Promise<readonly Feature[]> {
  const modules = await Promise.all(entries.flatMap(({ load }) => load?.() ?? []))
  return modules.map(({ feature }) => feature)
}
