/** Checks the list of `npm run soak -- wiring`, which CI does not run. */
import { expect, test } from '@jest/globals'
import { existsSync } from 'node:fs'
import { readSources } from '../harness/sources.js'
import { ASSEMBLIES } from '../wiring/assemblies.js'

test('every listed assembly and test exists', () => {
  const paths = ASSEMBLIES.flatMap(({ files, tests }) => [...files, ...tests])
  expect(paths.filter((path) => !existsSync(path))).toEqual([])
})

test('the entry of every feature is a listed assembly', () => {
  const entries = readSources('src/features')
    .map(({ path }) => path)
    .filter((path) => /^src\/features\/[^/]+\/index\.ts$/.test(path))
  expect(entries).toContain('src/features/locks/index.ts')
  expect(ASSEMBLIES.flatMap(({ files }) => files)).toEqual(expect.arrayContaining(entries))
})
