/** Puts the tables into the pages. Each follows a comment such as `<!-- bench:idle -->`. */
import { assertDefined } from '../../src/base/assert.ts'
import type { Results } from './results.ts'
import type { Table } from './cells.ts'
import { TABLES } from './tables.ts'

export const PAGES = ['docs/benchmarks.md', 'bench/README.md', 'README.md']

export function fillTables(page: string, results: Results): string {
  return page.replace(/^<!-- bench:(\S+) -->\n(?:\n(?:\|.*\n)+)?/gm, (_, name: string) => {
    const buildTable = assertDefined(TABLES[name], `a table named ${name}`)
    const table = addCommit(buildTable(results), results.findOtherCommit(name))
    return `<!-- bench:${name} -->\n\n${formatTable(table)}`
  })
}

function addCommit(table: Table, commit: string | undefined): Table {
  if (commit === undefined) return table
  const [[title = '', ...columns] = [], ...rows] = table
  return [[`${title} (commit ${commit})`, ...columns], ...rows]
}

function formatTable([header = [], ...rows]: Table): string {
  const formatRow = (cells: readonly string[]): string => `| ${cells.join(' | ').trimStart()} |\n`
  const rule = `|---|${'--:|'.repeat(header.length - 1)}\n`
  return [formatRow(header), rule, ...rows.map(formatRow)].join('')
}
