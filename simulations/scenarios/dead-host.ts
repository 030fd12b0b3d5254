/**
 * The second run of a scenario with `deadHost`. A closed connection reveals a crashed process, whatever
 * the failure detector's settings are. Their cost shows only if the host falls silent.
 */
import { createGossipSettings } from '../../src/gossip/settings.ts'
import type { Scenario } from '../engine/scenario.ts'
import { UPDATE_NAMES } from './measures/declarations.ts'
import type { Summary } from './measures/summary.ts'

/** Returns the scenario with an outage in place of each crash, and with the time to detect it. */
export function toDeadHostScenario(scenario: Scenario): Scenario {
  const { profile, ...changed } = scenario.settings
  const { phiAcceptablePause } = createGossipSettings(profile, changed)
  return {
    ...scenario,
    deadHost: false,
    duration: undefined,
    steps: scenario.steps.map(({ at, fault }) => ({
      at,
      fault: fault.kind === 'crash' ? { kind: 'outage', nodes: fault.nodes } : fault,
    })),
    // The pause may delay both the suspicion and its timeout. Overtime covers the other settings.
    recoveryPhase: scenario.recoveryPhase + 2 * phiAcceptablePause,
  }
}

/** Returns the detection times of that run, under the names that they have beside those of the first. */
export function toDeadHostMeasures(summary: Summary): Summary {
  const { fall, deadHost } = UPDATE_NAMES
  return Object.fromEntries(
    Object.entries(summary).flatMap(([name, value]) =>
      name.startsWith(fall.prefix) ? [[name.replace(fall.prefix, deadHost.prefix), value]] : [],
    ),
  )
}
