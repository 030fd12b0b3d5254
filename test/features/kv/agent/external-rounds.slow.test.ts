/** Tests how an agent sizes the repair rounds of an external store. */
import { expect, test } from '@jest/globals'
import { Client } from '../../../../src/client/index.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { until } from '../../../harness/until.ts'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0', externalData: true, tokens: 2 })

/** Returns how many rounds as wide as the first one would cover the ring. */
async function estimateRounds(bytes: number): Promise<number> {
  const client = new Client({ agents: (await start('n1', { expect: 1 })).api })
  await until(async () => (await client.moves()).epoch !== null)
  await client.reportStoreEpoch(1, { id: 'a', bytes })
  await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 1 } })
  for await (const task of client.dataPlaneTasks({ repair: true }))
    if (task.kind === 'promise') {
      const [left, right] = task.range
      return 2 ** 64 / Number(BigInt.asUintN(64, BigInt(right) - BigInt(left)))
    }
  throw new Error('the tasks have ended')
}

test.each([
  ['at most 32 MiB of the size that an external store reports', 32 * 2 ** 30, 1024],
  [
    'a bounded share of the ring, however large an external store is',
    Number.MAX_SAFE_INTEGER,
    4096,
  ],
])('a repair round covers %s', async (_, bytes, expected) => {
  const rounds = await estimateRounds(bytes)
  expect(Math.round(rounds)).toBeGreaterThanOrEqual(expected)
  // Both parts of the range that wraps around get as many rounds as all of it, so they are narrower.
  expect(rounds).toBeLessThan(expected * 2 ** 16)
})
