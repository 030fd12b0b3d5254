/** `GET /v1/info`: information about this agent, like `nodetool info`. */
import { getMemberStatus } from '../../gossip/member-status.js'
import { assertDefined } from '../../base/assert.js'
import { getMemberLoad } from '../../cluster/changes/wire/load-metadata.js'
import { findBannedNode } from '../../cluster/record/record.js'
import { describeBannedNode } from '../../cluster/reports/start-flags.js'
import { getLocalBuild } from '../system/release.js'
import type { ApiSources } from './sources.js'

export function createInfoReport(sources: ApiSources) {
  const view = sources.view()
  const self = assertDefined(
    view.members.find((member) => member.self),
    'the local member',
  )
  const { hostId, name, address, dc, rack, generation, incarnation } = self
  const { rss, heapUsed, heapTotal } = process.memoryUsage()
  const encoded = sources.record()
  const record = encoded?.record
  const banned = record && findBannedNode(record, hostId)
  const count = (liveness: string): number =>
    view.members.filter((member) => getMemberStatus(member) === liveness).length
  return {
    hostId,
    name,
    cluster: view.cluster,
    address,
    dc,
    rack,
    generation,
    incarnation,
    tokens: self.tokenCount,
    gossipActive: view.started,
    uptime: Math.round(sources.uptime() * 1000) / 1000,
    rss,
    heapUsed,
    heapTotal,
    health: view.health,
    epoch: record?.epoch ?? null,
    digest: encoded?.digest ?? null,
    banned: banned === undefined ? null : describeBannedNode(banned, view),
    load: getMemberLoad(self),
    members: { up: count('up'), suspect: count('suspect'), down: count('down') },
    keyring: sources.keyring ?? null,
    ownKeys: sources.ownKeys ?? false,
    pid: process.pid,
    release: sources.release,
    build: getLocalBuild(),
    node: process.version,
  }
}
