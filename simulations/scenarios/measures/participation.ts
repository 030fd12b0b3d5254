/**
 * Decides which measures apply to a protocol. One that takes no part in an event has no value for
 * it: a protocol without failure detection would otherwise raise the fewest false alarms, and be the
 * first to agree after a partition that it never noticed.
 */
import type { Scenario } from '../../engine/scenario.ts'
import type { ProtocolRole } from '../../protocols/built-in.ts'
import { getExpectedUpdates } from './announce.ts'
import { measureDeclarations, type MeasuredEvent } from './declarations.ts'
import type { RunRecording } from './recorder.ts'

/** A protocol takes part in an event if it has one of these roles, or if none is listed. */
const ROLES_BY_EVENT: Readonly<
  Record<Exclude<MeasuredEvent, 'every step'>, readonly ProtocolRole[]>
> = {
  fall: ['failures'],
  deadHost: ['failures'],
  departure: ['failures'],
  partition: ['failures'],
  verdict: ['failures'],
  arrival: ['joins'],
  formation: ['joins'],
  fact: ['updates'],
  'table change': ['joins', 'failures'],
  message: [],
  // Only the agent's code runs a scenario with a ring.
  'ring change': [],
}

/** Returns the names of the measures that do not apply to a protocol with these roles. */
export function listInapplicableMeasures(
  scenario: Scenario,
  roles: readonly ProtocolRole[],
): string[] {
  const takesPart = (event: MeasuredEvent): boolean => {
    if (event === 'every step') return listEvents(scenario).every(takesPart)
    const needed = ROLES_BY_EVENT[event]
    return needed.length === 0 || needed.some((role) => roles.includes(role))
  }
  return Object.entries(measureDeclarations).flatMap(([name, { needs }]) =>
    takesPart(needs) ? [] : name,
  )
}

/** Returns the roles in membership that a protocol has shown in a run. */
export function listShownRoles({ propagations, alarms }: RunRecording): ProtocolRole[] {
  const noticed = propagations.flatMap(({ kind, delays }) =>
    kind !== 'fact' && delays.length > 0 ? ROLES_BY_EVENT[kind] : [],
  )
  const hasVerdicts = Object.values(alarms).some((count) => count > 0)
  return [...new Set([...noticed, ...(hasVerdicts ? ROLES_BY_EVENT.verdict : [])])]
}

/** A fault that is no update, such as a pause, tests the verdicts. So does an idle cluster. */
function listEvents({ nodes, steps, settled }: Scenario): MeasuredEvent[] {
  const events: MeasuredEvent[] = steps.map(
    ({ fault }) => getExpectedUpdates(fault)?.kind ?? 'verdict',
  )
  if (settled !== true || nodes.some(({ startAt }) => (startAt ?? 0) > 0)) events.push('formation')
  return events.length > 0 ? events : ['verdict']
}
