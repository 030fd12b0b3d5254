/** Takes members out of the ring for an application, which may have no API to ask. */
import { describeSteps, type AdvisedStep } from '../../base/text/advice.ts'
import { msg, type MessageText } from '../../base/text/message.ts'
import { toSentence } from '../../base/text/sentence.ts'
import { getRemovedHosts, type RingChange } from '../../cluster/change-request.ts'
import { listMoveParts } from '../../cluster/record/batch.ts'
import { findRingMember } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import { OperatorError } from '../failure.ts'
import { deferred } from '../system/deferred.ts'
import { decide } from '../../operations/decide.ts'
import { isRefusal } from '../../operations/decision.ts'
import { resolveRingMembers } from '../../operations/resolve-node.ts'
import { readClusterState, type OperatorSources } from '../operator/operator-sources.ts'
import { carryOutNow } from '../operator/operator.ts'

type Departure = Extract<RingChange, { kind: 'leave' | 'remove' }>

interface DepartureDeps {
  readonly sources: OperatorSources
  warn(text: MessageText): void
}

/**
 * Resolves once this node is no member of a ring.
 *
 * @param handOver ends the application's work. It comes first, because replicas reject the
 *   requests of a node that has left, so the application could no longer save its state.
 * @throws {OperatorError} change.refused, agent.stopped
 */
export async function leaveRing(
  deps: DepartureDeps,
  force: boolean,
  handOver: () => Promise<void>,
): Promise<void> {
  const change = { kind: 'leave', hostId: deps.sources.view().self, force } as const
  checkChange(change, deps)
  await handOver()
  await applyChange(change, deps)
}

/**
 * Resolves once these nodes are no members of the ring.
 * @throws {OperatorError} node.unknown, change.refused, agent.stopped
 */
export async function removeFromRing(deps: DepartureDeps, nodes: readonly string[]): Promise<void> {
  const hostIds = resolveRingMembers(nodes, readClusterState(deps.sources))
  if (isRefusal(hostIds)) {
    const next = 'Pass a host ID from `agent.ring().members`.'
    throw new OperatorError('node.unknown', toSentence(hostIds.why), next)
  }
  const change = { kind: 'remove', hostIds, loseData: false } as const
  checkChange(change, deps)
  await applyChange(change, deps)
}

/** Throws if the ring would refuse the change, and warns if it needs an operator to proceed. */
function checkChange(change: Departure, deps: DepartureDeps): void {
  const { sources } = deps
  if (getProgress(change, sources) !== 'not requested') return
  const decision = decide({ kind: 'intend', change }, readClusterState(sources))
  if (decision.kind === 'refused') throw createRefusal(decision.why, decision.steps)
  const { preview, advisedSteps = [] } = decision.kind === 'allowed' ? decision : {}
  if (preview?.kind === 'refused') throw createRefusal(preview.why, advisedSteps)
  // The application would hand over its work now, and stay a member for as long as the join takes.
  if (preview?.reason?.code === 'wait.running-join')
    throw createRefusal(preview.why, 'Try again when that join has completed.')
  if (preview?.kind === 'waits' && advisedSteps.length > 0)
    deps.warn(msg`A change of the ring has to wait: ${preview.why}. ${describeSteps(advisedSteps)}`)
}

/**
 * Requests the change and waits for its end. It follows the members, not the request, because the
 * ring may resubmit a request under another ID, and another agent may have made the same one.
 */
async function applyChange(change: Departure, deps: DepartureDeps): Promise<void> {
  const { sources } = deps
  const { signal } = sources.scope
  if (!signal.aborted && getProgress(change, sources) === 'not requested') {
    const outcome = carryOutNow({ kind: 'intend', change }, sources)
    if (outcome.kind === 'refused') throw createRefusal(outcome.why, outcome.steps)
  }
  const ended = deferred<undefined>()
  const update = (): void => {
    if (signal.aborted || getProgress(change, sources) !== 'requested') ended.resolve(undefined)
  }
  const unsubscribe = sources.journal.subscribe(({ event }) => {
    if (event.startsWith('ring.')) update()
  })
  signal.addEventListener('abort', update)
  update()
  await ended.promise
  unsubscribe()
  signal.removeEventListener('abort', update)

  if (getProgress(change, sources) === 'done') return
  if (signal.aborted)
    throw new OperatorError(
      'agent.stopped',
      'The agent stopped before the ring had changed.',
      'Check `agent.members()` in another instance, and `remove` the members that will not return.',
    )
  // A change that was possible may have lost to another one, as when two members leave at once.
  checkChange(change, deps)
  throw createRefusal('the change was cancelled', 'Request it again if you still need it.')
}

function getProgress(
  change: Departure,
  sources: OperatorSources,
): 'not requested' | 'requested' | 'done' {
  const record = sources.record()?.record
  const remaining = listDeparting(change).filter((id) => record && findRingMember(record, id))
  if (record === undefined || remaining.length === 0) return 'done'
  const departing = [
    ...sources.ring().localRequests.flatMap((request) => listDeparting(request.change)),
    ...listMoveParts(record).flatMap(({ kind, nodes, stage }) =>
      kind === change.kind && stage !== 'back' ? nodes : [],
    ),
  ]
  return remaining.every((hostId) => departing.includes(hostId)) ? 'requested' : 'not requested'
}

function listDeparting(change: RingChange): readonly HostId[] {
  return change.kind === 'leave' ? [change.hostId] : getRemovedHosts(change)
}

function createRefusal(why: string, next: string | readonly AdvisedStep[]): OperatorError {
  return new OperatorError('change.refused', toSentence(why), next)
}
