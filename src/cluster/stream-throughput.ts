/** The agent's setting `streamThroughput`, on which predictions and simulations of streaming rest too. */
import type { NumberSetting } from '../base/settings.js'

export const streamThroughput = {
  kind: 'number',
  unit: 'MiB/s',
  default: 32,
  min: 0,
  max: 100000,
  why:
    'Rate limit for streaming rows to and from this node when ranges move; 0 for none. If ' +
    'clients need the CPU, the agent throttles further, down to 1/16 of it.',
} as const satisfies NumberSetting
