/** Tests which agents report that a default port or directory was taken. */
import { expect, test } from '@jest/globals'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import type { Origins } from '../../../src/agent/configuration/origins.ts'
import { listTakenDefaults } from '../../../src/agent/health/taken-defaults.ts'

const DEFAULTS = {
  host: '0.0.0.0',
  port: 7946,
  api: '127.0.0.1:7980',
  dataDir: './murmur-data',
  origins: { usual: 'flag', of: {} } as Origins,
}
const SECOND = { port: 7947, api: '127.0.0.1:7981', dataDir: './murmur-data-2' }
const PROGRAM: Origins = { usual: 'program', of: {} }

test.each<[string, Partial<typeof DEFAULTS>, string[]]>([
  ['got all defaults', {}, []],
  ['got another gossip port', { port: 7947 }, ['bind']],
  ['got another API port', { api: '127.0.0.1:7981' }, ['api']],
  ['was started twice', SECOND, ['bind', 'api', 'dataDir']],
  ['is in an application, and got another port', { port: 7947, origins: PROGRAM }, ['bind']],
  ['is a further instance of an application', { ...SECOND, origins: PROGRAM }, []],
  ['listens on loopback', { ...SECOND, host: '127.0.0.1' }, []],
  ['has its API turned off', { api: '', origins: { usual: 'flag', of: { api: 'flag' } } }, []],
])('an agent that %s lists exactly the defaults that matter', (_, actual, expected) => {
  const { host, port, api, dataDir, origins } = { ...DEFAULTS, ...actual }
  const configuration = { ...configurationOf({}), bind: `${host}:7946`, dataDir, origins }
  const taken = listTakenDefaults(configuration, { host, port }, api)
  expect(taken.map(({ setting }) => setting)).toEqual(expected)
})
