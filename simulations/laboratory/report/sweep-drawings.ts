/** Selects the plots of a sweep. The first is the one that `--figure` writes. */
import { findKey, type SettingDeclarations } from '../../../src/base/settings.js'
import { gossipSettings } from '../../../src/gossip/settings.js'
import { createEpidemicModel, type EpidemicModel } from '../../measures/epidemic.js'
import { INFORMED_CURVE } from '../measure-option.js'
import type { SimulationPlan } from '../plan.js'
import { createRunTask } from '../runner/task.js'
import type { Sweep } from '../sweep/plan.js'
import { isEverPositive, selectMeasures } from '../sweep/sweep-text.js'
import type { RunGroup } from '../sweep/tally.js'
import type { Drawing } from './drawing.js'
import { plotDistribution } from './sweep-distribution.js'
import { plotInformed } from './sweep-informed.js'
import { createPlotInput } from './sweep-points.js'
import { plotTrend } from './sweep-trend.js'

/** With more rows, a distribution plot would be too long to read. */
const MAX_DISTRIBUTION_ROWS = 60

export function createSweepPlots(
  plan: SimulationPlan,
  sweep: Sweep,
  groups: readonly RunGroup[],
): Drawing[] {
  const { parameters, measure } = sweep
  const [axis] = parameters
  const getModel = (group: RunGroup): EpidemicModel | undefined => createGroupModel(sweep, group)
  const selected = selectMeasures(plan, sweep, groups)
  // A measure that is always 0 is drawn only on request, or if there is no other.
  const positive = selected.filter((name) => name === measure || isEverPositive(name, groups))
  const plots = (positive.length > 0 ? positive : selected).flatMap((name) => {
    const input = createPlotInput(name, groups)
    const distribution =
      input.points.length > MAX_DISTRIBUTION_ROWS ? [] : [plotDistribution(input)]
    if (axis === undefined) return distribution
    const trend = {
      axis,
      axisUnit: getParameterUnit(axis, plan),
      others: parameters.slice(1),
      getModel,
    }
    return [plotTrend(input, trend), ...distribution]
  })
  const informed = plotInformed(groups, parameters, getModel)
  if (informed === undefined) return plots
  return measure === INFORMED_CURVE ? [informed, ...plots] : [...plots, informed]
}

/** Returns undefined for a protocol with a separate implementation, whose parameters are unknown. */
function createGroupModel(sweep: Sweep, { varied, protocol }: RunGroup): EpidemicModel | undefined {
  const combination = sweep.combinations.find((each) => each.varied === varied)
  const variant = sweep.variants.find(({ name }) => name === protocol)
  if (combination === undefined || variant === undefined || variant.implementation !== undefined)
    return undefined
  const { scenario, seed } = sweep.buildPlan(combination, sweep.seeds.at(0))
  return createEpidemicModel(createRunTask(scenario, seed, variant).scenario)
}

function getParameterUnit(name: string, { units }: SimulationPlan): string {
  const settings: SettingDeclarations = gossipSettings
  const setting = settings[findKey(settings, name) ?? name]
  return units?.[name] ?? (setting?.kind === 'number' ? setting.unit : '')
}
