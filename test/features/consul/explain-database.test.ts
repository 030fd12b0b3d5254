/** `murmur explain database` shows the current primary and why the previous one lost its role. */
import { expect, test } from '@jest/globals'
import { formatDatabaseHistory } from '../../../src/features/consul/cli/database-layout.ts'
import { formatDateTime } from '../../../src/cli/layout/time.ts'
import type { DatabaseHistoryResponse } from '../../../src/client/api/database-schemas.ts'

const START = Date.UTC(2026, 0, 2, 3, 12, 14)
const isoTime = (seconds: number): string => new Date(START + seconds * 1000).toISOString()
const displayTime = (seconds: number): string => formatDateTime(START + seconds * 1000)

const secondTerm = {
  ...{ primary: 'pg2', since: isoTime(30), until: null, silentSince: null },
  node: { hostId: 'b', name: 'h2', liveness: 'up', seenSince: isoTime(-9000) },
} as const
const firstTerm = {
  ...{ primary: 'pg1', since: isoTime(-7200), until: isoTime(30), silentSince: isoTime(0) },
  node: { hostId: 'a', name: 'h1', liveness: 'down', seenSince: isoTime(1) },
} as const

test.each<[what: string, terms: DatabaseHistoryResponse['terms'], lines: readonly string[]]>([
  [
    'a new primary took over from an unresponsive one',
    [secondTerm, firstTerm],
    [
      `shop: pg2 has been the primary since ${displayTime(30)} (30.0 s ago), on node h2.`,
      `Previous primary: pg1, from ${displayTime(-7200)}: its Patroni was last seen at ${displayTime(0)} and lost the leader key 30.0 s later. Node h1 has been down since ${displayTime(1)}.`,
    ],
  ],
  [
    'no new primary has been elected yet',
    [{ ...firstTerm, node: { ...firstTerm.node, liveness: 'up' } }],
    [
      `shop: no primary since ${displayTime(30)} (30.0 s ago).`,
      `Previous primary: pg1, from ${displayTime(-7200)}: its Patroni was last seen at ${displayTime(0)} and lost the leader key 30.0 s later.`,
    ],
  ],
  [
    'the previous primary stepped down in a switchover',
    [secondTerm, { ...firstTerm, silentSince: null }],
    [
      `shop: pg2 has been the primary since ${displayTime(30)} (30.0 s ago), on node h2.`,
      `Previous primary: pg1, from ${displayTime(-7200)} until it stepped down at ${displayTime(30)}.`,
    ],
  ],
])('explain database: %s', (_, terms, lines) => {
  expect(formatDatabaseHistory({ database: 'shop', terms }, START + 60_000)).toEqual(lines)
})
