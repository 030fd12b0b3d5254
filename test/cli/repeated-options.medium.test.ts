/** Tests the warning about an option that takes one value and is given twice. */
import { expect, test } from '@jest/globals'
import type { Command, Option } from 'commander'
import { addSimulations } from '../../simulations/command/commands.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { listRepeatedOptions } from '../../src/cli/repeated-options.ts'
import { runCli } from '../../src/cli/run.ts'
import { getCommandPath } from '../../src/cli/token-guard.ts'
import { FakeContext } from './fake-context.ts'

/** Each option accepts one of these pairs, unless it lists its choices. */
const VALUE_PAIRS = [
  ['2', '3'],
  ['1.2', '1.3'],
  ['2000', '3000'],
  ['a=b', 'c=d'],
  ['a:b:c', 'd:e:f'],
  ['1-2', '3-4'],
  ['1,2', '3,4'],
  ['2s', '3s'],
  ['1s-2s', '3s-4s'],
  ['2026-01-01T10:00:00Z', '2026-01-01T11:00:00Z'],
  ['2GiB', '3GiB'],
]

function listCommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(listCommands)]
}

function createProgram(): Command {
  const context = new FakeContext()
  const program = buildProgram(context)
  addSimulations(program, context)
  return program
}

function findValues(option: Option): readonly string[] | undefined {
  const isAccepted = (text: string): boolean => {
    try {
      option.parseArg?.(text, option.defaultValue)
      return true
    } catch {
      return false
    }
  }
  const pairs = option.argChoices === undefined ? VALUE_PAIRS : [option.argChoices.slice(0, 2)]
  return pairs.find((pair) => pair.every(isAccepted))
}

/** Parses a command line without running it. Returns the options, and the flags in the warnings. */
async function parse(path: string, args: readonly string[]) {
  const program = createProgram()
  const command = listCommands(program).find((each) => getCommandPath(each) === path)
  command?.action(() => undefined)
  // Missing arguments and conflicts are detected only after all options have been parsed.
  await program.parseAsync([...path.split(' '), ...args], { from: 'user' }).catch(() => undefined)
  const warned = listRepeatedOptions(program)
  return { options: command?.optsWithGlobals() ?? {}, warned }
}

test('in every command, exactly the options that drop an earlier value cause a warning', async () => {
  const commands = listCommands(createProgram()).filter((each) => each.commands.length === 0)
  let checked = 0
  for (const command of commands) {
    const path = getCommandPath(command)
    const cases = command.options.flatMap((option) => {
      if (!option.required && !option.optional) return []
      if (option.argChoices?.length === 1) return []
      // An option without a description exists only to reject a common mistake.
      if (option.description === '') return []
      const [first, second] = findValues(option) ?? []
      expect([path, option.long, second]).toEqual([path, option.long, expect.any(String)])
      return { option, first: `${option.long}=${first}`, second: `${option.long}=${second}` }
    })
    if (cases.length === 0) continue
    const seconds = cases.map(({ second }) => second)
    const once = await parse(path, seconds)
    const same = await parse(path, [...seconds, ...seconds])
    const twice = await parse(path, [...cases.map(({ first }) => first), ...seconds])
    const dropping = cases.flatMap(({ option }) => {
      const [alone, both] = [once, twice].map(({ options }) =>
        JSON.stringify(options[option.attributeName()]),
      )
      return alone === both ? option.long : []
    })
    expect({ path, once: once.warned, same: same.warned, twice: twice.warned }).toEqual({
      path,
      once: [],
      same: [],
      twice: dropping,
    })
    checked += cases.length
  }
  expect(checked).toBeGreaterThan(300)
})

test('a command warns on standard error, without the values, and runs with the last one', async () => {
  const run = async (...args: string[]): Promise<FakeContext> => {
    const context = new FakeContext()
    expect(await runCli(['cluster', 'join-token', '--json', ...args], context)).toBe(0)
    return context
  }
  const { out, err } = await run('--first', 'secret-a:1', '--first', 'secret-b:1')
  expect(JSON.parse(out.text)).toMatchObject({ seeds: ['secret-b:1'] })
  expect(err.text).toContain('--first')
  expect(err.text).not.toContain('secret-')
  expect((await run('--first', 'secret-b:1')).err.text).toBe('')
})

test.each([
  [['--rack', 'secret-a', '--rack', 'r2'], 2],
  [['--config', 'secret-a', '--config', 'b'], 2],
  [['--kv', 'false', '--kv'], 2],
  [['--kv', '--kv', 'true'], 0],
  [['--seeds', '127.0.0.1:1', '--seeds', '127.0.0.1:2'], 0],
])('with %j, agent --check exits with %i', async (flags, exitCode) => {
  const context = new FakeContext()
  const fixed = ['--check', '--strict', '--bind', '127.0.0.1:0', '--api', 'off']
  expect(await runCli(['agent', ...fixed, ...flags], context)).toBe(exitCode)
  expect(context.err.text).toEqual(exitCode === 0 ? '' : expect.stringContaining(flags[0] ?? ''))
  expect(context.err.text).not.toContain('secret-')
})
