/** Each security claim names the test that checks it. */
import { expect, test } from '@jest/globals'
import { existsSync, readFileSync } from 'node:fs'

test('every claim in test/repository/security-claims.md names an existing test', () => {
  const table = readFileSync('test/repository/security-claims.md', 'utf8')
  const rows = table.split('\n').filter((line) => /^\| (?!Claim)/.test(line))
  expect(rows.length).toBeGreaterThan(15)
  const untestedClaims = rows.filter((row) => {
    const [, path = '', title = ''] = /^\| .+ \| `(test\/[^`]+)`: (.+) \|$/.exec(row) ?? []
    const text = existsSync(path) ? readFileSync(path, 'utf8') : ''
    // Match the first argument of a call, so that the same words in a comment do not count.
    return !new RegExp(
      `(\\btest\\w*|\\))\\(\\s*'${RegExp.escape(title)}( \\(seed \\d+\\))?',`,
    ).test(text)
  })
  expect(untestedClaims).toEqual([])
})
