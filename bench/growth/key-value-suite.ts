/** The suite of the built-in store: requests, bulk commands, backups and repair. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { VALUE } from './contents.ts'
import { createKeyspaces, startRing } from './real-ring.ts'
import { createCaseBuilders, range, single, type Suite } from './suite.ts'

const ROWS_AT_ONCE = 1000
const REPAIR_ROUNDS = 40

type Limit = 'rows' | 'keyspaces'
const { drain, http, command, client, library, idle } = createCaseBuilders<Limit>()

export const keyValueStore: Suite<Limit> = {
  name: 'key-value store',
  limits: {
    rows: { small: [900, 1000], large: [18_000, 20_000] },
    keyspaces: { small: [1, 1], large: [230, 250] },
  },
  start(subject, { rows }) {
    const lines = range(rows).map((i) => `key${i},${VALUE}\n`)
    writeFileSync(join(subject.folder, 'rows.csv'), lines.join(''))
    return startRing(subject, { kv: true })
  },
  async fill(application) {
    await createKeyspaces(application)
    const rows = range(application.sizes.rows).map((i): [string, string] => [`key${i}`, VALUE])
    while (rows.length > 0)
      await application.client.batch('shop', { put: rows.splice(0, ROWS_AT_ONCE) })
  },
  cases: [
    http('GET /v1/kv/shop/key1'),
    http(['PUT /v1/kv/shop/key1', () => VALUE]),
    http('GET /v1/kv/shop/key1/replicas'),
    http('GET /v1/status'),
    http('GET /v1/doctor'),
    drain(),
    http('GET /v1/repair', 'keyspaces'),
    http('GET /metrics', 'keyspaces'),
    client(
      'get',
      ({ client: api }) =>
        (i) =>
          api.get('shop', `key${i % 900}`),
    ),
    client(
      'put',
      ({ client: api }) =>
        (i) =>
          api.put('shop', `key${i % 900}`, VALUE),
    ),
    client(
      'batch of 100 reads',
      ({ client: api }) =>
        () =>
          api.batch('shop', { get: range(100).map((i) => `key${i}`) }),
    ),
    command('kv get shop key1'),
    command('kv top --seconds 1'),
    command('kv latency'),
    command('history'),
    command('convergence'),
    idle(),
    command('kv import shop rows.csv --no-header', 'rows'),
    command('kv verify shop rows.csv --no-header', 'rows'),
    command('snapshot save a.snapshot', 'rows', 'keyspaces'),
    command('snapshot list a.snapshot', 'rows', 'keyspaces'),
    command('keyspace drop shop --wait'),
    command('snapshot restore a.snapshot --keyspace shop', 'rows'),
    command('keyspace create other --replication dc1=3 --wait'),
    single(
      library(
        `${REPAIR_ROUNDS} rounds of repair`,
        ({ agents, client: api }) =>
          async () => {
            const countRounds = async (): Promise<number> => {
              const texts = await Promise.all(agents.map((agent) => agent.metrics()))
              return texts.reduce(
                (sum, text) =>
                  sum + Number(/^murmur_repair_segments_total\S* (\d+)/m.exec(text)?.[1]),
                0,
              )
            }
            const before = await countRounds()
            await api.repairNow()
            do await sleep(1000)
            while ((await countRounds()) < before + REPAIR_ROUNDS)
          },
        'rows',
      ),
    ),
  ],
}
