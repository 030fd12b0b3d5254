/** The murmur equivalents of the commands of nodetool, serf, consul and etcdctl. */
import { command as commandPart, msg, type MessageText } from '../base/text/message.ts'

export interface Equivalent {
  /** What to type after `murmur`; '' if there is no equivalent. Words in capitals are placeholders. */
  readonly commandLine: string
  readonly note?: MessageText
}

const REMOVE: Equivalent = {
  commandLine: 'remove NODE',
  note: msg`other nodes then stream its ranges; without a ring, use
      ${commandPart('forget NODE')}`,
}

const KEY_STATUS: Equivalent = {
  commandLine: 'key status',
  note: 'to change keys, edit the keyring on each host',
}

const TAG_SET: Equivalent = { commandLine: 'tag set KEY=VALUE' }
const NODES: Equivalent = { commandLine: 'status' }
const NO_EQUIVALENT: Equivalent = { commandLine: '' }

const ALWAYS_ON: Equivalent = {
  commandLine: '',
  note: 'gossip and the API cannot be switched while the agent runs',
}
const LEFT_TO_ENGINE: Equivalent = {
  commandLine: '',
  note: 'the storage engine does this by itself',
}

/** Commands of nodetool 5.0 that murmur does not have under the same name. */
export const NODETOOL_EQUIVALENTS: Readonly<Record<string, Equivalent>> = {
  removenode: REMOVE,
  'removenode status': { commandLine: 'moves' },
  'removenode force': {
    commandLine: 'moves',
    note: 'it shows what a removal waits for; the removal cannot skip its streaming',
  },
  assassinate: REMOVE,
  stopdaemon: {
    commandLine: 'drain NODE',
    note: 'the agent stops, and keeps its identity for a restart',
  },
  stop: {
    commandLine: '',
    note: msg`in nodetool it ends a compaction; to stop an agent, see ${commandPart('help drain')}`,
  },
  move: { commandLine: 'rebalance', note: 'tokens are chosen automatically' },
  rebuild: {
    commandLine: 'keyspace alter KEYSPACE --replication FACTORS',
    note: 'it streams the rows to the new replicas, so no rebuild follows',
  },
  'bootstrap resume': { commandLine: 'moves', note: 'an interrupted join resumes by itself' },
  netstats: { commandLine: 'moves' },
  listpendinghints: { commandLine: 'repair status', note: 'it lists the nodes that missed writes' },
  checktokenmetadata: { commandLine: 'describecluster' },
  tpstats: {
    commandLine: 'info',
    note: 'there are no thread pools; the health command reports overload',
  },
  getseeds: { commandLine: 'gossipinfo --json', note: 'see the field `seeds`' },
  reloadseeds: { commandLine: 'join HOST:PORT', note: 'it adds seeds to a running agent' },
  getendpoints: {
    commandLine: 'endpoints KEYSPACE KEY',
    note: 'for a key that is not text, pass its bytes with --hex',
  },
  tablestats: { commandLine: 'keyspace sizes', note: 'it covers all nodes' },
  toppartitions: { commandLine: 'kv top', note: 'it samples all nodes and keyspaces' },
  proxyhistograms: { commandLine: 'kv latency', note: 'it asks all nodes' },
  statusgossip: { commandLine: 'info' },
  statusbinary: { commandLine: 'health' },
  listsnapshots: { commandLine: 'snapshot list FILE' },
  setlogginglevel: { commandLine: 'config set --node NODE logLevel LEVEL' },
  getlogginglevels: { commandLine: 'config get --node NODE logLevel' },
  setstreamthroughput: {
    commandLine: 'config set --node NODE streamThroughput MIB',
    note: 'in MiB/s, not in megabits as in nodetool',
  },
  getstreamthroughput: { commandLine: 'config get --node NODE streamThroughput' },
  setinterdcstreamthroughput: {
    commandLine: 'agent --stream-inter-dc-throughput MIB',
    note: 'at the next start, and in MiB/s, not in megabits as in nodetool',
  },
  disablegossip: ALWAYS_ON,
  enablegossip: ALWAYS_ON,
  disablebinary: ALWAYS_ON,
  enablebinary: ALWAYS_ON,
  flush: LEFT_TO_ENGINE,
  compact: LEFT_TO_ENGINE,
  compactionstats: {
    commandLine: '',
    note: msg`compactions are not reported; ${commandPart('moves')} shows streaming`,
  },
}

/**
 * Equivalents by foreign command, explained more fully in docs/coming-from.md. A two-word entry
 * takes precedence over its first word alone.
 */
const EQUIVALENT_TABLE: Readonly<Record<string, Equivalent>> = {
  ...NODETOOL_EQUIVALENTS,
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
  debug: { commandLine: 'doctor --report FILE' },
  'snapshot inspect': { commandLine: 'snapshot list FILE' },
  exec: NO_EQUIVALENT,
  connect: NO_EQUIVALENT,
  intention: NO_EQUIVALENT,
  // A common guess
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
