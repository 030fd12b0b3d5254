/**
 * Validates `murmur simulate cluster`: predicts and measures the failure detector of real agents in three
 * datacenters. bench/README.md describes the method.
 *
 *   node bench/tuning.ts [--thresholds 8,16] [--trials 10]
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { checkPrerequisites } from './datacenters/network.ts'
import { runIsolated } from './isolation.ts'

const { values: options } = parseArgs({
  options: {
    thresholds: { type: 'string', default: '8,16' },
    trials: { type: 'string', default: '10' },
  },
})
checkPrerequisites()

const cli = join(import.meta.dirname, '../dist/murmur.js')
const script = join(import.meta.dirname, 'datacenters/run-tuning.ts')
// Each threshold has its own cluster and network. Both are idle for most of the time.
const outputs = await Promise.all(
  options.thresholds
    .split(',')
    .map((threshold) => runIsolated(script, [cli, threshold, options.trials])),
)
for (const output of outputs) {
  if (output === undefined) process.exitCode = 1
  else process.stdout.write(output)
}
