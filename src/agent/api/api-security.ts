/** The API's authentication and TLS, which the security feature implements. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:https'
import type { AccessRole } from '../../client/api/route-declaration.ts'
import type { FindingReporter } from '../health/local-findings.ts'
import type { HttpResponse } from './http-response.ts'

export interface AccessControl {
  /** Starts reporting problems with the tokens file as findings. */
  startReporting(findings: FindingReporter): void
  /** Writes the local token to the data directory, which must be locked. Warns if that fails. */
  publishLocalToken(dataDir: string, api: string): Promise<void>
  /** Authorizes a request. Returns the name of its token, or an error response. */
  admit(request: IncomingMessage, response: ServerResponse, role: AccessRole): string | HttpResponse
  /** Returns the grant for the request's bearer token, if the token is known. */
  getGrant(request: IncomingMessage): { name: string; roles: readonly AccessRole[] } | undefined
}

/** How a listener decides on a request's roles. With neither field, every caller has all roles. */
export interface AccessRules {
  /** Undefined without a tokens file. */
  readonly access?: AccessControl | undefined
  /** Whether the roles depend on the caller's user. See `user-check.ts`. */
  readonly checksUsers?: boolean | undefined
}

/** A loaded certificate that creates HTTPS servers and updates them on renewal. */
export interface Certificate {
  /** Starts reporting expiry and other problems to the log and as findings. */
  startReporting(findings: FindingReporter): void
  /** The expiry time, in epoch milliseconds. */
  readonly expiresAt: number
  /** Creates an HTTPS server that uses this certificate. */
  createServer(): Server
  close(): void
}
