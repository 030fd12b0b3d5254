/** No message leads its reader to a deprecated setting, or to a stop that reserves nothing. */
import { expect, test } from '@jest/globals'
import ts from 'typescript'
import { renderFindings } from '../../book/workshop/finding-reference.js'
import { agentSettings } from '../../src/agent/configuration/settings.js'
import { environmentName, flagName, type Setting } from '../../src/base/settings.js'
import { runCli } from '../../src/cli/run.js'
import { FakeContext } from '../cli/fake-context.js'
import { readSources, type Source } from '../harness/sources.js'

const RENAMED_SETTINGS = Object.entries<Setting>(agentSettings).flatMap(([former, { name }]) =>
  name === undefined ? [] : [{ former, name }],
)

/** A name that is also an ordinary word, such as `stall`, counts only if it is quoted. */
function listSpellings(name: string): string[] {
  const key = /[A-Z]/.test(name) ? name : `[\`']${name}[\`']`
  return [key, flagName(name), environmentName(name)]
}

const DEPRECATED_SETTING = new RegExp(
  `(?<![\\w-])(${RENAMED_SETTINGS.flatMap(({ former }) => listSpellings(former)).join('|')})(?![\\w-])`,
)
const STOP_CHECK = /drain\b[^`.\n]*--check/

/** Returns the strings that are more than a key, and the calls that name a command or a setting. */
function listTexts({ path, text }: Source): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest)
  const texts: string[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) {
      if (!/^[a-z]\w*$/.test(node.text)) texts.push(node.text)
    } else if (ts.isCallExpression(node) || ts.isArrayLiteralExpression(node)) {
      const code = node.getText(file)
      if (/^((setting|command|remoteCommand)\(|\[\s*'murmur')/.test(code)) texts.push(code)
    }
    ts.forEachChild(node, visit)
  }
  visit(file)
  return texts
}

const SOURCES = readSources('src')

function findTexts(pattern: RegExp): Source[] {
  return [
    ...SOURCES.filter(({ text }) => pattern.test(text)).flatMap((source) =>
      listTexts(source).map((text) => ({ path: source.path, text })),
    ),
    ...renderFindings().map((text) => ({ path: 'docs/runbook.md', text })),
  ].filter(({ text }) => pattern.test(text))
}

test.each([
  "msg`Raise ${setting('stall')}`",
  "const argv = ['murmur', 'config', 'get', 'copyRate']",
  "const flags = ['--own-data']",
  'fail(`Lower dataReserve on ${node}`)',
])('the search finds the deprecated setting in %s', (text) => {
  expect(listTexts({ path: 'sample.ts', text }).join('\n')).toMatch(DEPRECATED_SETTING)
})

test('no text names a deprecated setting', () => {
  expect(findTexts(DEPRECATED_SETTING)).toEqual([])
})

test('only the declaration of its route names drain --check', () => {
  expect(findTexts(STOP_CHECK).map(({ path }) => path)).toEqual(['src/client/routes.ts'])
})

test.each(RENAMED_SETTINGS)('an invalid $name is not reported as $former', async ({ name }) => {
  const context = new FakeContext()
  context.env[environmentName(name)] = 'invalid'
  expect(await runCli(['agent', '--check'], context)).toBe(2)
  expect(context.err.text).not.toMatch(DEPRECATED_SETTING)
})
