/** `GET /v1/drain`, which asks whether this node can stop, and the routes that stop it. */
import { command, msg } from '../../../base/text/message.ts'
import { findStopObjections, isAlwaysNeeded } from '../../../reports/stop-safety.ts'
import { errorResponse } from '../error-response.ts'
import { HttpResponse } from '../http-response.ts'
import { rejectUnknownField } from '../request-validation.ts'
import { getRecentActivity } from './ring-reports.ts'
import type { RouteRequest } from '../route-handler.ts'
import type { ApiSources } from '../sources.ts'

/**
 * Matches a form field that requests a safe stop or a dry run: `{safe:true}`, `--if-safe`,
 * `dry-run=1`, but not `the kernel is unsafe`.
 */
const SAFETY_FIELD_PATTERN =
  /^\W*(if.?)?(safe|dry(.?run)?)\W*$|\b(if.?)?(safe|dry(.?run)?)\W*(true|yes|1)\b/i

/** Reports whether this node can stop safely now, and which locks that would release. */
export async function serveStopCheck(sources: ApiSources): Promise<HttpResponse> {
  const reasons = await sources.safeStop.check()
  const safe = reasons.length === 0
  const report = { safe, node: getLocalName(sources), reasons, locks: sources.heldLocks() }
  const alwaysNeeded = !safe && isAlwaysNeeded(sources.view().self, sources.ring())
  return new HttpResponse(safe ? 200 : 503, { ...report, ...(alwaysNeeded && { alwaysNeeded }) })
}

export async function serveStop(
  { query }: RouteRequest<'POST /v1/drain'>,
  sources: ApiSources,
  how: 'leave' | 'drain',
): Promise<HttpResponse> {
  // The body is parsed as a form, and unknown fields are ignored for backward compatibility. A
  // misspelled safety condition is rejected, though, so that it does not cause an unconditional
  // stop.
  const conditions = Object.entries(query).filter((field) =>
    SAFETY_FIELD_PATTERN.test(field.join('=')),
  )
  const unknownFieldError = rejectUnknownField(Object.fromEntries(conditions), ['safe'])
  if (unknownFieldError !== undefined) return unknownFieldError
  const safeParam = query.safe ?? 'false'
  if (safeParam !== 'true' && safeParam !== 'false') {
    const message = `The parameter \`safe\` must be true or false, not ${JSON.stringify(safeParam)}.`
    return errorResponse(400, 'request.unknown', message, 'Nothing was changed.')
  }
  const node = getLocalName(sources)
  if (safeParam === 'false') {
    const reasons = findStopObjections(sources.view(), sources.ring(), getRecentActivity(sources))
    sources.stop(how)
    return new HttpResponse(202, { stopping: how, node, reasons })
  }
  const reasons = await sources.safeStop.stopIfSafe(() => sources.stop(how))
  if (reasons.length === 0) return new HttpResponse(202, { stopping: how, node, reasons })
  const message = `It is not safe to stop ${node} now: ${reasons.map(({ what }) => what).join('; ')}.`
  const next = msg`The agent is still running. Run ${command('doctor')} for details. To stop it anyway,
    repeat the request without \`safe\`.`
  return errorResponse(409, 'stop.unsafe', message, next)
}

function getLocalName(sources: ApiSources): string {
  const view = sources.view()
  return view.members.find(({ self }) => self)?.name ?? view.self
}
