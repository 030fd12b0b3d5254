/** The murmur equivalents of the commands of nodetool, serf, consul and etcdctl. */
import { command as commandPart, msg, type MessageText } from '../base/message.js'

export interface Equivalent {
  /** What to type after `murmur`. Words in capitals are placeholders. */
  readonly commandLine: string
  readonly note?: MessageText
}

const REMOVE: Equivalent = {
  commandLine: 'remove NODE',
  note: msg`other nodes then stream its ranges; without a ring, use
      ${commandPart('forget NODE')}`,
}

const STOP: Equivalent = {
  commandLine: 'drain NODE',
  note: 'the agent stops, and keeps its identity for a restart',
}

const KEY_STATUS: Equivalent = {
  commandLine: 'key status',
  note: 'to change keys, edit the keyring on each host',
}

const TAG_SET: Equivalent = { commandLine: 'tag set KEY=VALUE' }
const NODES: Equivalent = { commandLine: 'status' }
const NO_EQUIVALENT: Equivalent = { commandLine: '' }

/**
 * Equivalents by foreign command, explained more fully in docs/coming-from.md. A two-word entry
 * takes precedence over its first word alone.
 */
const EQUIVALENT_TABLE: Readonly<Record<string, Equivalent>> = {
  // nodetool
  removenode: REMOVE,
  assassinate: REMOVE,
  stopdaemon: STOP,
  move: { commandLine: 'rebalance', note: 'tokens are chosen automatically' },
  netstats: { commandLine: 'moves' },
  compactionstats: { commandLine: 'moves', note: 'it shows streaming progress' },
  tpstats: {
    commandLine: 'info',
    note: 'there are no thread pools; the health command reports overload',
  },
  getseeds: { commandLine: 'gossipinfo --json', note: 'see the field `seeds`' },
  getendpoints: { commandLine: 'endpoints KEYSPACE KEY' },
  tablestats: { commandLine: 'status', note: "Load is the size of a node's rows" },
  statusgossip: { commandLine: 'info' },
  listsnapshots: { commandLine: 'snapshot list FILE' },
  setlogginglevels: { commandLine: 'config set --node NODE logLevel LEVEL' },
  getlogginglevels: { commandLine: 'config get --node NODE logLevel' },
  setstreamthroughput: {
    commandLine: 'config set --node NODE streamThroughput MIB',
    note: 'in MiB/s, not in megabits as in nodetool',
  },
  getstreamthroughput: { commandLine: 'config get --node NODE streamThroughput' },
  // serf
  members: NODES,
  monitor: { commandLine: 'events' },
  'force-leave': {
    commandLine: 'forget NODE',
    note: msg`for a ring member, use ${commandPart('remove NODE')}`,
  },
  tags: TAG_SET,
  'tags -set': TAG_SET,
  'tags -delete': { commandLine: 'tag delete KEY' },
  rtt: { commandLine: 'gossipinfo --json', note: 'see the field `rtt`' },
  event: NO_EQUIVALENT,
  query: NO_EQUIVALENT,
  keygen: { commandLine: 'key new FILE' },
  keys: KEY_STATUS,
  reachability: { commandLine: 'health --all' },
  // consul, which shares several commands with serf
  catalog: { commandLine: 'services' },
  'catalog nodes': NODES,
  'catalog datacenters': NODES,
  maint: {
    commandLine: 'service drain ID',
    note: msg`undo it with ${commandPart('service resume ID')}`,
  },
  operator: { commandLine: 'describecluster', note: 'it lists the voters; there is no leader' },
  'operator autopilot': { commandLine: 'doctor' },
  reload: {
    commandLine: 'config set NAME VALUE',
    note: 'SIGHUP reloads keys, API tokens and certificates; other settings need a restart',
  },
  validate: { commandLine: 'agent --check --config FILE' },
  keyring: KEY_STATUS,
  acl: { commandLine: 'access new FILE NAME' },
  debug: { commandLine: 'doctor' },
  'snapshot inspect': { commandLine: 'snapshot list FILE' },
  exec: NO_EQUIVALENT,
  connect: NO_EQUIVALENT,
  intention: NO_EQUIVALENT,
  // Common guesses
  stop: STOP,
  backup: { commandLine: 'snapshot save FILE' },
  // etcdctl, and common guesses for listing nodes
  nodes: NODES,
  member: NODES,
  'member add': {
    commandLine: 'cluster join-token',
    note: 'it prints the command that starts and joins the new agent',
  },
  'member remove': {
    commandLine: 'remove NODE',
    note: msg`if the node is up, use ${commandPart('decommission NODE')}`,
  },
  endpoint: { commandLine: 'health --all' },
  'endpoint status': { commandLine: 'describecluster' },
  elect: { commandLine: 'lock NAME -- COMMAND' },
  lease: NO_EQUIVALENT,
  txn: NO_EQUIVALENT,
  'snapshot status': { commandLine: 'snapshot list FILE' },
  get: { commandLine: 'kv get KEYSPACE KEY' },
  put: { commandLine: 'kv put KEYSPACE KEY VALUE' },
  del: { commandLine: 'kv delete KEYSPACE KEY' },
}

export const FOREIGN_COMMANDS: ReadonlyMap<string, Equivalent> = new Map(
  Object.entries(EQUIVALENT_TABLE),
)
