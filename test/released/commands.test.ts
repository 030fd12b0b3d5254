/** Every command and flag of the last release still exists. */
import { expect, test } from '@jest/globals'
import type { Command } from 'commander'
import { addSimulations } from '../../simulations/command/commands.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { FakeContext } from '../cli/fake-context.ts'
import { LAST_RELEASE, readFixture } from './fixtures.ts'

const context = new FakeContext()
const program = buildProgram(context)
addSimulations(program, context)

/** Whether the command accepts the words, which are subcommands followed by at most one flag. */
function accepts(command: Command, [word, ...rest]: readonly string[]): boolean {
  if (word === undefined) return true
  if (word.startsWith('-')) {
    const options = [...command.options, ...command.createHelp().visibleOptions(command)]
    return options.some(({ short, long }) => short === word || long === word)
  }
  const subcommand = command.commands.find((each) =>
    [each.name(), ...each.aliases()].includes(word),
  )
  return subcommand !== undefined && accepts(subcommand, rest)
}

test('the CLI has every command and flag of the last release', () => {
  const lines = readFixture(`surface-${LAST_RELEASE}.txt`).trim().split('\n')
  const missing = lines.filter((line) => line !== '(root)' && !accepts(program, line.split(' ')))
  expect(missing).toEqual([])
})

test.each(['no-such-command', 'status --no-such-flag', 'kv no-such-command --json'])(
  'the check of released commands rejects "%s"',
  (line) => {
    expect(accepts(program, line.split(' '))).toBe(false)
  },
)
