/** Why a request or a range movement has to wait. These reasons are never stored in a record. */
import { describeMovement, type MoveValues } from '../record/reason-text.ts'
import type { PlanReason } from '../record/reason.ts'
import type { MonotonicMillis } from '../../base/machine.ts'
import { formatList } from '../../base/text/format-list.ts'

export type WaitReason = Readonly<
  | { code: 'wait.move-limit'; limit: number }
  | { code: 'wait.moves-in-progress' }
  | { code: 'wait.gathering'; windowSeconds: number; endsAt: MonotonicMillis }
  | { code: 'wait.earlier-requests' }
  | { code: 'wait.move-in-progress'; move: MoveValues }
  | { code: 'wait.overlapping-move'; id: string; move: MoveValues }
  | { code: 'wait.overlapping-keyspace' }
  | { code: 'wait.keyspace-without-quorum'; move: MoveValues }
  | { code: 'wait.keyspace-without-replica'; move: MoveValues }
  | { code: 'wait.join-rollback'; node: string }
  | { code: 'wait.running-join'; node: string; nodes: readonly string[] }
  | { code: 'wait.already-replacing'; node: string; id: string }
  | { code: 'wait.no-voter-candidates' }
  | { code: 'wait.lock-handover' }
  | { code: 'wait.majority' }
  | { code: 'wait.epoch'; nodes: readonly string[]; epoch: number }
  | { code: 'wait.streaming'; nodes: readonly string[] }
  | { code: 'wait.lock-state'; nodes: readonly string[] }
  | { code: 'wait.nodes-down' | 'wait.unusable-disks'; nodes: readonly string[] }
  | { code: 'wait.voter-quorum'; nodes: readonly string[]; areDown: boolean }
  | { code: 'wait.lower-level'; changes: readonly string[] }
  | { code: 'wait.level-reports'; nodes: readonly string[] }
>

export function describeWait(reason: WaitReason): string {
  switch (reason.code) {
    case 'wait.move-limit':
      return `the limit of ${reason.limit} concurrent range movements has been reached`
    case 'wait.moves-in-progress':
      return 'other range movements are in progress'
    case 'wait.gathering':
      return `the batch stays open until ${reason.windowSeconds} s after its latest request (batchWindow)`
    case 'wait.earlier-requests':
      return 'earlier requests of the same kind are planned first'
    case 'wait.move-in-progress':
      return `the ${describeMovement(reason.move)} is in progress`
    case 'wait.overlapping-move':
      return `the ${describeMovement(reason.move)} (${reason.id}) is moving one of the same ranges`
    case 'wait.overlapping-keyspace':
      return 'range movements in progress would overlap in the new keyspace'
    case 'wait.keyspace-without-quorum':
      return `the new keyspace would have no quorum during the ${describeMovement(reason.move)}`
    case 'wait.keyspace-without-replica':
      return `the new keyspace would have no replica after the ${describeMovement(reason.move)}`
    case 'wait.join-rollback':
      return `${reason.node} is still joining, and its join must be rolled back first`
    case 'wait.running-join':
      return `${reason.node} can leave only after the join of ${formatList(reason.nodes)}, and must keep running`
    case 'wait.already-replacing':
      return `${reason.node} is already replacing a node (${reason.id})`
    case 'wait.no-voter-candidates':
      return 'no other member can become a voter'
    case 'wait.lock-handover':
      return 'the lock voters are changing'
    // Released CLIs group these texts by their first two words.
    case 'wait.epoch':
    case 'wait.streaming':
    case 'wait.lock-state':
    case 'wait.majority':
      return `waits for ${describeAwaited(reason) ?? ''}`
    case 'wait.nodes-down':
      return `the change needs ${formatList(reason.nodes)}, which ${conjugateBe(reason.nodes)} down`
    case 'wait.unusable-disks':
      return `the change needs ${formatList(reason.nodes)}, whose storage is failing or stale`
    case 'wait.lower-level':
      return `${formatList(reason.changes)} must start first, because a higher feature level refuses what was requested for older agents`
    case 'wait.level-reports':
      return `the ring has not recorded the new feature level of ${formatList(reason.nodes)} yet`
    case 'wait.voter-quorum': {
      const state = reason.areDown ? `${conjugateBe(reason.nodes)} down` : 'cannot vote'
      return `${formatList(reason.nodes)} ${state}, so the ring voters would have no quorum afterwards`
    }
  }
}

/** Returns what must happen, if the reason is a wait for other nodes, and no state that blocks. */
export function describeAwaited(reason: WaitReason | PlanReason | undefined): string | undefined {
  switch (reason?.code) {
    case 'wait.epoch':
      return `${reason.nodes.join(', ')} to apply epoch ${reason.epoch}`
    case 'wait.streaming':
      return `${reason.nodes.join(', ')} to finish streaming`
    case 'wait.lock-state':
      return `${reason.nodes.join(', ')} to receive the lock state`
    case 'wait.majority':
      return 'a majority of the voters'
    default:
      return undefined
  }
}

function conjugateBe(nodes: readonly string[]): string {
  return nodes.length === 1 ? 'is' : 'are'
}
