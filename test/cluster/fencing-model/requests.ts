/**
 * A client request as a tree of steps. The shipped generators `writeRowSteps` and `readRowSteps`
 * cannot be cloned, so each new branch replays the outcomes that lead to it.
 */
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import type { RingRecord } from '../../../src/cluster/record/record.ts'
import type { HlcTime } from '../../../src/features/kv/core/hybrid-clock.ts'
import type {
  ReplicaOperation,
  RowOperationOutcome,
} from '../../../src/features/kv/core/requests/coordinator.ts'
import { readRowSteps, RingRowTarget } from '../../../src/features/kv/core/requests/steps.ts'
import { writeRowSteps } from '../../../src/features/kv/core/requests/write-steps.ts'
import { encodeRowVersion } from '../../../src/features/kv/core/version.ts'
import { hostIdFor } from '../fixture.ts'

export interface ClientRequest {
  readonly kind: 'write' | 'delete' | 'read'
  /** The fencing token. A request without one is a write at LOCAL_QUORUM. */
  readonly token?: number
  /** The datacenter of the coordinator. */
  readonly dc: string
}

export const COORDINATOR = hostIdFor('n99')
/** The client's deadline. The longest request without a retry takes five round trips. */
const MAX_ROUND_TRIPS = 6

/** The value that the request at `index` of a script writes; null for a deletion. */
export function getWrittenValue({ kind }: ClientRequest, index: number): string | null {
  return kind === 'delete' ? null : `v${index}`
}

interface Reply {
  readonly outcome: RowOperationOutcome
  /** The ring record when the outcome arrives. */
  readonly record: RingRecord
}

interface Start {
  readonly request: ClientRequest
  /** The position in the script, which is also the time on the coordinator's clock. */
  readonly index: number
  readonly key: Uint8Array
  readonly record: RingRecord
}

export class RequestStep {
  private static count = 0
  readonly id = RequestStep.count++
  /** The next operation, or the result that the client gets. */
  readonly next: ReplicaOperation | 'acknowledged' | 'failed'
  private readonly start: Start
  private readonly replies: readonly Reply[]
  private readonly branches = new Map<string, RequestStep>()

  constructor(start: Start, replies: readonly Reply[] = []) {
    this.start = start
    this.replies = replies
    const { done, value } = replay(start, replies)
    if (done === true) this.next = value.kind === 'failed' ? 'failed' : 'acknowledged'
    else this.next = replies.length < MAX_ROUND_TRIPS ? value : 'failed'
  }

  advance(outcome: RowOperationOutcome, record: RingRecord): RequestStep {
    // Only a request that gets `open` looks at the ring record again.
    const name = outcome.kind === 'open' ? `open ${record.epoch}` : summarize(outcome)
    let branch = this.branches.get(name)
    if (branch === undefined) {
      branch = new RequestStep(this.start, [...this.replies, { outcome, record }])
      this.branches.set(name, branch)
    }
    return branch
  }
}

function replay(
  start: Start,
  replies: readonly Reply[],
): IteratorResult<ReplicaOperation, RowOperationOutcome> {
  const { request, index, key, record } = start
  const ring = { self: COORDINATOR, dc: request.dc, record, isPresent: () => true }
  const fence = request.token === undefined ? null : { lock: 'l', token: request.token }
  const text = getWrittenValue(request, index)
  const value = text === null ? null : encodeUtf8(text)
  const guard = fence && { ...fence, own: true, free: value === null }
  let clock = { millis: index + 1, counter: 0, hostId: hostIdFor(`n${index}`) }
  const next = () => (clock = { ...clock, counter: clock.counter + 1 })
  const timestampWrite = ({ millis, counter }: HlcTime) => {
    if (millis >= clock.millis) clock = { ...clock, millis, counter }
    return { key, value: encodeRowVersion({ stamp: next(), value, ...(guard && { guard }) }) }
  }
  const target = new RingRowTarget(ring, 'LOCAL_QUORUM', key, fence)
  const steps =
    request.kind === 'read'
      ? readRowSteps(target, { next })
      : writeRowSteps(target, { timestampWrite, next }, true)
  let result = steps.next()
  for (const reply of replies) {
    ring.record = reply.record
    result = steps.next(reply.outcome)
  }
  return result
}

/** The parts of an outcome that the steps of a request depend on. */
function summarize(outcome: RowOperationOutcome): string {
  if (outcome.kind === 'failed') return `failed ${JSON.stringify(outcome.guard)} ${outcome.doubt}`
  if (outcome.kind !== 'row') return outcome.kind
  return `row ${internVersion(outcome.value)} ${outcome.repaired.length > 0} ${outcome.isDamaged}`
}

const idsByContent = new Map<string, number>()
const idsByArray = new WeakMap<Uint8Array, number>()

/** A small number that is equal for equal versions. */
export function internVersion(version: Uint8Array | null): number {
  if (version === null) return 0
  let id = idsByArray.get(version)
  if (id === undefined) {
    const content = Buffer.from(version).toString('latin1')
    id = idsByContent.get(content) ?? idsByContent.size + 1
    idsByContent.set(content, id)
    idsByArray.set(version, id)
  }
  return id
}
