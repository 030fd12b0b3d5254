/**
 * Fails each file operation of open, write, log rotation and reopen in turn. None of these faults
 * destroys stored bytes, so every acknowledged write must survive, and no loss may be reported.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { bundleTestProgram } from '../../harness/bundled.ts'
import { soaking } from '../../harness/soak.ts'
import type { failEachCall, Fault, Outcome } from './fail-each-call.ts'

const program = await bundleTestProgram('test/agent/disk/fail-each-call.ts')
const base = realpathSync(mkdtempSync(join(tmpdir(), 'murmur-calls-')))
const library = join(base, 'failing-calls.so')
const canPreload = process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0
const testWithPreload = canPreload ? test : test.skip

beforeAll(() => {
  if (canPreload)
    execFileSync('cc', [
      '-std=gnu23',
      '-shared',
      '-fPIC',
      '-o',
      library,
      'test/agent/disk/failing-calls.c',
      '-ldl',
    ])
})

afterAll(() => rmSync(base, { recursive: true }))

async function runUnderFaults(fault: Fault): Promise<Outcome[]> {
  const root = mkdtempSync(join(base, 'run-'))
  const args: Parameters<typeof failEachCall> = [root, fault]
  const code = `import { failEachCall } from '${program}'
    await failEachCall(...${JSON.stringify(args)})`
  // File operations through io_uring would bypass the library.
  const env = { ...process.env, LD_PRELOAD: library, FAULT_ROOT: root, UV_USE_IO_URING: '0' }
  const options = ['--input-type=module', '--eval', code]
  const { stdout } = await promisify(execFile)(process.execPath, options, { env })
  return JSON.parse(stdout) as Outcome[]
}

/** Both stores open through the same code, so the other combinations are left to the soak. */
const FAULTS: Fault[] = [
  { store: 'rows', error: 'EIO', count: 1 },
  { store: 'votes', error: 'EMFILE', count: 1 },
  { store: 'votes', error: 'ENOSPC', count: 1 },
  // A shortage that lasts also fails the handling of the first failure.
  { store: 'rows', error: 'EMFILE', count: 3 },
]

const ALL_FAULTS = (['rows', 'votes'] as const).flatMap((store) =>
  (['EIO', 'EMFILE', 'ENOSPC'] as const).flatMap((error) =>
    [1, 3].map((count) => ({ store, error, count })),
  ),
)

testWithPreload.each(soaking ? ALL_FAULTS : FAULTS)(
  'no acknowledged $store are lost when $count file operations in a row fail with $error',
  async (fault) => {
    const outcomes = await runUnderFaults(fault)
    expect(outcomes.length).toBeGreaterThan(20)
    expect(outcomes.filter((each) => each.missing.length > 0 || each.isLossReported)).toEqual([])
  },
)
