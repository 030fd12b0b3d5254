/** A plan as it is shown: with its assumptions, and without the verdicts that they rule out. */
import type { Plan } from '../../../ring/plan.ts'
import type { Assumption } from './assumptions.ts'

export interface ReportedPlan extends Omit<Plan, 'imbalance'> {
  /** Null if the balance of the plan's tokens says nothing about a real ring. */
  readonly imbalance: Plan['imbalance'] | null
  readonly assumptions?: readonly Assumption[]
}

export function reportPlan(
  plan: Plan,
  assumptions: readonly Assumption[],
  judgesBalance: boolean,
): ReportedPlan {
  if (judgesBalance) return { ...plan, assumptions }
  const warnings = plan.warnings.filter(({ kind }) => kind !== 'hot-node')
  return { ...plan, assumptions, warnings, imbalance: null }
}
