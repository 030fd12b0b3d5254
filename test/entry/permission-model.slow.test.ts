/** What an embedded agent does under Node's `--permission`, as docs/packages.md describes it. */
import { expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync, realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ensureBuilt } from '../harness/built.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const FLAGS = ['--allow-net', '--allow-ffi']
const ALL_PATHS = ['--allow-fs-read=*', '--allow-fs-write=*']

const PROGRAM = `
  import { runAgent } from ${JSON.stringify(resolve('dist/index.js'))}
  try {
    const agent = await runAgent(JSON.parse(process.argv[1]))
    await (await agent.lock('job')).release()
    await agent.stop()
    console.log('{}')
  } catch ({ code, next }) {
    console.log(JSON.stringify({ code, next }))
  }`

async function run(settings: object, flags: readonly string[], paths = ALL_PATHS) {
  await ensureBuilt()
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-permission-'))
  const program = ['--input-type=module', '-e', PROGRAM, JSON.stringify(settings)]
  const args = ['--permission', ...FLAGS, ...paths, ...flags, ...program]
  const options = { cwd: folder.path, env: { HOME: folder.path }, timeout: TEST_TIMEOUT_MS }
  return await promisify(execFile)(process.execPath, args, options)
}

const failsWith = (code: string) => ({ code, next: expect.stringContaining('--permission') })

test.each([
  { settings: {}, flags: ['--allow-addons'], result: {} },
  { settings: { kv: true }, flags: ['--allow-addons'], result: failsWith('rows.failed') },
  { settings: {}, flags: [], result: failsWith('data.unwritable') },
])(
  'an agent with $settings and $flags runs, or names the cause',
  async ({ settings, flags, result }) => {
    const common = { bind: '127.0.0.1:0', api: 'off', dataDir: 'data', expect: 1 }
    const { stdout } = await run({ ...common, ...settings }, flags)
    expect(JSON.parse(stdout)).toEqual(result)
  },
)

test('an agent with the default addresses runs, and its warning names the cause', async () => {
  const settings = { cluster: `permission-${process.pid}`, expect: 1 }
  const { stdout, stderr } = await run(settings, ['--allow-addons'])
  expect(JSON.parse(stdout)).toEqual({})
  expect(stderr).toContain('--permission')
})

const testOnLinux = process.platform === 'linux' ? test : test.skip

testOnLinux('an agent that may read only its code names the flag with which it runs', async () => {
  const settings = { cluster: `permission-${process.pid}`, expect: 1, ephemeral: true, api: 'off' }
  const code = ['.', realpathSync('.')].map((path) => `--allow-fs-read=${path}`)
  const flag = '--allow-fs-read=/proc/self/net/unix'
  const refused = await run(settings, [], code)
  expect(JSON.parse(refused.stdout)).toEqual({
    code: 'application.unclear',
    next: expect.stringContaining(flag),
  })
  const allowed = await run(settings, [flag], code)
  expect(JSON.parse(allowed.stdout)).toEqual({})
})
