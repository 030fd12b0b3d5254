/**
 * Follows the ring changes of which this node is the witness: its own requests, and the movements
 * if it is the first member that is up. So a large cluster does not plan each change on every node.
 */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis, MonotonicMillis } from '../../../base/machine.ts'
import { STANDBY_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { toNounPhrase } from '../../../base/text/change-labels.ts'
import {
  formatChangeLabel,
  getJoiningNode,
  getRemovedHosts,
} from '../../../cluster/change-request.ts'
import { MAX_REQUESTS_PER_NODE, type ChangeRequest } from '../../../cluster/change-request.ts'
import { isAutomatic } from '../../../cluster/changes/requests/request-predicates.ts'
import { formatMoveLabel } from '../../../cluster/plan/stages.ts'
import { getNodeName, listNodeNames, type RingRecord } from '../../../cluster/record/record.ts'
import type { Node } from '../../../node/node.ts'
import { listBlockedChanges } from '../../../reports/blocked-changes.ts'
import type { RecordedEntry } from './entry.ts'

/** A change that is held up for less has not waited. It is also the interval of the checks. */
export const MIN_WAIT_MS: Millis = 5000

type WaitFields = Pick<RecordedEntry, 'detail' | 'millis' | 'mentions' | 'tags'>

interface HeldChange {
  readonly id: string
  readonly label: string
  readonly mentions: readonly string[]
  /** May have to plan the change, so it is called once. */
  readonly explain: () => string
}

interface Wait {
  readonly since: MonotonicMillis
  fields?: WaitFields
}

export class ChangeWatch {
  private readonly node: Node
  private readonly record: (event: string, fields: WaitFields) => void
  /** By the ID of the change. Bounded by the node's requests and the movements. */
  private readonly waits = new Map<string, Wait>()
  private readonly policyRequests = new BoundedMap<string, true>(MAX_REQUESTS_PER_NODE)

  constructor(node: Node, record: ChangeWatch['record']) {
    this.node = node
    this.record = record
  }

  /** Whether a policy had asked for what this epoch decided. Only the requesting nodes know. */
  wasAskedByPolicy(epoch: number): boolean {
    const settled = this.node.record?.record.settled ?? []
    return settled.some((each) => each.epoch === epoch && this.policyRequests.has(each.id))
  }

  /** Must be called when the node's requests change, because one may be decided before a check. */
  noteRequests(now: MonotonicMillis): void {
    for (const request of this.node.lazyRingView().localRequests) {
      if (this.isPolicy(request)) this.policyRequests.set(request.id, true)
      if (!this.waits.has(request.id)) this.waits.set(request.id, { since: now })
    }
  }

  /**
   * Records the waits that have begun or ended.
   * @returns whether there is anything left to check
   */
  check(now: MonotonicMillis): boolean {
    const record = this.node.record?.record
    if (record === undefined) return false
    const witness =
      record.moves.length > 0 && record.members.find(({ hostId }) => this.node.isPresent(hostId))
    const watchesMoves = witness !== false && witness?.hostId === this.node.self
    if (!watchesMoves && this.waits.size === 0) return false
    const held = this.listHeldChanges(record, watchesMoves, now)
    for (const [id, { since, fields }] of this.waits) {
      if (held.some((change) => change.id === id)) continue
      this.waits.delete(id)
      if (fields !== undefined) this.record('change.proceeds', { ...fields, millis: now - since })
    }
    for (const { id, label, mentions, explain } of held) {
      const wait = getOrCompute(this.waits, id, (): Wait => ({ since: now }))
      if (wait.fields !== undefined || now - wait.since < MIN_WAIT_MS) continue
      const detail = [toNounPhrase(label), explain()].filter(Boolean).join(': ')
      const tags = [`id=${id}`, ...(this.policyRequests.has(id) ? ['policy'] : [])]
      wait.fields = { detail, mentions, tags, millis: now - wait.since }
      this.record('change.waits', wait.fields)
    }
    return watchesMoves || this.waits.size > 0
  }

  /** A movement that streams does not wait. */
  private listHeldChanges(record: RingRecord, withMoves: boolean, now: Millis): HeldChange[] {
    const ring = this.node.lazyRingView()
    const requests = ring.localRequests.map((request) => ({
      id: request.id,
      label: formatChangeLabel(request.change, record),
      mentions: listRequestNodes(request, record),
      explain: () => ring.blockedChanges.find(({ id }) => id === request.id)?.why ?? '',
    }))
    const blocked = withMoves ? listBlockedChanges(this.node.view(now), ring) : []
    const moves = record.moves.flatMap((move) => {
      const obstacle = blocked.find(({ id }) => id === move.id)?.obstacle
      if (obstacle === undefined) return []
      const mentions = listNodeNames(record, move.nodes)
      return {
        id: move.id,
        label: formatMoveLabel(record, move),
        mentions,
        explain: () => obstacle.why,
      }
    })
    return [...requests, ...moves]
  }

  /** A node's own join follows from its start, which an operator ordered. A standby's does not. */
  private isPolicy(request: ChangeRequest): boolean {
    const { node } = this
    if (!isAutomatic(request)) return false
    if (getJoiningNode(request.change) === undefined) return true
    return node.getMemberMetadata(node.self, STANDBY_METADATA_KEY) !== undefined
  }
}

function listRequestNodes({ change }: ChangeRequest, record: RingRecord): string[] {
  const members = 'hostId' in change ? [change.hostId] : getRemovedHosts(change)
  const joining = getJoiningNode(change)
  return [...members.map((id) => getNodeName(record, id)), ...(joining ? [joining.name] : [])]
}
