/**
 * Fuzzes every decoder with corrupt input. No decoder may throw, or use time or memory out of
 * proportion to the input size.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { readdirSync, readFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { decoders } from './decoders.ts'
import { instrumentReader, checkResourceLimits } from './resource-limits.ts'
import { corrupted } from './corruption.ts'
import { sample } from '../harness/soak.ts'

const numRuns = sample(30_000, 100)

let restoreReader = (): void => undefined
beforeAll(() => {
  restoreReader = instrumentReader()
})
afterAll(() => restoreReader())

test.each(decoders)('$name', async ({ bytes, read }) => {
  await fc.assert(
    fc.property(corrupted(bytes), (input) => checkResourceLimits(read, input)),
    { numRuns },
  )
})

test('every source file that decodes bytes is covered by a fuzzed decoder', () => {
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' })
  const decodingFiles = files
    .filter((file) => file.endsWith('.ts'))
    .filter((file) =>
      /new Reader\(|\b(parse|beginning)\b[^}]*\} from '[^']*base\/wire\/codec/.test(
        readFileSync(`src/${file}`, 'utf8'),
      ),
    )
  // Exempt: endpoints.ts parses only locally encoded addresses, and codec.ts is the shared codec
  // library.
  const exempt = ['agent/net/endpoints.ts', 'base/wire/codec.ts']
  const covered = new Set([...exempt, ...decoders.flatMap(({ files }) => files)])
  expect(decodingFiles.filter((file) => !covered.has(file))).toEqual([])
})
