import { expect } from '@jest/globals'
import { readFileSync, writeFileSync } from 'node:fs'

/**
 * Checks that a generated file is up to date. Under `npm run regenerate -- golden` it rewrites the
 * file instead.
 *
 * @param path relative to the root of the repository
 */
export function expectGeneratedFile(path: string, text: string): void {
  const url = new URL(`../../${path}`, import.meta.url)
  if (process.env['GOLDEN'] === 'rewrite') writeFileSync(url, text)
  expect(readFileSync(url, 'utf8')).toBe(text)
}
