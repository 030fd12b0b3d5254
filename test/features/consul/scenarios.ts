/**
 * Request sequences that must give the same results with an agent and with Consul. Each asserts the
 * values that it is about. The differential test compares everything else in the responses.
 */
import { expect } from '@jest/globals'
import type { RequestListener } from 'node:http'
import { text } from 'node:stream/consumers'
import { until } from '../../harness/until.ts'
import type { ConsulPeer } from './consul-peers.ts'

export interface ScenarioContext {
  readonly peer: ConsulPeer
  /** The port of a server on 127.0.0.1 that runs `createCheckHandler`. */
  readonly port: number
  /** The same over HTTPS, with a self-signed certificate. */
  readonly tlsPort: number
  /** A port on which nothing listens. */
  readonly closedPort: number
  /** Sends a PUT request, and records the response for the comparison. Returns the status. */
  readonly put: (path: string, body?: unknown) => Promise<number>
  /** Like `put` for `service/register`, but requires success. */
  readonly register: (service: object, query?: string) => Promise<void>
  /** Records the responses to GET requests for the comparison. */
  readonly observe: (...paths: string[]) => Promise<void>
}

export interface Scenario {
  readonly name: string
  run(context: ScenarioContext): Promise<void>
}

/** Long enough that no TTL expires during a test. */
const TTL = '1h'

/**
 * Plays a service. `/STATUS?to=LOCATION` responds with that status, and `/expect?NAME=VALUE` passes
 * if the method, body or header has that value.
 */
export function createCheckHandler(slowResponseMs: number): RequestListener {
  return (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://service')
    void text(request).then((body) => {
      const actual: Record<string, unknown> = { ...request.headers, method: request.method, body }
      const location = searchParams.get('to')
      if (pathname === '/slow') setTimeout(() => response.end(), slowResponseMs)
      else if (pathname === '/loop') response.writeHead(302, { location: '/loop' }).end()
      else if (pathname === '/expect')
        response
          .writeHead([...searchParams].every(([key, value]) => actual[key] === value) ? 200 : 503)
          .end()
      else if (pathname !== '/silent')
        response.writeHead(Number(pathname.slice(1)) || 200, location ? { location } : {}).end()
    })
  }
}

/** Waits until the checks of a service have exactly these IDs and statuses. */
async function untilChecks(
  peer: ConsulPeer,
  name: string,
  statuses: Readonly<Record<string, string>>,
): Promise<void> {
  const wanted = JSON.stringify(Object.entries(statuses).sort())
  await until(async () => {
    const checks = await peer.listChecks(name)
    return JSON.stringify(checks.map(({ CheckID, Status }) => [CheckID, Status]).sort()) === wanted
  }, `the checks of ${name} are ${wanted}`)
}

/** Returns the paths of all routes that show a service. */
function listViews(name: string, id = name): string[] {
  return [
    `catalog/service/${name}`,
    `health/service/${name}`,
    `health/service/${name}?passing`,
    `health/checks/${name}`,
    `agent/service/${id}`,
    `agent/health/service/id/${id}`,
    `agent/health/service/id/${id}?format=text`,
    `agent/health/service/name/${name}`,
    'agent/services',
    'agent/checks',
    'catalog/services',
    'catalog/node/n1',
    'catalog/node-services/n1',
    'health/node/n1',
    'health/state/any',
    'health/state/critical',
  ]
}

/** Each check starts in another status than the expected one, so that only a result can match. */
function createProbeScenario(
  name: string,
  listCases: (context: ScenarioContext) => { check: object; status: string }[],
): Scenario {
  const run = async (context: ScenarioContext): Promise<void> => {
    const cases = listCases(context)
    const Checks = cases.map(({ check, status }, index) => ({
      CheckID: `case-${index}`,
      Notes: JSON.stringify(check),
      Status: status === 'critical' ? 'passing' : 'critical',
      Interval: '1s',
      Timeout: '4m',
      ...check,
    }))
    await context.register({ Name: 'probed', Port: context.port, Checks })
    const statuses = Object.fromEntries(cases.map(({ status }, index) => [`case-${index}`, status]))
    await untilChecks(context.peer, 'probed', statuses)
    await context.observe('health/checks/probed')
  }
  return { name, run }
}

export const SCENARIOS: readonly Scenario[] = [
  {
    name: 'status and agent routes, and unknown names',
    async run({ peer, observe, put }) {
      for (const path of ['status/leader', 'status/peers', 'agent/services', 'agent/self?pretty'])
        expect([path, (await peer.get(path)).status]).toEqual([path, 200])
      await observe(...listViews('missing'), 'catalog/node/missing', 'health/node/missing')
      await observe('catalog/nodes', 'catalog/datacenters', 'health/service/')
      await put('agent/service/deregister/missing')
      await put('agent/check/deregister/missing')
      expect(await put('agent/service/maintenance/missing?enable=true')).toBe(404)
    },
  },
  {
    name: 'the agent describes itself with the fields that strict clients require',
    async run({ peer, register }) {
      const string = expect.any(String)
      const number = expect.any(Number)
      const versions = ['Protocol', 'Delegate'].flatMap((prefix) =>
        ['Min', 'Max', 'Cur'].map((suffix) => [prefix + suffix, number] as const),
      )
      const Member = {
        Name: 'n1',
        Addr: '127.0.0.1',
        Port: number,
        Status: 1,
        ...Object.fromEntries(versions),
      }
      const Config = { Datacenter: 'dc1', NodeName: 'n1', Version: '1.7.3', Revision: string }
      expect((await peer.get('agent/members')).body).toMatchObject([Member])
      expect((await peer.get('agent/self')).body).toMatchObject({
        Config: { ...Config, Server: expect.any(Boolean) },
        DebugConfig: {},
        Member,
      })
      await register({ Name: 'web' })
      expect((await peer.get('agent/service/web')).body).toMatchObject({ ContentHash: string })
    },
  },
  {
    name: 'every service field is returned',
    async run({ peer, port, register, observe }) {
      await register({
        ID: 'shop/1',
        Name: 'shop',
        Address: '127.0.0.1',
        Port: port,
        Tags: ['blue', 'v=1', '<b>ü</b>'],
        Meta: { version: '3' },
        Weights: { Passing: 5, Warning: 2 },
        TaggedAddresses: { nat: { Address: '127.0.0.2', Port: 443 } },
        EnableTagOverride: true,
        Check: { TTL, Name: 'Alive', Notes: 'See the runbook', Status: 'passing' },
      })
      await peer.untilPassing('shop', 1)
      await observe(...listViews('shop', 'shop/1'))
    },
  },
  {
    name: 'unusual names, long tags and services without a port',
    async run({ peer, register, observe }) {
      const Tags = [`rule=${'x'.repeat(300)}`, ...Array.from({ length: 40 }, (_, i) => `t${i}`)]
      for (const Name of [
        'node_exporter',
        'go.micro.srv.auth',
        'providers:My Service',
        'n'.repeat(99),
      ]) {
        await register({
          Name,
          Tags,
          Meta: { key: 'v'.repeat(512) },
          Check: { TTL, Status: 'passing' },
        })
        await peer.untilPassing(encodeURIComponent(Name), 1)
        await observe(`health/service/${encodeURIComponent(Name)}`, 'catalog/services')
      }
    },
  },
  {
    name: 'fields in snake case',
    async run({ port, register, observe }) {
      const check = { ttl: TTL, deregister_critical_service_after: '10m', tls_skip_verify: true }
      await register({ name: 'snake', port, enable_tag_override: true, check })
      await observe(...listViews('snake'))
    },
  },
  {
    name: 'several checks are updated by their own IDs',
    async run({ peer, port, put, register, observe }) {
      const Checks = [
        { TCP: `127.0.0.1:${port}`, Interval: '1s' },
        { TTL },
        { TTL, CheckID: 'own' },
      ]
      await register({ Name: 'multi', Port: port, Checks })
      const expectStatuses = async (second: string, own: string): Promise<void> => {
        await untilChecks(peer, 'multi', {
          'service:multi:1': 'passing',
          'service:multi:2': second,
          own,
        })
        await observe(...listViews('multi'))
      }
      await expectStatuses('critical', 'critical')
      await put('agent/check/pass/service:multi:2')
      await expectStatuses('passing', 'critical')
      await put('agent/check/warn/own')
      await expectStatuses('passing', 'warning')
      await put('agent/check/update/own', { Status: 'passing' })
      await expectStatuses('passing', 'passing')
      await put('agent/check/fail/own?note=no%20disk')
      await expectStatuses('passing', 'critical')
      expect(await peer.listChecks('multi')).toContainEqual(
        expect.objectContaining({ CheckID: 'own', Output: 'no disk' }),
      )
    },
  },
  {
    name: 'a TTL expires',
    async run({ peer, register, observe }) {
      await register({ Name: 'brief', Check: { TTL: 200_000_000, Status: 'passing' } })
      await untilChecks(peer, 'brief', { 'service:brief': 'critical' })
      await observe('health/service/brief')
    },
  },
  {
    name: 'checks are added, kept, replaced, moved and removed',
    async run({ peer, put, register, observe }) {
      const service = { Name: 'kept', Check: { TTL } }
      await register(service)
      await put('agent/check/pass/service:kept')
      await put('agent/check/register', { Name: 'extra', ServiceID: 'kept', TTL })
      await register(service)
      await untilChecks(peer, 'kept', { 'service:kept': 'passing', extra: 'critical' })
      await observe(...listViews('kept'))
      await register(service, '?replace-existing-checks=true')
      await untilChecks(peer, 'kept', { 'service:kept': 'passing' })
      for (const ID of ['a', 'b'])
        await put('agent/check/register', { ID, Name: 'Named', ServiceID: 'kept', TTL })
      await put('agent/check/deregister/a')
      await register({ Name: 'heir', Check: { CheckID: 'b', TTL } })
      await untilChecks(peer, 'kept', { 'service:kept': 'passing' })
      await put('agent/service/deregister/kept')
      await observe(...listViews('kept'))
    },
  },
  createProbeScenario('HTTP and TCP checks are run as given', ({ port, tlsPort, closedPort }) => {
    const url = `http://127.0.0.1:${port}`
    const messageSender = { Method: 'POST', Body: 'ping' }
    const passing = [
      { HTTP: `${url}/204` },
      { HTTP: `${url}/expect?method=POST&body=ping`, ...messageSender },
      { HTTP: `${url}/expect?method=HEAD`, Method: 'HEAD' },
      { HTTP: `${url}/expect?x-key=a,%20b`, Header: { 'X-Key': ['a', 'b'] } },
      { HTTP: `${url}/expect?host=shop.test`, Header: { Host: ['shop.test'] } },
      { HTTP: `${url}/expect?user-agent=Consul Health Check`.replaceAll(' ', '%20') },
      { HTTP: `http://localhost:${port}/expect?host=localhost:${port}` },
      { HTTP: `http://u:p@127.0.0.1:${port}/expect?authorization=Basic%20dTpw` },
      { HTTP: `${url}/302?to=/expect%3Fmethod=GET`, ...messageSender },
      { HTTP: `${url}/307?to=/expect%3Fbody=ping`, ...messageSender },
      { HTTP: `${url}/slow` },
      { HTTP: `https://127.0.0.1:${tlsPort}/200`, TLSSkipVerify: true },
      { TCP: `localhost:${port}` },
    ]
    const critical = [
      { HTTP: `${url}/503` },
      { HTTP: `http://localhost:${port}/503` },
      { HTTP: `${url}/304` },
      { HTTP: `${url}/301?to=/503` },
      { HTTP: `${url}/loop` },
      { HTTP: `https://127.0.0.1:${tlsPort}/200`, TLSSkipVerify: false },
      { HTTP: `${url}/silent`, Timeout: '100ms' },
      { HTTP: `https://127.0.0.1:${port}/`, TLSSkipVerify: true },
      { HTTP: `http://127.0.0.1:${closedPort}/` },
      { TCP: `127.0.0.1:${closedPort}` },
    ]
    return [
      ...passing.map((check) => ({ check, status: 'passing' })),
      ...critical.map((check) => ({ check, status: 'critical' })),
      { check: { HTTP: `${url}/429` }, status: 'warning' },
    ]
  }),
  {
    name: 'a passing check counts for a host name, and for a port without a TCP listener',
    async run({ peer, port, closedPort, register, observe }) {
      const Check = { HTTP: `http://localhost:${port}/200`, Interval: '1s' }
      await register({ Name: 'direct', ID: 'by-name', Address: 'localhost', Port: port, Check })
      await register({ Name: 'direct', ID: 'udp', Address: '127.0.0.2', Port: closedPort, Check })
      await peer.untilPassing('direct', 2)
      await observe('health/service/direct')
    },
  },
  {
    name: 'maintenance mode of a service and of the node',
    async run({ peer, port, put, register, observe }) {
      const service = { Name: 'db', Port: port, Check: { TTL, Status: 'passing' } }
      await register(service)
      await put('agent/service/maintenance/db?enable=True&reason=disk')
      await register(service)
      await untilChecks(peer, 'db', {
        '_service_maintenance:db': 'critical',
        'service:db': 'passing',
      })
      await observe(...listViews('db'))
      await put('agent/service/maintenance/db?enable=false')
      await peer.untilPassing('db', 1)
      await put('agent/maintenance?enable=1&reason=reboot')
      await peer.untilPassing('db', 0)
      await observe(...listViews('db'))
      await put('agent/maintenance?enable=0')
      await peer.untilPassing('db', 1)
      for (const query of ['', '?enable=yes'])
        expect(await put(`agent/service/maintenance/db${query}`)).toBe(400)
    },
  },
  {
    name: 'queries filter by tag, health and datacenter',
    async run({ peer, register, observe }) {
      await register({
        Name: 'web',
        ID: 'b',
        Tags: ['blue', 'eu'],
        Check: { TTL, Status: 'passing' },
      })
      await register({ Name: 'web', ID: 'a', Tags: ['blue'], Check: { TTL } })
      await peer.untilPassing('web', 1)
      expect(await peer.listInstances('web?tag=Blue&tag=eu')).toMatchObject([
        { Service: { ID: 'b' } },
      ])
      const queries = [
        'tag=blue',
        'tag=green',
        'passing=1',
        'passing=false',
        'passing=x',
        'dc=dc1',
        'dc=dc9',

        'stale',
        'consistent',
        'cached',
        'near=_agent',
        'filter=',
        'index=0',
        'index=x',
        'wait=x',
      ]
      await observe(...queries.map((query) => `health/service/web?${query}`), 'health/service/WEB')
    },
  },
  {
    name: 'a blocking query is woken by its own service only',
    async run({ peer, put, register }) {
      const service = { Name: 'watched', Check: { TTL, Status: 'passing' } }
      const path = 'health/service/watched?passing'
      const watchDuring = async (change: () => Promise<unknown>): Promise<unknown> => {
        const { index } = await peer.get(path)
        const watch = peer.get(`${path}&index=${index}&wait=5m`)
        await change()
        const response = await watch
        expect(Number(response.index)).toBeGreaterThan(Number(index))
        return response.body
      }
      expect(await watchDuring(() => register(service))).toHaveLength(1)
      const { index } = await peer.get(path)
      await register({ Name: 'unrelated', Check: { TTL } })
      expect(await peer.get(`${path}&index=${index}&wait=20ms`)).toMatchObject({
        status: 200,
        index,
      })
      expect(await watchDuring(() => put('agent/check/fail/service:watched'))).toEqual([])
      expect(await watchDuring(() => put('agent/service/deregister/watched'))).toEqual([])
    },
  },
  {
    name: 'an invalid registration gets 400 and changes nothing',
    async run({ put, register, observe }) {
      await register({ Name: 'valid', Check: { TTL } })
      const invalid = [
        { Name: '' },
        { Colour: 'red' },
        { Port: '80' },
        { Address: '0.0.0.0' },
        { Tags: 'a' },
        { Weights: { Passing: 0 } },
        { Check: { TTL: 'soon' } },
        { Check: { TTL, Colour: 'red' } },
        { Check: { TTL, Status: 'fine' } },
        { Check: { TTL, Interval: '1s' } },
        { Check: { Name: 'no type' } },
      ]
      for (const fields of invalid) {
        const status = await put('agent/service/register', {
          Name: 'valid',
          Tags: ['new'],
          ...fields,
        })
        expect([fields, status]).toEqual([fields, 400])
      }
      expect(await put('agent/check/update/service:valid', { Status: 'fine' })).toBe(400)
      await observe(...listViews('valid'))
    },
  },
]
