/** Runs the judge once for each kind of workload. `npm run soak -- judge` runs other seeds. */
import { expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { findOnPath } from '../../scripts/mdbook.ts'
import { ensureBuilt } from '../harness/built.ts'
import { waitForExit } from '../harness/live-cluster.ts'

const TOOLS = ['go', 'cc', 'ip', 'nft']
const canRun =
  process.getuid?.() === 0 &&
  TOOLS.every((tool) => findOnPath(tool, process.env['PATH'] ?? '') !== null)
const testAsRoot = canRun ? test : test.skip

testAsRoot.each([
  { kind: 'rows', seed: 1, flags: [] },
  // LevelDB must also compact beside streaming and cleanup.
  { kind: 'rows', seed: 2, flags: ['--faults', 'ring', '--nodes', '3', '--seconds', '40'] },
  { kind: 'locks', seed: 2, flags: [] },
  { kind: 'holders', seed: 1, flags: ['--seconds', '10'] },
  { kind: 'holders', seed: 2, flags: ['--seconds', '10', '--tls'] },
  { kind: 'texts', seed: 3, flags: [] },
  { kind: 'shares', seed: 4, flags: [] },
])(
  'the judge finds no violation in the workload $kind (seed $seed)',
  async ({ kind, seed, flags }) => {
    await ensureBuilt()
    const args = ['test/linearizability/run.ts', '--kind', kind, '--seed', String(seed), ...flags]
    const { code, out, err } = await waitForExit(spawn(process.execPath, args))
    // The output is included only to make a failure readable.
    expect({ code, output: code === 0 ? '' : out + err }).toEqual({ code: 0, output: '' })
  },
)
