/** The table of limits says what the code does. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { maxHeaderSize } from 'node:http'
import { FACT_BODY } from '../src/agent/api/body.js'
import { AHEAD_BYTES, READ_AHEAD, ROWS_BYTES, UNTAKEN_BYTES } from '../src/agent/api/kv.js'
import { BATCH_MAX } from '../src/client/wishes.js'
import { LOCK_STREAMS, SESSION_LOCKS, SESSIONS } from '../src/agent/api/lock-clients.js'
import { LOCK_WATCHERS, WATCHED_LOCKS } from '../src/agent/api/lock-reports.js'
import { API_CONNECTIONS, API_SILENCE } from '../src/agent/api/reception.js'
import { UNDER_WAY } from '../src/rows/requests/key-value.js'
import { QUESTION_BYTES, HELLO_TIMEOUT } from '../src/agent/data/rpc-server.js'
import { UNTAKEN } from '../src/agent/data/rpc-wire.js'
import { ANSWERED } from '../src/agent/data/tcp-rpc.js'
import { ASK_MAX } from '../src/agent/locks/share-bytes.js'
import { CHANNELS_MAX, MESSAGE_MAX } from '../src/agent/programs/channel-bytes.js'
import { UNANSWERED_MAX } from '../src/agent/programs/channels.js'
import { PIECE_BYTES } from '../src/base/rpc.js'
import { ownSettings } from '../src/agent/configuration/settings.js'
import { COPY_LISTENERS } from '../src/agent/api/copy-handlers.js'
import { FRAME_LIMIT } from '../src/agent/net/frames.js'
import { SNAPSHOT_BYTES } from '../src/agent/recording/segment.js'
import { BATCH_BYTES } from '../src/agent/disk/store.js'
import { STREAMS, UNFINISHED } from '../src/agent/net/streams.js'
import { GROUP_BYTES } from '../src/rows/store/versioned-store.js'
import { CONFIGURATION_BYTES } from '../src/agent/configuration/configuration-file.js'
import { DEEPEST } from '../src/base/json.js'
import { TOPOLOGY_BYTES } from '../src/cli/plan/plan-answers.js'
import { SCENARIO_BYTES } from '../simulations/laboratory/scenario-file.js'
import { HELD } from '../src/base/machine.js'
import { ROW_KEY_BYTES, ROW_VALUE_BYTES } from '../src/rows/row.js'
import { HOSTS_MAX } from '../src/cluster/intent.js'
import { BANNED_KEPT } from '../src/cluster/plan/stages.js'
import { LIST_MAX } from '../src/cluster/record/record.js'
import { GROUPS_MAX, PARTS_MAX } from '../src/cluster/locks/sharing.js'
import { BYTES_MAX } from '../src/cluster/record/fields.js'
import { HINT_BYTES } from '../src/rows/repair/hints.js'
import { NAME_MAX } from '../src/gossip/identity.js'
import { VALUE_MAX } from '../src/gossip/wire/claim.js'
import { gossipSettings } from '../src/gossip/settings.js'

const formatCount = (count: number): string => count.toLocaleString('en-US')
const formatSeconds = (millis: number): string => `${millis / 1000} s`

/** Uses the largest unit that represents the size exactly. */
function formatBytes(bytes: number): string {
  if (bytes % 2 ** 20 === 0) return `${bytes / 2 ** 20} MiB`
  return bytes % 1024 === 0 ? `${bytes / 1024} KiB` : `${formatCount(bytes)} bytes`
}

/** The expected limit of each row of the page. */
const limits: Readonly<Record<string, string>> = {
  'Row value': formatBytes(ROW_VALUE_BYTES),
  'Row key': formatBytes(ROW_KEY_BYTES),
  'Batch size': formatCount(BATCH_MAX),
  'Concurrent reads per batch': formatCount(READ_AHEAD),
  'Read-ahead per batch': formatBytes(AHEAD_BYTES),
  'Client data in flight': formatBytes(ROWS_BYTES),
  'Writes in flight to one replica': formatBytes(UNDER_WAY),
  'Unread batch responses': formatBytes(UNTAKEN_BYTES),
  'Hints per replica, on each coordinator': formatBytes(HINT_BYTES),
  'Rows per disk write': formatBytes(GROUP_BYTES),
  'Request path and headers': formatBytes(maxHeaderSize),
  'Request body, before and after decompression': formatBytes(FACT_BODY),
  'API connections': formatCount(API_CONNECTIONS),
  'API idle timeout': formatSeconds(API_SILENCE),
  'Event streams, and ring watches (`apiStreams`)': formatCount(ownSettings.apiStreams.default),
  'Subscribers to `/v1/moves/events`': formatCount(COPY_LISTENERS),
  'Locks held by individual HTTP streams': formatCount(LOCK_STREAMS),
  'Lock sessions': formatCount(SESSIONS),
  'Locks per session': formatCount(SESSION_LOCKS),
  'Lock watchers': formatCount(LOCK_WATCHERS),
  'Locks visible to a watcher': formatCount(WATCHED_LOCKS),
  'Shards per group': formatCount(PARTS_MAX),
  'Shard groups': formatCount(GROUPS_MAX),
  'Shard request or response': formatBytes(ASK_MAX),
  Channels: formatCount(CHANNELS_MAX),
  'Channel message': formatBytes(MESSAGE_MAX),
  'Channel response': formatBytes(PIECE_BYTES),
  'Unanswered messages to one instance': formatBytes(UNANSWERED_MAX),
  'Ring record': formatBytes(BYTES_MAX),
  'Settings in the ring record': formatCount(LIST_MAX),
  'Banned nodes in the ring record': formatCount(BANNED_KEPT),
  'Nodes per `murmur remove`': formatCount(HOSTS_MAX),
  'Node state per disk write': formatBytes(BATCH_BYTES),
  'Metadata key': formatBytes(NAME_MAX),
  'Metadata value': formatBytes(VALUE_MAX),
  'Metadata per node (`maxMetadataBytes`)': formatBytes(gossipSettings.factQuota.default),
  'Gossip connections': formatCount(STREAMS),
  'Liveness connection idle timeout': formatSeconds(HELD),
  'Gossip frame': formatBytes(FRAME_LIMIT),
  'Partially received gossip frames': formatBytes(UNFINISHED),
  'Inbound RPC connections': formatCount(ANSWERED),
  'RPC handshake timeout': formatSeconds(HELLO_TIMEOUT),
  'RPC requests in flight per peer': formatBytes(QUESTION_BYTES),
  'Unread RPC response timeout': formatSeconds(UNTAKEN),
  'Configuration file': formatBytes(CONFIGURATION_BYTES),
  'Scenario file': formatBytes(SCENARIO_BYTES),
  'Topology file': formatBytes(TOPOLOGY_BYTES),
  'Nesting in these files': formatCount(DEEPEST),
  'Snapshot in a recording': formatBytes(SNAPSHOT_BYTES),
}

test('docs/limits.md lists each limit with its value in the code and the result of exceeding it', () => {
  const rows = readFileSync('docs/limits.md', 'utf8')
    .split('\n')
    .filter((line) => /^\| (?!Item \|)/.test(line))
    .map((line) => line.split('|').map((cell) => cell.trim()))
  expect(Object.fromEntries(rows.map(([, item, limit]) => [item, limit]))).toEqual(limits)
  expect(rows.filter(([, , , whenExceeded]) => whenExceeded === '')).toEqual([])
})
