/**
 * Keeps rows from being written to a keyspace that is about to vanish. The old keyspace serves
 * requests until its drop is applied, so a drop succeeds only then, and no create of that name
 * succeeds before.
 */
import type { IncomingMessage } from 'node:http'
import * as v from 'valibot'
import type { AdvisedStep } from '../../base/advice.ts'
import type { Millis } from '../../base/machine.ts'
import { compareNatural } from '../../base/natural-order.ts'
import { toSentence } from '../../base/sentence.ts'
import { acceptedSchema } from '../../client/change-schemas.ts'
import { DROP_WAIT_MS, RESPOND_ASYNC } from '../../client/keyspace-drop.ts'
import { createCommandStep } from '../../cluster/plan/step.ts'
import { findRingMember } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import { findChangeState } from '../../reports/change-state.ts'
import type { RingView } from '../../reports/ring-view.ts'
import { monotonic } from '../system/clock.ts'
import { rejectChange, type ParsedChangeBody } from '../../operations/change-input.ts'
import { errorResponse } from '../api/error-response.ts'
import { HttpResponse } from '../api/http-response.ts'
import { createPreview, serveRepeatableChange } from '../../operations/if-needed.ts'
import { listPendingDrops } from '../api/ring-reports.ts'
import type { ApiSources } from '../api/sources.ts'

const POLL_INTERVAL_MS: Millis = 50

/** Serves `POST /v1/changes`. */
export async function serveChangeRequest(
  body: ParsedChangeBody,
  { headers }: Pick<IncomingMessage, 'headers'>,
  sources: ApiSources,
): Promise<HttpResponse> {
  const deadline = monotonic() + DROP_WAIT_MS
  const rejection = body.kind === 'create' ? rejectWhileDropping(body, sources) : undefined
  const response = rejection ?? (await serveRepeatableChange(body, sources))
  if (body.kind !== 'drop' || headers['prefer'] === RESPOND_ASYNC.prefer) return response
  if (!v.is(acceptedSchema, response.body)) return response
  const { ids = [], epoch = 0, waitsFor = 'the ring has not decided it' } = response.body
  for (;;) {
    const ring = sources.ring()
    const changes = ids.map((id) => findChangeState(id, ring))
    const failed = changes.find((each) => each?.state === 'refused' || each?.state === 'cancelled')
    if (failed !== undefined) {
      const message = toSentence(`The drop was not applied: ${failed.why.join('; ')}`)
      return errorResponse(409, `change.${failed.state}`, message, [])
    }
    const ends = changes.map((each) => (each?.state === 'done' ? each.epoch : Infinity))
    const endEpoch = Math.max(epoch, ...ends)
    const laggards = endEpoch === Infinity ? undefined : listMembersBefore(endEpoch, ring)
    if (laggards?.length === 0) {
      const unreached = listUnreached(endEpoch, ring, sources.view([]).self)
      return new HttpResponse(response.status, { ...response.body, unreached })
    }
    if (monotonic() < deadline && (await sources.scope.sleep(POLL_INTERVAL_MS))) continue
    const why =
      laggards === undefined ? waitsFor : `${laggards.join(', ')} did not apply it in time`
    const message = `The drop of ${body.keyspace} is still pending: ${why}. Rows that are written before it ends vanish with it.`
    return errorResponse(504, 'keyspace.late', message, ids.flatMap(adviseOnPendingDrop))
  }
}

function rejectWhileDropping(
  { keyspace, dry }: Extract<ParsedChangeBody, { kind: 'create' }>,
  sources: ApiSources,
): HttpResponse | undefined {
  const drop = listPendingDrops(sources.ring()).find((each) => each.keyspace === keyspace)
  if (drop === undefined) return undefined
  const why = `the drop of keyspace ${keyspace} is still pending (${drop.id})`
  return dry
    ? createPreview('refused', why)
    : rejectChange(toSentence(why), adviseOnPendingDrop(drop.id))
}

function adviseOnPendingDrop(id: string): AdvisedStep[] {
  return [createCommandStep('to wait for the drop', 'wait', id)]
}

/** Returns the names of the other members that are not known to have applied an epoch. */
function listUnreached(
  epoch: number,
  { current, clusterId, peers }: RingView,
  self: HostId,
): string[] {
  const upToDate = peers.filter((peer) => peer.clusterId === clusterId && peer.epoch >= epoch)
  const reached = new Set([self, ...upToDate.map(({ hostId }) => hostId)])
  const members = current?.record.members ?? []
  return members
    .flatMap(({ hostId, name }) => (reached.has(hostId) ? [] : name))
    .sort(compareNatural)
}

/** Returns the names of the reachable members of this ring that have not applied an epoch. */
function listMembersBefore(epoch: number, { current, clusterId, peers }: RingView): string[] {
  return peers
    .filter((peer) => peer.present && peer.clusterId === clusterId && peer.epoch < epoch)
    .flatMap(({ hostId }) => (current && findRingMember(current.record, hostId)?.name) ?? [])
}
