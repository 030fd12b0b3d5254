/** This build decodes the messages and stored values of c9db32be, and encodes the same bytes. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { formats } from '../decoders/pairs.js'
import { fromHex, readJsonLines, toHex, toPlainJson, type MessageSample } from './fixtures.js'

const samples = readJsonLines<MessageSample>('messages-c9db32be.jsonl')

/** Message kinds that have been renamed since c9db32be, by format. The wire has only positions. */
const RENAMED_KINDS: Record<string, Record<string, string>> = {
  'a message of the chain': { bound: 'nack' },
  'a message of the locks': { state: 'promise', outranked: 'nack' },
  'a note of a copy': { key: 'checkpoint' },
  'a question of a repair': { promise: 'sketch', give: 'merge' },
}

/** Fields that have been renamed since c9db32be, by format. A nested field is `parent.field`. */
const RENAMED_FIELDS: Record<string, Record<string, string>> = {
  'a message of gossip': {
    patience: 'nackTimeout',
    wants: 'fetchRequests',
    rows: 'memberDigests',
    'rows.fold': 'bucketCount',
    'rows.told': 'includedBuckets',
    'rows.rows': 'digests',
    'rows.stand': 'stateVersion',
  },
  'what is asked of a source': { of: 'source' },
  'a note of a copy': { part: 'spanId' },
  'the number of hints': { more: 'lastUnhintedMissAt' },
  'a question of a repair': {
    by: 'leader',
    life: 'sessionId',
    promise: 'writeBarrier',
    floor: 'purgeWatermark',
    request: 'operation',
    'request.parts': 'buckets',
  },
}

/** Translates a value that c9db32be decoded into today's names. */
function translateNames(format: string, value: unknown, parent = ''): unknown {
  if (Array.isArray(value)) return value.map((item) => translateNames(format, item, parent))
  if (typeof value === 'string' && parent === 'kind') return RENAMED_KINDS[format]?.[value] ?? value
  if (typeof value !== 'object' || value === null) return value
  const renamed = RENAMED_FIELDS[format] ?? {}
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      renamed[`${parent}.${name}`] ?? renamed[name] ?? name,
      translateNames(format, field, name),
    ]),
  )
}

describe.each([...new Set(samples.map(({ format }) => format))])('format "%s"', (name) => {
  test('keeps the bytes and the meaning that it had in c9db32be', () => {
    const format = assertDefined(
      formats.find((each) => each.name === name),
      name,
    )
    for (const sample of samples.filter((each) => each.format === name)) {
      const { hex, roundTrips } = sample
      const decoded = translateNames(name, sample.decoded)
      const bytes = fromHex(hex)
      expect({ decoded: toPlainJson(format.decode(bytes)) }).toMatchObject({ decoded })
      if (roundTrips)
        expect(toHex(assertDefined(format.reencode(bytes) ?? undefined, hex))).toBe(hex)
    }
  })
})
