/**
 * Fake API sources for a large ring in three datacenters, used to test the dashboard. The ring
 * record comes from the real planner.
 */
import { LOAD_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { noServices } from '../features/services/no-services.ts'
import { Journal } from '../../src/agent/events/journal.ts'
import { silentLog } from '../../src/agent/events/log.ts'
import { AgentLocks } from '../../src/features/locks/agent/locks.ts'
import type { FakeSources } from './fake-sources.ts'
import { LiveSettings } from '../../src/agent/configuration/live-settings.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { encodeLoad } from '../../src/cluster/changes/wire/load-metadata.ts'
import { getLastKnownAddress } from '../../src/cluster/record/member-address.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { RingView } from '../../src/reports/ring-view.ts'
import { createIdentity } from '../../src/gossip/identity.ts'
import type { GossipView, MemberView } from '../../src/gossip/view.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { applyChanges, createJoiningNode } from '../cluster/fixture.ts'
import { FakeVoters } from '../features/locks/fake-voters.ts'
import { at } from '../../src/base/assert.ts'

const TOKENS_PER_NODE = 8
const HOUR = 3_600_000
const GIB = 2 ** 30

/** @param down the names of nodes that went down half an hour ago */
export function createLargeRingSources(count: number, down: readonly string[]): FakeSources {
  const names = Array.from({ length: count }, (_, i) => {
    const dc = 1 + (i % 3)
    const rack = 1 + (Math.floor(i / 3) % 3)
    return `n${i + 1}@dc${dc}/rack${rack}`
  })
  const initial = createFirstRecord(
    names.map((each) => createJoiningNode(each, TOKENS_PER_NODE)),
    0,
  )
  const replication = networkTopologyStrategy({ dc1: 3, dc2: 3, dc3: 3 })
  const current = applyChanges(initial, [{ kind: 'create', name: 'shop', replication }])
  return createRingSources(current, down)
}

/** Sources in which all members have this record. */
export function createRingSources(
  current: EncodedRecord,
  down: readonly string[] = [],
): FakeSources {
  const now = Date.now()
  const movedTokens = current.record.moves.flatMap(({ tokens }) => tokens)
  const members = current.record.members.map(
    ({ hostId, name, dc, rack, tokens }, i): MemberView => ({
      address: getLastKnownAddress(at(current.record.members, i), () => undefined),
      ...{ hostId, name, dc, rack, self: i === 0 },
      role: 'storing',
      tokenCount: (movedTokens.find((each) => each.hostId === hostId)?.tokens ?? tokens).length,
      ...{ liveness: down.includes(name) ? 'down' : 'up', gone: null, observers: [] },
      ...{ generation: 1, incarnation: 0, phi: null, rtt: null, version: 1 },
      since: now - (down.includes(name) ? HOUR / 2 : 700 * HOUR),
      facts: [{ key: LOAD_METADATA_KEY, version: 1, value: encodeLoad((40 + (i % 9)) * GIB) }],
    }),
  )
  const [first] = members
  const view: GossipView = {
    ...{ cluster: 'orders', self: first?.hostId ?? '', started: true, members, digest: 1 },
    ...{ differing: [], health: 0, phiThreshold: 8, clocks: [], seeds: [], counters: {} },
  }
  const journal = new Journal({ name: first?.name ?? '', hostId: view.self }, Date.now)
  for (const member of members.filter(({ liveness }) => liveness === 'down')) {
    const about = createIdentity({ ...member, tokenDigest: 0 })
    journal.emit({ level: 'warn', event: 'member.down', about, details: {} })
  }
  return createApiSources(view, createRingView(current, view), journal)
}

/** Creates a ring view in which all nodes have the same record and no change is in progress. */
function createRingView(current: EncodedRecord, { members }: GossipView): RingView {
  const { digest, record } = current
  const clusterId = 'c1'
  return {
    ...{
      current,
      clusterId,
      history: [current],
      isFetchingHistory: false,
      blockedChanges: [],
      frozen: false,
    },
    ...{
      votes: true,
      localRequests: [],
      pendingRequests: [],
      requestStatuses: [],
      ended: [],
      foreignRings: [],
      unconfirmedRecords: [],
      unsupportedRecord: null,
    },
    ...{
      votedDigest: '',
      initialMembers: [],
      obstacle: null,
      bootstrap: null,
      copies: [],
      drop: null,
      cleanupWaitsFor: null,
      served: null,
    },
    peers: members.map(({ hostId, liveness }) => {
      const present = liveness === 'up'
      return { hostId, present, clusterId, epoch: record.epoch, digest, votes: true, served: null }
    }),
  }
}

export function createApiSources(view: GossipView, ring: RingView, journal: Journal): FakeSources {
  return {
    view: () => view,
    services: noServices,
    record: () => ring.current ?? undefined,
    ring: () => ring,
    evidence: () => [],
    getConnectResult: () => undefined,
    lockTtl: 5000,
    readiness: () => ({ ready: true, reasons: [] }),
    journal,
    log: silentLog,
    settings: new LiveSettings(
      { logLevel: 'info', streamThroughput: 32 },
      { logLevel: undefined, streamThroughput: undefined },
    ),
    locks: new AgentLocks(new FakeVoters()),
    streams: 1,
    traffic: () => [],
    command: () => ({ reason: 'this ring does not change' }),
    addSeeds: () => undefined,
    auditOperatorAction: () => undefined,
    stop: () => undefined,
    release: '1.0.0',
    uptime: () => 1,
  }
}
