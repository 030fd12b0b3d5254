/**
 * Keeps new fencing tokens above a lost cluster's: a snapshot records the highest token, and a
 * restore calls `POST /v1/fencing-floor`.
 */
import { carryOutNow } from '../../../agent/operator/operator.ts'
import { errorResponse, refusalResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { Handlers, RouteRequest } from '../../../agent/api/route-handler.ts'
import type { ApiSources } from '../../../agent/api/sources.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import type { Millis } from '../../../base/machine.ts'
import { toBallotTime, toClockBallot } from '../../../locks/clock-ballot.ts'
import { HIGHEST_BALLOT_NAME } from '../../../locks/lock.ts'
import { createNoResponseError, type LockRingView } from './lock-error.ts'
import { toLockErrorResponse } from './lock-routes.ts'
import type { AgentLocks } from './locks.ts'

/** Longer than the grace period of a new ephemeral ring, and shorter than the API's idle timeout. */
const FLOOR_TIMEOUT_MS: Millis = 45_000
const POLL_INTERVAL_MS: Millis = 100
/** The floor never falls, so no request may use up the tokens. Clocks reach this in the year 2298. */
const MAX_REQUESTED_FLOOR = 2 ** 50

/** Needs no majority. */
export async function fetchHighestToken(locks: AgentLocks): Promise<number> {
  const response = await locks.inspect(HIGHEST_BALLOT_NAME)
  const floor = toClockBallot(locks.host.record()?.locks?.floor ?? 0)
  return Math.max(floor, response.kind === 'lock.seen' ? response.value.token : 0)
}

/** @param readClusterTime returns the time by the clocks of most members */
export function createFencingFloorHandlers(
  ring: LockRingView,
  sources: ApiSources,
  readClusterTime: () => number,
) {
  const handlers = {
    'POST /v1/fencing-floor': ({
      query,
    }: Pick<RouteRequest<'POST /v1/fencing-floor'>, 'query'>) => {
      const { above = '0' } = query
      if (!/^\d+$/.test(above) || Number(above) > MAX_REQUESTED_FLOOR)
        return errorResponse(
          400,
          'request.malformed',
          `above=${above} is not a fencing token up to ${MAX_REQUESTED_FLOOR}.`,
          'Check the token.',
        )
      const time = Math.max(Math.floor(readClusterTime()), toBallotTime(Number(above)))
      return raiseFloor(time, ring, sources)
    },
  } satisfies Partial<Handlers>
  return { handlers }
}

async function raiseFloor(
  time: number,
  ring: LockRingView,
  sources: ApiSources,
): Promise<HttpResponse> {
  if (ring.record() === undefined) return toLockErrorResponse(createNoResponseError('ring', ring))
  // If the floor is that high already, only its handover may still have to end.
  if (time > (ring.record()?.locks?.floor ?? 0)) {
    const outcome = carryOutNow({ kind: 'intend', change: { kind: 'raiseFloor', time } }, sources)
    if (outcome.kind === 'refused') return refusalResponse(outcome)
  }
  const deadline = monotonic() + FLOOR_TIMEOUT_MS
  do {
    const { floor = 0, before: previousVoters = [] } = ring.record()?.locks ?? {}
    if (floor >= time && previousVoters.length === 0)
      return new HttpResponse(200, { floor: toClockBallot(floor) })
    if (ring.findVoterShortage?.()?.hasMajority === false || sources.ring().frozen) break
  } while (monotonic() < deadline && (await sources.scope.sleep(POLL_INTERVAL_MS)))
  return toLockErrorResponse(createNoResponseError('majority', ring))
}
