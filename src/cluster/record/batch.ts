/**
 * Reads the batches in a ring record. A batch is one range movement in which several nodes join or
 * leave, and an exchange is a batch with both. Replicas, barriers and streaming see only the whole
 * movement. Requests and operators see one part per node, which has the ID of its request and can be
 * cancelled alone. A member and its named successor are one part: a `leave` with the successor in `by`.
 */
import { assert } from '../../base/assert.ts'
import { memoize } from '../../base/collections/cache.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Move, RingRecord } from './record.ts'

/**
 * What one request asked for: a node's part of a batch, or any other movement in full. Ranges and
 * replicas must be computed from `whole`.
 */
export interface MovePart extends Omit<Move, 'batch' | 'kind'> {
  readonly kind: Exclude<Move['kind'], 'exchange'>
  readonly whole: Move
}

/** Returns the nodes that a movement adds to the ring. */
export function getJoiningHosts({ kind, nodes, by, tokens }: Move): readonly HostId[] {
  if (kind === 'join') return nodes
  if (kind === 'exchange') return tokens.map(({ hostId }) => hostId)
  return by === '' ? [] : [by]
}

/** Returns the nodes that a movement decommissions. */
export function getLeavingHosts(move: Move): readonly HostId[] {
  if (move.kind !== 'exchange') return move.kind === 'leave' ? move.nodes : []
  const joining = new Set(getJoiningHosts(move))
  return move.nodes.filter((hostId) => !joining.has(hostId))
}

/** Returns the kind of a batch with these nodes, of which the joining ones have tokens. */
export function getBatchKind({ nodes, tokens }: Pick<Move, 'nodes' | 'tokens'>): Move['kind'] {
  if (tokens.length === 0) return 'leave'
  return tokens.length === nodes.length ? 'join' : 'exchange'
}

/** Returns what a batch does to some of its nodes. Any other movement is returned as it is. */
export function narrowMove(move: Move, nodes: readonly HostId[]): Move {
  if (move.batch === undefined) return move
  const tokens = move.tokens.filter(({ hostId }) => nodes.includes(hostId))
  return { ...move, kind: getBatchKind({ nodes, tokens }), nodes, tokens }
}

const splitMoves = memoize((moves: RingRecord['moves']) => moves.flatMap(splitMove))

/** Returns the parts of all movements in progress. */
export function listMoveParts({ moves }: Pick<RingRecord, 'moves'>): readonly MovePart[] {
  return splitMoves(moves)
}

/** Returns the part with this ID, or all parts of the batch with this ID. */
export function findMoveParts(record: Pick<RingRecord, 'moves'>, id: string): MovePart[] {
  return listMoveParts(record).filter((part) => part.id === id || part.whole.id === id)
}

/**
 * Returns the parts of one movement. While a batch passes through `back`, only its cancelled parts
 * are rolling back. The others are shown in `prepare`, to which they return.
 */
export function splitMove(whole: Move): MovePart[] {
  const { batch, kind, ...move } = whole
  if (batch === undefined) {
    assert(kind !== 'exchange', 'an exchange is a batch')
    return [{ ...move, kind, whole }]
  }
  return [...Map.groupBy(batch.parts, ({ id }) => id)].map(([id, parts]): MovePart => {
    const hostIds = parts.map(({ hostId }) => hostId)
    const tokens = move.tokens.filter(({ hostId }) => hostIds.includes(hostId))
    const isCancelled = parts.some((part) => part.isCancelled)
    const stage = move.stage === 'back' && !isCancelled ? 'prepare' : move.stage
    const part = { ...move, id, tokens, stage, whole }
    const joiner = tokens[0]?.hostId ?? ''
    const leavers = hostIds.filter((hostId) => hostId !== joiner)
    return leavers.length === 0
      ? { ...part, kind: 'join', nodes: hostIds }
      : { ...part, kind: 'leave', nodes: leavers, by: joiner }
  })
}

/** Returns the nodes that a part stands for among the `nodes` of its whole movement. */
export function listPartNodes({ kind, nodes, by }: MovePart): readonly HostId[] {
  return kind === 'leave' && by !== '' ? [...nodes, by] : nodes
}

/**
 * Returns the parts of a movement that are held up by these nodes: the nodes' own parts, or all
 * parts if they have none.
 */
export function selectPartsOf(move: Move, hostIds: readonly HostId[]): MovePart[] {
  const parts = splitMove(move)
  const own = parts.filter((part) => listPartNodes(part).some((hostId) => hostIds.includes(hostId)))
  return own.length > 0 ? own : parts
}

/** Returns the epochs at which nodes were withdrawn from a batch, in ascending order. */
export function listWithdrawalEpochs({ batch }: Move): number[] {
  return [...new Set(batch?.withdrawn.map(({ epoch }) => epoch))]
}

/**
 * Returns the IDs of a movement's streams, in the order in which a target runs them. The first is
 * the movement's ID, and each withdrawal adds one for the ranges whose new replicas it changed.
 */
export function listStreamIds(move: Move): string[] {
  return [move.id, ...listWithdrawalEpochs(move).map((epoch) => `${move.id}@${epoch}`)]
}

/** Returns the ID that a target acknowledges once it has finished all streams of the movement. */
export function getLastStreamId(move: Move): string {
  return move.batch === undefined ? move.id : (listStreamIds(move).at(-1) ?? move.id)
}

/** Returns the ID of the movement that a stream belongs to. */
export function toMoveId(streamId: string): string {
  return streamId.replace(/@\d+$/, '')
}
