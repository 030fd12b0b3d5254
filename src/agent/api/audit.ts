/**
 * What the agent's API and the Consul-compatible API both do with a request that changes state:
 * they keep tokens out of that state, and record who asked.
 */
import { containsToken, redactSecrets, stripPrivateFields } from '../../base/text/secrets.ts'
import { errorResponse } from './error-response.ts'
import type { HttpResponse } from './http-response.ts'
import { decodePathSegment } from './request-validation.ts'
import type { ApiSources, OperatorAction } from './sources.ts'

/** Limit on how much of an operator's request body is logged. */
const MAX_AUDITED_BODY_CHARS = 300

export const MISPLACED_TOKEN_MESSAGE =
  'The request contains a join token or an API token where other users could read it.'

/** @param target the path and the query, still percent-encoded */
export function hasMisplacedToken(target: string, body = ''): boolean {
  if (containsToken(decodePathSegment(target) ?? target)) return true
  return containsToken(body) && containsToken(stripPrivateFields(body))
}

export function misplacedTokenResponse(): HttpResponse {
  const next = 'Nothing was changed. Send the request without the token.'
  return errorResponse(400, 'request.secret', MISPLACED_TOKEN_MESSAGE, next)
}

/** Emits `operator.acted`, which every API token can read. @param action has the whole body */
export function auditRequest(
  sources: Pick<ApiSources, 'auditOperatorAction'>,
  { by, request, requestId, body, status }: OperatorAction,
): void {
  sources.auditOperatorAction({
    by,
    request: redactSecrets(request),
    requestId: redactSecrets(requestId),
    body: redactSecrets(stripPrivateFields(body)).slice(0, MAX_AUDITED_BODY_CHARS),
    status,
  })
}
