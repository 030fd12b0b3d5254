/** Generated reports go into an untracked folder, because docs/benchmarks.md has the figures. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const REPORT_FOLDER = '.murmur'

export function writeReport(name: string, content: string): void {
  const path = join(REPORT_FOLDER, name)
  mkdirSync(REPORT_FOLDER, { recursive: true })
  writeFileSync(path, content)
  process.stderr.write(`Wrote ${path}\n`)
}
