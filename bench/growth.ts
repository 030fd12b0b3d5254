/**
 * Measures how the CPU time and the memory of each feature grow with each limit. It prints a record
 * for each limit, and then all cases, worst first. bench/README.md describes the method.
 *
 *   node bench/growth.ts [--seed N] [--limits PATTERN] [--cases PATTERN] [--profile FOLDER]
 *
 * `--limits` selects among names such as `large ring/tokens`, and `--cases` among names such as
 * `GET /v1/status`. `--profile` saves a CPU profile of each Node.js process and case, at the large size.
 */
import { execFileSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { bundleScript } from './bundle.ts'
import type { RunOptions } from './growth/run.ts'
import { runIsolated } from './isolation.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    limits: { type: 'string', default: '' },
    cases: { type: 'string', default: '' },
    profile: { type: 'string' },
  },
})
if (!/^\d+$/.test(values.seed)) throw new RangeError('--seed takes a whole number.')

// Every Node process would parse this certificate file at startup.
delete process.env['NODE_EXTRA_CA_CERTS']

for (const name of ['application', 'emulation', 'store']) bundleScript(`growth/${name}`)
execFileSync('go', ['build', '-o', resolve('dist/bench/growth/go-store'), './example'], {
  cwd: 'go/store',
})
const options: RunOptions = {
  ...values,
  seed: Number(values.seed),
  profile: values.profile === undefined ? undefined : resolve(values.profile),
}
const script = join(import.meta.dirname, 'growth/run.ts')
const print = (text: string): void => void process.stdout.write(text)
const output = await runIsolated(script, [JSON.stringify(options)], print)
if (output === undefined) process.exitCode = 1
