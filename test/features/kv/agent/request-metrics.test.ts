/** Tests that the metric of row requests counts exactly the results that clients receive. */
import { expect, test } from '@jest/globals'
import { MAX_ROW_KEY_BYTES } from '../../../../src/features/kv/core/row.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { until } from '../../../harness/until.ts'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0' })

test('every route for rows counts each result once, by its error code', async () => {
  const { api } = await start('n1', { kv: true, expect: 1 })
  const send = async (method: string, path: string, body?: object): Promise<string> => {
    const headers = { 'content-type': 'application/json' }
    const init = { method, ...(body && { headers, body: JSON.stringify(body) }) }
    return (await fetch(`http://${api}${path}`, init)).text()
  }
  const readCounts = async (): Promise<Record<string, number>> => {
    const text = await send('GET', '/metrics')
    const samples = text.matchAll(/^murmur_row_requests_total\{outcome="(.+)"\} (\d+)$/gm)
    return Object.fromEntries(
      [...samples].map(([, outcome = '', count]) => [outcome, Number(count)]),
    )
  }
  const hasKeyspace = async () =>
    (await send('GET', '/v1/kv/shop/a/replicas')).includes('"replicas"')
  await until(async () => (await send('GET', '/metrics')).includes('tombstones_pending'), 'a ring')
  await send('POST', '/v1/changes', { kind: 'create', keyspace: 'shop', replication: { dc1: 1 } })
  await until(hasKeyspace, 'the keyspace')
  const zeros = { 'kv.refused': 0, 'kv.timeout': 0, 'kv.lost': 0, 'kv.busy': 0 }
  expect(await readCounts()).toEqual({ ...zeros, ok: 0, 'kv.unavailable': 0 })

  const tooLong = 'k'.repeat(MAX_ROW_KEY_BYTES + 1)
  // An agent that has just started waits 3 s for more replicas. A shorter timeout would race with that.
  for (const query of ['?level=ONE', '?level=TWO&timeout=20000']) {
    for (const method of ['PUT', 'GET', 'DELETE']) await send(method, `/v1/kv/shop/a${query}`)
    await send('POST', `/v1/kv/shop${query}`, { get: ['a', 'b', tooLong] })
    await send('POST', `/v1/kv/shop${query}`, { delete: ['a', 'b', tooLong] })
    const writes = ['a', 'b', tooLong].map((key) => ({ key, delete: true }))
    await send('POST', `/v1/kv/shop/writes${query}`, { writes })
  }
  await send('POST', '/v1/kv/shop', { get: 1 })
  await send('GET', '/v1/kv/none/a')
  expect(await readCounts()).toEqual({
    ...zeros,
    ok: 9,
    'kv.unavailable': 9,
    'kv.too-long': 6,
    'kv.malformed': 1,
    'kv.no-keyspace': 1,
  })
})
