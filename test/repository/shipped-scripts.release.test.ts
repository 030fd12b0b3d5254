/** Lints the Python and shell files that users get, which the linter of the TypeScript cannot read. */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { findOnPath } from '../../scripts/mdbook.ts'

const SHIPPED_FOLDERS = ['book/course', 'deploy', 'docs', 'examples', 'go']

function listShippedFiles(suffix: string): string[] {
  return SHIPPED_FOLDERS.flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith(suffix))
      .map((path) => join(folder, path)),
  )
}

for (const { linter, flags, suffix } of [
  {
    linter: 'ruff',
    flags: ['check', '--isolated', '--no-cache', '--target-version=py315'],
    suffix: '.py',
  },
  { linter: 'shellcheck', flags: ['--norc'], suffix: '.sh' },
]) {
  const testWithLinter = findOnPath(linter, process.env['PATH'] ?? '') === null ? test.skip : test

  testWithLinter(`the shipped ${suffix} files pass ${linter} (needs ${linter})`, () => {
    const files = listShippedFiles(suffix)
    expect(files).not.toEqual([])
    const { status, stdout, stderr } = spawnSync(linter, [...flags, ...files], { encoding: 'utf8' })
    expect(status === 0 ? '' : `${status}: ${stdout}${stderr}`).toBe('')
  })
}
