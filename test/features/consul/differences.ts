/**
 * The intended differences between an agent and Consul 1.7.3. The differential test fails on any
 * other. docs/consul.md summarizes them for users.
 */
import { until } from '../../harness/until.ts'
import type { ScenarioContext } from './scenarios.ts'

/** Fields that are left out of the comparison of responses. */
const IGNORED_FIELDS: readonly { readonly names: readonly string[]; readonly reason: string }[] = [
  { names: ['CreateIndex', 'ModifyIndex', 'ContentHash'], reason: 'There is no Raft log.' },
  { names: ['Definition'], reason: 'URLs and headers stay on the agent that runs the check.' },
  { names: ['Output'], reason: 'The wording differs, and that of a passing probe is omitted.' },
  { names: ['Proxy', 'Connect', 'ServiceProxy', 'ServiceConnect'], reason: 'There is no mesh.' },
  { names: ['consul-network-segment'], reason: 'There are no network segments.' },
  { names: ['lan_ipv4', 'wan_ipv4'], reason: 'Consul derives these tagged addresses itself.' },
  { names: ['consul'], reason: 'There are no servers, so there is no service for them.' },
]

/** The address of the node in both servers. */
const NODE_ADDRESS = '127.0.0.1'

/**
 * Removes the differences in form from a response body: the fields above, empty values, which Go
 * clients cannot tell from missing ones, and the order of checks and tags, which Consul does not
 * define.
 */
export function normalize(value: unknown, path: string): unknown {
  if (Array.isArray(value)) {
    const items = value.map((item) => normalize(item, path)).filter((item) => item !== undefined)
    const isOrdered = items.some(
      (item) => typeof item === 'object' && item !== null && !('CheckID' in item),
    )
    return isOrdered ? items : items.sort((a, b) => (getSortKey(a) < getSortKey(b) ? -1 : 1))
  }
  if (typeof value !== 'object' || value === null) return value
  const fields: Record<string, unknown> = { ...value }
  if (fields['Service'] === 'consul') return undefined
  // Node IDs are random.
  if ('Datacenter' in fields) fields['ID'] = undefined
  // The agent fills in the node's address, as Consul's clients do for an empty one.
  for (const name of ['Address', 'ServiceAddress'])
    if (fields[name] === '') fields[name] = NODE_ADDRESS
  // Consul omits the type in these routes only.
  if (path.startsWith('agent/health/')) fields['Type'] = undefined
  const entries = Object.entries(fields)
    .filter(([name]) => !IGNORED_FIELDS.some(({ names }) => names.includes(name)))
    .map(([name, field]) => [name, normalize(field, path)] as const)
  // In this route, the keys are the result even if their lists of tags are empty.
  return Object.fromEntries(
    entries.filter(([, field]) => path === 'catalog/services' || !isEmpty(field)),
  )
}

function getSortKey(item: unknown): string {
  return String(
    typeof item === 'object' && item !== null && 'CheckID' in item ? item.CheckID : item,
  )
}

function isEmpty(value: unknown): boolean {
  return typeof value === 'object' && value !== null ? Object.keys(value).length === 0 : !value
}

/** A request to which the two servers respond differently on purpose. */
interface BehaviourDifference {
  readonly name: string
  run(context: ScenarioContext): Promise<unknown>
  readonly agent: unknown
  readonly consul: unknown
}

const TTL = '1h'

function registrationStatus(fields: (context: ScenarioContext) => object) {
  return async (context: ScenarioContext): Promise<number> =>
    (await context.peer.register({ Name: 'web', ...fields(context) })).status
}

function queryStatus(path: string) {
  return async ({ peer }: ScenarioContext): Promise<number> => (await peer.get(path)).status
}

export const BEHAVIOUR_DIFFERENCES: readonly BehaviourDifference[] = [
  {
    name: 'a service without checks has one that shows whether its port is open',
    async run({ peer, closedPort, register }) {
      await register({ Name: 'web', Port: closedPort })
      return (await peer.listChecks('web')).map(({ CheckID, Status }) => `${CheckID} ${Status}`)
    },
    agent: ['service:web critical'],
    consul: [],
  },
  {
    name: 'a service that listens only on another address is critical despite its checks',
    async run({ peer, port, register }) {
      await register({
        Name: 'web',
        Address: '127.0.0.2',
        Port: port,
        Check: { TTL, Status: 'passing' },
      })
      return (await peer.listChecks('web')).map(({ CheckID, Status }) => `${CheckID} ${Status}`)
    },
    agent: ['service:web passing', '_service_state:web critical'],
    consul: ['service:web passing'],
  },
  {
    name: 'a flapping service stays critical for up to a minute',
    async run({ peer, register }) {
      await register({ Name: 'web', Check: { TTL } })
      for (let outage = 0; outage < 10; outage++)
        for (const action of ['fail', 'pass']) await peer.put(`agent/check/${action}/service:web`)
      return (await peer.get('agent/health/service/id/web?format=text')).body
    },
    agent: 'critical',
    consul: 'passing',
  },
  {
    name: 'a certificate is verified only on request',
    async run({ peer, tlsPort, register }) {
      const HTTP = `https://127.0.0.1:${tlsPort}/200`
      await register({ Name: 'web', Check: { HTTP, Interval: '1s', Status: 'warning' } })
      const getStatus = async () => (await peer.listChecks('web'))[0]?.Status
      await until(async () => (await getStatus()) !== 'warning')
      return getStatus()
    },
    agent: 'passing',
    consul: 'critical',
  },
  {
    name: 'Interval has a default',
    run: registrationStatus(({ port }) => ({ Check: { HTTP: `http://127.0.0.1:${port}/200` } })),
    agent: 200,
    consul: 400,
  },
  {
    name: 'TCP beside another type is a second check, where Consul runs only one of them',
    async run({ peer, port, register }) {
      const HTTP = `http://127.0.0.1:${port}/200`
      const TCP = `127.0.0.1:${port}`
      await register({ Name: 'web', Check: { HTTP, TCP, Interval: '1s', Status: 'passing' } })
      return (await peer.listChecks('web')).map(({ CheckID }) => CheckID)
    },
    agent: ['service:web', 'service:web:tcp'],
    consul: ['service:web'],
  },
  {
    name: 'a rejected field gets 501',
    run: registrationStatus(({ port }) => ({
      Check: { GRPC: `127.0.0.1:${port}`, Interval: '1h' },
    })),
    agent: 501,
    consul: 200,
  },
  {
    name: 'fields of later Consul versions are supported',
    run: registrationStatus(() => ({ Check: { TTL, DisableRedirects: true } })),
    agent: 200,
    consul: 400,
  },
  {
    name: 'any key is allowed in Meta',
    run: registrationStatus(() => ({ Meta: { 'app.version': '3' } })),
    agent: 200,
    consul: 400,
  },
  {
    name: 'an update of an unknown check gets 404, as in later Consul versions',
    run: async ({ peer }) => (await peer.put('agent/check/pass/missing')).status,
    agent: 404,
    consul: 500,
  },
  {
    name: 'a service without a TTL check can report its health',
    async run({ peer, register }) {
      await register({ Name: 'web' })
      return (await peer.put('agent/check/fail/service:web')).status
    },
    agent: 200,
    consul: 500,
  },
  {
    name: 'a check of an unknown service gets 400',
    run: async ({ peer }) =>
      (await peer.put('agent/check/register', { Name: 'a', ServiceID: 'missing', TTL })).status,
    agent: 400,
    consul: 500,
  },
  {
    name: 'tag applies to every catalog and health route',
    async run({ peer, register }) {
      await register({ Name: 'web', Check: { TTL } })
      return (await peer.listChecks('web?tag=other')).length
    },
    agent: 0,
    consul: 1,
  },
  {
    name: 'an unknown parameter is rejected',
    run: queryStatus('catalog/nodes?x=1'),
    agent: 501,
    consul: 200,
  },
  {
    name: 'an unknown check state is rejected',
    run: queryStatus('health/state/x'),
    agent: 400,
    consul: 200,
  },
  {
    name: 'the default namespace exists',
    run: queryStatus('health/service/a?ns=default'),
    agent: 200,
    consul: 400,
  },
  {
    name: 'consistency modes do not conflict',
    run: queryStatus('catalog/nodes?stale&consistent'),
    agent: 200,
    consul: 400,
  },
]
