/** `--dry-run`: describes what a simulation would do, without running it. */
import { formatList } from '../../src/base/format-list.js'
import { endOfTrouble, type Scenario } from '../scenario.js'
import { formatTable } from '../../src/cli/layout/table.js'
import { faultWords, linkWords, timeText } from './fault-words.js'
import type { RehearsalPlan } from './plan.js'

const STEPS_MAX = 30

const NAMED_MAX = 4

/** The size of a sweep. */
export interface SweepExtent {
  readonly combinations: number
  readonly seeds: number
}

export function dryRunText(plan: RehearsalPlan, { combinations, seeds }: SweepExtent): string {
  const { scenario, configurations, seed } = plan
  const runs = combinations * seeds * configurations.length
  const [, ...others] = configurations.map(({ name }) => name)
  const named = others.length > NAMED_MAX ? `${others.length} other protocols` : others.join(', ')
  const protocols = others.length === 0 ? '' : `, running murmur and ${named}`
  const factors = [
    ...(combinations > 1 ? [`${combinations} combinations of values`] : []),
    ...(seeds > 1 ? [`${seeds} seeds`] : []),
    ...(configurations.length > 1 ? [`${configurations.length} protocols`] : []),
  ]
  const several = runs === 1 ? '' : ` That makes ${runs} runs: ${factors.join(' x ')}.`
  const which = seeds * combinations > 1 ? 'The first run' : 'It'
  return [
    `${scenario.name}: ${clusterWords(scenario)}, for ${timeText(lengthOf(scenario))} of virtual time, ` +
      `with seed ${seed}${protocols}.${several}`,
    ...scenario.links.map((link) => `${capital(linkWords(link))}.`),
    ...stepLines(scenario, which),
    `All nodes must have converged ${timeText(scenario.calm)} after the last fault.`,
    'Nothing was run.',
  ]
    .map((line) => `${line}\n`)
    .join('')
}

function clusterWords({ nodes, settled }: Scenario): string {
  const dcs = [...new Set(nodes.map(({ dc }) => dc))]
  const places = dcs.length === 1 ? '' : ` in the datacenters ${formatList(dcs)}`
  const knowing =
    settled === true ? 'that start as a formed cluster' : 'that start and discover each other'
  return `${nodes.length} nodes${places} ${knowing}`
}

function stepLines({ steps }: Scenario, which: string): string[] {
  if (steps.length === 0) return ['No faults are injected.']
  const inOrder = [...steps].sort((a, b) => a.at - b.at)
  const rows = inOrder
    .slice(0, STEPS_MAX)
    .map(({ at, fault }) => [`  ${timeText(at)}`, faultWords(fault)])
  const rest = steps.length - rows.length
  return [
    `${which} has ${steps.length} step${steps.length === 1 ? '' : 's'}:`,
    ...formatTable(rows),
    ...(rest > 0 ? [`  and ${rest} more`] : []),
  ]
}

function lengthOf(scenario: Scenario): number {
  return endOfTrouble(scenario) + scenario.calm
}

function capital(words: string): string {
  return `${words.charAt(0).toUpperCase()}${words.slice(1)}`
}
