/** Checks that test/README.md names a checker and a planted bug for each guarantee of the manual. */
import { expect, test } from '@jest/globals'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readSources } from '../harness/sources.ts'

/** Returns the cells of the table under the heading "Guarantees", without its header. */
function readTable(path: string): string[][] {
  const sections = readFileSync(path, 'utf8').split(/^## /m)
  const section = sections.find((each) => each.startsWith('Guarantees\n')) ?? ''
  const lines = section.split('\n').filter((line) => line.startsWith('| '))
  return lines.slice(1).map((line) => line.slice(2, -2).split(' | '))
}

const rows = readTable('test/README.md')
const plantedBugs = readSources('test/simulations/swarm')
  .filter(({ path }) => /\/planted[\w-]*\.ts$/.test(path))
  .flatMap(({ text }) => [...text.matchAll(/^ +bug: ['"](.+)['"],$/gm)].map(([, bug]) => bug))

test('the table of checkers has exactly the guarantees of the manual', () => {
  const guarantees = readTable('docs/guarantees.md').map(([area = '']) =>
    area.replaceAll(/\[(.+?)\]\(.+?\)/g, '$1'),
  )
  expect(guarantees).toContain('Locks')
  expect([...new Set(rows.map(([area]) => area))]).toEqual(guarantees)
})

test.each(rows)('the checker and the planted bug exist: %s', (_, checker, bug) => {
  const paths = [...checker.matchAll(/\]\((.+?)\)/g)].map(([, path = '']) => join('test', path))
  expect(paths).not.toEqual([])
  expect(paths.filter((path) => !existsSync(path))).toEqual([])
  expect(plantedBugs).toContain(bug)
})
