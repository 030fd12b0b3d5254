/** Tests the Consul-compatible catalogue, health and service registration API. */
import { expect, test } from '@jest/globals'
import { handleCatalogueCall } from '../../../src/features/consul/agent/catalogue-handlers.js'
import type { ServiceInstance } from '../../../src/cluster/reports/service-metadata.js'
import { OperatorError } from '../../../src/agent/failure.js'
import type { ServiceDefinition } from '../../../src/client/request-schemas.js'
import { noServices } from '../services/no-services.js'

function createInstance(node: string, fields: Partial<ServiceInstance> = {}): ServiceInstance {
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

const instances = [
  createInstance('n2'),
  createInstance('n1', { state: 'failing', words: 'exit code 2' }),
  createInstance('n1', { id: 'db:1', name: 'db', tags: ['primary'] }),
]

async function sendRequest(
  method: string,
  target: string,
  body: unknown = {},
  calls: unknown[] = [],
) {
  const { pathname: path, searchParams: query } = new URL(target, 'http://agent')
  const { signal } = new AbortController()
  const call = { method, path, query, signal, body: Buffer.from(JSON.stringify(body)) }
  const localServices = {
    add: (id: string, setting: ServiceDefinition) => {
      if (setting.host === 'far.invalid' && setting.http !== undefined)
        throw new OperatorError('services.elsewhere', 'It is another host.', '')
      calls.push([id, setting])
    },
    remove: (id: string) => calls.push(id) > 0,
    reportStatus: (...given: unknown[]) => calls.push(given) > 0 && given[0] !== 'unknown',
  }
  const answer = await handleCatalogueCall(call, {
    known: { ...noServices.known, all: instances, version: 7 },
    own: localServices,
  })
  const text = answer?.body
  return typeof text === 'string' && text !== '' ? (JSON.parse(text) as unknown) : answer && text
}

test('catalog and health routes list services with their tags, in the same order', async () => {
  expect(await sendRequest('GET', '/v1/catalog/services')).toEqual({
    web: ['blue'],
    db: ['primary'],
  })
  expect(await sendRequest('GET', '/v1/catalog/service/web')).toMatchObject([
    { Node: 'n1', ServicePort: 80, ServiceMeta: { v: '3' } },
    { Node: 'n2', ServiceAddress: '10.0.0.1' },
  ])
  expect(await sendRequest('GET', '/v1/health/service/web')).toMatchObject([
    { Node: { Node: 'n1' }, Checks: [{ Status: 'critical', Output: 'exit code 2' }] },
    { Node: { Node: 'n2' }, Service: { Port: 80 }, Checks: [{ Status: 'passing' }] },
  ])
  expect(await sendRequest('GET', '/v1/health/service/web?passing&tag=blue')).toHaveLength(1)
  expect(await sendRequest('GET', '/v1/health/service/web?tag=blue&tag=green')).toEqual([])
  expect(await sendRequest('GET', '/v1/health/state/critical')).toMatchObject([{ Node: 'n1' }])
})

test('unsupported parameters and routes are rejected, and KV routes are not handled', async () => {
  await expect(sendRequest('GET', '/v1/catalog/service/web?filter=x')).rejects.toThrow(
    'parameter filter',
  )
  await expect(sendRequest('GET', '/v1/health/node/n1')).rejects.toThrow(
    'Not supported: GET /v1/health/node/n1',
  )
  expect(await sendRequest('GET', '/v1/kv/a')).toBeUndefined()
})

test('the dc parameter filters instances and rejects an unknown datacenter', async () => {
  expect(await sendRequest('GET', '/v1/catalog/datacenters')).toEqual(['dc1', 'dc2'])
  expect(await sendRequest('GET', '/v1/health/service/web?dc=dc1')).toHaveLength(2)
  expect(await sendRequest('GET', '/v1/health/service/web?dc=dc2')).toEqual([])
  await expect(sendRequest('GET', '/v1/health/service/web?dc=dc3')).rejects.toThrow(
    'datacenter dc3',
  )
})

test('an unsupported health check is rejected, never silently dropped', async () => {
  const calls: unknown[] = []
  const register = (Check: object) =>
    sendRequest('PUT', '/v1/agent/service/register', { Name: 'web', Port: 80, Check }, calls)
  await expect(register({ Args: ['/bin/true'] })).rejects.toThrow('type args')
  await expect(register({ GRPC: 'localhost:80' })).rejects.toThrow('type grpc')
  await expect(register({ TCP: 'localhost:8080' })).rejects.toThrow(/tcp .*port/)
  await expect(register({ HTTP: 'localhost:80/health' })).rejects.toThrow(
    /"localhost:80\/health" .*URL/,
  )
  await register({ HTTP: 'https://localhost/primary', TTL: '', Args: [], GRPC: null })
  expect(calls).toMatchObject([['web', { https: ':443/primary' }]])
})

test('services can register, update their health, enter maintenance and deregister', async () => {
  const calls: unknown[] = []
  const check = {
    HTTP: 'http://10.0.0.5:8008/primary',
    Interval: '5s',
    DeregisterCriticalServiceAfter: '150.0s',
  }
  const pg = { ID: 'shop/pg1', Address: '10.0.0.5', Port: 5432, Tags: ['primary'], Check: check }
  await sendRequest('PUT', '/v1/agent/service/register', { Name: 'shop', ...pg }, calls)
  await sendRequest('PUT', '/v1/agent/check/fail/service:shop%2Fpg1?note=full', {}, calls)
  await sendRequest('PUT', '/v1/agent/service/maintenance/shop%2Fpg1?enable=true', {}, calls)
  await sendRequest('PUT', '/v1/agent/service/deregister/shop%2Fpg1', {}, calls)
  const place = { name: 'shop', host: '10.0.0.5', port: 5432, tags: ['primary'], texts: {} }
  expect(calls).toEqual([
    ['shop/pg1', { ...place, http: ':8008/primary', every: 5, forget: 150 }],
    ['shop/pg1', 'failing', 'full'],
    ['shop/pg1', 'draining', ''],
    'shop/pg1',
  ])
  calls.length = 0
  const ttl = { Name: 'job', Port: 1, Check: { TTL: '1m30s' } }
  await sendRequest('PUT', '/v1/agent/service/register', ttl, calls)
  const update = { Status: 'critical', Output: 'no disk' }
  await sendRequest('PUT', '/v1/agent/check/update/service:job', update, calls)
  await sendRequest('PUT', '/v1/agent/service/maintenance/job?enable=false', {}, calls)
  expect(calls).toMatchObject([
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
  calls.length = 0
  await sendRequest('PUT', '/v1/agent/service/register', far, calls)
  expect(calls).toMatchObject([['far', { host: 'far.invalid', http: undefined }]])
  await expect(sendRequest('PUT', '/v1/agent/check/pass/unknown')).rejects.toThrow(
    'Unknown service ID',
  )
  await expect(sendRequest('PUT', '/v1/agent/service/register', { Name: 'a b' })).rejects.toThrow(
    'Invalid',
  )
})

test('boolean parameters are parsed as in Go', async () => {
  const calls: unknown[] = []
  const maintain = (query: string) =>
    sendRequest('PUT', `/v1/agent/service/maintenance/web${query}`, {}, calls)
  for (const word of ['True', '1', 'False']) await maintain(`?enable=${word}`)
  for (const query of ['', '?enable=yes']) await expect(maintain(query)).rejects.toThrow('enable')
  expect(calls).toEqual(['draining', 'draining', 'resumed'].map((word) => ['web', word, '']))
  expect(await sendRequest('GET', '/v1/health/service/web?passing=0')).toHaveLength(2)
})

test.each([
  [{ HTTP: 'http://localhost/ready' }, { HTTP: 'https://localhost/alive' }],
  [{ TTL: '10s' }, { TTL: '1h' }],
])('two checks of the same kind are rejected: %j', async (...Checks) => {
  const register = (given: object[]) =>
    sendRequest('PUT', '/v1/agent/service/register', { Name: 'web', Port: 80, Checks: given })
  await expect(register(Checks)).rejects.toThrow('more than one')
  expect(await register([{ HTTP: 'http://localhost/' }, { TTL: '10s' }])).toBe('')
})

test('null fields and zero durations count as unset', async () => {
  const calls: unknown[] = []
  const register = (fields: object) =>
    sendRequest('PUT', '/v1/agent/service/register', { Name: 'web', Port: 80, ...fields }, calls)
  const zeros = { TTL: '0s', DeregisterCriticalServiceAfter: '0s' }
  await register({ Checks: [{ HTTP: 'http://localhost/', ...zeros }] })
  await register({ ID: null, Address: null, Check: { HTTP: 'http://localhost/', TTL: null } })
  const web = { name: 'web', port: 80, http: ':80/', every: 5, tags: [], texts: {} }
  expect(calls).toEqual([
    ['web', web],
    ['web', web],
  ])
})

test('service names and tags match case-insensitively, as in DNS', async () => {
  for (const route of ['catalog/service', 'health/service', 'health/checks'])
    expect(await sendRequest('GET', `/v1/${route}/WEB?tag=Blue`)).toHaveLength(2)
})

test('the "service:" prefix is stripped from check IDs but not from service IDs', async () => {
  const calls: unknown[] = []
  await sendRequest('PUT', '/v1/agent/service/maintenance/service:80?enable=true', {}, calls)
  await sendRequest('PUT', '/v1/agent/check/pass/service:service:80', {}, calls)
  expect(calls).toEqual(['draining', 'up'].map((word) => ['service:80', word, '']))
})
