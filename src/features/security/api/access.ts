/**
 * API authentication and authorization against the tokens file. The file is reloaded when it
 * changes, and open streams of revoked tokens are closed.
 */
import { createFinding } from '../../../cluster/reports/finding.js'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { timingSafeEqual } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { Millis } from '../../../base/machine.js'
import { command, msg } from '../../../base/message.js'
import type { LogLevel } from '../../../agent/events/event-types.js'
import { errorCodes, errorMessage } from '../../../base/error-details.js'
import { OperatorError } from '../../../agent/failure.js'
import { FileWatch } from '../../../agent/system/file-watch.js'
import type { FindingReporter } from '../../../agent/health/local-findings.js'
import { decodeTextFile } from '../../../client/text-encoding.js'
import type { Role } from '../../../client/route-declaration.js'
import { hasRole, hashToken, parseGrants, type TokenGrant, type Grants } from './grants.js'
import { LOCAL_REQUEST, LocalAccess } from './local-access.js'
import type { AccessControl } from '../../../agent/api/api-security.js'
import { createErrorBody, errorResponse } from '../../../agent/api/error-response.js'
import { HttpResponse } from '../../../agent/api/http-response.js'
import type { Scope } from '../../../agent/system/scope.js'

/** Advice for a request with a missing or unknown token. */
const TOKEN_ADVICE = msg`Send the header \`Authorization: Bearer TOKEN\`. To create an API token, run
  ${command('access new')}.`

/**
 * If tokens have disappeared from the file, it may be partly written, so it is read again after
 * this delay. A deleted token still stops working within a second.
 */
const REREAD_DELAY_MS: Millis = 500

/** How a request was authorized: its token, and the role that its route requires. */
interface Authorization {
  readonly grant: TokenGrant
  readonly role: Role
}

/** @throws {OperatorError} tokens.unreadable, tokens.damaged */
export async function readValidTokensFile(path: string): Promise<Grants> {
  const found = await readTokensFile(path)
  if (found.problems.length > 0)
    throw new OperatorError(
      'tokens.damaged',
      `Invalid tokens file ${path}: ${found.problems.join('; ')}.`,
      msg`Each line must have the form NAME ROLES SHA-256. To add one, run
        ${command('access new')}.`,
    )
  return found
}

/**
 * Loads the tokens file and watches it for changes.
 *
 * @throws {OperatorError} tokens.unreadable, tokens.damaged
 */
export async function openAccessControl(
  scope: Scope,
  path: string,
  log: (level: LogLevel, text: string) => void,
): Promise<AccessControl> {
  let { grants } = await readValidTokensFile(path)
  let findings: FindingReporter | undefined
  /** The last problem logged, so that repeated reloads do not log it again. */
  let lastProblem = ''
  /** Responses in flight, bounded by the API's connection limit. */
  const openResponses = new Map<ServerResponse, Authorization>()

  const local = new LocalAccess()

  /** Compares against every token, even after a match, to avoid a timing side channel. */
  const findGrant = (digest: Uint8Array): TokenGrant | undefined => {
    const [found] = grants.filter((grant) => timingSafeEqual(grant.digest, digest))
    return found
  }

  const readStableGrants = async (): Promise<Grants> => {
    const found = await readTokensFile(path)
    const isStillListed = ({ digest }: TokenGrant): boolean =>
      found.grants.some((grant) => timingSafeEqual(grant.digest, digest))
    if (grants.every(isStillListed)) return found
    await scope.sleep(REREAD_DELAY_MS)
    return readTokensFile(path)
  }

  const reportProblem = (what: string): void => {
    if (what !== '' && what !== lastProblem) log('error', `Tokens file ${path}: ${what}`)
    lastProblem = what
    if (what === '') findings?.clear('tokens.refused')
    else findings?.report(createFinding('tokens.refused', { file: path, error: what }))
  }

  const reload = async (): Promise<void> => {
    try {
      const found = await readStableGrants()
      grants = found.grants
      reportProblem(found.problems.map((problem) => `${problem}; this line is ignored`).join('. '))
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error
      reportProblem(
        `cannot read the file: ${errorMessage(error)}. The previously loaded tokens remain valid.`,
      )
    }
    for (const [response, { grant, role }] of openResponses) {
      const current = findGrant(grant.digest)
      if (current === undefined || !hasRole(current, role)) response.destroy()
    }
  }
  new FileWatch(scope, [path], reload)

  return {
    startReporting: (reporter: FindingReporter): void => void (findings = reporter),

    publishLocalToken: (dataDir, api) =>
      local.publish(scope, dataDir, api).catch((error: unknown) => {
        log(
          'warn',
          `Cannot write the local token: ${errorMessage(error)}. Draining needs an API token.`,
        )
      }),

    admit: (request, response, role) => {
      const what = `${request.method ?? ''} ${(request.url ?? '').replace(/\?.*/s, '')}`
      const token = getBearerToken(request)
      const unauthorized = (code: string, message: string): HttpResponse =>
        createUnauthorized(code, message, local.getFile(request))
      if (token === undefined)
        return unauthorized('token.missing', `${what} requires an API token with the role ${role}.`)
      const digest = hashToken(token)
      const localGrant = local.findGrant(request, digest)
      if (localGrant !== undefined && (role === 'read' || what === LOCAL_REQUEST))
        return localGrant.name
      const grant = localGrant ?? findGrant(digest)
      if (grant === undefined)
        return unauthorized(
          'token.unknown',
          `Unknown API token. ${what} requires a token with the role ${role}.`,
        )
      if (!hasRole(grant, role)) {
        const message =
          `${what} requires the role ${role}, but the API token of ` +
          `${grant.name} has only: ${grant.roles.join(', ')}.`
        return errorResponse(403, 'token.role', message, `Use an API token with the role ${role}.`)
      }
      openResponses.set(response, { grant, role })
      response.once('close', () => openResponses.delete(response))
      return grant.name
    },

    getGrant: (request: IncomingMessage): TokenGrant | undefined => {
      const token = getBearerToken(request)
      if (token === undefined) return undefined
      const digest = hashToken(token)
      return local.findGrant(request, digest) ?? findGrant(digest)
    },
  }
}

function getBearerToken({ headers }: IncomingMessage): string | undefined {
  return /^Bearer +(\S+)$/i.exec(headers.authorization ?? '')?.[1]
}

function adviseOnReadError(path: string, error: unknown): string {
  return errorCodes(error).includes('ENOENT')
    ? `Copy the tokens file from another host to ${path}.`
    : "Make the file readable by the agent's user, or copy it from another host."
}

async function readTokensFile(path: string): Promise<Grants> {
  try {
    return parseGrants(decodeTextFile(await readFile(path)))
  } catch (error) {
    throw new OperatorError(
      'tokens.unreadable',
      `Cannot read the tokens file ${path}: ${errorMessage(error)}.`,
      msg`${adviseOnReadError(path, error)} On the first host of a cluster, create it with
        ${command('access new')}. A new file does not accept existing tokens.`,
      error,
    )
  }
}

function createUnauthorized(
  code: string,
  message: string,
  localTokenFile: string | undefined,
): HttpResponse {
  const body = { ...createErrorBody(code, message, TOKEN_ADVICE), localTokenFile }
  // RFC 6750, section 3.
  return new HttpResponse(401, body, { 'www-authenticate': 'Bearer' })
}
