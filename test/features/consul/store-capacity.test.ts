/** Tests the databases.full finding and the size limit of the Consul store. */
import { expect, test } from '@jest/globals'
import {
  EMPTY_DOCUMENT,
  putKey,
  serializeDocument,
  type ConsulDocument,
} from '../../../src/features/consul/agent/document.ts'
import {
  checkStoreCapacity,
  fitsInStore,
  UNRESERVED_BYTES,
} from '../../../src/features/consul/agent/capacity.ts'

const CONSUL_ADDRESS = '127.0.0.1:8500'

function documentWithKey(key: string, bytes: number): ConsulDocument {
  return putKey(EMPTY_DOCUMENT, key, { value: 'x'.repeat(bytes) })[0]
}

test('databases.full names the largest key and how to shrink it', () => {
  const document = documentWithKey('service/shop/history', UNRESERVED_BYTES * 0.85)
  const finding = checkStoreCapacity(
    document,
    serializeDocument(document).length,
    CONSUL_ADDRESS,
    false,
  )
  expect(finding).toMatchObject({ code: 'databases.full', grave: false })
  expect(finding?.evidence).toEqual({ percent: 80, largestKey: 'service/shop/history' })
  expect(finding?.next).toContain('max_timelines_history=20 shop')
  expect(finding?.next).toContain(
    '`curl -X DELETE http://127.0.0.1:8500/v1/kv/service/shop/history`',
  )
  const withAuth = checkStoreCapacity(
    document,
    serializeDocument(document).length,
    CONSUL_ADDRESS,
    true,
  )
  expect(withAuth?.next).toContain('`curl -H @FILE -X DELETE')
  const other = documentWithKey('service/old/config', UNRESERVED_BYTES)
  expect(
    checkStoreCapacity(other, serializeDocument(other).length, CONSUL_ADDRESS, false),
  ).toMatchObject({
    grave: true,
    next: expect.stringContaining('remove DATABASE`'),
  })
  expect(checkStoreCapacity(document, UNRESERVED_BYTES / 2, CONSUL_ADDRESS, false)).toBeUndefined()
})

test('a member named "history" is not mistaken for the timeline history', () => {
  const document = documentWithKey('service/shop/members/history', UNRESERVED_BYTES)
  const finding = checkStoreCapacity(
    document,
    serializeDocument(document).length,
    CONSUL_ADDRESS,
    false,
  )
  expect(finding?.next).toContain('remove DATABASE`')
})

test('a full store accepts small changes and changes that shrink it', () => {
  expect([
    fitsInStore(UNRESERVED_BYTES + 1, 2000),
    fitsInStore(UNRESERVED_BYTES + 1, 100),
    fitsInStore(UNRESERVED_BYTES * 2, -1),
  ]).toEqual([false, true, true])
})
