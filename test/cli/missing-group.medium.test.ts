/** A subcommand that is typed without its group is answered with the full command. */
import { expect, test } from '@jest/globals'
import type { Command } from 'commander'
import { addSimulations } from '../../simulations/command/commands.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { runCli } from '../../src/cli/run.ts'
import { FakeContext } from './fake-context.ts'

async function expectSuggestion(args: readonly string[], suggestion: string): Promise<void> {
  const context = new FakeContext()
  const code = await runCli(args, context)
  expect({ args, code, err: context.err.text }).toEqual({
    args,
    code: 2,
    err: expect.stringContaining(`\`murmur ${suggestion}\``),
  })
}

function listSubcommands(parent: Command): Command[] {
  return parent.createHelp().visibleCommands(parent)
}

test('every subcommand that is not also a command suggests its group', async () => {
  const program = buildProgram(new FakeContext())
  addSimulations(program, new FakeContext())
  const commands = new Set(program.commands.flatMap((each) => [each.name(), ...each.aliases()]))
  const paths = listSubcommands(program)
    .flatMap((group) => listSubcommands(group).map((each) => [group.name(), each.name()] as const))
    .filter(([, name]) => !commands.has(name))
  expect(paths.map(([, name]) => name)).toEqual(
    expect.arrayContaining(['bootstrap', 'kill', 'add', 'detection']),
  )
  for (const [group, name] of paths) await expectSuggestion([name], `${group} ${name}`)
})

test('a single suggestion keeps the arguments, and `help` suggests the full help command', async () => {
  await expectSuggestion(['kill', 'n3', '--dir', 'here'], 'local kill n3 --dir here')
  await expectSuggestion(['help', 'kill'], 'help local kill')
})
