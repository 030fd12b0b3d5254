/** All named scenarios, in the order in which help and tables list them. */
import { bootstrapScenario } from './bootstrap.ts'
import { churnScenario } from './churn.ts'
import { convergenceScenario } from './convergence.ts'
import { detectionScenario } from './detection.ts'
import { flipflopScenario } from './flipflop.ts'
import { lossScenario } from './loss.ts'
import type { NamedScenario } from './named.ts'
import { noiseScenario } from './noise.ts'
import { partitionScenario } from './partition.ts'
import { rebalanceScenario } from './rebalance.ts'
import { rollingRestartScenario } from './rolling.ts'
import { smallClusterScenario } from './small.ts'
import { stallScenario } from './stall.ts'
import { wanScenario } from './wan.ts'

export const namedScenarios: readonly NamedScenario[] = [
  convergenceScenario,
  bootstrapScenario,
  detectionScenario,
  lossScenario,
  stallScenario,
  noiseScenario,
  flipflopScenario,
  partitionScenario,
  churnScenario,
  rollingRestartScenario,
  wanScenario,
  smallClusterScenario,
  rebalanceScenario,
]
