/** The options that every gossip scenario has, named or from a file. They override its links. */
import {
  resolveSettings,
  type SettingDeclarations,
  type SettingProblem,
} from '../../../src/base/settings.js'
import type { Scenario } from '../../engine/scenario.js'
import { convertUnits } from '../../engine/units.js'

export type BuildResult =
  | { readonly kind: 'scenario'; readonly scenario: Scenario }
  | { readonly kind: 'refused'; readonly problems: readonly SettingProblem[] }

export const linkOptions = {
  delay: {
    kind: 'number',
    unit: 'ms',
    // Never used: without the option, the links stay as they are.
    default: 0,
    min: 0,
    max: 60_000,
    fraction: true,
    why: 'one-way delay of all links, such as 20ms (default: that of the scenario, 0.2 to 0.8 ms on a LAN)',
  },
} as const satisfies SettingDeclarations

/** Sets the delay of all links, if one is given. A fault can still change it for a while. */
export function applyLinkDelay(scenario: Scenario, delay: unknown): BuildResult {
  if (delay === undefined) return { kind: 'scenario', scenario }
  const { values, problems } = resolveSettings(linkOptions, convertUnits(linkOptions, { delay }))
  if (problems.length > 0) return { kind: 'refused', problems }
  const link = { delay: { kind: 'constant', of: values.delay } } as const
  return { kind: 'scenario', scenario: { ...scenario, links: [...scenario.links, { link }] } }
}
