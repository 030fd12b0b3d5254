/**
 * The field `ifNeeded` of `POST /v1/changes`, which makes a change safe to repeat. Whatever is still
 * needed takes the ordinary path of `changes.ts`.
 */
import * as v from 'valibot'
import type { Millis } from '../base/machine.ts'
import { command, msg, setting } from '../base/message.ts'
import { toSentence } from '../base/sentence.ts'
import { acceptedSchema } from '../client/change-schemas.ts'
import type { RingRecord } from '../cluster/record/record.ts'
import { monotonic } from '../agent/system/clock.ts'
import { rejectChange, type ParsedChangeBody } from './change-input.ts'
import { assessNeed, type ChangeNeed, type RepeatableBody } from './change-need.ts'
import { rejectOnApplicationHost } from './guards/application-host.ts'
import { serveChange } from '../agent/api/changes.ts'
import { isCurrentRecord } from '../agent/operator/current-record.ts'
import { errorResponse } from '../agent/api/error-response.ts'
import { HttpResponse } from '../agent/api/http-response.ts'
import type { ApiSources } from '../agent/api/sources.ts'

/** An agent is briefly behind after each epoch. It waits for less than a client's timeout. */
const CATCH_UP_TIMEOUT_MS: Millis = 3000
const CATCH_UP_POLL_MS: Millis = 500

/** This agent's record may be outdated, so it cannot confirm a state. */
const STALE = Symbol('stale')

type BootstrapBody = Extract<ParsedChangeBody, { kind: 'found' }>

export async function serveRepeatableChange(
  body: ParsedChangeBody,
  sources: ApiSources,
): Promise<HttpResponse> {
  // A request lives in the gossip of its agent, and would vanish with it.
  const rejection = rejectOnApplicationHost(sources, 'change.refused', 'ring changes')
  if (rejection !== undefined) return rejection
  if (body.kind === 'forget' || body.kind === 'cancel') return serveChange(body, sources)
  if (body.kind === 'found' && !body.ignoreSilentSeeds) await waitForSeeds(sources)
  if (body.ifNeeded !== true) return withHint(serveChange(body, sources), body, sources)
  const deadline = monotonic() + CATCH_UP_TIMEOUT_MS
  let confirmedEpoch: number | undefined
  for (;;) {
    const response =
      body.kind === 'found'
        ? bootstrapIfNeeded(body, sources)
        : changeIfNeeded(body, sources, confirmedEpoch)
    if (response !== STALE) return response
    const record = sources.record()?.record
    const remainingMs = Math.max(deadline - monotonic(), CATCH_UP_POLL_MS)
    if (record && (await isCurrentRecord(record, sources, remainingMs)))
      confirmedEpoch = record.epoch
    else if (monotonic() >= deadline || !(await sources.scope.sleep(CATCH_UP_POLL_MS))) break
  }
  return errorResponse(
    409,
    'ring.stale',
    'This agent cannot confirm the state of the ring: it is behind, or reaches no quorum of the ring voters.',
    msg`Retry, or use another agent. If this persists, run ${command('doctor')}.`,
  )
}

function bootstrapIfNeeded(body: BootstrapBody, sources: ApiSources): HttpResponse | typeof STALE {
  const { current, votedDigest, awaitsRecord } = sources.ring()
  if (current !== null)
    return confirm([{ kind: 'holds', why: 'the ring already exists' }], current.record)
  if (awaitsRecord === true) return STALE
  if (votedDigest !== '' && sources.notInRingFinding() === undefined)
    return confirm([{ kind: 'holds', why: 'the ring is already being bootstrapped' }])
  return markChanged(serveChange(body, sources), [])
}

/** @param confirmedEpoch the epoch that the voters have confirmed as the latest during this request */
function changeIfNeeded(
  body: RepeatableBody,
  sources: ApiSources,
  confirmedEpoch: number | undefined,
): HttpResponse | typeof STALE {
  const current = sources.record()
  if (current === undefined) return serveChange(body, sources)
  const need = assessNeed(body, current, sources)
  if (need instanceof HttpResponse) return need
  const { repeated, needed } = need
  const conflict = repeated.find(({ kind }) => kind === 'conflict')
  if (conflict !== undefined) {
    if (body.dry) return createPreview('refused', conflict.why)
    const next = msg`See ${command('moves')} and ${command('describecluster')}.`
    return rejectChange(toSentence(conflict.why), next.text)
  }
  if (needed !== undefined) return markChanged(serveChange(needed, sources), listIds(repeated))
  if (listIds(repeated).length === 0 && current.record.epoch !== confirmedEpoch) return STALE
  if (body.dry) return createPreview('void', repeated.map(({ why }) => why).join('; '))
  return confirm(repeated, current.record)
}

function listIds(repeated: ChangeNeed['repeated']): string[] {
  return [...new Set(repeated.flatMap((each) => ('id' in each ? each.id : [])))]
}

/** The response if nothing had to be requested. */
function confirm(repeated: ChangeNeed['repeated'], record?: RingRecord): HttpResponse {
  const [code] = repeated.flatMap((each) => (each.kind === 'holds' ? (each.code ?? []) : []))
  return new HttpResponse(202, {
    accepted: true,
    changed: false,
    ids: listIds(repeated),
    why: repeated.map(({ why }) => why),
    ...(code && { code }),
    ...(record && { epoch: record.epoch }),
  })
}

export function createPreview(verdict: 'void' | 'refused', why: string): HttpResponse {
  return new HttpResponse(200, { verdict, why, next: null, steps: [], plan: null })
}

/** @param earlierIds the requests and movements that already carry out the rest of the change */
function markChanged(response: HttpResponse, earlierIds: readonly string[]): HttpResponse {
  const { status, body } = response
  if (!v.is(acceptedSchema, body)) return response
  return new HttpResponse(status, {
    ...body,
    changed: true,
    ids: [...earlierIds, ...(body.ids ?? [])],
  })
}

const Rejection = v.object({ error: v.looseObject({ message: v.string() }) })

/** Names `ifNeeded` in the rejection of a change that was requested before, in whole or in part. */
function withHint(
  response: HttpResponse,
  change: RepeatableBody | BootstrapBody,
  sources: ApiSources,
): HttpResponse {
  const { status, body } = response
  if (!v.is(Rejection, body) || !isRepeated(change, sources)) return response
  const message = msg`${body.error.message} To accept what is already done or in progress, add
    ${setting('ifNeeded')} (ifNeeded in the API).`.text
  return new HttpResponse(status, { error: { ...body.error, message, messageParts: undefined } })
}

function isRepeated(body: RepeatableBody | BootstrapBody, sources: ApiSources): boolean {
  const current = sources.record()
  if (current === undefined) return false
  if (body.kind === 'found') return true
  const need = assessNeed(body, current, sources)
  if (need instanceof HttpResponse || need.repeated.some(({ kind }) => kind === 'conflict'))
    return false
  // Beside other nodes, one that only waits is not the reason for the rejection.
  return need.needed === undefined || need.repeated.some(({ kind }) => kind !== 'waiting')
}
