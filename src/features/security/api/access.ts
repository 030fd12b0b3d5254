/**
 * API authentication and authorization against the tokens file. The file is reloaded when it
 * changes, and open streams of revoked tokens are closed.
 */
import { createFinding } from '../../../reports/finding.ts'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { timingSafeEqual } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { Millis } from '../../../base/machine.ts'
import { command, msg, setting } from '../../../base/text/message.ts'
import type { LogLevel } from '../../../agent/events/event-types.ts'
import { errorCodes, errorMessage } from '../../../base/text/error-details.ts'
import { OperatorError } from '../../../agent/failure.ts'
import { FileWatch } from '../../../agent/system/file-watch.ts'
import type { FindingReporter } from '../../../agent/health/local-findings.ts'
import { decodeTextFile } from '../../../client/text-encoding.ts'
import type { AccessRole } from '../../../client/api/route-declaration.ts'
import { hasRole, hashToken, parseGrants, type TokenGrant, type Grants } from './grants.ts'
import { LOCAL_REQUEST, LocalAccess } from './local-access.ts'
import type { AccessControl } from '../../../agent/api/api-security.ts'
import { createErrorBody, errorResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/** Advice for a request with a missing or unknown token. */
const TOKEN_ADVICE = msg`Send the header \`Authorization: Bearer TOKEN\`. To create an API token, run
  ${command('access new')}.`

/**
 * If tokens have disappeared from the file, it may be partly written, so it is read again after
 * this delay. A deleted token still stops working within a second.
 */
const REREAD_DELAY_MS: Millis = 500

type LogFunction = (level: LogLevel, text: string) => void

/** How a request was authorized: its token, and the role that its route requires. */
interface Authorization {
  readonly grant: TokenGrant
  readonly role: AccessRole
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
  log: LogFunction,
): Promise<AccessControl> {
  const { grants } = await readValidTokensFile(path)
  const access = new TokensFileAccess(scope, path, log, grants)
  new FileWatch(scope, [path], () => access.reload())
  return access
}

class TokensFileAccess implements AccessControl {
  private readonly scope: Scope
  private readonly path: string
  private readonly log: LogFunction
  private readonly local = new LocalAccess()
  private grants: Grants['grants']
  private findings: FindingReporter | undefined
  /** The last problem logged, so that repeated reloads do not log it again. */
  private lastProblem = ''
  /** Responses in flight, bounded by the API's connection limit. */
  private readonly openResponses = new Map<ServerResponse, Authorization>()

  constructor(scope: Scope, path: string, log: LogFunction, grants: Grants['grants']) {
    this.scope = scope
    this.path = path
    this.log = log
    this.grants = grants
  }

  startReporting(findings: FindingReporter): void {
    this.findings = findings
  }

  publishLocalToken(dataDir: string, api: string): Promise<void> {
    return this.local.publish(this.scope, dataDir, api).catch((error: unknown) => {
      const cause = errorMessage(error)
      this.log('warn', `Cannot write the local token: ${cause}. Draining needs an API token.`)
    })
  }

  admit(
    request: IncomingMessage,
    response: ServerResponse,
    role: AccessRole,
  ): string | HttpResponse {
    const route = `${request.method ?? ''} ${(request.url ?? '').replace(/\?.*/s, '')}`
    const token = getBearerToken(request)
    const unauthorized = (code: string, message: string): HttpResponse =>
      createUnauthorized(code, message, this.local.getFile(request))
    if (token === undefined)
      return unauthorized('token.missing', `${route} requires an API token with the role ${role}.`)
    const digest = hashToken(token)
    const localGrant = this.local.findGrant(request, digest)
    if (localGrant !== undefined && (role === 'read' || route === LOCAL_REQUEST))
      return localGrant.name
    const grant = localGrant ?? this.findGrant(digest)
    if (grant === undefined)
      return unauthorized(
        'token.unknown',
        `Unknown API token. ${route} requires a token with the role ${role}.`,
      )
    if (!hasRole(grant, role)) {
      const message =
        `${route} requires the role ${role}, but the API token of ` +
        `${grant.name} has only: ${grant.roles.join(', ')}.`
      return errorResponse(403, 'token.role', message, `Use an API token with the role ${role}.`)
    }
    this.openResponses.set(response, { grant, role })
    response.once('close', () => this.openResponses.delete(response))
    return grant.name
  }

  getGrant(request: IncomingMessage): TokenGrant | undefined {
    const token = getBearerToken(request)
    if (token === undefined) return undefined
    const digest = hashToken(token)
    return this.local.findGrant(request, digest) ?? this.findGrant(digest)
  }

  /** Reads the tokens file again, and closes the responses that are no longer authorized. */
  async reload(): Promise<void> {
    try {
      const found = await this.readStableGrants()
      this.grants = found.grants
      this.reportProblem(
        found.problems.map((problem) => `${problem}; this line is ignored`).join('. '),
      )
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error
      this.reportProblem(
        `cannot read the file: ${errorMessage(error)}. The previously loaded tokens remain valid.`,
      )
    }
    for (const [response, { grant, role }] of this.openResponses) {
      const current = this.findGrant(grant.digest)
      if (current === undefined || !hasRole(current, role)) response.destroy()
    }
  }

  /** Compares against every token, even after a match, to avoid a timing side channel. */
  private findGrant(digest: Uint8Array): TokenGrant | undefined {
    const [found] = this.grants.filter((grant) => timingSafeEqual(grant.digest, digest))
    return found
  }

  private async readStableGrants(): Promise<Grants> {
    const found = await readTokensFile(this.path)
    const isStillListed = ({ digest }: TokenGrant): boolean =>
      found.grants.some((grant) => timingSafeEqual(grant.digest, digest))
    if (this.grants.every(isStillListed)) return found
    await this.scope.sleep(REREAD_DELAY_MS)
    return readTokensFile(this.path)
  }

  private reportProblem(what: string): void {
    if (what !== '' && what !== this.lastProblem)
      this.log('error', `Tokens file ${this.path}: ${what}`)
    this.lastProblem = what
    if (what === '') this.findings?.clear('tokens.refused')
    else this.findings?.report(createFinding('tokens.refused', { file: this.path, error: what }))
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
      msg`Cannot read the tokens file ${path} (${setting('tokensFile')}): ${errorMessage(error)}.`,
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
