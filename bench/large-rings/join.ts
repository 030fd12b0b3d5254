/**
 * Measures the traffic of one join into a large ring, in the simulator. The members have 16 tokens
 * each, in three racks, with one keyspace and no rows. Bytes include the packet headers.
 *
 *     npm run bench:large-rings                      # 100 and 1,000 members
 *     npm run bench:large-rings -- 10000 --after 0   # without the time after the join
 *     npm run bench:large-rings -- 300 --level 4     # at an earlier feature level
 *
 * All nodes run in one process, and share what is immutable: decoded records by digest, the token
 * rings and plans derived from them, and unchanged pages of the member table.
 */
import { createHash } from 'node:crypto'
import { parseArgs } from 'node:util'
import { createWorldWithRing, rackForIndex } from '../../simulations/preloaded-ring.js'
import type { World } from '../../simulations/world.js'
import { assertDefined } from '../../src/base/assert.js'
import { decodeRingMessage, isRingMessage } from '../../src/cluster/changes/message.js'
import { setSha256Implementation } from '../../src/cluster/record/digest.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'

const WARM_UP_MS = 2000
const IDLE_SAMPLE_MS = 1000
const JOIN_TIMEOUT_MS = 120_000
/** Longer than a member waits for a progress summary, so that any gossip after it is counted. */
const DEFAULT_AFTER_SECONDS = 25

function countBytesSent(world: World): number {
  return world.hosts.reduce((sum, { bytesSent }) => sum + bytesSent, 0)
}

function toMegabytes(bytes: number): number {
  return Number((bytes / 1e6).toFixed(2))
}

function measureJoin(members: number, features: number, afterMs: number) {
  const world = createWorldWithRing({ nodes: members, features })
  world.onTold = () => undefined
  world.run(WARM_UP_MS)
  const beforeIdle = countBytesSent(world)
  world.run(IDLE_SAMPLE_MS)
  const beforeJoin = countBytesSent(world)
  const idleBytesPerMs = (beforeJoin - beforeIdle) / IDLE_SAMPLE_MS
  const beforeByHost = world.hosts.map(({ bytesSent }) => bytesSent)

  const payloadByKind = new Map<string, number>()
  world.network.onSent = ({ bytes }) => {
    const message = isRingMessage(bytes) ? decodeRingMessage(bytes) : undefined
    const kind = message?.body.kind ?? 'gossip'
    payloadByKind.set(kind, (payloadByKind.get(kind) ?? 0) + bytes.length)
  }
  const joiner = world.add(`n${members}`, { rack: rackForIndex(members) })
  world.start(joiner, world.seedsOf(joiner))
  const hasJoined = (): boolean =>
    world.hosts.every(({ node }) => {
      const record = node?.record?.record
      return record?.members.length === members + 1 && record.moves.length === 0
    })
  const joinMs = assertDefined(world.until(hasJoined, JOIN_TIMEOUT_MS, 100), 'a completed join')
  const joinBytes = countBytesSent(world) - beforeJoin
  const byHost = world.hosts.map(({ bytesSent }, i) => bytesSent - (beforeByHost[i] ?? 0))
  const largestKinds = [...payloadByKind].sort(([, a], [, b]) => b - a).slice(0, 5)

  world.run(afterMs)
  const totalBytes = countBytesSent(world) - beforeJoin
  return {
    members,
    recordBytes: joiner.node?.record?.bytes.length,
    joinSeconds: joinMs / 1000,
    /** Until every node has applied the last record. Includes the idle traffic of that time. */
    joinMB: toMegabytes(joinBytes),
    busiestNodeMB: toMegabytes(Math.max(...byHost)),
    payloadMB: Object.fromEntries(largestKinds.map(([kind, size]) => [kind, toMegabytes(size)])),
    /** Includes the time after the join, and excludes idle traffic. */
    aboveIdleMB: toMegabytes(totalBytes - idleBytesPerMs * (joinMs + afterMs)),
  }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    level: { type: 'string', default: String(MAX_FEATURE_LEVEL) },
    after: { type: 'string', default: String(DEFAULT_AFTER_SECONDS) },
  },
})

// As in an agent.
setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())
for (const members of positionals.length > 0 ? positionals.map(Number) : [100, 1000]) {
  console.log(
    JSON.stringify(measureJoin(members, Number(values.level), Number(values.after) * 1000)),
  )
}
const { userCPUTime, maxRSS } = process.resourceUsage()
console.log(`${Math.round(userCPUTime / 1e6)} s of CPU, ${Math.round(maxRSS / 1024)} MiB of memory`)
