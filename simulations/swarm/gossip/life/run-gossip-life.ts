/** Runs the life of a cluster that only gossips, under the invariants of gossip and the checks of a life. */
import type { Millis } from '../../../../src/base/machine.js'
import { GossipRun, type RunOutcome } from '../../../scenarios/run.js'
import { AgingCheck } from './aging.js'
import { PlannedCauses } from './causes.js'
import { drawGossipLife } from './draw-gossip-life.js'
import { EndingWaitsCheck } from './ending-waits.js'
import { LevelCheck } from './level.js'
import { TrueWarningsCheck } from './true-warnings.js'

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
