/** The generated reference pages are current and complete. */
import { expect, test } from '@jest/globals'
import type { Command } from 'commander'
import { readFileSync } from 'node:fs'
import { commandsPage } from '../../book/workshop/command-reference.js'
import { addSimulations } from '../../simulations/laboratory/commands.js'
import { FOREIGN_COMMANDS } from '../../src/cli/foreign-equivalents.js'
import { buildProgram } from '../../src/cli/program.js'
import { renderSettingsPage } from '../../src/cli/settings-reference.js'
import { FakeContext } from '../cli/fake-context.js'

const read = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

/** Flags that murmur passes to its own child processes. */
const INTERNAL_FLAGS = ['--until-killed']

test.each([
  ['docs/settings.md', renderSettingsPage],
  ['docs/cli.md', commandsPage],
])('%s equals the output of `npm run references`', (path, generate) => {
  expect(read(path)).toBe(generate())
})

test('the references name every command and every flag that the CLI accepts', () => {
  const context = new FakeContext()
  const program = buildProgram(context)
  addSimulations(program, context)
  const pages = read('docs/cli.md') + read('docs/settings.md')
  const findMissing = (command: Command, name: string): string[] => {
    if (FOREIGN_COMMANDS.has(name.replace('murmur ', ''))) return []
    const flags = command.options.filter(
      (option) =>
        !INTERNAL_FLAGS.includes(option.long ?? '') &&
        !pages.includes(option.long ?? '') &&
        !pages.includes(`\`${option.attributeName()}\``),
    )
    return [
      ...(pages.includes(`# ${name}\n`) ? [] : [name]),
      ...flags.map((option) => `${name} ${option.flags}`),
      ...command.commands.flatMap((each) => findMissing(each, `${name} ${each.name()}`)),
    ]
  }
  expect(program.commands.flatMap((each) => findMissing(each, `murmur ${each.name()}`))).toEqual([])
})
