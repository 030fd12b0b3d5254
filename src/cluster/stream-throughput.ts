/** The agent's setting `streamThroughput`, on which predictions and simulations of streaming rest too. */
import type { NumberSetting } from '../base/settings/settings.ts'

export const streamThroughput = {
  kind: 'number',
  unit: 'MiB/s',
  default: 32,
  min: 0,
  max: 100000,
  why:
    'Rate limit for streaming rows to and from this node when ranges move; 0 for none. The ' +
    'built-in store reads each row that it sends again to verify it, which counts a quarter, so ' +
    'it sends at 0.8 of this rate. When clients have to wait for the CPU, the agent throttles ' +
    'further, by how many of them wait, down to 1/16 of the limit.',
} as const satisfies NumberSetting
