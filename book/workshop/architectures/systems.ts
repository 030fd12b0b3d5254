/** The architectures of chapters 6 to 10. The text beside each drawing links to its sources. */
import { renderArchitecture, renderKey, type Architecture, type Row } from './render.ts'

const FOUR_NODES = repeat('identical nodes', 4)

function repeat(name: string, count: number): string[] {
  return Array.from({ length: count }, () => name)
}

/** Returns arrows from one column to several. */
function fanOut(from: number, ...targets: number[]): [number, number][] {
  return targets.map((to) => [from, to])
}

/** Returns arrows from several columns to one. */
function fanIn(to: number, ...sources: number[]): [number, number][] {
  return sources.map((from) => [from, to])
}

function gossipRow(topic: Row['topic'], role: string, ...text: string[]): Row {
  return { topic, text, mechanism: 'gossip', cells: repeat(role, 4), links: 'peers' }
}

function coordinatorRow(...text: string[]): Row {
  const cells = ['coordinator', 'replica', 'replica', 'replica']
  return { topic: 'Data', text, mechanism: 'direct', cells, links: fanOut(0, 1, 2, 3) }
}

const cassandraLiveness = gossipRow(
  'Liveness',
  'detector',
  'Heartbeats spread by gossip, and each',
  'node decides alone who is down',
)

const cassandra: Architecture = {
  title: 'Cassandra 5.0',
  machines: FOUR_NODES,
  rows: [
    gossipRow(
      'Ownership',
      'ring',
      'Each node gossips its tokens, and',
      'computes the ring from what it has heard',
    ),
    cassandraLiveness,
    coordinatorRow(
      'Any node sends a write to all replicas, and',
      'waits for as many as the client asks',
    ),
  ],
  client: ['a client', 0],
}

const cassandraWithLog: Architecture = {
  ...cassandra,
  title: 'Cassandra 6.0 (alpha)',
  rows: [
    {
      topic: 'Ownership',
      text: ['A few nodes, the CMS, append changes to', 'a log with Paxos, and all nodes apply it'],
      mechanism: 'consensus',
      cells: ['CMS', 'CMS', 'CMS', '(copy)'],
      links: 'peers',
      forwards: [[2, 3]],
    },
    cassandraLiveness,
    coordinatorRow(
      'The same path, but each request carries',
      'an epoch, which reveals a stale ring',
    ),
  ],
}

const cockroach: Architecture = {
  title: 'CockroachDB',
  machines: FOUR_NODES,
  rows: [
    {
      topic: 'Ownership',
      text: ['An index locates each range. It is stored', 'in ranges too, and all nodes cache it'],
      mechanism: 'consensus',
      cells: ['*index', 'index', 'index', '(cache)'],
      links: fanOut(0, 1, 2),
      forwards: [[0, 3]],
    },
    {
      topic: 'Liveness',
      text: ['Stores that share a range exchange', 'heartbeats, which keep its lease valid'],
      mechanism: 'direct',
      cells: repeat('store', 4),
      links: 'peers',
    },
    gossipRow(
      'Load',
      'allocator',
      'Stores gossip how full they are, and each',
      'leaseholder moves its own replicas',
    ),
    {
      topic: 'Data',
      text: ['Each range is a Raft group of its own, and', 'a write goes to its leaseholder'],
      mechanism: 'consensus',
      cells: ['(gateway)', '*leaseholder', 'replica', 'replica'],
      links: fanOut(1, 2, 3),
      forwards: [[0, 1]],
    },
  ],
  client: ['a client', 0],
}

const etcd: Architecture = {
  title: 'etcd',
  machines: repeat('members', 3),
  rows: [
    {
      topic: 'Ownership',
      text: ['Every member stores everything. The list', 'of members changes through the log'],
      mechanism: 'consensus',
      cells: ['follower', '*leader', 'follower'],
      links: fanOut(1, 0, 2),
    },
    {
      topic: 'Liveness',
      text: ['The leader sends heartbeats. A follower', 'that misses them starts an election'],
      mechanism: 'direct',
      cells: ['follower', '*leader', 'follower'],
      links: fanOut(1, 0, 2),
    },
    {
      topic: 'Data',
      text: ['One Raft log holds all keys. A follower', 'forwards writes to the leader'],
      mechanism: 'consensus',
      cells: ['follower', '*leader', 'follower'],
      links: fanOut(1, 0, 2),
    },
  ],
  client: ['a client', 1],
}

const consul: Architecture = {
  title: 'Consul',
  machines: ['client agents', ...repeat('servers', 3)],
  rows: [
    {
      topic: 'Ownership',
      text: [
        'Every server stores everything. The leader',
        'records in the catalog what gossip detects',
      ],
      mechanism: 'consensus',
      cells: ['', '*leader', 'follower', 'follower'],
      links: fanOut(1, 2, 3),
    },
    gossipRow(
      'Liveness',
      'Serf',
      'All agents probe each other, and gossip',
      'who has joined or failed',
    ),
    {
      topic: 'Data',
      text: ['One Raft log holds the catalog and the', 'keys. Agents forward writes to a server'],
      mechanism: 'consensus',
      cells: ['(agent)', '*leader', 'follower', 'follower'],
      links: fanOut(1, 2, 3),
      forwards: [[0, 1]],
    },
  ],
  client: ['an application', 0],
}

const dynamo: Architecture = {
  title: 'Dynamo',
  machines: FOUR_NODES,
  rows: [
    gossipRow(
      'Ownership',
      'ring',
      'An administrator adds or removes a node,',
      'and gossip spreads the change',
    ),
    {
      topic: 'Liveness',
      text: ['A node avoids a peer that does not answer', 'its requests, and tells nobody'],
      mechanism: 'direct',
      cells: repeat('detector', 4),
      links: 'peers',
    },
    {
      topic: 'Data',
      text: [
        'A replica coordinates. If another is down,',
        'the next node takes the write, with a hint',
      ],
      mechanism: 'direct',
      cells: ['coordinator', 'replica', '', 'stand-in'],
      links: fanOut(0, 1, 3),
    },
  ],
  client: ['a client', 0],
}

const redis: Architecture = {
  title: 'Redis Cluster',
  machines: [...repeat('masters', 3), 'replicas'],
  rows: [
    gossipRow(
      'Ownership',
      'slot map',
      'Pings carry slots, and the higher epoch',
      'wins. Masters vote only in a failover',
    ),
    gossipRow(
      'Liveness',
      'detector',
      'Pings carry suspicions. A node has failed',
      'when most masters report it',
    ),
    {
      topic: 'Data',
      text: ['The master of the slot answers without', 'waiting for its replicas'],
      mechanism: 'direct',
      cells: ['', '', '*master', 'replica'],
      links: [[2, 3]],
    },
  ],
  client: ['a client', 2],
}

const tidb: Architecture = {
  title: 'TiDB',
  machines: [...repeat('placement driver (PD)', 3), ...repeat('TiKV stores', 3)],
  rows: [
    {
      topic: 'Ownership',
      text: ['PD keeps the metadata in its own etcd,', 'and sends orders to the leader of a range'],
      mechanism: 'consensus',
      cells: ['voter', 'voter', '*leader', '(range)', '', ''],
      links: fanOut(2, 0, 1),
      forwards: [[2, 3]],
    },
    {
      topic: 'Liveness',
      text: ['Each store sends heartbeats with its load', 'to the leader of PD'],
      mechanism: 'direct',
      cells: ['', '', '*leader', 'store', 'store', 'store'],
      links: fanIn(2, 3, 4, 5),
    },
    {
      topic: 'Data',
      text: ['Each range is a Raft group of its own. Rows', 'do not pass through PD'],
      mechanism: 'consensus',
      cells: ['', '', '', '*leader', 'replica', 'replica'],
      links: fanOut(3, 4, 5),
    },
  ],
  client: ['a SQL server', 3],
}

const kafka: Architecture = {
  title: 'Kafka with KRaft',
  machines: [...repeat('controllers', 3), ...repeat('brokers', 3)],
  rows: [
    {
      topic: 'Ownership',
      text: ['The active controller appends decisions to', 'a Raft log, which all brokers fetch'],
      mechanism: 'consensus',
      cells: ['voter', 'voter', '*active', '(copy)', '(copy)', '(copy)'],
      links: fanOut(2, 0, 1),
      forwards: fanOut(2, 3, 4, 5),
    },
    {
      topic: 'Liveness',
      text: [
        'Each broker sends heartbeats to the active',
        'controller, which keeps them in memory',
      ],
      mechanism: 'direct',
      cells: ['', '', '*active', 'broker', 'broker', 'broker'],
      links: fanIn(2, 3, 4, 5),
    },
    {
      topic: 'Data',
      text: ['Each partition has a leader, from which', 'its other replicas fetch'],
      mechanism: 'direct',
      cells: ['', '', '', '*leader', 'replica', 'replica'],
      links: fanOut(3, 4, 5),
    },
  ],
  client: ['a producer', 3],
}

const murmuration: Architecture = {
  title: 'Murmuration',
  machines: FOUR_NODES,
  rows: [
    {
      topic: 'Ownership',
      text: ['Any voter plans the next ring, and a', 'majority accepts it with Paxos'],
      mechanism: 'consensus',
      cells: repeat('voter', 4),
      links: 'peers',
    },
    gossipRow(
      'Liveness',
      'detector',
      'Nodes probe each other, and gossip',
      'suspicions and refutations',
    ),
    coordinatorRow(
      'Any node sends a write to all replicas,',
      'which reject it if its epoch is stale',
    ),
  ],
  client: ['a client', 0],
}

const SYSTEMS = {
  cassandra,
  'cassandra-6': cassandraWithLog,
  cockroachdb: cockroach,
  etcd,
  consul,
  dynamo,
  redis,
  tidb,
  kafka,
  murmuration,
}

/** Returns each drawing by its path under book/src. */
export function drawArchitectures(): Map<string, string> {
  const drawings = Object.entries(SYSTEMS).map(
    ([name, system]) => [`figures/architecture-${name}.svg`, renderArchitecture(system)] as const,
  )
  return new Map([['figures/architecture-key.svg', renderKey()], ...drawings])
}
