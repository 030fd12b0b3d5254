/** Selects the model that describes how an update spreads in a run, if there is one. */
import { resolveSettings } from '../../../src/base/settings/settings.ts'
import type { CustomProtocolSource } from '../../protocols/configurations.ts'
import { typicalDelay } from '../../engine/delay.ts'
import { FAULT_FREE_LINK, type Link, type LinkOverride } from '../../engine/links.ts'
import { EPIDEMIC_MODES, epidemicSettings } from '../../protocols/epidemic.ts'
import { getClusterSize, type Scenario } from '../../engine/scenario.ts'
import { computeEpidemicCurve, createEpidemicModel, type CoverageSample } from './epidemic.ts'
import {
  computeExpectedRounds,
  computeUninformedFractions,
  SYNCHRONOUS_GOSSIP_SOURCE,
} from './synchronous-gossip.ts'

export interface Theory {
  /** Names the model and its source, for a legend. */
  readonly name: string
  readonly coverage: readonly CoverageSample[]
  /** The expected rounds until all nodes have the update. Only synchronous gossip has them. */
  readonly rounds?: number
}

/** @param implementation undefined for murmur's own code */
export function findTheory(
  scenario: Scenario,
  implementation: CustomProtocolSource | undefined,
): Theory | undefined {
  const link = findUniformLink(scenario)
  if (link === undefined || link.loss === 1) return undefined
  const delay = typicalDelay(link.delay)
  if (implementation === undefined) {
    if (link.loss > 0 || delay === 0 || scenario.baseline?.fixedRounds) return undefined
    const coverage = computeEpidemicCurve(createEpidemicModel(scenario, delay))
    return { name: 'epidemic model with forwarding on receipt', coverage }
  }
  const name = 'builtIn' in implementation ? implementation.builtIn : undefined
  const mode = EPIDEMIC_MODES.find((each) => each === name)
  if (mode === undefined) return undefined
  const { values } = resolveSettings(epidemicSettings, implementation.settings)
  if (values.rounds > 0 || 2 * delay >= values.period) return undefined
  const model = { mode, nodes: getClusterSize(scenario), fanout: values.fanout, loss: link.loss }
  return {
    name: `theory (${SYNCHRONOUS_GOSSIP_SOURCE})`,
    rounds: computeExpectedRounds(model),
    coverage: computeUninformedFractions(model).map((uninformed, rounds) => ({
      // The messages of a round arrive just after it begins.
      after: rounds === 0 ? 0 : (rounds - 1) * values.period + delay,
      share: 1 - uninformed,
    })),
  }
}

/**
 * The link between any two nodes when the scenario's only update is published. Undefined if the
 * links differ, or the scenario has a graph or other faults, which no model here covers.
 */
function findUniformLink(scenario: Scenario): Link | undefined {
  const { nodes, links, steps, settled, cores, graph } = scenario
  const [update, ...others] = steps.filter(({ fault }) => fault.kind === 'publish')
  if (update === undefined || others.length > 0) return undefined
  if (settled !== true || nodes.length < 2 || (cores ?? graph) !== undefined) return undefined
  const isExtra = (name: string): boolean =>
    nodes.some((node) => node.isExtra && node.name === name)
  const overrides: LinkOverride[] = [...links]
  for (const { at, fault } of steps) {
    if (fault.kind === 'publish') continue
    if (fault.kind === 'start' && (at < update.at || fault.nodes.every(isExtra))) continue
    if (fault.kind !== 'link' || at > update.at || at + fault.span <= update.at) return undefined
    overrides.push(fault)
  }
  if (overrides.some(({ between, from, to }) => (between ?? from ?? to) !== undefined))
    return undefined
  const link = overrides.reduce<Link>((sum, each) => ({ ...sum, ...each.link }), FAULT_FREE_LINK)
  return link.late === 0 && link.capacity === null ? link : undefined
}
