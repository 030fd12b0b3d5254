/** Makes the emulated members answer the requests of `murmur history` and `murmur convergence`. */
import { at } from '../../src/base/assert.ts'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import type { Address } from '../../src/base/machine.ts'
import { TcpRpc } from '../../src/features/common/agent/rpc/tcp-rpc.ts'
import { ServiceRouter } from '../../src/features/common/core/rpc/service-router.ts'
import {
  HISTORY_SERVICE,
  type HistoryReadRequest,
} from '../../src/features/history/agent/messages.ts'
import { createHistoryService } from '../../src/features/history/agent/routes.ts'
import { formatEntry } from '../../src/features/history/core/entry.ts'
import { createExcerpt } from '../../src/features/history/core/excerpt.ts'
import { TopicScan } from '../../src/features/history/core/segments.ts'
import type { Identity } from '../../src/gossip/identity.ts'
import { entersRing } from '../../src/gossip/role.ts'
import { CLUSTER, emulatedAddress, type EmulatedCluster } from './emulated-cluster.ts'

const MONTH_MS = 30 * 86_400_000
/** Each member restarts this often in the month, and all others have recorded it. */
const RESTARTS = 4
const DOWNTIME_MS = 5000

export function serveEmulatedHistory(cluster: EmulatedCluster): void {
  const text = listRestarts(cluster.listPresent()).join('')
  const hostIds = new Map(cluster.listPresent().map(({ address, hostId }) => [address, hostId]))
  /** The members have the same history, so the emulation filters it once for each survey. */
  const excerpts = new Map<string, ReturnType<typeof createExcerpt>>()
  const read = (request: HistoryReadRequest, address: Address) => {
    const excerpt = getOrCompute(excerpts, `${request.since} ${request.subjects.join()}`, () => {
      const scan = new TopicScan('members', request, 0)
      scan.add({ text, writtenAt: Date.now() })
      return createExcerpt([scan], request, request.maxBytes, Date.now())
    })
    const own = asOwnEntries(excerpt.text, hostIds.get(address) ?? '')
    return Promise.resolve({ ...excerpt, text: own, startedAt: 0, now: Date.now() })
  }
  const report = () => {
    const agents = cluster.listPresent().filter(entersRing)
    return {
      generation: at(agents, 0).generation,
      ageMicros: 0,
      ringDigest: cluster.ringDigest,
      epoch: 1,
      members: agents.length,
      membersDigest: agents.reduce((sum, { tag }) => (sum + tag) % 2 ** 32, 0),
    }
  }
  const createRpc = (member: number): TcpRpc => {
    const address = emulatedAddress(member)
    const history = { read: (request: HistoryReadRequest) => read(request, address) }
    const services = new ServiceRouter()
    services.add(HISTORY_SERVICE, createHistoryService({ history, receiver: { report } }))
    const rpc = new TcpRpc({
      introduce: () => ({ cluster: CLUSTER, clusterId: '', address: emulatedAddress(0) }),
      dial: () => {
        throw new Error('an emulated member makes no calls')
      },
    })
    rpc.serve(services)
    return rpc
  }
  const rpcs = new Map<number, TcpRpc>()
  cluster.claimConnection = (socket, first, member) =>
    getOrCompute(rpcs, member, createRpc).claim(socket, first)
}

/** A member records its own restart as a stop and a start. */
function asOwnEntries(text: string, hostId: string): string {
  return text
    .replaceAll(`"member.down","${hostId}"`, `"agent.stopping","${hostId}"`)
    .replaceAll(`"member.up","${hostId}"`, `"agent.ready","${hostId}"`)
}

/** The restarts are evenly spaced. */
function listRestarts(members: readonly Identity[]): string[] {
  const count = RESTARTS * members.length
  const start = Date.now() - MONTH_MS - DOWNTIME_MS
  return Array.from({ length: count }, (_, i) => {
    const { hostId, name } = at(members, i % members.length)
    const time = start + ((i + 1) * MONTH_MS) / count
    const about = { hostId, name, millis: 0, mentions: [] }
    return [
      formatEntry({ ...about, time, event: 'member.down', detail: 'stop' }),
      formatEntry({ ...about, time: time + DOWNTIME_MS, event: 'member.up', detail: '' }),
    ]
  }).flat()
}
