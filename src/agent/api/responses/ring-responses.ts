/**
 * `GET /v1/status`, `/v1/ring`, `/v1/endpoints` and `/v1/ranges`: token ownership, optionally for
 * one keyspace. `?replication=` supplies the replication of a keyspace that is not in the ring
 * record, and `?epoch=` selects a past ring.
 */
import { formatSteps, toApiStep } from '../../../base/text/advice.ts'
import { toSentence } from '../../../base/text/sentence.ts'
import { findClosestName } from '../../../base/text/closest-name.ts'
import { encodeUtf8 } from '../../../base/utf8.ts'
import { adviseOnDownMembers } from '../../../reports/outage.ts'
import { createEndpointsReport, listKeyReplicas } from '../../../reports/endpoints.ts'
import { createRangesReport } from '../../../reports/ranges.ts'
import type { EncodedRecord } from '../../../cluster/record/record-codec.ts'
import { findKeyspace, parseKeyspace, type Keyspace } from '../../../cluster/keyspace.ts'
import { getTokenRing } from '../../../cluster/plan/layout.ts'
import { createRingStatus } from '../../../reports/ring-status.ts'
import { getMemberLoads } from '../../../cluster/changes/wire/load-metadata.ts'
import { describeBalance } from '../../../reports/balance.ts'
import { createClusterStatus } from '../../../reports/status.ts'
import { resolveKnownRing } from '../../../reports/known-ring.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { GossipView, MemberView } from '../../../gossip/view.ts'
import { formatIsoTime } from '../../events/iso-time.ts'
import { getMemberApiAddress } from '../api-metadata.ts'
import { errorResponse } from '../error-response.ts'
import type { createCriticalCounter } from './ring-reports.ts'
import type { ApiSources } from '../sources.ts'
import { HttpResponse } from '../http-response.ts'

interface RingQuery {
  readonly keyspace?: string
  readonly replication?: string
  readonly epoch?: string | undefined
}

export function serveStatus(
  query: RingQuery,
  sources: ApiSources,
  countCritical: ReturnType<typeof createCriticalCounter>,
) {
  return withOptionalKeyspace({ ...query, epoch: undefined }, sources, (keyspace) => {
    const view = sources.view()
    const ring = sources.ring()
    const { nodes, ...status } = createClusterStatus(view, keyspace, ring)
    const membersById = new Map(view.members.map((member) => [member.hostId, member]))
    const isNoneDown = nodes.every(({ liveness }) => liveness !== 'down')
    const steps = isNoneDown ? [] : adviseOnDownMembers(view, ring)
    return {
      ...status,
      next: formatSteps(steps) || null,
      steps: steps.map(toApiStep),
      grave: countCritical(view, ring),
      balance: ring.current ? describeBalance(ring.current.record, getMemberLoads(view)) : null,
      phiThreshold: view.phiThreshold,
      nodes: nodes.map((node) => ({ ...node, ...getMemberDetails(membersById.get(node.hostId)) })),
    }
  })
}

/**
 * Returns when the member entered its current liveness state, and its API address. Each is null if
 * unknown.
 */
function getMemberDetails(member: MemberView | undefined) {
  return {
    since: member === undefined ? null : formatIsoTime(member.since),
    api: (member && getMemberApiAddress(member)) ?? null,
  }
}

export function serveRing(query: RingQuery, sources: ApiSources) {
  return withOptionalKeyspace(query, sources, (keyspace, encoded) =>
    createRingStatus(sources.view(), keyspace, encoded, sources.ring().awaitsRecord),
  )
}

interface EndpointsQuery extends RingQuery {
  readonly key?: string
  readonly hex?: string
}

/** @param getView returns what the caller may see of some members, or of all */
export function serveEndpoints(
  query: EndpointsQuery,
  sources: ApiSources,
  getView: (only?: readonly HostId[]) => Promise<GossipView>,
) {
  const key = parseKey(query)
  if (key instanceof HttpResponse) return key
  return withRequiredKeyspace(query, sources, async (keyspace, encoded) => {
    const history = sources.history()
    // Without a record, the ring is made of the tokens that all members publish.
    const view = await getView(encoded && listKeyReplicas(keyspace, key, encoded))
    return createEndpointsReport(view, keyspace, key, encoded, history)
  })
}

export function serveRanges(query: RingQuery, sources: ApiSources) {
  return withRequiredKeyspace(query, sources, (keyspace, encoded) =>
    createRangesReport(sources.view(), keyspace, encoded, sources.history()),
  )
}

function withRequiredKeyspace<T>(
  query: RingQuery,
  sources: ApiSources,
  respond: (keyspace: Keyspace, encoded: EncodedRecord | undefined) => T,
): T | HttpResponse {
  return withOptionalKeyspace(query, sources, (keyspace, encoded) =>
    keyspace === undefined
      ? rejectKeyspace('The parameter `keyspace` is required.', 'Add ?keyspace=NAME.')
      : respond(keyspace, encoded),
  )
}

function withOptionalKeyspace<T>(
  query: RingQuery,
  sources: ApiSources,
  respond: (keyspace: Keyspace | undefined, encoded: EncodedRecord | undefined) => T,
): T | HttpResponse {
  const encoded = getRecordAtEpoch(query.epoch, sources)
  if (encoded instanceof HttpResponse) return encoded
  const { keyspace: name, replication } = query
  if (name === undefined) {
    if (replication === undefined) return respond(undefined, encoded)
    return rejectKeyspace('The parameter `replication` requires a keyspace.', 'Add ?keyspace=NAME.')
  }
  const existing = encoded && findKeyspace(encoded.record, name)
  if (existing !== undefined && replication === undefined) return respond(existing, encoded)
  const names = encoded?.record.keyspaces.map((each) => each.name) ?? []
  if (replication === undefined && names.length > 0) return rejectUnknownKeyspace(name, names)
  const ring = encoded ? getTokenRing(encoded.record) : resolveKnownRing(sources.view()).ring
  const parsed = parseKeyspace(ring, name, replication)
  return parsed.kind === 'keyspace'
    ? respond(parsed.keyspace, encoded)
    : rejectKeyspace(toSentence(parsed.says), '')
}

/**
 * Returns the record of an epoch from this agent's history, or the current record if `epoch` is
 * undefined.
 */
function getRecordAtEpoch(
  epoch: string | undefined,
  sources: ApiSources,
): EncodedRecord | undefined | HttpResponse {
  if (epoch === undefined) return sources.record()
  const history = sources.history()
  const found = history.find(({ record }) => String(record.epoch) === epoch)
  if (found !== undefined) return found
  const oldest = history[0]?.record.epoch
  const newest = history.at(-1)?.record.epoch
  const message = `Epoch ${JSON.stringify(epoch)} is not in this agent's ring history.`
  const next = newest ? `Epochs ${oldest} to ${newest} are available.` : 'There is no ring yet.'
  return errorResponse(410, 'history.trimmed', message, next)
}

/** Fails instead of assuming a replication factor, because a guess would look authoritative. */
function rejectUnknownKeyspace(name: string, names: readonly string[]): HttpResponse {
  const closest = findClosestName(name, names)
  const next =
    closest === undefined ? `Existing keyspaces: ${names.join(', ')}.` : `Did you mean ${closest}?`
  return rejectKeyspace(`Unknown keyspace ${JSON.stringify(name)}.`, next)
}

/** Returns `key` encoded as UTF-8, or `hex` decoded. */
function parseKey({ key, hex }: EndpointsQuery): Uint8Array | HttpResponse {
  if (hex === undefined && key !== undefined) return encodeUtf8(key)
  if (hex !== undefined && key === undefined && /^([0-9a-f]{2})*$/i.test(hex))
    return Uint8Array.from(Buffer.from(hex, 'hex'))
  const next = 'Pass either ?key=TEXT, or ?hex= with an even number of hexadecimal digits.'
  return errorResponse(400, 'key.refused', 'The key is missing or invalid.', next)
}

function rejectKeyspace(message: string, next: string): HttpResponse {
  return errorResponse(400, 'keyspace.refused', message, next)
}
