/** Tests the Consul-compatible catalogue, health and service registration API. */
import { expect, test } from '@jest/globals'
import { catalogueAnswer } from '../../../src/agent/consul/catalogue-calls.js'
import type { ServiceInstance } from '../../../src/cluster/reports/service-facts.js'
import { OperatorError } from '../../../src/agent/failure.js'
import type { ServiceWish } from '../../../src/client/wishes.js'
import { noServices } from '../services/no-services.js'

function instance(node: string, fields: Partial<ServiceInstance> = {}): ServiceInstance {
  const about = {
    id: 'web:80',
    name: 'web',
    port: 80,
    tags: ['blue'],
    texts: [['v', '3']] as const,
  }
  return {
    ...about,
    node,
    hostId: node,
    dc: 'dc1',
    rack: 'r',
    host: '10.0.0.1',
    state: 'up',
    words: '',
    ...fields,
  }
}

const all = [
  instance('n2'),
  instance('n1', { state: 'failing', words: 'exit code 2' }),
  instance('n1', { id: 'db:1', name: 'db', tags: ['primary'] }),
]

async function ask(method: string, target: string, body: unknown = {}, said: unknown[] = []) {
  const { pathname: path, searchParams: query } = new URL(target, 'http://agent')
  const { signal } = new AbortController()
  const call = { method, path, query, signal, body: Buffer.from(JSON.stringify(body)) }
  const own = {
    add: (id: string, setting: ServiceWish) => {
      if (setting.host === 'far.invalid' && setting.http !== undefined)
        throw new OperatorError('services.elsewhere', 'It is another host.', '')
      said.push([id, setting])
    },
    remove: (id: string) => said.push(id) > 0,
    say: (...given: unknown[]) => said.push(given) > 0 && given[0] !== 'unknown',
  }
  const answer = await catalogueAnswer(call, {
    known: { ...noServices.known, all, version: 7 },
    own,
  })
  const text = answer?.body
  return typeof text === 'string' && text !== '' ? (JSON.parse(text) as unknown) : answer && text
}

test('catalog and health routes list services with their tags, in the same order', async () => {
  expect(await ask('GET', '/v1/catalog/services')).toEqual({ web: ['blue'], db: ['primary'] })
  expect(await ask('GET', '/v1/catalog/service/web')).toMatchObject([
    { Node: 'n1', ServicePort: 80, ServiceMeta: { v: '3' } },
    { Node: 'n2', ServiceAddress: '10.0.0.1' },
  ])
  expect(await ask('GET', '/v1/health/service/web')).toMatchObject([
    { Node: { Node: 'n1' }, Checks: [{ Status: 'critical', Output: 'exit code 2' }] },
    { Node: { Node: 'n2' }, Service: { Port: 80 }, Checks: [{ Status: 'passing' }] },
  ])
  expect(await ask('GET', '/v1/health/service/web?passing&tag=blue')).toHaveLength(1)
  expect(await ask('GET', '/v1/health/service/web?tag=blue&tag=green')).toEqual([])
  expect(await ask('GET', '/v1/health/state/critical')).toMatchObject([{ Node: 'n1' }])
})

test('unsupported parameters and routes are rejected, and KV routes are not handled', async () => {
  await expect(ask('GET', '/v1/catalog/service/web?filter=x')).rejects.toThrow('parameter filter')
  await expect(ask('GET', '/v1/health/node/n1')).rejects.toThrow(
    'Not supported: GET /v1/health/node/n1',
  )
  expect(await ask('GET', '/v1/kv/a')).toBeUndefined()
})

test('the dc parameter filters instances and rejects an unknown datacenter', async () => {
  expect(await ask('GET', '/v1/catalog/datacenters')).toEqual(['dc1', 'dc2'])
  expect(await ask('GET', '/v1/health/service/web?dc=dc1')).toHaveLength(2)
  expect(await ask('GET', '/v1/health/service/web?dc=dc2')).toEqual([])
  await expect(ask('GET', '/v1/health/service/web?dc=dc3')).rejects.toThrow('datacenter dc3')
})

test('an unsupported health check is rejected, never silently dropped', async () => {
  const said: unknown[] = []
  const register = (Check: object) =>
    ask('PUT', '/v1/agent/service/register', { Name: 'web', Port: 80, Check }, said)
  await expect(register({ Args: ['/bin/true'] })).rejects.toThrow('type args')
  await expect(register({ GRPC: 'localhost:80' })).rejects.toThrow('type grpc')
  await expect(register({ TCP: 'localhost:8080' })).rejects.toThrow(/tcp .*port/)
  await expect(register({ HTTP: 'localhost:80/health' })).rejects.toThrow(
    /"localhost:80\/health" .*URL/,
  )
  await register({ HTTP: 'https://localhost/primary', TTL: '', Args: [], GRPC: null })
  expect(said).toMatchObject([['web', { https: ':443/primary' }]])
})

test('services can register, update their health, enter maintenance and deregister', async () => {
  const said: unknown[] = []
  const check = {
    HTTP: 'http://10.0.0.5:8008/primary',
    Interval: '5s',
    DeregisterCriticalServiceAfter: '150.0s',
  }
  const pg = { ID: 'shop/pg1', Address: '10.0.0.5', Port: 5432, Tags: ['primary'], Check: check }
  await ask('PUT', '/v1/agent/service/register', { Name: 'shop', ...pg }, said)
  await ask('PUT', '/v1/agent/check/fail/service:shop%2Fpg1?note=full', {}, said)
  await ask('PUT', '/v1/agent/service/maintenance/shop%2Fpg1?enable=true', {}, said)
  await ask('PUT', '/v1/agent/service/deregister/shop%2Fpg1', {}, said)
  const place = { name: 'shop', host: '10.0.0.5', port: 5432, tags: ['primary'], texts: {} }
  expect(said).toEqual([
    ['shop/pg1', { ...place, http: ':8008/primary', every: 5, forget: 150 }],
    ['shop/pg1', 'failing', 'full'],
    ['shop/pg1', 'draining', ''],
    'shop/pg1',
  ])
  said.length = 0
  const ttl = { Name: 'job', Port: 1, Check: { TTL: '1m30s' } }
  await ask('PUT', '/v1/agent/service/register', ttl, said)
  const update = { Status: 'critical', Output: 'no disk' }
  await ask('PUT', '/v1/agent/check/update/service:job', update, said)
  await ask('PUT', '/v1/agent/service/maintenance/job?enable=false', {}, said)
  expect(said).toMatchObject([
    ['job', { heartbeat: 90 }],
    ['job', 'failing', 'no disk'],
    ['job', 'resumed', ''],
  ])
  const far = {
    Name: 'far',
    Address: 'far.invalid',
    Port: 1,
    Check: { HTTP: 'http://far.invalid/' },
  }
  said.length = 0
  await ask('PUT', '/v1/agent/service/register', far, said)
  expect(said).toMatchObject([['far', { host: 'far.invalid', http: undefined }]])
  await expect(ask('PUT', '/v1/agent/check/pass/unknown')).rejects.toThrow('Unknown service ID')
  await expect(ask('PUT', '/v1/agent/service/register', { Name: 'a b' })).rejects.toThrow('Invalid')
})

test('boolean parameters are parsed as in Go', async () => {
  const said: unknown[] = []
  const maintain = (query: string) =>
    ask('PUT', `/v1/agent/service/maintenance/web${query}`, {}, said)
  for (const word of ['True', '1', 'False']) await maintain(`?enable=${word}`)
  for (const query of ['', '?enable=yes']) await expect(maintain(query)).rejects.toThrow('enable')
  expect(said).toEqual(['draining', 'draining', 'resumed'].map((word) => ['web', word, '']))
  expect(await ask('GET', '/v1/health/service/web?passing=0')).toHaveLength(2)
})

test.each([
  [{ HTTP: 'http://localhost/ready' }, { HTTP: 'https://localhost/alive' }],
  [{ TTL: '10s' }, { TTL: '1h' }],
])('two checks of the same kind are rejected: %j', async (...Checks) => {
  const register = (given: object[]) =>
    ask('PUT', '/v1/agent/service/register', { Name: 'web', Port: 80, Checks: given })
  await expect(register(Checks)).rejects.toThrow('more than one')
  expect(await register([{ HTTP: 'http://localhost/' }, { TTL: '10s' }])).toBe('')
})

test('null fields and zero durations count as unset', async () => {
  const said: unknown[] = []
  const register = (fields: object) =>
    ask('PUT', '/v1/agent/service/register', { Name: 'web', Port: 80, ...fields }, said)
  const zeros = { TTL: '0s', DeregisterCriticalServiceAfter: '0s' }
  await register({ Checks: [{ HTTP: 'http://localhost/', ...zeros }] })
  await register({ ID: null, Address: null, Check: { HTTP: 'http://localhost/', TTL: null } })
  const web = { name: 'web', port: 80, http: ':80/', every: 5, tags: [], texts: {} }
  expect(said).toEqual([
    ['web', web],
    ['web', web],
  ])
})

test('service names and tags match case-insensitively, as in DNS', async () => {
  for (const route of ['catalog/service', 'health/service', 'health/checks'])
    expect(await ask('GET', `/v1/${route}/WEB?tag=Blue`)).toHaveLength(2)
})

test('the "service:" prefix is stripped from check IDs but not from service IDs', async () => {
  const said: unknown[] = []
  await ask('PUT', '/v1/agent/service/maintenance/service:80?enable=true', {}, said)
  await ask('PUT', '/v1/agent/check/pass/service:service:80', {}, said)
  expect(said).toEqual(['draining', 'up'].map((word) => ['service:80', word, '']))
})
