/** The generated reference pages are current and complete. */
import { describe, expect, test } from '@jest/globals'
import type { Command } from 'commander'
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { GENERATED_PAGES } from '../../book/workshop/generated-pages.ts'
import { renderRunbook } from '../../scripts/page.ts'
import { addSimulations } from '../../simulations/command/commands.ts'
import { FOREIGN_COMMANDS } from '../../src/cli/foreign-equivalents.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { FINDINGS } from '../../src/reports/finding.ts'
import { FakeContext } from '../cli/fake-context.ts'

const read = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

/** Flags that murmur passes to its own child processes. */
const INTERNAL_FLAGS = ['--until-killed']

test.each(GENERATED_PAGES)(
  '%s equals the output of `npm run regenerate -- references`',
  (path, generate) => {
    expect(read(path)).toBe(generate())
  },
)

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

test('the section of each command in docs/cli.md has the examples of its help', () => {
  const context = new FakeContext()
  const program = buildProgram(context)
  addSimulations(program, context)
  const sections = read('docs/cli.md').split(/^#+ /m)
  const listExamples = (command: Command, name: string): { name: string; line: string }[] => {
    const start = context.out.text.length
    command.outputHelp()
    const [, rest = ''] = context.out.text.slice(start).split(/^Examples?:$/m)
    const [examples = ''] = rest.split(/^\S.*:$/m)
    return [
      ...(examples.match(/\S.*/g) ?? []).map((line) => ({ name, line })),
      ...command.commands.flatMap((each) => listExamples(each, `${name} ${each.name()}`)),
    ]
  }
  const examples = program.commands.flatMap((each) => listExamples(each, `murmur ${each.name()}`))
  const missing = examples.filter(
    ({ name, line }) =>
      !sections.some((each) => each.startsWith(`${name}\n`) && each.includes(line)),
  )
  expect(examples).not.toEqual([])
  expect(missing).toEqual([])
})

test('each row of a route in docs/api.md has one top-level field, with its type and meaning', () => {
  const [routes = ''] = /^### GET [^]*?^## /m.exec(read('docs/api.md')) ?? []
  const rows = routes.match(/^\| \[?`.*/gm) ?? []
  expect(rows).not.toEqual([])
  expect(rows.filter((row) => !/^\| `\w+\??` \| [^|]+ \| [^|]+ \|$/.test(row))).toEqual([])
})

describe('the runbook that agents serve', () => {
  const page = renderRunbook()
  const listMatches = (text: string, pattern: RegExp): string[] =>
    [...text.matchAll(pattern)].map(([, match = '']) => match)

  test('has one target for each link within it, and for the link of each finding', () => {
    const ids = listMatches(page, / id="([^"]+)"/g)
    const anchors = [
      ...listMatches(page, /href="#([^"]+)"/g),
      ...Object.keys(FINDINGS).map((code) => code.replaceAll('.', '')),
    ]
    expect(anchors.filter((anchor) => ids.filter((id) => id === anchor).length !== 1)).toEqual([])
    expect(listMatches(page, /href="([^#][^"]*)"/g)).toEqual([])
  })

  test('names the file of each link to a page that agents do not serve', () => {
    const source = read('docs/runbook.md') + read('docs/recovery.md')
    const paths = listMatches(source, /\]\((?!#|runbook\.md|recovery\.md)([^)]+)\)/g)
    expect(paths).not.toEqual([])
    expect(listMatches(page, /<\/a> \(<code>([^<]+)<\/code>\)/g)).toEqual(
      paths.map((path) => posix.join('docs', path)),
    )
  })
})
