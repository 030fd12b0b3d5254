/** This build decodes the messages and stored values of c9db32be, and encodes the same bytes. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { formats } from '../decoders/pairs.js'
import { fromHex, readJsonLines, toHex, toPlainJson, type MessageSample } from './fixtures.js'

const samples = readJsonLines<MessageSample>('messages-c9db32be.jsonl')

describe.each([...new Set(samples.map(({ format }) => format))])('format "%s"', (name) => {
  test('keeps the bytes and the meaning that it had in c9db32be', () => {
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
