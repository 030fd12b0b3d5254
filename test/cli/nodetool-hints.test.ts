/** Checks the hints and the migration table against the commands that nodetool really has. */
import { readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'
import { FOREIGN_COMMANDS, NODETOOL_EQUIVALENTS } from '../../src/cli/foreign-equivalents.ts'
import { runCli } from '../../src/cli/run.ts'
import { FakeContext } from './fake-context.ts'
import { NODETOOL_NAMES } from './nodetool-names.ts'

const getFirstWord = (line: string): string => line.split(' ')[0] ?? ''

test('the hints and the migration table name only commands that nodetool has', () => {
  const page = readFileSync(new URL('../../docs/coming-from.md', import.meta.url), 'utf8')
  const table = /^\| nodetool \| Murmuration \|$(.*?)\n\n/ms.exec(page)?.[1] ?? ''
  const cells = table.match(/^\| `.+? \|/gm) ?? []
  const documented = cells.flatMap((cell) => cell.match(/(?<=`)[a-z]+/g) ?? [])
  const hinted = Object.keys(NODETOOL_EQUIVALENTS).map(getFirstWord)
  expect(documented).toEqual(expect.arrayContaining(hinted))
  expect(documented.filter((name) => !NODETOOL_NAMES.includes(name))).toEqual([])
})

test('no hint for another tool has the name of a nodetool command', () => {
  const others = [...FOREIGN_COMMANDS].filter(([name, hint]) => NODETOOL_EQUIVALENTS[name] !== hint)
  expect(others.filter(([name]) => NODETOOL_NAMES.includes(name))).toEqual([])
})

test('only the nodetool commands that stop or remove a node get a hint that does so', () => {
  const destructive = Object.entries(NODETOOL_EQUIVALENTS).filter(([, { commandLine }]) =>
    ['drain', 'leave', 'remove', 'forget', 'decommission'].includes(getFirstWord(commandLine)),
  )
  expect(destructive.map(([name]) => name)).toEqual(['removenode', 'assassinate', 'stopdaemon'])
})

test.each([
  ['stop COMPACTION', ['help drain', 'help --all']],
  ['removenode status', ['moves']],
  ['assassinate 10.0.0.3', ['remove 10.0.0.3', 'forget NODE']],
  ['bootstrap resume', ['moves']],
  ['repair shop', ['repair status', 'repair now KEYSPACE']],
  ['repair -pr', ['repair status', 'repair now KEYSPACE']],
  ['cleanup shop', ['cleanup']],
  ['nodetool ring shop', ['ring shop']],
  ['nodetool netstats', ['moves']],
  ['nodetool scrub', ['help --all']],
  ['nodetool -h 10.0.0.2 -p 7980 --print-port decommission', ['decommission --api 10.0.0.2:7980']],
])('`murmur %s` is a usage error that suggests %j', async (line, suggestions) => {
  const context = new FakeContext()
  expect(await runCli(line.split(' '), context)).toBe(2)
  expect(context.err.text.match(/(?<=`murmur )[^`]+/g)).toEqual(suggestions)
})

test.each(['repair --help', 'repair help now', 'cleanup -h', 'nodetool --help', 'nodetool help'])(
  '`murmur %s` prints help instead of a hint',
  async (line) => {
    expect(await runCli(line.split(' '), new FakeContext())).toBe(0)
  },
)
