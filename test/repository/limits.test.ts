/** Checks that the table in docs/limits.md matches the constants in the code. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { maxHeaderSize } from 'node:http'
import { READ_AHEAD_BYTES, READ_AHEAD_ROWS } from '../../src/features/kv/agent/batch-reads.ts'
import { MAX_UNSENT_BATCH_BYTES } from '../../src/features/kv/agent/kv-handlers.ts'
import {
  MAX_BODY_BYTES,
  MAX_INCOMPLETE_BYTES,
  MAX_UPLOAD_BYTES,
} from '../../src/agent/api/upload-memory.ts'
import { MAX_API_BATCH_ROWS } from '../../src/client/api/request-schemas.ts'
import {
  MAX_LOCK_STREAMS,
  MAX_LOCKS_PER_SESSION,
  MAX_SESSIONS,
} from '../../src/features/locks/agent/lock-routes.ts'
import {
  MAX_LOCK_WATCHERS,
  MAX_WATCHED_LOCKS,
} from '../../src/features/locks/agent/lock-reports.ts'
import { MAX_API_CONNECTIONS, API_IDLE_TIMEOUT_MS } from '../../src/agent/api/connection-gate.ts'
import { MAX_IN_FLIGHT_BYTES_PER_REPLICA } from '../../src/features/kv/core/requests/key-value.ts'
import {
  MAX_IN_FLIGHT_REQUEST_BYTES,
  HANDSHAKE_TIMEOUT_MS,
} from '../../src/features/common/agent/rpc/rpc-server.ts'
import { SEND_STALL_TIMEOUT_MS } from '../../src/features/common/agent/rpc/rpc-socket.ts'
import { MAX_INBOUND_RPC_CONNECTIONS } from '../../src/features/common/agent/rpc/tcp-rpc.ts'
import { CALLBACK_TIMEOUT_MS } from '../../src/features/locks/agent/lead.ts'
import {
  SHORT_ANSWER_TIMEOUT_MS,
  START_TIMEOUT_MS,
} from '../../src/features/sharding/agent/local-shard.ts'
import { MAX_SHARE_PAYLOAD_BYTES } from '../../src/features/sharding/agent/share-messages.ts'
import {
  MAX_CHANNELS,
  MAX_CHANNEL_MESSAGE_BYTES,
} from '../../src/features/channels/agent/channel-codec.ts'
import { MAX_QUEUED_BYTES } from '../../src/features/channels/agent/outbox.ts'
import { MAX_IN_FLIGHT_BYTES } from '../../src/features/channels/agent/channels.ts'
import { MAX_RPC_PAYLOAD_BYTES } from '../../src/base/rpc.ts'
import { coreAgentSettings } from '../../src/agent/configuration/settings.ts'
import { MAX_STORE_SUBSCRIBERS } from '../../src/features/kv/agent/external/external-store-handlers.ts'
import { IDLE_TIMEOUTS_PER_HANDSHAKE } from '../../src/agent/net/connection.ts'
import { MAX_FRAME_BYTES } from '../../src/agent/net/frames.ts'
import { MAX_SNAPSHOT_BYTES } from '../../src/features/recording/agent/segment.ts'
import { MAX_STATE_BATCH_BYTES } from '../../src/agent/disk/state-store.ts'
import { MAX_CONNECTIONS, MAX_PARTIAL_FRAME_BYTES } from '../../src/agent/net/streams.ts'
import { MAX_PENDING_STORE_BYTES } from '../../src/features/kv/core/row-services.ts'
import { MAX_GROUP_COMMIT_BYTES } from '../../src/features/kv/core/store/commit-queue.ts'
import { MAX_CONFIGURATION_BYTES } from '../../src/agent/configuration/configuration-file.ts'
import { MAX_ITEMS } from '../../src/features/history/agent/cluster-history.ts'
import { TOTAL_BUDGET_BYTES } from '../../src/features/history/agent/history-replies.ts'
import { SEGMENT_BYTES } from '../../src/features/history/agent/history-files.ts'
import { EPHEMERAL_CHARS } from '../../src/features/history/agent/history-log.ts'
import { MAX_EXCERPT_BYTES } from '../../src/features/history/agent/messages.ts'
import { MAX_NESTING_DEPTH } from '../../src/base/wire/json.ts'
import { MAX_TOPOLOGY_BYTES } from '../../src/features/planner/cli/topology-source.ts'
import { MAX_RUN_DAYS } from '../../simulations/command/common-schema.ts'
import { MAX_EDGE_FILE_BYTES } from '../../simulations/command/data-files/edge-list.ts'
import {
  MAX_LATENCY_MS,
  MAX_MATRIX_FILE_BYTES,
} from '../../simulations/command/data-files/latency-matrix.ts'
import { MAX_WORKLOAD_RECEIPTS } from '../../simulations/command/gossip-file.ts'
import { MAX_PICKS, MAX_PUBLICATIONS } from '../../simulations/command/scenario-schema.ts'
import { MAX_EXPANDED_SIZE } from '../../simulations/command/yaml-aliases.ts'
import { MAX_UNSKIPPED_MS } from '../../simulations/engine/scenario.ts'
import { MAX_SCENARIO_BYTES } from '../../simulations/command/scenario-file.ts'
import { HELD_STREAM_IDLE_TIMEOUT_MS, STREAM_IDLE_TIMEOUT_MS } from '../../src/base/machine.ts'
import {
  MAX_IN_FLIGHT_ROW_BYTES,
  MAX_ROW_KEY_BYTES,
  MAX_ROW_VALUE_BYTES,
} from '../../src/features/kv/core/row.ts'
import { MAX_HOSTS_PER_REQUEST, MAX_REQUESTS_PER_NODE } from '../../src/cluster/change-request.ts'
import {
  MAX_BATCH_NODES,
  MAX_PLANNED_TOKENS,
} from '../../src/cluster/changes/proposals/gathering.ts'
import { MAX_KEYSPACES } from '../../src/cluster/plan/keyspaces.ts'
import { MAX_NAMED_DROPS } from '../../src/cluster/plan/past-drops.ts'
import { MAX_BANNED_NODES } from '../../src/cluster/plan/move-effects.ts'
import { MAX_RECORD_LIST_LENGTH } from '../../src/cluster/record/record.ts'
import {
  MAX_SHARED_GROUPS,
  MAX_SHARDS,
} from '../../src/features/sharding/agent/shard-assignment.ts'
import { MAX_SERVICES } from '../../src/reports/metadata/service-codecs.ts'
import { MAX_RECORD_BYTES } from '../../src/cluster/record/fields.ts'
import { MAX_HINT_BYTES_PER_REPLICA } from '../../src/features/kv/core/repair/hints.ts'
import { MAX_DELETED_EXCESS_BYTES } from '../../src/gossip/dissemination/node-metadata.ts'
import { MAX_NAME_BYTES } from '../../src/gossip/identity.ts'
import { MAX_BROKEN_LINKS } from '../../src/gossip/probes/broken-links.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../src/gossip/wire/member-update.ts'
import { MAX_PAGE_BYTES, MAX_PAGE_ROWS, MAX_STORE_VALUE_BYTES } from '../../src/store/pages.ts'
import { MAX_CACHED_BYTES } from '../../src/store/round-cache.ts'
import {
  REQUIRED_KEY_BYTES,
  REQUIRED_MESSAGE_BYTES,
  REQUIRED_VALUE_BYTES,
} from '../../src/store/size-limits.ts'
import { protocolSettings } from '../../src/gossip/protocol-settings.ts'
import { MAX_CONCURRENT_SAMPLES } from '../../src/features/kv/agent/key-sampler.ts'
import { MAX_COUNTED_BYTES, MAX_COUNTED_KEYS } from '../../src/features/kv/core/key-counts.ts'

const formatCount = (count: number): string => count.toLocaleString('en-US')
const formatSeconds = (millis: number): string => `${millis / 1000} s`

/** Uses the largest unit that represents the size exactly. */
function formatBytes(bytes: number): string {
  if (bytes % 2 ** 20 === 0) return `${bytes / 2 ** 20} MiB`
  return bytes % 1024 === 0 ? `${bytes / 1024} KiB` : `${formatCount(bytes)} bytes`
}

/** The expected limit of each row of the page. */
const limits: Readonly<Record<string, string>> = {
  'Row value': formatBytes(MAX_ROW_VALUE_BYTES),
  'Row key': formatBytes(MAX_ROW_KEY_BYTES),
  'Batch size': formatCount(MAX_API_BATCH_ROWS),
  'Concurrent reads per batch': formatCount(READ_AHEAD_ROWS),
  'Read-ahead per batch': formatBytes(READ_AHEAD_BYTES),
  'Request bodies over 64 KiB': formatBytes(MAX_UPLOAD_BYTES),
  'The part of that for incomplete bodies': formatBytes(MAX_INCOMPLETE_BYTES),
  'Client data in flight': formatBytes(MAX_IN_FLIGHT_ROW_BYTES),
  'Writes in flight to one replica': formatBytes(MAX_IN_FLIGHT_BYTES_PER_REPLICA),
  'Unread batch responses': formatBytes(MAX_UNSENT_BATCH_BYTES),
  "Rows waiting for a node's disk": formatBytes(MAX_PENDING_STORE_BYTES),
  'Hints per replica, on each coordinator': formatBytes(MAX_HINT_BYTES_PER_REPLICA),
  'Keys that an agent reports to `murmur kv top`': `${formatCount(MAX_COUNTED_KEYS)}, or ${formatBytes(MAX_COUNTED_BYTES)}`,
  'Concurrent samples of `murmur kv top`, per agent': formatCount(MAX_CONCURRENT_SAMPLES),
  'Rows per disk write': formatBytes(MAX_GROUP_COMMIT_BYTES),
  'Services per agent': formatCount(MAX_SERVICES),
  'Service definitions per agent, at most half of `maxMetadataBytes`':
    formatBytes(MAX_METADATA_VALUE_BYTES),
  'Key that your storage must take': formatBytes(REQUIRED_KEY_BYTES),
  'Value that your storage must take': formatBytes(REQUIRED_VALUE_BYTES),
  'Message that your transport must take': formatBytes(REQUIRED_MESSAGE_BYTES),
  'Pages in memory for catching up': formatBytes(MAX_CACHED_BYTES),
  'Value in an external store': formatBytes(MAX_STORE_VALUE_BYTES),
  'Rows in a message between stores, as encoded': formatBytes(MAX_PAGE_BYTES),
  'Rows per `scan` of storage': formatCount(MAX_PAGE_ROWS),
  'Request path and headers': formatBytes(maxHeaderSize),
  'Request body, before and after decompression': formatBytes(MAX_BODY_BYTES),
  'API connections': formatCount(MAX_API_CONNECTIONS),
  'API idle timeout': formatSeconds(API_IDLE_TIMEOUT_MS),
  'Event streams, and ring watches (`apiStreams`)': formatCount(
    coreAgentSettings.apiStreams.default,
  ),
  'Subscribers to `/v1/moves/events`': formatCount(MAX_STORE_SUBSCRIBERS),
  'Locks held by individual HTTP streams': formatCount(MAX_LOCK_STREAMS),
  'Lock sessions': formatCount(MAX_SESSIONS),
  'Locks per session': formatCount(MAX_LOCKS_PER_SESSION),
  'Lock watchers': formatCount(MAX_LOCK_WATCHERS),
  'Locks visible to a watcher': formatCount(MAX_WATCHED_LOCKS),
  'Shards per group': formatCount(MAX_SHARDS),
  Keyspaces: formatCount(MAX_KEYSPACES),
  'Shard groups': formatCount(MAX_SHARED_GROUPS),
  'Shard request or response': formatBytes(MAX_SHARE_PAYLOAD_BYTES),
  '`answer` at `close()`, or after its shard has lost the lock':
    formatSeconds(SHORT_ANSWER_TIMEOUT_MS),
  "A shard's `start`, `answer` or `stop` at a handover, or a leader that has lost its lock":
    formatSeconds(CALLBACK_TIMEOUT_MS),
  '`start` of a shard that stays assigned': formatSeconds(START_TIMEOUT_MS),
  Channels: formatCount(MAX_CHANNELS),
  'Channel message': formatBytes(MAX_CHANNEL_MESSAGE_BYTES),
  'Queued socket.io messages to one instance': formatBytes(MAX_QUEUED_BYTES),
  'Channel response': formatBytes(MAX_RPC_PAYLOAD_BYTES),
  'Unanswered messages to one instance': formatBytes(MAX_IN_FLIGHT_BYTES),
  'Ring record': formatBytes(MAX_RECORD_BYTES),
  'Settings in the ring record': formatCount(MAX_RECORD_LIST_LENGTH),
  'Names of dropped keyspaces in the ring record': formatCount(MAX_NAMED_DROPS),
  'Banned nodes in the ring record': formatCount(MAX_BANNED_NODES),
  'Nodes per `murmur remove`': formatCount(MAX_HOSTS_PER_REQUEST),
  'Pending change requests per agent, such as the nodes of one `murmur decommission`':
    formatCount(MAX_REQUESTS_PER_NODE),
  'Nodes that join or leave in one batch': formatCount(MAX_BATCH_NODES),
  'New tokens in one batch': formatCount(MAX_PLANNED_TOKENS),
  'Node state per disk write': formatBytes(MAX_STATE_BATCH_BYTES),
  'Metadata key': formatBytes(MAX_NAME_BYTES),
  'Metadata value': formatBytes(MAX_METADATA_VALUE_BYTES),
  'Metadata per node (`maxMetadataBytes`)': formatBytes(protocolSettings.maxMetadataBytes.default),
  'Deleted metadata keys beyond `maxMetadataBytes`, while the disk accepts no write':
    formatBytes(MAX_DELETED_EXCESS_BYTES),
  'Gossip connections': formatCount(MAX_CONNECTIONS),
  'Liveness connection idle timeout': formatSeconds(HELD_STREAM_IDLE_TIMEOUT_MS),
  'TLS handshake of a gossip connection': formatSeconds(
    IDLE_TIMEOUTS_PER_HANDSHAKE * STREAM_IDLE_TIMEOUT_MS,
  ),
  'Gossip frame': formatBytes(MAX_FRAME_BYTES),
  'Broken links that an agent reports': formatCount(MAX_BROKEN_LINKS),
  'Partially received gossip frames': formatBytes(MAX_PARTIAL_FRAME_BYTES),
  'Inbound RPC connections': formatCount(MAX_INBOUND_RPC_CONNECTIONS),
  'RPC handshake timeout': formatSeconds(HANDSHAKE_TIMEOUT_MS),
  'RPC requests in flight per peer': formatBytes(MAX_IN_FLIGHT_REQUEST_BYTES),
  'Unread RPC response timeout': formatSeconds(SEND_STALL_TIMEOUT_MS),
  "An agent's [history](history.md) on disk, for each of seven kinds of entry": formatBytes(
    2 * SEGMENT_BYTES,
  ),
  'That of an ephemeral agent, for each kind': formatBytes(EPHEMERAL_CHARS),
  'Entries that one agent sends for `murmur history`': `${formatBytes(MAX_EXCERPT_BYTES)}, and its share of ${formatBytes(TOTAL_BUDGET_BYTES)}`,
  'Lines of a timeline': formatCount(MAX_ITEMS),
  'Configuration file': formatBytes(MAX_CONFIGURATION_BYTES),
  'Scenario file': formatBytes(MAX_SCENARIO_BYTES),
  'Scenario file with its aliases expanded': `${formatCount(MAX_EXPANDED_SIZE)} values and characters`,
  "A scenario's latency matrix": `${formatBytes(MAX_MATRIX_FILE_BYTES)}, and ${formatSeconds(MAX_LATENCY_MS)} in a cell`,
  "A scenario's file of edges": formatBytes(MAX_EDGE_FILE_BYTES),
  'Publications of a workload': `${formatCount(MAX_PUBLICATIONS)}, and ${formatCount(MAX_WORKLOAD_RECEIPTS)} divided by the number of nodes`,
  'Picks per node in a random graph': formatCount(MAX_PICKS),
  "Time of a scenario's step": `${MAX_UNSKIPPED_MS / 86_400_000} days; ${formatCount(MAX_RUN_DAYS)} days with \`skipsIdleTime\``,
  'Span of a fault or of the recovery phase, and `--duration`': `${MAX_UNSKIPPED_MS / 86_400_000} days`,
  'Topology file': formatBytes(MAX_TOPOLOGY_BYTES),
  'Nesting in these files': formatCount(MAX_NESTING_DEPTH),
  'Snapshot in a recording': formatBytes(MAX_SNAPSHOT_BYTES),
}

test('docs/limits.md lists each limit with its value in the code and the result of exceeding it', () => {
  const rows = readFileSync('docs/limits.md', 'utf8')
    // `ring-capacity.slow.test.ts` checks this section.
    .replace(/^## Cluster size[^#]*/m, '')
    .split('\n')
    .filter((line) => /^\| (?!Item \|)/.test(line))
    .map((line) => line.split('|').map((cell) => cell.trim()))
  expect(Object.fromEntries(rows.map(([, item, limit]) => [item, limit]))).toEqual(limits)
  expect(rows.filter(([, , , whenExceeded]) => whenExceeded === '')).toEqual([])
})
