/** Agents without a home that share no directory, in a network namespace with a free default port. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ensureBuilt } from '../../harness/built.ts'
import { canIsolate, ISOLATE } from './isolation.ts'

const testIfIsolated = canIsolate ? test : test.skip

/** Starts an agent for each directory, as if that held its script and its temporary files. */
const PROGRAM = `
  const { runAgent } = await import(process.argv[1])
  const fs = await import('node:fs')
  const outcomes = []
  for (const { directory, cluster } of JSON.parse(process.argv[2])) {
    process.env.TMPDIR = directory
    process.argv[1] = directory + '/script-' + outcomes.length + '.js'
    const started = runAgent({ cluster, expect: 1, api: 'off', ephemeral: true })
    outcomes.push(await started.then(() => 'started', ({ code }) => code))
  }
  console.log(JSON.stringify(outcomes))
  process.exit()
`

beforeAll(ensureBuilt)

testIfIsolated.each(['cluster', 'package'])(
  'with a temporary directory each, only a second script of one %s is refused',
  async (named) => {
    using base = mkdtempDisposableSync(join(tmpdir(), 'murmur-homeless-'))
    const agents = ['shop', 'shop', 'blog'].map((name, i) => {
      const directory = join(base.path, String(i))
      mkdirSync(directory)
      if (named === 'cluster') return { directory, cluster: name }
      writeFileSync(join(directory, 'package.json'), JSON.stringify({ name }))
      return { directory }
    })
    const node = [process.execPath, '--input-type=module', '--eval', PROGRAM]
    const args = [...ISOLATE, ...node, resolve('dist/index.js'), JSON.stringify(agents)]
    const env = { ...process.env, HOME: '/dev/null' }
    const { stdout } = await promisify(execFile)('unshare', args, { cwd: base.path, env })
    expect(JSON.parse(stdout)).toEqual(['started', 'application.unclear', 'started'])
  },
)
