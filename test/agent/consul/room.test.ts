/** Tests the databases.full finding and the size limit of the Consul store. */
import { expect, test } from '@jest/globals'
import { EMPTY, putKey, textOf, type Document } from '../../../src/agent/consul/document.js'
import { fullFinding, hasRoom, ROOM } from '../../../src/agent/consul/room.js'

const PLACE = '127.0.0.1:8500'

function filled(key: string, bytes: number): Document {
  return putKey(EMPTY, key, { value: 'x'.repeat(bytes) })[0]
}

test('databases.full names the largest key and how to shrink it', () => {
  const document = filled('service/shop/history', ROOM * 0.85)
  const finding = fullFinding(document, textOf(document).length, PLACE, false)
  expect(finding).toMatchObject({ code: 'databases.full', grave: false })
  expect(finding?.evidence).toEqual({ percent: 80, largestKey: 'service/shop/history' })
  expect(finding?.next).toContain('max_timelines_history=20 shop')
  expect(finding?.next).toContain(
    '`curl -X DELETE http://127.0.0.1:8500/v1/kv/service/shop/history`',
  )
  const guarded = fullFinding(document, textOf(document).length, PLACE, true)
  expect(guarded?.next).toContain("`curl -H 'X-Consul-Token: TOKEN' -X DELETE")
  const other = filled('service/old/config', ROOM)
  expect(fullFinding(other, textOf(other).length, PLACE, false)).toMatchObject({
    grave: true,
    next: expect.stringContaining('remove DATABASE`'),
  })
  expect(fullFinding(document, ROOM / 2, PLACE, false)).toBeUndefined()
})

test('a member named "history" is not mistaken for the timeline history', () => {
  const document = filled('service/shop/members/history', ROOM)
  const finding = fullFinding(document, textOf(document).length, PLACE, false)
  expect(finding?.next).toContain('remove DATABASE`')
})

test('a full store accepts small changes and changes that shrink it', () => {
  expect([hasRoom(ROOM + 1, 2000), hasRoom(ROOM + 1, 100), hasRoom(ROOM * 2, -1)]).toEqual([
    false,
    true,
    true,
  ])
})
