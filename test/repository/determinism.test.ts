/**
 * Checks that the lint rules in .oxlintrc.json detect nondeterministic code. These rules keep the
 * product and the simulator independent of the machine and the time. Other rules reject agent
 * timers that have no scope, and tuple assignments.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'

const OXLINT = resolve('node_modules/oxlint/bin/oxlint')

/** The part of oxlint's JSON output that this test reads. */
interface Report {
  readonly diagnostics: readonly { readonly filename: string }[]
}

const VIOLATIONS = {
  'src/gossip/a.ts': 'const now = Date.now()',
  'src/base/a.ts': 'const now = new Date()',
  'src/ring/a.ts': "const { now } = globalThis['Da' + 'te']",
  'simulations/a.ts': 'const now = performance.now()',
  'src/agent/a.ts': 'const x = Math.random()',
  'src/gossip/b.ts': 'const x = Math.log2(n)',
  'src/cli/a.ts': 'const x = Math.pow(2, n)',
  'simulations/b.ts': 'const { exp } = Math',
  'src/base/b.ts': "const x = Math['sin'](1)",
  'src/base/c.ts': 'const x = 2 ** n',
  'src/base/d.ts': 'x **= 2',
  'src/cli/b.ts': 'const x = (1).toLocaleString()',
  'src/ring/b.ts': 'names.sort((a, b) => a.localeCompare(b))',
  'src/agent/b.ts': 'const x = new Intl.NumberFormat()',
  'src/agent/d.ts': 'setInterval(poll, 1000)',
  'src/membership/a.ts': 'const stop = new AbortController()',
  'src/features/a/agent/a.ts': "import { setTimeout as sleep } from 'node:timers/promises'",
  'src/cluster/a.ts': 'for (const key in table) {}',
  'src/a.ts': 'const x = y as string',
  'src/b.ts': 'export default 1',
  'src/gossip/c.ts': "export { b } from './b.ts'",
  'src/d.ts': 'const [a, b] = [x, y]',
  'src/e.ts': '[this.a, this.b] = [x, y]',
  'src/f.ts': '[a, b] = [b, a + b]',
  'test/a.ts': 'const [a, ...rest]: number[] = [x, y, z]',
}
const ALLOWED = {
  'src/agent/c.ts': 'const now = Date.now()',
  'src/agent/e.ts': 'socket.setTimeout(1000)',
  'src/features/a/cli/a.ts': 'setInterval(poll, 1000)',
  'src/gossip/d.ts': "const a = { Date: 1 }.Date // Date.now()\nconst b = 'Date'",
  'src/base/math.ts': 'const x = Math.log2(n)',
  'src/gossip/e.ts': 'const x = Math.sqrt(Math.max(1, 2)) + 2 ** 32',
  'src/c.ts': "const x = ['a'] as const",
  'src/index.ts': "export { b } from './b.ts'",
  'src/g.ts': '[a, b] = [b, a]',
  'src/h.ts': '[list[i], list[j]] = [list[j], list[i]]',
  'src/i.ts': 'const [first] = [...left, ...right]',
  'test/b.ts': 'const [a, b] = [x, y].map(parse)',
}

/** A temporary project with the same lint configuration. */
const folder = mkdtempSync(join(tmpdir(), 'murmur-lint-'))
let flaggedFiles: readonly string[]

beforeAll(() => {
  for (const name of ['.oxlintrc.json', 'scripts/lint.ts']) cpSync(name, join(folder, name))
  for (const [path, text] of Object.entries({ ...VIOLATIONS, ...ALLOWED })) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  const args = [OXLINT, '--format=json', '--allow=no-unused-vars', 'src', 'simulations', 'test']
  const { stdout } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
  const { diagnostics } = JSON.parse(stdout) as Report
  flaggedFiles = diagnostics.map(({ filename }) => filename)
})

afterAll(() => {
  rmSync(folder, { recursive: true })
})

test.each(Object.entries(VIOLATIONS))('lint rejects %s: %s', (path) => {
  expect(flaggedFiles).toContain(path)
})

test.each(Object.entries(ALLOWED))('lint allows %s: %s', (path) => {
  expect(flaggedFiles).not.toContain(path)
})
