/** Tests that both ends of a stream yield to the requests that their node serves. */
import { expect, test } from '@jest/globals'
import type { Millis } from '../../../../src/base/machine.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import { joinNodes, storeRows, streamTo } from './data-cluster/movements.ts'

const MIB = 1024 * 1024
const REQUEST_INTERVAL_MS: Millis = 200

/** Returns how long n2 takes to stream 4 MB from n1, while the timers of one of them are late. */
async function measureJoin(busy: string, hasClients: boolean): Promise<Millis> {
  const cluster = await startWithRowServices({ dc1: 1 }, { dc1: 2 })
  const { keyspace, time } = cluster
  const row = { keyspace, value: new Uint8Array(20_000) }
  const stamp = { millis: 1, counter: 0, hostId: hostIdFor('n1') }
  const rows = Array.from({ length: 200 }, (_, i) =>
    encodeRowEntry({ ...row, key: encodeUtf8(`k${i}`), stamp }),
  )
  await storeRows(cluster, ['n1'], rows)
  await joinNodes(cluster, ['n2@dc1/rack1'])
  const node = cluster.getNode(busy)
  node.services.setStreamingRate(MIB)
  node.timerLagMs = 10
  const read = (): void => {
    void cluster.clients.start({ key: 'other', level: 'ONE', via: busy })
    time.after(REQUEST_INTERVAL_MS, read)
  }
  if (hasClients) read()
  const startedAt = time.now
  expect(await streamTo(cluster, ['n2'])).toBe(true)
  return time.now - startedAt
}

test.each([
  { end: 'sender', name: 'n1' },
  { end: 'receiver', name: 'n2' },
])('a busy $end slows its stream down if it has clients', async ({ name }) => {
  expect(await measureJoin(name, true)).toBeGreaterThan(2 * (await measureJoin(name, false)))
})
