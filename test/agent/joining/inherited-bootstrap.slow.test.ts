/** Ephemeral instances whose first one exits too early, in a network namespace with free default ports. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ensureBuilt } from '../../harness/built.ts'
import { canIsolate, ISOLATE } from './isolation.ts'

const testIfIsolated = canIsolate ? test : test.skip

/** Starts instances in this process with `start`, and in child processes with `startChild`. */
const createProgram = (steps: string): string => `
  import { fork } from 'node:child_process'
  import { once } from 'node:events'
  import { setTimeout } from 'node:timers/promises'
  const { runAgent } = await import(process.argv[2])
  const start = () => runAgent({ cluster: 'shop', expect: 1, api: 'off', ephemeral: true })
  const startChild = () => fork(process.argv[1], process.argv.slice(2))
  if (process.send) {
    await (await start()).joined
    process.send('joined')
  } else {
    const first = startChild()
    await once(first, 'message')
    first.kill('SIGSTOP')
    const second = await start()
    const killFirst = () => first.kill('SIGKILL') && once(first, 'exit')
    const survivors = [second]
    ${steps}
    const listMembers = () => second.node.record?.record.members.map(({ hostId }) => hostId) ?? []
    while (listMembers().length !== survivors.length) await setTimeout(50)
    const hostIds = survivors.map(({ hostId }) => hostId)
    console.log(JSON.stringify({ members: listMembers(), hostIds }))
    process.exit()
  }
`

beforeAll(ensureBuilt)

testIfIsolated.each([
  {
    outcome: 'the later ones form one ring',
    steps: `
      await killFirst()
      survivors.push(await start())`,
  },
  {
    outcome: 'the second bootstraps again if another initial member dies',
    steps: `
      const third = startChild()
      const countUp = () =>
        second.node.status(performance.now()).nodes.filter((node) => node.liveness === 'up').length
      while (countUp() < 2) await setTimeout(10)
      third.kill('SIGSTOP')
      await killFirst()
      while (countUp() > 1) await setTimeout(50)
      third.kill('SIGKILL')`,
  },
])(
  'if the first instance is killed before the second has reached it, $outcome',
  async ({ steps }) => {
    using base = mkdtempDisposableSync(join(tmpdir(), 'murmur-inherited-'))
    writeFileSync(join(base.path, 'web.mjs'), createProgram(steps))
    const args = [...ISOLATE, process.execPath, 'web.mjs', resolve('dist/index.js')]
    const options = { cwd: base.path, env: { ...process.env, HOME: base.path }, timeout: 100_000 }
    const { stdout } = await promisify(execFile)('unshare', args, options)
    const { members, hostIds } = JSON.parse(stdout) as Record<string, string[]>
    expect(members?.toSorted()).toEqual(hostIds?.toSorted())
  },
  110_000,
)
