/** `GET /v1/info`: information about this agent, like `nodetool info`. */
import { getHeapStatistics } from 'node:v8'
import type { GossipView } from '../../../gossip/view.ts'
import { assertDefined } from '../../../base/assert.ts'
import { parseDetectorOverrides } from '../../../cluster/detector-overrides.ts'
import { findBannedNode, type RingRecord } from '../../../cluster/record/record.ts'
import { describeCluster } from '../../../reports/cluster-description.ts'
import { describeBannedNode } from '../../../reports/start-flags.ts'
import {
  applyOverrides,
  findMemberSettings,
  getUniformDefaults,
} from '../../configuration/uniform-settings.ts'
import { getLocalBuild } from '../../system/release.ts'
import type { ApiSources } from '../sources.ts'

export function createInfoReport(sources: ApiSources) {
  const view = sources.view()
  const { nodes, memberCounts } = describeCluster(view, sources.ring())
  const self = assertDefined(
    nodes.find(({ hostId }) => hostId === view.self),
    'the local member',
  )
  const { hostId, name, address, dc, rack, generation, incarnation, tokens, load } = self
  const { up, suspect, down } = memberCounts
  const { rss, heapUsed, heapTotal } = process.memoryUsage()
  const encoded = sources.record()
  const record = encoded?.record
  const banned = record && findBannedNode(record, hostId)
  return {
    hostId,
    name,
    cluster: view.cluster,
    address,
    dc,
    rack,
    generation,
    incarnation,
    tokens,
    gossipActive: view.started,
    uptime: Math.round(sources.uptime() * 1000) / 1000,
    rss,
    heapUsed,
    heapTotal,
    heapLimit: getHeapStatistics().heap_size_limit,
    health: view.health,
    epoch: record?.epoch ?? null,
    digest: encoded?.digest ?? null,
    banned: banned === undefined ? null : describeBannedNode(banned, view),
    load,
    members: { up, suspect, down },
    keyring: sources.keyring ?? null,
    ownKeys: sources.ownKeys ?? false,
    ...describeSettings(view, record),
    pid: process.pid,
    release: sources.release,
    build: getLocalBuild(),
    node: process.version,
  }
}

/** Reads the agent's own gossip entry, so that `info` shows what the doctor compares. */
function describeSettings({ members }: GossipView, record: RingRecord | undefined) {
  const self = members.find((member) => member.self)
  const settings = self && findMemberSettings(self)
  if (settings === undefined) return {}
  const overrides = parseDetectorOverrides(record?.config ?? [])
  const { profile, changed } = applyOverrides(settings, overrides)
  const defaults = getUniformDefaults(profile)
  const overridden = Object.entries({ ...defaults, ...settings.changed }).filter(
    ([name]) => name in overrides,
  )
  return {
    settings: { ...defaults, ...changed },
    changedSettings: Object.keys(changed),
    ...(overridden.length > 0 && { overriddenSettings: Object.fromEntries(overridden) }),
  }
}
