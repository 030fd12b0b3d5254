/** Finds the theoretical model for a group of runs in a sweep. */
import { findTheory, type Theory } from '../../scenarios/measures/theory.ts'
import { createRunTask } from '../runner/task.ts'
import type { Sweep } from './plan.ts'
import type { RunGroup } from './tally.ts'

/** Returns undefined if no model describes the group's protocol in its scenario. */
export function findGroupTheory(sweep: Sweep, { varied, protocol }: RunGroup): Theory | undefined {
  const combination = sweep.combinations.find((each) => each.varied === varied)
  const variant = sweep.variants.find(({ name }) => name === protocol)
  if (combination === undefined || variant === undefined) return undefined
  const { scenario, seed } = sweep.buildPlan(combination, sweep.seeds.at(0))
  const task = createRunTask(scenario, seed, variant)
  return findTheory(task.scenario, task.implementation)
}
