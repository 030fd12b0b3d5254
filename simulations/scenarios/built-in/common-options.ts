/** The options that every gossip scenario has, named or from a file. They override its fields. */
import type { Millis } from '../../../src/base/machine.ts'
import {
  resolveSettings,
  type SettingDeclarations,
  type SettingProblem,
} from '../../../src/base/settings/settings.ts'
import { MAX_UNSKIPPED_MS, type Scenario } from '../../engine/scenario.ts'
import { convertUnits, formatQuantity } from '../../engine/units.ts'

export type BuildResult =
  | { readonly kind: 'scenario'; readonly scenario: Scenario }
  | { readonly kind: 'refused'; readonly problems: readonly SettingProblem[] }

export const commonOptions = {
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
  duration: {
    kind: 'number',
    unit: 'ms',
    // Never used either.
    default: 1,
    min: 1,
    max: MAX_UNSKIPPED_MS,
    why: 'virtual time for which a run lasts, such as 30s (default: until the nodes have recovered from the last step)',
  },
} as const satisfies SettingDeclarations

/** Applies the options that are given. A fault can still change the delay of links for a while. */
export function applyCommonOptions(
  scenario: Scenario,
  given: Readonly<Record<string, unknown>>,
): BuildResult {
  const { values, problems } = resolveSettings(commonOptions, convertUnits(commonOptions, given))
  if (problems.length > 0) return { kind: 'refused', problems }
  const delay = given['delay'] === undefined ? undefined : values.delay
  const duration = given['duration'] === undefined ? undefined : values.duration
  const why = duration === undefined ? undefined : findDurationProblem(scenario, duration)
  if (why !== undefined)
    return { kind: 'refused', problems: [{ setting: 'duration', says: `duration: ${why}` }] }
  const added =
    delay === undefined ? [] : [{ link: { delay: { kind: 'constant', of: delay } } as const }]
  const links = [...scenario.links, ...added]
  return { kind: 'scenario', scenario: { ...scenario, links, ...(duration && { duration }) } }
}

/** Returns why a scenario cannot last for this time; undefined if it can. */
export function findDurationProblem(
  { nodes, steps, ring }: Pick<Scenario, 'nodes' | 'ring'> & { readonly steps: readonly Step[] },
  duration: Millis,
): string | undefined {
  if (ring !== undefined)
    return 'a ring change takes no --duration, because it lasts until every node has the final ring'
  const describe = (what: string, at: Millis): string =>
    `the run would end before ${what} at ${formatQuantity(at, 'ms')}`
  const step = steps.find(({ at }) => at > duration)
  if (step !== undefined) return describe(`its step ${step.fault.kind}`, step.at)
  const node = nodes.find(({ startAt }) => (startAt ?? 0) > duration)
  return node && describe(`${node.name} starts`, node.startAt ?? 0)
}

interface Step {
  readonly at: Millis
  readonly fault: { readonly kind: string }
}
