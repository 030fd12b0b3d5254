/**
 * Runs the built library on a real older Node.js, which needs an npm registry. A replaced
 * `process.versions` would miss a module that fails to load before the version is checked.
 */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ensureBuilt } from '../harness/built.ts'

const OLD_NODE = `node-${process.platform}-${process.arch}@22.24.0`

const PROGRAM = `
  import { runAgent } from 'murmuration-cluster'
  import { createMembership } from 'murmuration-cluster/gossip'
  import { ReplicatedStore } from 'murmuration-cluster/store'

  const options = { bind: 'invalid address' }
  const starts = [runAgent(options), createMembership(options), (async () => new ReplicatedStore({}))()]
  console.log(JSON.stringify((await Promise.allSettled(starts)).map(({ reason }) => reason?.code)))`

const linuxTest = process.platform === 'linux' ? test : test.skip

linuxTest('an agent, a member and a store load on Node 22, and refuse it', async () => {
  await ensureBuilt()
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-old-node-'))
  const inFolder = { cwd: folder.path, encoding: 'utf8' } as const
  const archive = execFileSync('npm', ['pack', '--silent', OLD_NODE], inFolder).trim()
  execFileSync('tar', ['-xzf', archive, 'package/bin/node'], inFolder)
  const node = join(folder.path, 'package/bin/node')
  const output = execFileSync(node, ['--input-type=module', '-e', PROGRAM], { encoding: 'utf8' })
  const refusal = 'runtime.unsupported'
  expect(JSON.parse(output)).toEqual([refusal, refusal, refusal])
})
