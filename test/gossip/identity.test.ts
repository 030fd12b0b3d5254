/** Tests host IDs (text form and 32-bit words) and the instance IDs derived from them. */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  hostIdFromWords,
  hostIdWords,
  createIdentity,
  isHostId,
  NO_INSTANCE,
  computeInstanceId,
} from '../../src/gossip/identity.ts'
import { createTestIdentity } from './fixture.ts'

const word = fc.nat(0xffffffff)
const words = fc.tuple(word, word, word, word)

describe('a host id', () => {
  test('is formatted like a UUID and round-trips through four 32-bit words', async () => {
    expect(hostIdFromWords(1, 0x2000a, 0xffffffff, 0)).toBe('00000001-0002-000a-ffff-ffff00000000')
    await fc.assert(
      fc.property(words, (parts) => {
        const hostId = hostIdFromWords(...parts)
        expect(isHostId(hostId)).toBe(true)
        expect(hostIdWords(hostId)).toEqual(parts)
      }),
    )
  })

  test.each([
    [''],
    ['00000001-0002-000a-ffff-ffff0000000'],
    ['00000001-0002-000A-ffff-ffff00000000'],
    ['000000010002000affffffff00000000'],
    [' 00000001-0002-000a-ffff-ffff00000000'],
  ])('%j is invalid', (text) => {
    expect(isHostId(text)).toBe(false)
  })
})

describe('an instance ID', () => {
  test('is a 48-bit integer with a fixed value for each host ID and generation', async () => {
    expect(createTestIdentity(1).tag).toBe(9131996778469)
    expect(computeInstanceId(hostIdFromWords(1, 2, 3, 4), 0)).toBe(79697964870496)
    await fc.assert(
      fc.property(words, fc.nat(), (parts, generation) => {
        const tag = computeInstanceId(hostIdFromWords(...parts), generation)
        expect(Number.isInteger(tag) && tag > NO_INSTANCE && tag < 2 ** 48).toBe(true)
      }),
    )
  })

  test('is never the reserved value, even for an all-zero host ID', () => {
    expect(computeInstanceId(hostIdFromWords(0, 0, 0, 0), 0)).not.toBe(NO_INSTANCE)
  })

  test('differs for every host id and every generation', () => {
    const tags = new Set<number>()
    for (let number = 0; number < 200; number++) {
      const { hostId } = createTestIdentity(number)
      for (let generation = 0; generation < 20; generation++)
        tags.add(computeInstanceId(hostId, generation))
      tags.add(computeInstanceId(hostId, 2 ** 32))
      tags.add(computeInstanceId(hostId, 2 ** 32 + 1))
    }
    expect(tags.size).toBe(200 * 22)
  })

  test("does not depend on the node's name or address", () => {
    const moved = { ...createTestIdentity(1), name: 'other', address: '10.9.9.9:1' }
    expect(createIdentity(moved).tag).toBe(createTestIdentity(1).tag)
  })
})
