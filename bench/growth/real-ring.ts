/** The ring of three real agents on which the suites of rows, locks and stores run. */
import { at } from '../../src/base/assert.ts'
import { until } from '../../test/harness/until.ts'
import { listKeyspaces } from './contents.ts'
import type { Subject } from './subject.ts'
import { API } from './application-requests.ts'
import { CONSUL, range, type Application } from './suite.ts'

export const RING_SIZE = 3
/** Below the limit of pending change requests. */
const KEYSPACES_AT_ONCE = 60

export const getApi = (index: number): string => (index === 0 ? API : `127.0.0.1:${7001 + index}`)
const getBind = (index: number): string => `127.0.0.1:${7100 + index}`

export function getRingSettings(index: number) {
  const identity = { name: `n${index}`, cluster: 'growth', dataDir: `n${index}` }
  const gossip = { bind: getBind(index), seeds: range(RING_SIZE).map(getBind), expect: RING_SIZE }
  return { ...identity, ...gossip, api: getApi(index), ...(index === 0 && { consul: CONSUL }) }
}

export function startRing(subject: Subject, settings: object): Promise<void> {
  return subject.startAgents(range(RING_SIZE).map((i) => ({ ...getRingSettings(i), ...settings })))
}

export async function createKeyspaces({ client, sizes }: Application<'keyspaces'>): Promise<void> {
  const names = listKeyspaces(sizes.keyspaces)
  for (let done = 0; done < names.length;) {
    const batch = names.slice(done, (done += KEYSPACES_AT_ONCE))
    for (const keyspace of batch)
      await client.change({ kind: 'create', keyspace, replication: { dc1: 3 } })
    await client.ensureKeyspace(at(batch, batch.length - 1), { dc1: 3 })
  }
  await until(async () => (await client.cluster()).keyspaces.length === names.length)
}
