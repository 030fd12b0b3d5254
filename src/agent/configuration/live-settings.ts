/**
 * Settings that can be changed while an agent runs. Changes are not persisted: a restart returns to
 * the configured values.
 */
import {
  documentedName,
  findKey,
  settle,
  validRange,
  type Declarations,
  type Values,
} from '../../base/settings.js'
import { ownSettings } from './settings.js'

export const liveSettings = {
  logLevel: ownSettings.logLevel,
  copyRate: ownSettings.copyRate,
} as const satisfies Declarations

type Live = Values<typeof liveSettings>

/**
 * For each setting, the function that applies it, or undefined if this agent lacks the affected
 * component.
 */
export type Followers = {
  readonly [Name in keyof Live]: ((value: Live[Name]) => void) | undefined
}

export class LiveSettings {
  private readonly started: Live
  private readonly followers: Followers
  private now: Live

  /** Takes the values from startup, which are also the ones restored by a reset. */
  constructor({ logLevel, copyRate }: Live, followers: Followers) {
    this.started = { logLevel, copyRate }
    this.followers = followers
    this.now = this.started
  }

  /** The settings that this agent can change, as `murmur config get` shows them. */
  list() {
    return (['logLevel', 'copyRate'] as const)
      .filter((name) => this.followers[name] !== undefined)
      .map((name) => {
        const setting = liveSettings[name]
        const [value, usual] = [this.now[name], this.started[name]]
        return { name, value, default: usual, values: validRange(setting), why: setting.why }
      })
  }

  /**
   * @param given the new value, or undefined to restore the value from startup
   * @returns the reason if the value is rejected, otherwise undefined
   */
  set(name: string, given: string | undefined): string | undefined {
    const keys = this.list().map((each) => each.name)
    const key = keys.find((each) => each === findKey(liveSettings, name))
    if (key === undefined) {
      const names = keys.map((each) => documentedName(each, liveSettings[each]))
      const hint = names.length > 0 ? `; only ${names.join(' and ')} can` : ''
      return `this agent cannot change ${name} while it runs${hint}`
    }
    const asked = { ...this.now, [key]: undefined, [name]: given ?? this.started[key] }
    const { values, problems } = settle(liveSettings, asked)
    const [problem] = problems
    if (problem !== undefined) return problem.says
    this.now = values
    this.followers.logLevel?.(values.logLevel)
    this.followers.copyRate?.(values.copyRate)
    return undefined
  }
}
