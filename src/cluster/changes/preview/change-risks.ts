/**
 * The risks of a change that the planner accepts: too few nodes or racks afterwards, and rows that
 * do not fit on a disk. An operator's change goes ahead with a warning. An automatic one does not
 * start, because no operator would read that warning.
 */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { formatBytes, formatCount } from '../../../base/text/quantity.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { createChangeRequest, NO_AUTHOR, type RingChange } from '../../change-request.ts'
import { listReplicaCounts } from '../../plan/layout.ts'
import { listShortages } from '../../plan/shortages.ts'
import { getJoiningHosts, getLeavingHosts } from '../../record/batch.ts'
import { describeReason } from '../../record/reason-text.ts'
import { getNodeName, type RingRecord } from '../../record/record.ts'
import { estimateIncomingBytes, getFinalReplication, listNewMoves } from './dry-run.ts'
import type { MemberLoad } from '../wire/load-metadata.ts'
import { previewAfterMoves } from './preview.ts'

/** The API returns this as JSON, so the field names and codes are frozen. */
export type ChangeRisk = { readonly what: string } & (
  | {
      readonly code: 'too-few-nodes' | 'too-few-racks'
      readonly keyspace: string
      /** Empty for SimpleStrategy. */
      readonly dc: string
    }
  | {
      readonly code: 'too-little-space'
      readonly node: string
      /** The estimated bytes that the node would receive, and those that streaming may use there. */
      readonly bytes: number
      readonly available: number
    }
)

type Loads = ReadonlyMap<HostId, MemberLoad>

/** Returns the risks of the movements that `after` starts. */
export function findChangeRisks(before: RingRecord, after: RingRecord, loads: Loads): ChangeRisk[] {
  const moves = listNewMoves(before, after)
  const excessive = findExcessiveFactors(before, after, moves)
  if (moves.length === 0) return excessive
  const departing = moves.flatMap((move) =>
    move.kind === 'remove' ? move.nodes : getLeavingHosts(move),
  )
  const joining = moves.filter(({ kind }) => kind === 'exchange').flatMap(getJoiningHosts)
  const joiners = after.members.filter(({ hostId }) => joining.includes(hostId))
  const shortages = listShortages(before, departing, joiners).map((shortage): ChangeRisk => {
    const { keyspace, dc } = shortage
    const code = shortage.code === 'leave.too-few-nodes' ? 'too-few-nodes' : 'too-few-racks'
    return { code, what: describeReason(shortage), keyspace, dc }
  })
  return [...excessive, ...shortages, ...findSpaceRisks(before, after, loads)]
}

/** Finds the replication factors that an alteration raises above the number of nodes. */
function findExcessiveFactors(
  before: RingRecord,
  after: RingRecord,
  moves: ReturnType<typeof listNewMoves>,
): ChangeRisk[] {
  const previous = new Map(before.keyspaces.map(({ name, replication }) => [name, replication]))
  return after.keyspaces.flatMap((each) => {
    const keyspace = each.name
    const replication = getFinalReplication(each, moves)
    const old = new Map(listReplicaCounts(previous.get(keyspace) ?? replication))
    return listReplicaCounts(replication).flatMap(([dc, factor]): ChangeRisk[] => {
      if (factor <= (old.get(dc) ?? 0)) return []
      const nodes = after.members.filter(
        (it) => it.tokens.length > 0 && (dc === '' || it.dc === dc),
      )
      if (factor <= nodes.length) return []
      const what =
        `keyspace ${keyspace} would have replication factor ${factor}, but ` +
        `${dc === '' ? 'the ring' : `datacenter ${dc}`} has ${formatCount(nodes.length, 'node')}`
      return [{ code: 'too-few-nodes', what, keyspace, dc }]
    })
  })
}

function findSpaceRisks(before: RingRecord, after: RingRecord, loads: Loads): ChangeRisk[] {
  if ([...loads.values()].every(({ streamingSpace }) => streamingSpace === undefined)) return []
  return [...estimateIncomingBytes(before, after, loads)]
    .flatMap(([hostId, bytes]) => {
      const available = loads.get(hostId)?.streamingSpace ?? Infinity
      return bytes > available ? { node: getNodeName(after, hostId), bytes, available } : []
    })
    .sort((a, b) => compareNatural(a.node, b.node))
    .map((risk) => {
      const what =
        `${risk.node} would receive about ${formatBytes(risk.bytes)}, but its disk has only ` +
        `${formatBytes(risk.available)} free for streaming, so the change would pause`
      return { code: 'too-little-space', what, ...risk }
    })
}

/** One entry for each rule, and some for the requests of voters that see other nodes as down. */
const MAX_CACHED_PREVIEWS = 8

/** By record, then by change. The voters ask again whenever gossip changes. */
const previews = new WeakMap<RingRecord, BoundedMap<string, ReturnType<typeof previewAfterMoves>>>()

/** Returns the risks of a change once the movements in progress have ended, if all nodes are up. */
export function predictChangeRisks(
  record: RingRecord,
  changes: readonly RingChange[],
  loads: Loads,
): ChangeRisk[] {
  const key = changes.map((change) => createChangeRequest(NO_AUTHOR, 0, 0, change).id).join()
  const byChange = getOrCompute(previews, record, () => new BoundedMap(MAX_CACHED_PREVIEWS))
  const { before, result } = getOrCompute(byChange, key, () => previewAfterMoves(record, changes))
  return result?.kind === 'done' ? findChangeRisks(before, result.record, loads) : []
}
