/** Agents without a home that share no directory, in a network namespace with a free default port. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ensureBuilt } from '../../harness/built.js'

const ISOLATE = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']
const testIfIsolated = spawnSync('unshare', [...ISOLATE, 'true']).status === 0 ? test : test.skip

/** Starts an agent of each cluster, each with the next temporary directory. */
const PROGRAM = `
  const [library, ...directories] = process.argv.slice(1)
  const { runAgent } = await import(library)
  const outcomes = []
  for (const [i, cluster] of ['shop', 'shop', 'blog'].entries()) {
    process.env.TMPDIR = directories[i]
    const started = runAgent({ cluster, expect: 1, api: 'off', ephemeral: true })
    outcomes.push(await started.then(() => 'started', ({ code }) => code))
  }
  console.log(JSON.stringify(outcomes))
  process.exit()
`

beforeAll(ensureBuilt)

testIfIsolated(
  'with a temporary directory each, only a second agent of one cluster is refused',
  async () => {
    const base = mkdtempSync(join(tmpdir(), 'murmur-homeless-'))
    try {
      const directories = ['1', '2', '3'].map((name) => join(base, name))
      for (const directory of directories) mkdirSync(directory)
      const node = [process.execPath, '--input-type=module', '--eval', PROGRAM]
      const args = [...ISOLATE, ...node, resolve('dist/index.js'), ...directories]
      const env = { ...process.env, HOME: '/dev/null' }
      const { stdout } = await promisify(execFile)('unshare', args, { cwd: base, env })
      expect(JSON.parse(stdout)).toEqual(['started', 'application.unclear', 'started'])
    } finally {
      rmSync(base, { recursive: true })
    }
  },
)
