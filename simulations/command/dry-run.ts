/** `--dry-run`: describes what a simulation would do, without running it. */
import { formatList } from '../../src/base/text/format-list.ts'
import { DEFAULT_VARIANT } from '../protocols/configurations.ts'
import {
  getClusterSize,
  getPlannedEnd,
  listChangedSettings,
  type Scenario,
} from '../engine/scenario.ts'
import { listGoneSeedWarnings } from '../scenarios/gone-seeds.ts'
import { formatTable } from '../../src/cli/layout/table.ts'
import { capitalize } from './conclusion.ts'
import { describeGroups } from './conditions.ts'
import {
  describeFault,
  describeGraph,
  describeLink,
  formatCores,
  formatScenarioTime,
} from './describe-fault.ts'
import type { SimulationPlan } from './plan.ts'

const MAX_PRINTED_STEPS = 30

const MAX_NAMED_PROTOCOLS = 4

/** The size of a sweep. */
export interface SweepExtent {
  readonly combinations: number
  readonly seeds: number
}

export function formatDryRun(plan: SimulationPlan, { combinations, seeds }: SweepExtent): string {
  const { scenario, variants, seed } = plan
  const { graph, links } = scenario
  const groups = describeGroups(scenario)
  const runs = combinations * seeds * variants.length
  const [first = '', ...others] = variants.map(({ name }) => name)
  const otherNames =
    others.length > MAX_NAMED_PROTOCOLS ? [`${others.length} other protocols`] : others
  const names = formatList([first, ...otherNames])
  const protocols = names === DEFAULT_VARIANT.name ? '' : `, running ${names}`
  const factors = [
    ...(combinations > 1 ? [`${combinations} combinations of values`] : []),
    ...(seeds > 1 ? [`${seeds} seeds`] : []),
    ...(variants.length > 1 ? [`${variants.length} protocols`] : []),
  ]
  const runCountText = runs === 1 ? '' : ` That makes ${runs} runs: ${factors.join(' x ')}.`
  const subject = seeds * combinations > 1 ? 'The first run' : 'It'
  return [
    `${scenario.name}: ${describeCluster(scenario)}, for ${formatScenarioTime(getPlannedEnd(scenario))} of virtual time, ` +
      `with seed ${seed}${protocols}.${runCountText}`,
    `The nodes have ${describeSettings(scenario)}.`,
    ...(scenario.cores === undefined ? [] : [`They share ${formatCores(scenario.cores)}.`]),
    ...(groups.length === 0 ? [] : [`The seed puts ${formatList(groups)}.`]),
    ...(graph === undefined ? [] : [`They form ${describeGraph(graph)}.`]),
    ...links.slice(0, MAX_PRINTED_STEPS).map((link) => `${capitalize(describeLink(link))}.`),
    ...(links.length > MAX_PRINTED_STEPS
      ? [`${links.length - MAX_PRINTED_STEPS} more entries describe links.`]
      : []),
    ...formatSteps(scenario, subject),
    scenario.duration !== undefined
      ? 'It ends then, whether or not the nodes have converged.'
      : scenario.ring === undefined
        ? `All nodes must have converged ${formatScenarioTime(scenario.recoveryPhase)} after the last step.`
        : 'It continues until every node has the final ring.',
    ...(scenario.deadHost === true ? ['A second run has an outage in place of each crash.'] : []),
    ...(variants.some(({ implementation }) => implementation === undefined)
      ? listGoneSeedWarnings(scenario, true).map(({ message }) => message)
      : []),
    'Nothing was run.',
  ]
    .map((line) => `${line}\n`)
    .join('')
}

function describeSettings(scenario: Scenario): string {
  const values = listChangedSettings(scenario).map((entry) => entry.join('='))
  return formatList([`the profile ${scenario.settings.profile}`, ...values])
}

function describeCluster({ nodes, settled, ring }: Scenario): string {
  const dcs = [...new Set(nodes.map(({ dc }) => dc))]
  const locations = dcs.length === 1 ? '' : ` in the datacenters ${formatList(dcs)}`
  const startup =
    settled === true ? 'that start as a formed cluster' : 'that start and discover each other'
  const layout =
    ring === undefined
      ? ''
      : ` with ${ring.tokens} tokens each and replication factor ${ring.replicas}`
  return `${getClusterSize({ nodes })} nodes${locations} ${startup}${layout}`
}

/** The faults, and an operator's requests to change the ring. */
function listSteps({ steps, ring }: Scenario): { at: number; text: string }[] {
  const faults = steps.map(({ at, fault }) => ({ at, text: describeFault(fault) }))
  if (ring === undefined) return faults
  const requests = Object.entries({ decommissions: ring.leaving, removes: ring.dead })
    .filter(([, names]) => names.length > 0)
    .map(([verb, names]) => ({
      at: ring.requestedAt,
      text: `an operator ${verb} ${formatList(names)}`,
    }))
  return [...faults, ...requests]
}

function formatSteps(scenario: Scenario, subject: string): string[] {
  const steps = listSteps(scenario)
  if (steps.length === 0) return ['No faults are injected.']
  const inOrder = [...steps].sort((a, b) => a.at - b.at)
  const rows = inOrder
    .slice(0, MAX_PRINTED_STEPS)
    .map(({ at, text }) => [`  ${formatScenarioTime(at)}`, text])
  const rest = steps.length - rows.length
  return [
    `${subject} has ${steps.length} step${steps.length === 1 ? '' : 's'}:`,
    ...formatTable(rows),
    ...(rest > 0 ? [`  and ${rest} more`] : []),
  ]
}
