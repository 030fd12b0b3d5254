/** Ephemeral instances whose first one exits too early, in a network namespace with free default ports. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ensureBuilt } from '../../harness/built.js'
import { canIsolate, ISOLATE } from './isolation.js'

const testIfIsolated = canIsolate ? test : test.skip

/** Runs the first instance in a child process, and the later ones in its own. */
const PROGRAM = `
  import { fork } from 'node:child_process'
  import { once } from 'node:events'
  import { setTimeout } from 'node:timers/promises'
  const { runAgent } = await import(process.argv[2])
  const start = () => runAgent({ cluster: 'shop', expect: 1, api: 'off', ephemeral: true })
  if (process.send) {
    await (await start()).joined
    process.send('joined')
  } else {
    const first = fork(process.argv[1], process.argv.slice(2))
    await once(first, 'message')
    first.kill('SIGSTOP')
    const second = await start()
    first.kill('SIGKILL')
    await once(first, 'exit')
    const third = await start()
    while (third.node.record?.record.members.length !== 2) await setTimeout(50)
    const members = third.node.record.record.members.map(({ hostId }) => hostId)
    console.log(JSON.stringify({ members, survivors: [second.hostId, third.hostId] }))
    process.exit()
  }
`

beforeAll(ensureBuilt)

testIfIsolated(
  'if the first instance is killed before the second has reached it, the later ones form one ring',
  async () => {
    const base = mkdtempSync(join(tmpdir(), 'murmur-inherited-'))
    try {
      writeFileSync(join(base, 'web.mjs'), PROGRAM)
      const args = [...ISOLATE, process.execPath, 'web.mjs', resolve('dist/index.js')]
      const options = { cwd: base, env: { ...process.env, HOME: base }, timeout: 50_000 }
      const { stdout } = await promisify(execFile)('unshare', args, options)
      const { members, survivors } = JSON.parse(stdout) as Record<string, string[]>
      expect(members?.toSorted()).toEqual(survivors?.toSorted())
      expect(members).toHaveLength(2)
    } finally {
      rmSync(base, { recursive: true })
    }
  },
  60_000,
)
