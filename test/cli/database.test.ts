/** `murmur explain database` shows the current primary and why the previous one lost its role. */
import { expect, test } from '@jest/globals'
import { formatDatabaseHistory } from '../../src/features/consul/cli/database-layout.js'
import { formatDateTime } from '../../src/cli/layout/time.js'
import type { DatabaseHistoryResponse } from '../../src/client/database-schemas.js'

const START = Date.UTC(2026, 0, 2, 3, 12, 14)
const at = (seconds: number): string => new Date(START + seconds * 1000).toISOString()
const time = (seconds: number): string => formatDateTime(START + seconds * 1000)

const second = {
  ...{ primary: 'pg2', since: at(30), until: null, silentSince: null },
  node: { hostId: 'b', name: 'h2', liveness: 'up', seenSince: at(-9000) },
} as const
const first = {
  ...{ primary: 'pg1', since: at(-7200), until: at(30), silentSince: at(0) },
  node: { hostId: 'a', name: 'h1', liveness: 'down', seenSince: at(1) },
} as const

test.each<[what: string, terms: DatabaseHistoryResponse['terms'], lines: readonly string[]]>([
  [
    'a new primary took over from an unresponsive one',
    [second, first],
    [
      `shop: pg2 has been the primary since ${time(30)} (30.0 s ago), on node h2.`,
      `Previous primary: pg1, from ${time(-7200)}: its Patroni was last seen at ${time(0)} and lost the leader key 30.0 s later. Node h1 has been down since ${time(1)}.`,
    ],
  ],
  [
    'no new primary has been elected yet',
    [{ ...first, node: { ...first.node, liveness: 'up' } }],
    [
      `shop: no primary since ${time(30)} (30.0 s ago).`,
      `Previous primary: pg1, from ${time(-7200)}: its Patroni was last seen at ${time(0)} and lost the leader key 30.0 s later.`,
    ],
  ],
  [
    'the previous primary stepped down in a switchover',
    [second, { ...first, silentSince: null }],
    [
      `shop: pg2 has been the primary since ${time(30)} (30.0 s ago), on node h2.`,
      `Previous primary: pg1, from ${time(-7200)} until it stepped down at ${time(30)}.`,
    ],
  ],
])('explain database: %s', (_, terms, lines) => {
  expect(formatDatabaseHistory({ database: 'shop', terms }, START + 60_000)).toEqual(lines)
})
