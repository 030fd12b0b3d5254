/**
 * The form of a route declaration, from which the agent's server, its clients and the OpenAPI
 * description are derived.
 */
import type * as v from 'valibot'

export type Schema = v.GenericSchema

/**
 * The roles of an API token. `rows` is for applications (rows, locks, data plane tasks); `operate`
 * is for changing the ring and stopping agents. Both include `read`, and neither includes the
 * other.
 */
export const ACCESS_ROLES = ['read', 'rows', 'operate'] as const
export type AccessRole = (typeof ACCESS_ROLES)[number]

/** A body that is not JSON, or that the route's handler parses itself. */
export interface MediaBody {
  readonly media:
    | 'application/json'
    | 'text/event-stream'
    | 'application/x-ndjson'
    | 'application/octet-stream'
    | 'text/html'
    | 'text/plain'
  /** The schema of the JSON body, or of each event or line. */
  readonly of?: Schema
}

type Body = Schema | MediaBody

export interface RouteDeclaration {
  /** The OpenAPI `operationId`. It is frozen, because generated clients use it. */
  readonly name: string
  /** What the route does, for the OpenAPI description and docs/api.md. */
  readonly summary: string
  /** What a client needs to know beyond the summary and the schemas, in Markdown. */
  readonly description?: string
  /** The `murmur` commands that call the route. */
  readonly commands?: readonly string[]
  /**
   * The required role; see `getRequiredRole` for the default. `anyone` needs no token, and is for
   * routes that reveal nothing sensitive.
   */
  readonly role?: AccessRole | 'anyone'
  /** The query parameters. */
  readonly query?: Readonly<Record<string, Schema>>
  /** Query parameters that are accepted but have no effect. */
  readonly ignoredQuery?: readonly string[]
  /** Reject unknown query parameters, as every mutating route does. */
  readonly rejectsUnknownQuery?: true
  /** A path parameter may be empty, so that the handler can explain which names are valid. */
  readonly takesEmptyName?: true
  readonly body?: Body
  /** The error for an invalid body: its code, what could not be parsed, and advice. */
  readonly malformedBodyError?: readonly [code: string, what: string, next: string]
  /**
   * The response bodies by HTTP status; an empty array means no body. Error responses have the same
   * schema on all routes.
   */
  readonly responses: Readonly<Record<number, Body | readonly Body[]>>
}

/**
 * Returns the role that a route requires. Unless declared, it is `read` for GET and `operate`
 * otherwise.
 */
export function getRequiredRole(route: string, { role }: RouteDeclaration): AccessRole | 'anyone' {
  return role ?? (route.startsWith('GET ') ? 'read' : 'operate')
}
