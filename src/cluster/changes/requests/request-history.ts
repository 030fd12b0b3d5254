/** Remembers cancelled change requests, and reports requests that end without a decision. */
import type { Millis, MonotonicMillis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  MAX_REQUESTS_PER_NODE,
  formatChangeLabel,
  type Decommission,
  describeChange,
  type ChangeRequest,
} from '../../change-request.ts'
import type { Peers } from '../state/peers.ts'
import { copyWithCurrentNames } from '../../record/current-names.ts'
import { getNodeName, type RingRecord } from '../../record/record.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import { createRequestCancellation, isCancelled } from './cancel-requests.ts'
import { containsRequest, isFinished } from './request-predicates.ts'
import { REQUEST_END_TEXTS, type RequestEndCode } from './request-texts.ts'
import type { DisplayReason } from '../../record/record-reasons.ts'

const MAX_CANCELLED_HISTORY = 64
const MAX_VOID_HISTORY = 64
/** How many of the latest requests that ended without a decision are kept for status reports. */
const MAX_ENDED_HISTORY = 16

/** A request of this agent that ended without a decision. */
export interface EndedRequest {
  readonly id: string
  readonly code: RequestEndCode
  readonly why: string
  readonly at: MonotonicMillis
}

/** A decommission that was accepted, and later refused or rolled back. */
export interface RefusedRequest extends Omit<EndedRequest, 'code'> {
  /** As `formatChangeLabel` gives it. */
  readonly what: string
  /** The code of the planner's reason, if this agent has seen it. Otherwise a `RequestEndCode`. */
  readonly code: string
}

export class RequestHistory {
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  /** The latest record seen. Reports take the names of nodes from it. */
  latestRecord: RingRecord | undefined
  /** Bounded by `MAX_CANCELLED_HISTORY`. */
  private cancelledRequests: readonly ChangeRequest[] = []
  /** Bounded by `MAX_ENDED_HISTORY`. */
  private endedRequests: readonly EndedRequest[] = []
  /** Bounded by `MAX_REQUESTS_PER_NODE`, since that many can be refused at once. */
  refused: readonly RefusedRequest[] = []
  /**
   * The latest requests of any agent that were decided without effect. A record does not say what
   * they asked for. Bounded by `MAX_VOID_HISTORY`.
   */
  voided: readonly ChangeRequest[] = []
  /** Cancelled requests that are not reported yet. Bounded by `MAX_REQUESTS_PER_NODE`. */
  private awaitingConfirmation: readonly ChangeRequest[] = []

  constructor(outbox: RingOutbox, peers: Peers) {
    this.outbox = outbox
    this.peers = peers
  }

  /** The latest requests of any agent that were cancelled. Automatic rules do not repeat them. */
  get cancelled(): readonly ChangeRequest[] {
    return this.cancelledRequests
  }

  /** This agent's latest requests that ended without a decision. */
  get ended(): readonly EndedRequest[] {
    return this.endedRequests
  }

  wasCancelled(request: ChangeRequest): boolean {
    return containsRequest(this.cancelledRequests, request)
  }

  rememberCancelled(requests: readonly ChangeRequest[]): void {
    const added = requests.filter((request) => !this.wasCancelled(request))
    if (added.length > 0)
      this.cancelledRequests = [...this.cancelledRequests, ...added].slice(-MAX_CANCELLED_HISTORY)
  }

  /** Remembers those of the requests that the record lists as decided without effect. */
  rememberVoided(requests: readonly ChangeRequest[], { settled }: RingRecord): void {
    for (const request of requests) {
      const isVoid = settled.some(({ id, outcome }) => id === request.id && outcome === 'void')
      if (isVoid && !containsRequest(this.voided, request))
        this.voided = [...this.voided, request].slice(-MAX_VOID_HISTORY)
    }
  }

  /** Defers the report of a cancelled request, because a ballot in flight may still apply it. */
  reportOnceConfirmed(request: ChangeRequest): void {
    this.awaitingConfirmation = [...this.awaitingConfirmation, request]
  }

  /** Makes the deferred reports that the record confirms, and drops those that it never will. */
  reportConfirmed(record: RingRecord, now: Millis): void {
    for (const request of this.awaitingConfirmation)
      if (isCancelled(request, record)) this.reportEnded(request, 'cancelled', now)
    this.awaitingConfirmation = this.awaitingConfirmation.filter(
      (request) => !isFinished(createRequestCancellation(request), record),
    )
  }

  /** @param rejection the planner's reason */
  reportRefused(
    id: string,
    change: Decommission,
    code: 'refused' | 'not-completed',
    at: Millis,
    rejection?: DisplayReason,
  ): void {
    if (this.refused.some((each) => each.id === id)) return
    const record = this.latestRecord && copyWithCurrentNames(this.latestRecord, this.peers)
    const summary = REQUEST_END_TEXTS[code](
      describeChange(change, record),
      getNodeName(record, change.hostId),
    )
    const why = rejection === undefined ? summary : `${summary}: ${rejection.text}`
    const what = formatChangeLabel(change, record)
    const entry = { id, what, code: rejection?.reason?.code ?? code, why, at }
    this.refused = [...this.refused, entry].slice(-MAX_REQUESTS_PER_NODE)
    this.outbox.emit({ kind: 'ring.withdrawn', wish: change.kind, code, reason: why })
  }

  /** @param node the node whose return or departure ended the request, if any */
  reportEnded(
    { id, change }: ChangeRequest,
    code: RequestEndCode,
    at: Millis,
    node?: HostId,
  ): void {
    const record = this.latestRecord && copyWithCurrentNames(this.latestRecord, this.peers)
    const nodeName = node === undefined ? '' : getNodeName(record, node)
    const why = REQUEST_END_TEXTS[code](describeChange(change, record), nodeName)
    this.endedRequests = [...this.endedRequests, { id, code, why, at }].slice(-MAX_ENDED_HISTORY)
    this.outbox.emit({ kind: 'ring.withdrawn', wish: change.kind, code, reason: why })
  }
}
