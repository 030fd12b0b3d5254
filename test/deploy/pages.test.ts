/**
 * Every command shown in a code block or command table of the installation docs must be run by a
 * script in this directory, or be listed here as an exception.
 */
import { expect, test } from '@jest/globals'
import { readdirSync, readFileSync } from 'node:fs'

const read = (path: string): string => readFileSync(path, 'utf8')

/** Prefixes of the commands that no script runs, by page. */
const NOT_RUN: Readonly<Record<string, readonly string[]>> = {
  // The simulator, the settings and the book have their own tests. None of these deploys anything.
  'README.md': [
    'murmur simulate cluster',
    'murmur config set phiThreshold',
    'murmur simulate convergence',
    'murmur simulate rebalance',
    'npm run book:serve',
    'npm test',
  ],
  'docs/install.md': [],
  'docs/packages.md': [],
  'docs/postgresql.md': [],
  'docs/kubernetes.md': [],
}
/** Lines of a settings file, which are not commands. */
const SETTINGS_LINE = /^(racks:|- \{ name)/

const scripts = readdirSync('test/deploy').filter((name) => name.endsWith('.sh'))
const shellCalls = scripts.flatMap((name) => [
  ...read(`test/deploy/${name}`).matchAll(/doc_command (\S+\.md) (?:'([^']+)'|"([^"]+)")/g),
])
const chartCalls = [...read('test/deploy/chart/life-cycle.ts').matchAll(/docCommand\('([^']+)'/g)]
const calls = [
  ...shellCalls,
  ...chartCalls.map(([call, prefix]) => [call, 'docs/kubernetes.md', prefix]),
]

test('the page on older releases has the commands that the deployment test scripts take from it', () => {
  const text = read('docs/older-releases.md')
  const prefixes = calls.flatMap(([, page, plain, quoted]) =>
    page === 'docs/older-releases.md' ? [plain ?? quoted ?? ''] : [],
  )
  expect(prefixes).not.toEqual([])
  expect(prefixes.filter((prefix) => !text.includes(`    ${prefix}`))).toEqual([])
})

test.each(Object.entries(NOT_RUN))(
  'every command in %s is run by a deployment test script',
  (page, exceptions) => {
    const text = read(page).replace(/^```[^]*?^```$/gm, '')
    const tested = calls
      .filter(([, calledPage]) => calledPage === page)
      .flatMap(([, , plain, quoted = '']) =>
        plain === undefined ? ['1', '2', '3'].map((i) => quoted.replace('$i', i)) : [plain],
      )
    const [table = ''] = /^\| Platform \| Commands \|$[^]*?\n\n/m.exec(text) ?? []
    const shown = [...text.matchAll(/^ {4,}(\S.*)$/gm), ...table.matchAll(/(?:\| |<br>)`([^`]+)`/g)]
    const lines = shown.map(([, line = '']) => line)
    const known = [...tested, ...exceptions]
    const untested = lines.filter((line) => !known.some((prefix) => line.startsWith(prefix)))
    expect(untested.filter((line) => !SETTINGS_LINE.test(line))).toEqual([])
    expect(known.filter((prefix) => !text.includes(prefix))).toEqual([])
  },
)
