/**
 * Tests how `GET /v1/databases/NAME` resolves a Patroni scope that exists in several namespaces.
 */
import { expect, test } from '@jest/globals'
import { serveDatabaseHistory } from '../../../src/features/consul/agent/database-history.ts'
import type { Term } from '../../../src/features/consul/agent/document.ts'

const view = { members: [] } as unknown as ReturnType<HistorySources['view']>
type HistorySources = Parameters<typeof serveDatabaseHistory>[1]

function createTerm(namespace: string | undefined, database: string, primary: string): Term {
  return { namespace, database, primary, host: 'h', since: 0, until: null, heard: null }
}

const sources = {
  view: () => view,
  record: () => undefined,
  primaries: () =>
    Promise.resolve([
      createTerm('staging', 'shop', 'pg7'),
      createTerm('service', 'shop', 'pg1'),
      createTerm('', 'bare', 'pg3'),
      createTerm('staging', 'bank', 'pg4'),
      createTerm(undefined, 'old', 'pg5'),
    ]),
} as unknown as HistorySources

test.each([
  ['shop', 'pg1'],
  ['staging/shop', 'pg7'],
  ['/bare', 'pg3'],
  // A name without a namespace still resolves, for existing scripts.
  ['bare', 'pg3'],
  ['bank', 'pg4'],
  ['old', 'pg5'],
])('the database name %s resolves to the right primary', async (name, primary) => {
  expect(await serveDatabaseHistory(name, sources)).toMatchObject({
    status: 200,
    body: { terms: [{ primary }] },
  })
})

test('an unknown database name gives 404 with the known names', async () => {
  expect(await serveDatabaseHistory('shops', sources)).toMatchObject({
    status: 404,
    body: {
      error: { next: expect.stringContaining(' /bare, old, shop, staging/bank, staging/shop.') },
    },
  })
})
