/** Builds the gossip and ring views of a small cluster, as node n1 sees it. */
import { FINDINGS_METADATA_KEY, STORE_KIND_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import type { FindingCode } from '../../src/reports/finding.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getClusterId } from '../../src/cluster/record/record.ts'
import { encodeFindings } from '../../src/reports/metadata/findings-metadata.ts'
import type { PeerView, RingView } from '../../src/reports/ring-view.ts'
import type { GossipView, MemberView } from '../../src/gossip/view.ts'
import { bootstrapRing, hostIdFor, createJoiningNode, withKeyspace } from './fixture.ts'

export const NOW = 1_000_000
export const fourNodeRing = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'))

export function createMember(name: string, overrides: Partial<MemberView> = {}): MemberView {
  const { hostId, address, dc, rack } = createJoiningNode(name)
  const numbers = { generation: 1, incarnation: 0, tokenCount: 8, since: NOW - 60_000, version: 1 }
  const view = { liveness: 'up', gone: null, phi: null, rtt: null } as const
  const role = overrides.tokenCount === 0 ? 'tie-breaker' : 'storing'
  const lists = { facts: [], observers: [], self: name === 'n1' }
  return { hostId, name, address, dc, rack, role, ...numbers, ...view, ...lists, ...overrides }
}

export function createGossipView(...members: readonly MemberView[]): GossipView {
  const rest = {
    digest: 0,
    differing: [],
    clocks: [],
    health: 0,
    phiThreshold: 8,
    seeds: [],
    counters: {},
  }
  return { cluster: 'demo', self: hostIdFor('n1'), started: true, members, ...rest }
}

export function createRingView(
  encoded: EncodedRecord | null,
  overrides: Partial<RingView> = {},
): RingView {
  const clusterId = encoded === null ? '' : getClusterId(encoded.record, encoded.digest)
  const lists = {
    history: [],
    blockedChanges: [],
    localRequests: [],
    pendingRequests: [],
    requestStatuses: [],
    ended: [],
    peers: [],
    foreignRings: [],
    unconfirmedRecords: [],
    copies: [],
    drop: null,
    cleanupWaitsFor: null,
    served: null,
  }
  return {
    current: encoded,
    clusterId,
    frozen: false,
    votes: true,
    isFetchingHistory: false,
    unsupportedRecord: null,
    votedDigest: '',
    initialMembers: [],
    obstacle: null,
    bootstrap: null,
    ...lists,
    ...overrides,
  }
}

export function createPeerView(
  name: string,
  encoded: EncodedRecord,
  overrides: Partial<PeerView> = {},
): PeerView {
  const { record, digest } = encoded
  const clusterId = getClusterId(record, digest)
  const reported = { clusterId, epoch: record.epoch, digest }
  return {
    hostId: hostIdFor(name),
    present: true,
    votes: true,
    served: null,
    ...reported,
    ...overrides,
  }
}

export const allMembers = ['n1', 'n2', 'n3', 'n4'].map((name) => createMember(name))
export const membersWithDown = (...names: string[]): MemberView[] =>
  allMembers.map((each) => (names.includes(each.name) ? { ...each, liveness: 'down' } : each))

export function createMemberWithFinding(
  name: string,
  code: FindingCode = 'rows.refused',
  what = 'rows are refused',
  evidence: object = {},
): MemberView {
  const finding = { code, grave: true, what, next: '', evidence } as const
  const value = assertDefined(encodeFindings([finding]), 'a metadata value')
  return createMember(name, { facts: [{ key: FINDINGS_METADATA_KEY, value, version: 1 }] })
}

export const KV_STORE_METADATA = {
  key: STORE_KIND_METADATA_KEY,
  value: encodeUtf8('kv'),
  version: 1,
}

/** Returns the same ring with its first three members as lock voters. */
export function withLockVoters({ record }: EncodedRecord): EncodedRecord {
  const voters = record.members.slice(0, 3).map(({ hostId }) => hostId)
  const locks = { since: 1, voters, before: [], began: 1, resets: 0 }
  return assertDefined(encodeRecord({ ...record, locks }), 'a record that fits')
}
