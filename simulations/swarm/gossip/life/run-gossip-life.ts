/** Runs the life of a cluster that only gossips, under the invariants of gossip and the checks of a life. */
import type { Millis } from '../../../../src/base/machine.ts'
import { GossipRun, type RunOutcome } from '../../../scenarios/run.ts'
import { AgingCheck } from './aging.ts'
import { PlannedCauses } from './causes.ts'
import { drawGossipLife } from './draw-gossip-life.ts'
import { EndingWaitsCheck } from './ending-waits.ts'
import { LevelCheck } from './level.ts'
import { TrueWarningsCheck } from './true-warnings.ts'

/** Stops at the first violation, and otherwise runs to the end of the final quiet period. */
export function runGossipLife(seed: number, duration: Millis): RunOutcome {
  const life = drawGossipLife(seed, duration)
  const causes = new PlannedCauses(life.causes)
  const run = new GossipRun(life.scenario, seed, {
    stopEarly: true,
    extraChecks: [
      (context) => new TrueWarningsCheck(context, causes),
      (context) => new EndingWaitsCheck(context, causes),
      (context) => new LevelCheck(context),
      (context) => new AgingCheck(context, life.causes),
    ],
  })
  while (run.step(Infinity)) continue
  return run.outcome()
}
