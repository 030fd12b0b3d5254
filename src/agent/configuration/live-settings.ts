/**
 * Settings that can be changed while an agent runs. Changes are not persisted: a restart returns to
 * the configured values.
 */
import {
  documentedName,
  findKey,
  resolveSettings,
  describeValidRange,
  type SettingDeclarations,
  type SettingValues,
} from '../../base/settings.js'
import { coreAgentSettings } from './settings.js'

export const liveSettings = {
  logLevel: coreAgentSettings.logLevel,
  copyRate: coreAgentSettings.copyRate,
} as const satisfies SettingDeclarations

type LiveValues = SettingValues<typeof liveSettings>

/**
 * For each setting, the function that applies it, or undefined if this agent lacks the affected
 * component.
 */
export type SettingAppliers = {
  readonly [Name in keyof LiveValues]: ((value: LiveValues[Name]) => void) | undefined
}

export class LiveSettings {
  private readonly initial: LiveValues
  private readonly appliers: SettingAppliers
  private current: LiveValues

  /** Takes the values from startup, which are also the ones restored by a reset. */
  constructor({ logLevel, copyRate }: LiveValues, appliers: SettingAppliers) {
    this.initial = { logLevel, copyRate }
    this.appliers = appliers
    this.current = this.initial
  }

  /** The settings that this agent can change, as `murmur config get` shows them. */
  list() {
    return (['logLevel', 'copyRate'] as const)
      .filter((name) => this.appliers[name] !== undefined)
      .map((name) => {
        const setting = liveSettings[name]
        const value = this.current[name]
        const initialValue = this.initial[name]
        return {
          name,
          value,
          default: initialValue,
          values: describeValidRange(setting),
          why: setting.why,
        }
      })
  }

  /**
   * @param newValue the new value, or undefined to restore the value from startup
   * @returns the reason if the value is rejected, otherwise undefined
   */
  set(name: string, newValue: string | undefined): string | undefined {
    const keys = this.list().map((each) => each.name)
    const key = keys.find((each) => each === findKey(liveSettings, name))
    if (key === undefined) {
      const names = keys.map((each) => documentedName(each, liveSettings[each]))
      const hint = names.length > 0 ? `; only ${names.join(' and ')} can` : ''
      return `this agent cannot change ${name} while it runs${hint}`
    }
    const requested = { ...this.current, [key]: undefined, [name]: newValue ?? this.initial[key] }
    const { values, problems } = resolveSettings(liveSettings, requested)
    const [problem] = problems
    if (problem !== undefined) return problem.says
    this.current = values
    this.appliers.logLevel?.(values.logLevel)
    this.appliers.copyRate?.(values.copyRate)
    return undefined
  }
}
