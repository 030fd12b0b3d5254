/**
 * Tests how `GET /v1/databases/NAME` resolves a Patroni scope that exists in several namespaces.
 */
import { expect, test } from '@jest/globals'
import { databaseStory } from '../../../src/agent/api/database-story.js'
import type { PrimaryTerm } from '../../../src/agent/api/sources.js'

const view = { members: [] } as unknown as ReturnType<Known['view']>
type Known = Parameters<typeof databaseStory>[1]

function term(namespace: string | undefined, database: string, primary: string): PrimaryTerm {
  return { namespace, database, primary, host: 'h', since: 0, until: null, heard: null }
}

const sources = {
  view: () => view,
  record: () => undefined,
  primaries: () =>
    Promise.resolve([
      term('staging', 'shop', 'pg7'),
      term('service', 'shop', 'pg1'),
      term('', 'bare', 'pg3'),
      term('staging', 'bank', 'pg4'),
      term(undefined, 'old', 'pg5'),
    ]),
} as unknown as Known

test.each([
  ['shop', 'pg1'],
  ['staging/shop', 'pg7'],
  ['/bare', 'pg3'],
  // A name without a namespace still resolves, for existing scripts.
  ['bare', 'pg3'],
  ['bank', 'pg4'],
  ['old', 'pg5'],
])('the database name %s resolves to the right primary', async (name, primary) => {
  expect(await databaseStory(name, sources)).toMatchObject({
    status: 200,
    body: { terms: [{ primary }] },
  })
})

test('an unknown database name gives 404 with the known names', async () => {
  expect(await databaseStory('shops', sources)).toMatchObject({
    status: 404,
    body: {
      error: { next: expect.stringContaining(' /bare, old, shop, staging/bank, staging/shop.') },
    },
  })
})
