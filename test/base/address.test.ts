/**
 * Tests parsing and binary encoding of HOST:PORT addresses: the canonical IPv6 form of RFC 5952,
 * round trips checked against Node's parser, and invalid input.
 */
import { isIP } from 'node:net'
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { joinAddress, readAddress, splitAddress, writeAddress } from '../../src/base/address.ts'
import { Reader, Writer } from '../../src/base/wire/bytes.ts'

const port = fc.integer({ min: 1, max: 65535 })
const v4 = fc.ipV4()
const v6 = fc
  .array(fc.oneof(fc.constant(0), fc.nat(65535)), { minLength: 8, maxLength: 8 })
  .map((groups) => groups.map((group) => group.toString(16)).join(':'))

/** Encodes and decodes an address. */
function roundTrip(address: string): string {
  const out = new Writer(32)
  writeAddress(out, address)
  const reader = new Reader(out.take())
  const decoded = readAddress(reader)
  expect([reader.failed, reader.remaining]).toEqual([false, 0])
  return decoded
}

describe('address parsing', () => {
  test.each([
    ['127.0.0.1:7946', '127.0.0.1', 7946],
    ['[::1]:7946', '::1', 7946],
    ['[::ffff:1.2.3.4]:1', '::ffff:1.2.3.4', 1],
    ['n1.example.org:65535', 'n1.example.org', 65535],
    ['host:0', 'host', 0],
  ])('%s is split into host and port', (text, host, portNumber) => {
    expect(splitAddress(text)).toEqual({ host, port: portNumber })
  })

  test.each([
    [''],
    ['host'],
    ['host:'],
    [':1'],
    ['host:65536'],
    ['host:123456'],
    ['host:-1'],
    ['host:1x'],
    ['::1:7946'],
    ['[::1]'],
    ['[host]:1'],
    ['[::1]:1 '],
    ['a:b:1'],
  ])('%j is rejected', (text) => {
    expect(splitAddress(text)).toBeUndefined()
  })

  test('joining and splitting round-trip, with brackets around IPv6 hosts', async () => {
    expect(joinAddress('::1', 7946)).toBe('[::1]:7946')
    await fc.assert(
      fc.property(fc.oneof(v4, fc.ipV6(), fc.domain()), port, (host, portNumber) => {
        expect(splitAddress(joinAddress(host, portNumber))).toEqual({ host, port: portNumber })
      }),
    )
  })

  test('splitting never throws on arbitrary strings', async () => {
    await fc.assert(fc.property(fc.string(), (text) => void splitAddress(text)))
  })
})

describe('address encoding', () => {
  test('an IPv4 address takes seven bytes and round-trips', async () => {
    const out = new Writer(32)
    writeAddress(out, '10.1.2.3:258')
    expect([...out.take()]).toEqual([4, 10, 1, 2, 3, 1, 2])
    await fc.assert(
      fc.property(v4, port, (host, portNumber) => {
        expect(roundTrip(joinAddress(host, portNumber))).toBe(joinAddress(host, portNumber))
      }),
    )
  })

  test('an IPv6 address decodes to the canonical form of RFC 5952', async () => {
    await fc.assert(
      fc.property(v6, port, (host, portNumber) => {
        const decoded = roundTrip(joinAddress(host, portNumber))
        expect(roundTrip(decoded)).toBe(decoded)
        expect(isIP(splitAddress(decoded)?.host ?? '')).toBe(6)
        const canonicalHost = new URL(`http://[${host}]/`).hostname
        expect(decoded).toBe(`${canonicalHost}:${portNumber}`)
      }),
      { numRuns: 300 },
    )
  })

  test.each([
    ['2001:0db8:0000:0000:0001:0000:0000:0001', '2001:db8::1:0:0:1', 'section 4.2.3: the first'],
    ['2001:db8:0:1:1:1:1:1', '2001:db8:0:1:1:1:1:1', 'section 4.2.2: no single zero'],
    ['2001:0:0:1:0:0:0:1', '2001:0:0:1::1', 'section 4.2.3: the longest'],
    ['2001:DB8::AbCd', '2001:db8::abcd', 'section 4.3: lower case'],
    ['0:0:0:0:0:0:0:0', '::', 'all zeros'],
    ['1:0:0:0:0:0:0:0', '1::', 'zeros at the end'],
    ['1:2:3:4:5:6:7::', '1:2:3:4:5:6:7:0', 'one zero is written'],
  ])('%s is written %s (%s)', (host, expected) => {
    expect(roundTrip(`[${host}]:1`)).toBe(`[${expected}]:1`)
  })

  test.each([
    ['a name', 'n1.example.org:1'],
    ['too large a byte', '256.1.1.1:1'],
    ['too few bytes', '1.2.3:1'],
    ['two gaps', '[1::2::3]:1'],
    ['nine groups', '[1:2:3:4:5:6:7:8:9]:1'],
    ['seven groups', '[1:2:3:4:5:6:7]:1'],
    ['eight groups and a gap', '[1:2:3:4::5:6:7:8]:1'],
    ['a long group', '[12345::]:1'],
    ['a stray colon', '[:1::2]:1'],
    ['nothing', ''],
  ])('%s is encoded as the empty address', (_, address) => {
    expect(roundTrip(address)).toBe('')
  })

  test('random bytes either fail to decode or give an address that round-trips', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 24 }), fc.constantFrom(4, 6, 7), (garbage, family) => {
        const reader = new Reader(Uint8Array.from([family, ...garbage]))
        const address = readAddress(reader)
        if (!reader.failed) expect(roundTrip(address)).toBe(address)
        else expect(reader.remaining).toBe(0)
      }),
    )
    const unknownFamily = new Reader(Uint8Array.from([5, 1, 2, 3, 4, 5, 6]))
    readAddress(unknownFamily)
    expect(unknownFamily.failed).toBe(true)
  })
})
