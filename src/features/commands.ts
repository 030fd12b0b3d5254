/**
 * Lists the features that add commands to the CLI. It is separate from the agent's list of
 * features, because the library must not depend on the CLI or on commander.
 */
import type { FeatureCommands } from '../cli/feature-commands.js'
import { commands as consul } from './consul/cli/index.js'
import { commands as doctor } from './doctor/cli/index.js'
import { commands as kv } from './kv/cli/index.js'
import { commands as localCluster } from './local-cluster/cli/index.js'
import { commands as locks } from './locks/cli/index.js'
import { commands as monitoring } from './monitoring/cli/index.js'
import { commands as planner } from './planner/cli/index.js'
import { commands as recording } from './recording/cli/index.js'
import { commands as security } from './security/cli/index.js'
import { commands as services } from './services/cli/index.js'

/** Within a group of the help, commands appear in this order, after those of the kernel. */
export const featureCommands: readonly FeatureCommands[] = [
  doctor,
  monitoring,
  services,
  locks,
  kv,
  consul,
  security,
  planner,
  recording,
  localCluster, // requires security
]
