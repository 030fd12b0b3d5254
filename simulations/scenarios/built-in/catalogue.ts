/** All named scenarios, in the order in which help and tables list them. */
import { bootstrapScenario } from './bootstrap.js'
import { churnScenario } from './churn.js'
import { convergenceScenario } from './convergence.js'
import { detectionScenario } from './detection.js'
import { flipflopScenario } from './flipflop.js'
import { lossScenario } from './loss.js'
import type { NamedScenario } from './named.js'
import { noiseScenario } from './noise.js'
import { partitionScenario } from './partition.js'
import { rebalanceScenario } from './rebalance.js'
import { rollingRestartScenario } from './rolling.js'
import { smallClusterScenario } from './small.js'
import { stallScenario } from './stall.js'
import { wanScenario } from './wan.js'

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
