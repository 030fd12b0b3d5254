/** Each command that a page about installing shows as a block, or in a table of commands, is run by a script beside this file, or is named here. */
import { expect, test } from '@jest/globals'
import { readdirSync, readFileSync } from 'node:fs'

const read = (path: string): string => readFileSync(path, 'utf8')

/** By their beginnings. */
const NOT_RUN: Readonly<Record<string, readonly string[]>> = {
  // .ci/run is this call.
  'README.md': ['npm test'],
  'docs/install.md': [],
  'docs/postgresql.md': [],
  'docs/kubernetes.md': [],
}
/** Lines of a settings file, which are not commands. */
const NO_COMMAND = /^(racks:|- \{ name)/

const scripts = readdirSync('test/deploy').filter((name) => name.endsWith('.sh'))
const calls = scripts.flatMap((name) => [
  ...read(`test/deploy/${name}`).matchAll(/said (\S+\.md) (?:'([^']+)'|"([^"]+)")/g),
])

test.each(Object.entries(NOT_RUN))('%s', (page, others) => {
  const text = read(page).replace(/^```[^]*?^```$/gm, '')
  const run = calls
    .filter(([, of]) => of === page)
    .flatMap(([, , plain, quoted = '']) =>
      plain === undefined ? ['1', '2', '3'].map((i) => quoted.replace('$i', i)) : [plain],
    )
  const [table = ''] = /^\| Platform \| Commands \|$[^]*?\n\n/m.exec(text) ?? []
  const shown = [...text.matchAll(/^ {4,}(\S.*)$/gm), ...table.matchAll(/(?:\| |<br>)`([^`]+)`/g)]
  const lines = shown.map(([, line = '']) => line)
  const known = [...run, ...others]
  const open = lines.filter((line) => !known.some((beginning) => line.startsWith(beginning)))
  expect(open.filter((line) => !NO_COMMAND.test(line))).toEqual([])
  expect(known.filter((beginning) => !text.includes(beginning))).toEqual([])
})
