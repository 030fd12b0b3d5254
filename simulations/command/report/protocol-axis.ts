/** Lets a parameter of the protocols take the x axis of a plot, as an option of the scenario does. */
import { PROTOCOL_PREFIX } from '../parameters.ts'
import type { Sweep } from '../sweep/plan.ts'
import type { RunGroup } from '../sweep/tally.ts'

/** Without `--against`, such a parameter is the axis if nothing else varies, and all protocols sweep it. */
export function listPlotParameters({ parameters, variants }: Sweep): readonly string[] {
  const [setting, ...others] = new Set(variants.map(({ swept }) => swept?.setting))
  const isAxis = parameters.length + others.length === 0 && setting !== undefined
  return isAxis ? [PROTOCOL_PREFIX + setting] : parameters
}

/**
 * Moves the parameter from the name of each protocol to its varied values. A protocol without it
 * ignores it, and so has the same result for every value.
 *
 * @returns each new group with the one from which it derives
 */
export function moveToAxis(
  groups: readonly RunGroup[],
  axis: string | undefined,
): Map<RunGroup, RunGroup> {
  if (axis?.startsWith(PROTOCOL_PREFIX) !== true)
    return new Map(groups.map((group) => [group, group]))
  const values = [...new Set(groups.flatMap(({ parameters }) => parameters?.[axis] ?? []))]
  const entries = groups.flatMap((group) => {
    const own = group.parameters?.[axis]
    const [name = '', assignments = ''] = group.protocol.split(/:(.*)/s)
    const fixed = assignments
      .split(',')
      .filter((text) => text !== '' && !(PROTOCOL_PREFIX + text).startsWith(`${axis}=`))
    const protocol = fixed.length === 0 ? name : `${name}:${fixed.join()}`
    const ignored = own === undefined ? [...group.ignored, axis] : group.ignored
    return (own === undefined ? values : [own]).map((value): [RunGroup, RunGroup] => [
      { ...group, protocol, ignored, varied: { [axis]: value, ...group.varied } },
      group,
    ])
  })
  return new Map(entries)
}
