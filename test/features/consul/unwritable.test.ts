/**
 * Tests the database.unwritable finding. test/deploy/postgresql.sh checks the same against real
 * servers.
 */
import { expect, test } from '@jest/globals'
import {
  EMPTY_DOCUMENT,
  putKey,
  type ConsulDocument,
} from '../../../src/features/consul/agent/document.ts'
import { findUnwritableDatabases } from '../../../src/features/consul/agent/unwritable.ts'
import { createFinding } from '../../../src/reports/finding.ts'

const NO_QUORUM_FINDING = createFinding(
  'locks.frozen',
  { voters: 1, unavailable: ['db2'], arePrevious: false },
  ['Start db2 again.'],
)

function createDocument(
  keys: Readonly<Record<string, string>>,
  folder = 'service/shop/',
): ConsulDocument {
  return Object.entries({ initialize: '7', ...keys }).reduce(
    (document, [key, value]) => putKey(document, folder + key, { value: btoa(value) })[0],
    EMPTY_DOCUMENT,
  )
}

const documentWithLeader = (config: object): ConsulDocument =>
  createDocument({ leader: 'pg1', 'members/pg1': '{}', config: JSON.stringify(config) })
const findUnwritable = (document: ConsulDocument, seconds = 0, outage?: typeof NO_QUORUM_FINDING) =>
  findUnwritableDatabases(
    { latest: document, msSinceLastResponse: seconds * 1000 },
    ['service/requested/'],
    outage,
  )

test("without a lock quorum, a database is unwritable after Patroni's timeout, with the quorum advice", () => {
  expect(findUnwritable(documentWithLeader({}), 60)).toEqual([])
  expect(findUnwritable(documentWithLeader({}), 19, NO_QUORUM_FINDING)).toEqual([])
  expect(
    findUnwritable(documentWithLeader({ loop_wait: 2, retry_timeout: 5 }), 7, NO_QUORUM_FINDING),
  ).toHaveLength(1)
  expect(findUnwritable(documentWithLeader({}), 20, NO_QUORUM_FINDING)).toMatchObject([
    {
      code: 'database.unwritable',
      database: 'shop',
      grave: true,
      next: NO_QUORUM_FINDING.next,
      evidence: { reason: 'no-store' },
    },
  ])
})

test.each([{ pause: true }, { failsafe_mode: true }])(
  'a database with %j stays writable without a lock quorum',
  (config) => {
    expect(findUnwritable(documentWithLeader(config), 60, NO_QUORUM_FINDING)).toEqual([])
  },
)

test('an agent that never read the store reports the databases that Patroni requested', () => {
  expect(findUnwritable(EMPTY_DOCUMENT, 20, NO_QUORUM_FINDING)).toMatchObject([
    { database: 'requested' },
  ])
  expect(findUnwritable(EMPTY_DOCUMENT, 20)).toEqual([])
})

test('a database without a primary is critical unless all its members are shut down', () => {
  expect(
    findUnwritable(createDocument({ 'members/pg2': '{}', config: 'junk' }, 'staging/shop/')),
  ).toMatchObject([
    { database: 'staging/shop', grave: true, next: expect.stringContaining('failover shop`') },
  ])
  expect(findUnwritable(createDocument({}))).toMatchObject([
    { grave: false, next: expect.stringContaining('remove shop`') },
  ])
})

test('advice for a custom namespace does not use the default Patroni configuration file', () => {
  const advice = (folder: string, keys = {}) =>
    findUnwritable(createDocument(keys, folder))[0]?.next
  expect(advice('service/shop/')).toContain('-c /etc/patroni/config.yml remove shop`')
  expect(advice('staging/shop/')).toContain('-c FILE remove shop` (FILE has the settings')
  expect(advice('staging/shop/', { 'members/pg2': '{}' })).toContain('-c FILE failover shop`')
})

test.each([
  ['service/shop/1/', '-c /etc/patroni/config.yml remove shop --group 1`'],
  ['db/eu/shop/', '-c FILE remove shop`'],
  ['service/eu/shop/', '-c FILE remove shop`'],
  ['service/17/', '-c /etc/patroni/config.yml remove 17`'],
  ['shop/', '-c FILE remove shop`'],
])('advice for %s names the scope in patronictl syntax', (folder, advice) => {
  expect(findUnwritable(createDocument({}, folder))[0]?.next).toContain(advice)
})
