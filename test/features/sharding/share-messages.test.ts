import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  decodeShareReply,
  encodeShareReply,
  toFailedReply,
} from '../../../src/features/sharding/agent/share-messages.ts'

const transmit = (error: unknown) => decodeShareReply(encodeShareReply(toFailedReply(error)))
const anyText = fc.string({ unit: fc.constantFrom('a', '"', '\\', ': ', '\n', '\uFEFF', '😀') })

test("a handler's code and message arrive unchanged, and no message passes for a code", async () => {
  for (const [code, text] of await fc.sample(fc.tuple(anyText, anyText), {
    seed: 1,
    numRuns: 200,
  })) {
    const why = `${text}.`
    expect(transmit(Object.assign(new Error(why), { code }))).toEqual({ kind: 'failed', why, code })
    expect(transmit(new Error(`\uFEFF${JSON.stringify(code)}: ${why}`))).not.toHaveProperty('code')
  }
})

test.each<[string, () => unknown]>([
  ['numeric', () => 17],
  ['huge', () => 'x'.repeat(65)],
  ['throwing', () => JSON.parse('') as unknown],
])('a %s code is left out', (_, get) => {
  const error = Object.defineProperty(new Error('full'), 'code', { get })
  expect(transmit(error)).toEqual({ kind: 'failed', why: 'full' })
})
