/** `POST /v1/fencing-floor`, with which a restore raises new fencing tokens above a lost cluster's. */
import { rejectChange } from '../../../agent/api/change-input.js'
import { HttpResponse } from '../../../agent/api/http-response.js'
import type { Handlers } from '../../../agent/api/route-handler.js'
import type { ApiSources } from '../../../agent/api/sources.js'
import { monotonic } from '../../../agent/system/clock.js'
import type { Millis } from '../../../base/machine.js'
import { toSentence } from '../../../base/sentence.js'
import { toClockBallot } from '../../../locks/clock-ballot.js'
import { createNoResponseError, type LockRingView } from './lock-error.js'
import { toLockErrorResponse } from './lock-routes.js'

/** Longer than the grace period of a new ephemeral ring, and shorter than the API's idle timeout. */
const FLOOR_TIMEOUT_MS: Millis = 45_000
const POLL_INTERVAL_MS: Millis = 100

/** @param readClusterTime returns the time by the clocks of most members */
export function createFencingFloorHandlers(
  ring: LockRingView,
  sources: ApiSources,
  readClusterTime: () => number,
) {
  const handlers = {
    'POST /v1/fencing-floor': () => raiseFloor(Math.floor(readClusterTime()), ring, sources),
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
    const rejection = sources.command({ kind: 'intend', change: { kind: 'raiseFloor', time } })
    if (rejection !== undefined)
      return rejectChange(toSentence(rejection.reason), rejection.steps ?? [])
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
