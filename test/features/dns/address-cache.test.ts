/** Tests the cache of the addresses of services' host names. */
import { expect, jest, test } from '@jest/globals'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Resolver } from '../../../src/agent/net/seeds.ts'
import { AddressCache } from '../../../src/features/dns/agent/address-cache.ts'

test('a host name keeps its addresses until a later lookup succeeds', async () => {
  const addresses = jest
    .fn<Resolver['addresses']>()
    .mockResolvedValueOnce(['10.0.0.1'])
    .mockRejectedValueOnce(new Error('EAI_AGAIN'))
    .mockResolvedValueOnce(['10.0.0.2'])
  let now = 0
  const cache = new AddressCache({ addresses }, () => now)
  const resolveAt = async (time: number): Promise<readonly string[]> => {
    now = time
    await cache.resolve('db')
    await nextTurn()
    return cache.resolve('db')
  }
  expect(await resolveAt(0)).toEqual(['10.0.0.1'])
  expect(await resolveAt(60_000)).toEqual(['10.0.0.1'])
  expect(await resolveAt(120_000)).toEqual(['10.0.0.2'])
  expect(addresses).toHaveBeenCalledTimes(3)
})

test('a lookup that hangs is not repeated, and yields no addresses', async () => {
  const addresses = jest.fn(() => new Promise<never>(() => undefined))
  const cache = new AddressCache({ addresses })
  expect(await Promise.all([cache.resolve('db'), cache.resolve('db')])).toEqual([[], []])
  expect(addresses).toHaveBeenCalledTimes(1)
})
