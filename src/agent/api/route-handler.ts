/**
 * Types of route handlers. Path parameters, query and body are typed from the route's declaration.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type * as v from 'valibot'
import type { DeepReadonly } from '../../client/api/response-types.ts'
import type { PathParams, RouteResponse } from '../../client/api/route-types.ts'
import type { Schema } from '../../client/api/route-declaration.ts'
import type { Route, Routes } from '../../client/api/routes.ts'
import type { HttpResponse } from './http-response.ts'

type Query<R extends Route> = Routes[R] extends { readonly query: infer Q } ? keyof Q : never

/** The parsed body. Handlers read binary bodies and long lists themselves, with `readBody`. */
type Body<R extends Route> = Routes[R] extends { readonly body: infer B }
  ? B extends Schema
    ? v.InferOutput<B>
    : B extends { readonly media: 'text/plain' }
      ? string
      : undefined
  : undefined

export interface RouteRequest<R extends Route = Route> {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** Path parameters, such as `:node`. */
  readonly params: Readonly<Record<PathParams<R>, string>>
  readonly query: Readonly<Partial<Record<Query<R>, string>>>
  readonly body: Body<R>
}

/**
 * TypeScript checks method parameters bivariantly, so declaring handlers as methods makes each one
 * assignable to `AnyHandler`.
 */
interface BivariantHandler<Request, Returned> {
  handle(request: Request): Returned
}

type Result<R extends Route> = HttpResponse | DeepReadonly<RouteResponse<R>>

/**
 * Handles one route. A plain object result is sent as JSON with status 200, and must have the
 * fields that the route declares.
 */
export type Handler<R extends Route> = BivariantHandler<
  RouteRequest<R>,
  Result<R> | Promise<Result<R>>
>['handle']

/** One handler per route. */
export type Handlers = { readonly [R in Route]: Handler<R> }

/**
 * A handler for any route. The caller must first validate the request against the route's
 * declaration.
 */
export type AnyHandler = BivariantHandler<
  Pick<RouteRequest, 'request' | 'response'> & {
    readonly params: Readonly<Record<string, string>>
    readonly query: Readonly<Record<string, string>>
    readonly body: unknown
  },
  object | Promise<object>
>['handle']
