/** Carries out an operator's request: asks `decide`, waits where that may help, and submits the commands. */
import { formatRejection, type AdvisedRejection } from '../../base/text/advice.ts'
import type { Millis } from '../../base/machine.ts'
import { DROP_WAIT_MS } from '../../client/keyspace-drop.ts'
import { decide, explainRejection } from '../../operations/decide.ts'
import { UNCONFIRMED_RECORD, type Allowed, type Decision } from '../../operations/decision.ts'
import type { ClusterState, OperatorRequest } from '../../operations/request.ts'
import { isCurrentRecord } from './current-record.ts'
import { readClusterState, type OperatorSources } from './operator-sources.ts'
import { waitForSeeds } from './silent-seeds.ts'

/** An agent is briefly behind after each epoch. It waits for less than a client's timeout. */
const CATCH_UP_TIMEOUT_MS: Millis = 3000
const CATCH_UP_POLL_MS: Millis = 500
const PEER_POLL_MS: Millis = 100

/** An allowed request whose commands the node has accepted. */
export interface Submitted extends Omit<Allowed, 'kind'> {
  readonly kind: 'submitted'
  /** Those of the resulting change requests, after the `earlierIds`. */
  readonly ids: readonly string[]
}

export type RequestOutcome = Exclude<Decision, Allowed> | Submitted

export async function carryOut(
  request: OperatorRequest,
  sources: OperatorSources,
): Promise<RequestOutcome> {
  if (request.kind === 'found' && !request.ignoreSilentSeeds) await waitForSeeds(sources)
  const { scope } = sources
  const start = scope.now()
  const deadline = start + CATCH_UP_TIMEOUT_MS
  let confirmedEpoch: number | undefined
  for (;;) {
    const outcome = carryOutNow(request, sources, { ...readClusterState(sources), confirmedEpoch })
    if (
      isTransient(outcome) &&
      scope.now() < start + DROP_WAIT_MS &&
      (await scope.sleep(PEER_POLL_MS))
    )
      continue
    if (outcome !== UNCONFIRMED_RECORD) return outcome
    const record = sources.record()?.record
    const remainingMs = Math.max(deadline - scope.now(), CATCH_UP_POLL_MS)
    if (record && (await isCurrentRecord(record, sources, remainingMs)))
      confirmedEpoch = record.epoch
    else if (scope.now() >= deadline || !(await scope.sleep(CATCH_UP_POLL_MS))) return outcome
  }
}

/**
 * Carries out a request for a caller that cannot wait, and returns the reason if it is refused at once.
 * @param onRefused called if it has to wait for other members, and is refused afterwards
 */
export function carryOutInBackground(
  request: OperatorRequest,
  sources: OperatorSources,
  onRefused: (reason: string) => void,
): string | undefined {
  const findReason = (outcome: RequestOutcome): string | undefined =>
    outcome.kind === 'refused'
      ? formatRejection({ reason: outcome.why, steps: outcome.steps })
      : undefined
  const outcome = carryOutNow(request, sources)
  if (!isTransient(outcome)) return findReason(outcome)
  sources.scope.spawn(async () => {
    const reason = findReason(await carryOut(request, sources))
    if (reason !== undefined) onRefused(reason)
  })
  return undefined
}

function isTransient(outcome: RequestOutcome): boolean {
  return outcome.kind === 'refused' && outcome.isTransient === true
}

/**
 * Like `carryOut`, without waiting. If the node rejects a command, the requests of the earlier ones
 * are withdrawn, unless they were only reused.
 */
export function carryOutNow(
  request: OperatorRequest,
  sources: OperatorSources,
  state: ClusterState = readClusterState(sources),
): RequestOutcome {
  const decision = decide(request, state)
  if (decision.kind !== 'allowed') return decision
  const reused = new Set(state.ring.localRequests.map(({ id }) => id))
  const ids: string[] = []
  const unsubscribe = sources.journal.subscribe(({ event, details }) => {
    const id = details['intent']
    if (event === 'ring.intended' && typeof id === 'string') ids.push(id)
  })
  let rejection: AdvisedRejection | undefined
  for (const command of decision.commands) rejection ??= sources.command(command)
  unsubscribe()
  if (rejection === undefined)
    return { ...decision, kind: 'submitted', ids: [...(decision.earlierIds ?? []), ...ids] }
  for (const id of ids) if (!reused.has(id)) sources.command({ kind: 'withdraw', id })
  return explainRejection(rejection, decision, request, readClusterState(sources))
}
