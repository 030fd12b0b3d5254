/** `GET /v1/info`: information about this agent, like `nodetool info`. */
import { known } from '../../base/assert.js'
import { loadIn } from '../../cluster/changes/load-fact.js'
import { bannedIn } from '../../cluster/record/record.js'
import { sayBanned } from '../../cluster/reports/start-flags.js'
import { getLocalBuild } from '../system/release.js'
import type { ApiSources } from './sources.js'

export function infoOf(sources: ApiSources) {
  const view = sources.view()
  const self = known(
    view.members.find((member) => member.self),
    'the local member',
  )
  const { hostId, name, address, dc, rack, generation, incarnation } = self
  const { rss, heapUsed, heapTotal } = process.memoryUsage()
  const held = sources.record()
  const record = held?.record
  const banned = record && bannedIn(record, hostId)
  const count = (liveness: string): number =>
    view.members.filter((member) => member.gone === null && member.liveness === liveness).length
  return {
    ...{ hostId, name, cluster: view.cluster, address, dc, rack, generation, incarnation },
    tokens: self.tokenCount,
    gossipActive: view.started,
    uptime: Math.round(sources.uptime() * 1000) / 1000,
    ...{ rss, heapUsed, heapTotal },
    health: view.health,
    epoch: record?.epoch ?? null,
    digest: held?.digest ?? null,
    banned: banned === undefined ? null : sayBanned(banned, view),
    load: loadIn(self),
    members: { up: count('up'), suspect: count('suspect'), down: count('down') },
    keyring: sources.keyring ?? null,
    ownKeys: sources.ownKeys ?? false,
    pid: process.pid,
    release: sources.release,
    build: getLocalBuild(),
    node: process.version,
  }
}
