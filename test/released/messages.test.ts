/**
 * This build decodes the messages of the last release, and the stored values of every release. It
 * encodes the same bytes.
 */
import { describe, expect, test } from '@jest/globals'
import { readdirSync } from 'node:fs'
import { assertDefined } from '../../src/base/assert.ts'
import { formats } from '../decoders/formats.ts'
import {
  fromHex,
  LAST_RELEASE,
  readJsonLines,
  toHex,
  toPlainJson,
  type MessageSample,
} from './fixtures.ts'

const FILES = [
  ...readdirSync('test/released').filter((name) => name.startsWith('stored-')),
  `messages-${LAST_RELEASE}.jsonl`,
]

describe.each(FILES)('the samples in %s', (file) => {
  const samples = readJsonLines<MessageSample>(file)
  const names = [...new Set(samples.map(({ format }) => format))]

  test.each(names)('keep their bytes and their meaning in the format "%s"', (name) => {
    const format = assertDefined(
      formats.find((each) => each.name === name),
      name,
    )
    for (const { hex, decoded, roundTrips } of samples.filter((each) => each.format === name)) {
      const bytes = fromHex(hex)
      expect({ decoded: toPlainJson(format.decode(bytes)) }).toMatchObject({ decoded })
      if (roundTrips)
        expect(toHex(assertDefined(format.reencode(bytes) ?? undefined, hex))).toBe(hex)
    }
  })
})
