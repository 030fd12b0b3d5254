/** Checks that the published tables are those that `npm run regenerate -- tables` writes. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { fillTables, PAGES } from '../../bench/publish/pages.ts'
import { Results } from '../../bench/publish/results.ts'
import { TABLES } from '../../bench/publish/tables.ts'

test.each(PAGES)('%s shows the saved results', (path) => {
  const page = readFileSync(path, 'utf8')
  expect(page).toBe(fillTables(page, new Results()))
})

test('each table is published once', () => {
  const names = PAGES.flatMap(
    (path) => readFileSync(path, 'utf8').match(/(?<=<!-- bench:)\S+/g) ?? [],
  )
  expect(names.sort()).toEqual(Object.keys(TABLES).sort())
})
