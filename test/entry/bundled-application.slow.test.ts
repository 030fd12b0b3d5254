/** Bundles an application that embeds an agent, as docs/library.md describes, and runs it. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { getVersion } from '../../src/agent/system/release.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { ensureBuilt } from '../harness/built.ts'
import { freeAddress } from '../harness/ports.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const EXTERNAL_PACKAGES = ['classic-level', 'winston']
const REQUIRE_BANNER = assertDefined(
  /--banner:js="(.*)"/.exec(readFileSync('docs/library.md', 'utf8'))?.[1],
  'the documented banner',
)

/** Uses each part that loads a package or reads a file of its own. */
const APPLICATION = `
  import { configurationOf, openLog, runAgent } from ${JSON.stringify(resolve('dist/index.js'))}

  async function main(api) {
    const log = openLog({ format: 'json', level: 'info', out: process.stderr, err: process.stderr })
    const settings = { new: true, kv: true, bind: '127.0.0.1:0', dns: '127.0.0.1:0', api }
    const agent = await runAgent(configurationOf(settings), { log })
    const lock = await agent.lock('job')
    await lock.release()
    const statuses = {}
    for (const path of ['/', '/runbook', '/metrics', '/v1/openapi.json']) {
      const response = await fetch('http://' + api + path)
      await response.arrayBuffer()
      statuses[path] = response.status
    }
    const { nodes } = await (await fetch('http://' + api + '/v1/status')).json()
    await agent.stop('drain')
    await log.close()
    console.log(JSON.stringify({ statuses, version: nodes[0].build.version }))
  }
  main(process.argv[2])`

const folder = mkdtempSync(join(tmpdir(), 'murmur-bundled-'))

beforeAll(async () => {
  await ensureBuilt()
  mkdirSync(join(folder, 'node_modules'))
  for (const name of EXTERNAL_PACKAGES)
    symlinkSync(resolve('node_modules', name), join(folder, 'node_modules', name))
  writeFileSync(join(folder, 'main.mjs'), APPLICATION)
})

afterAll(() => rmSync(folder, { recursive: true }))

test.each([
  { format: 'esm', file: 'app.mjs', banner: REQUIRE_BANNER },
  { format: 'cjs', file: 'app.cjs', banner: '' },
] as const)('an agent runs in an application that esbuild bundles as $format', async (bundle) => {
  const cwd = join(folder, bundle.format)
  await build({
    entryPoints: [join(folder, 'main.mjs')],
    outfile: join(cwd, bundle.file),
    bundle: true,
    platform: 'node',
    format: bundle.format,
    banner: { js: bundle.banner },
    external: EXTERNAL_PACKAGES,
    logLevel: 'error',
  })
  for (const page of ['dashboard.html', 'runbook.html']) cpSync(join('dist', page), join(cwd, page))

  const args = [bundle.file, await freeAddress()]
  const options = { cwd, timeout: TEST_TIMEOUT_MS }
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, options)
  expect(JSON.parse(stdout)).toEqual({
    statuses: { '/': 200, '/runbook': 200, '/metrics': 200, '/v1/openapi.json': 200 },
    version: getVersion(),
  })
  expect(stderr).toContain('"agent.ready"')
})
