/** Writes the tables of docs/benchmarks.md, bench/README.md and the README from bench/results. */
import { readFileSync, writeFileSync } from 'node:fs'
import { errorMessage } from '../src/base/text/error-details.ts'
import { fillTables, PAGES } from './publish/pages.ts'
import { PARTS } from './publish/parts.ts'
import { Results } from './publish/results.ts'

try {
  const results = new Results()
  const filled = PAGES.map((path) => ({
    path,
    text: fillTables(readFileSync(path, 'utf8'), results),
  }))
  for (const { path, text } of filled) writeFileSync(path, text)
  for (const name of Object.keys(PARTS))
    for (const problem of results.parts.get(name)?.failures ?? ['no result'])
      console.error(`Warning: ${name}: ${problem}`)
} catch (error) {
  console.error(errorMessage(error))
  process.exitCode = 1
}
