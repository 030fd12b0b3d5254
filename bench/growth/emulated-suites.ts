/** The suites of one real agent among emulated members: everything that describes a cluster. */
import { hashRing } from '../../src/ring/hash-ring.ts'
import { until } from '../../test/harness/until.ts'
import { AGENT_ADDRESS, CLUSTER, emulatedAddress } from '../size/emulated-cluster.ts'
import { listServices, listTags } from './contents.ts'
import { API } from './application-requests.ts'
import { CONSUL, createCaseBuilders, DNS_PORT, queryDns, range, request } from './suite.ts'
import type { Case, Suite } from './suite.ts'

type Limit = 'members' | 'hosts' | 'tokens' | 'keyspaces' | 'services' | 'tags' | 'racks'
const { http, consul, command, dns, library, client, idle } = createCaseBuilders<Limit>()

const NODES = ['members', 'hosts'] as const
const RANGES = ['members', 'tokens'] as const
const INSTANCES = [...NODES, 'services'] as const
const EVERYTHING = [...INSTANCES, 'tokens', 'keyspaces', 'tags'] as const

/** What the dashboard and Prometheus repeat; the ranges only after a change of the ring. */
const POLLED = [
  http('GET /v1/status', ...INSTANCES, 'tags'),
  http('GET /v1/cluster', ...RANGES, 'keyspaces'),
  http('GET /v1/doctor', ...INSTANCES, 'tokens'),
  http('GET /v1/moves'),
  http('GET /v1/repair', 'members', 'keyspaces'),
  http('GET /v1/info'),
  http('GET /v1/traffic'),
  http('GET /v1/services', ...INSTANCES),
  http('GET /v1/ranges?keyspace=shop', ...RANGES, 'services'),
  http('GET /metrics', ...NODES),
  http('GET /v1/sd', ...NODES),
]

/** In a cluster of some size, the metadata of a member changes between most pairs of requests. */
const CHANGES = {
  'a tag': (i: number) => request(API, 'PUT /v1/facts/tag.label0', i),
  health: (i: number) =>
    request(API, 'PUT /v1/services/web/health', { state: i % 2 === 0 ? 'draining' : 'resumed' }),
}

function afterChange(of: keyof typeof CHANGES, { name, job, call }: Case<Limit>): Case<Limit> {
  return {
    name: `${name} after a change of ${of}`,
    job,
    call: (subject, i, sizes) => CHANGES[of](i).then(() => call?.(subject, i, sizes)),
  }
}

const emulatedRing: Pick<Suite<Limit>, 'start' | 'fill'> = {
  async start(subject, sizes, seed) {
    await subject.startEmulation({ ...sizes, seed })
    const identity = { name: 'agent', cluster: CLUSTER, rack: 'rack2', tokens: sizes.tokens }
    const gossip = { bind: AGENT_ADDRESS, seeds: [emulatedAddress(0)], encryption: 'off' }
    const servers = { api: API, consul: CONSUL, dns: `127.0.0.1:${DNS_PORT}` }
    await subject.startAgents([{ ...identity, ...gossip, ...servers, dataDir: 'data' }])
  },
  async fill({ agent, client: api, sizes }) {
    for (const tag of listTags(sizes.tags)) agent.command({ kind: 'publish', ...tag })
    for (const { id, ...service } of listServices(sizes.services)) await api.addService(id, service)
    await until(() => agent.services('web').length === sizes.members + sizes.hosts)
    await until(() =>
      queryDns('A', 'web').then(
        () => true,
        () => false,
      ),
    )
  },
}

export const largeRing: Suite<Limit> = {
  name: 'large ring',
  limits: {
    members: { small: [28, 32], large: [900, 1000] },
    hosts: { small: [28, 32], large: [900, 1000] },
    tokens: { small: [16, 16], large: [900, 1024] },
    keyspaces: { small: [1, 1], large: [230, 256] },
    services: { small: [1, 1], large: [230, 250] },
    tags: { small: [1, 1], large: [900, 1000] },
    racks: { small: [3, 3] },
  },
  ...emulatedRing,
  cases: [
    ...POLLED,
    http('GET /readyz'),
    http('GET /v1/ring', ...RANGES, 'services', 'tags'),
    http('GET /v1/endpoints?keyspace=shop&key=a', 'services'),
    http('GET /v1/explain/n1'),
    http('GET /v1/gossip', ...EVERYTHING),
    http('GET /v1/config'),
    http('GET /v1/services?name=web', ...NODES),
    http(['PUT /v1/services/web', (i) => ({ name: 'web', port: 9000 + (i % 2) })]),
    http(['PUT /v1/services/web/health', () => ({ state: 'resumed' })]),
    http(['PUT /v1/facts/tag.label0', (i) => i]),
    consul('GET /v1/health/service/web', ...NODES),
    consul('GET /v1/health/node/n1', 'services'),
    consul('GET /v1/catalog/services', ...INSTANCES),
    consul('GET /v1/catalog/nodes', ...NODES),
    consul('GET /v1/agent/services', 'services'),
    afterChange('health', consul('GET /v1/health/service/web', ...NODES)),
    dns('A', 'n1.node'),
    dns('A', 'web'),
    dns('SRV', 'web'),
    afterChange('a tag', dns('SRV', 'web')),
    afterChange('health', dns('SRV', 'web', ...NODES)),
    client(
      'status',
      ({ client: api }) =>
        () =>
          api.status(),
      ...INSTANCES,
      'tags',
    ),
    client(
      'endpoints',
      ({ client: api }) =>
        (i) =>
          api.endpoints('shop', `key${i}`),
      'services',
    ),
    library(
      'agent.ownersOf',
      ({ agent }) =>
        (i) =>
          agent.ownersOf(`key${i}`, 'shop'),
    ),
    library(
      'agent.ownersOf after a change of a tag',
      ({ agent }) =>
        (i) => {
          agent.command({ kind: 'publish', key: 'tag.label0', value: Buffer.from(String(i)) })
          return agent.ownersOf('key', 'shop')
        },
      'services',
    ),
    library(
      'agent.members',
      ({ agent }) =>
        () =>
          agent.members(),
      ...NODES,
    ),
    library(
      'agent.ring',
      ({ agent }) =>
        () =>
          agent.ring(),
    ),
    library(
      'agent.services',
      ({ agent }) =>
        () =>
          agent.services('web'),
      ...NODES,
    ),
    library(
      'hashRing',
      ({ sizes }) =>
        () =>
          hashRing(range(sizes.members).map((i) => `n${i}`)),
      'members',
    ),
    library('ring.ownerOfKey', ({ agent }) => {
      const ring = agent.ring()
      return (i) => ring.ownerOfKey(`key${i}`)
    }),
    command('status', ...INSTANCES, 'tags'),
    command('nodetool status', 'members'),
    command('ring --draw', ...RANGES),
    idle(),
    command('describering shop', ...RANGES),
    command('endpoints shop a'),
    command('explain n1'),
    command('history n1 --since 30d', ...NODES),
    command('convergence', ...NODES),
    command('doctor', ...INSTANCES, 'tokens'),
    command('services web', ...NODES),
    command('keyspace list', 'keyspaces'),
    command('keyspace sizes', 'members', 'keyspaces'),
    command('decommission n5 --dry-run', ...RANGES, 'keyspaces'),
    command('keyspace alter shop --replication dc1=5 --dry-run', ...RANGES),
    command('rebalance --dry-run', ...RANGES, 'keyspaces'),
    command('plan failures --keyspace shop', ...RANGES),
    command('plan change --keyspace shop --add new:dc1:rack1 --html a.html', ...RANGES),
  ],
}

/** Many members, tokens and keyspaces at once, because their costs can multiply. */
export const fullRing: Suite<Limit> = {
  name: '100 members of 256 tokens',
  limits: {
    members: { small: [100, 100] },
    hosts: { small: [0, 0] },
    tokens: { small: [256, 256] },
    keyspaces: { small: [1, 1], large: [256, 256] },
    services: { small: [1, 1] },
    tags: { small: [1, 1] },
    racks: { small: [3, 3] },
  },
  ...emulatedRing,
  cases: [...POLLED, command('decommission n5 --dry-run'), command('rebalance --dry-run')],
}

/** The emulated members share a rack, so every range needs the agent, which is alone in another. */
export const unevenRing: Suite<Limit> = {
  name: 'uneven ring',
  limits: {
    members: { small: [28, 32], large: [900, 1000] },
    hosts: { small: [0, 0] },
    tokens: { small: [16, 16] },
    keyspaces: { small: [1, 1] },
    services: { small: [1, 1] },
    tags: { small: [1, 1] },
    racks: { small: [1, 1] },
  },
  ...emulatedRing,
  cases: [
    http('GET /v1/status', ...NODES),
    http('GET /v1/doctor', ...NODES),
    http('GET /v1/ranges?keyspace=shop', ...RANGES),
    command('decommission n5 --dry-run', ...RANGES),
    command('keyspace alter shop --replication dc1=5 --dry-run', ...RANGES),
    command('rebalance --dry-run', ...RANGES),
    command('plan ownership --keyspace shop', ...RANGES),
    command('plan failures --keyspace shop', ...RANGES),
    command('plan change --keyspace shop --add new:dc1:rack2 --html a.html', ...RANGES),
    command('plan change --keyspace shop --remove agent', ...RANGES),
  ],
}
