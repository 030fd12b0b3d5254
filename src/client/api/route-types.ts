/**
 * Derives the request and response types of each route from its declaration, and builds HTTP
 * requests.
 */
import * as v from 'valibot'
import type { DeepReadonly, WireType } from './response-types.ts'
import type { RouteDeclaration, MediaBody, Schema } from './route-declaration.ts'
import { routes, type Route, type Routes } from './routes.ts'

/** The parameter names in a path, such as `key` for `/v1/facts/:key`. */
export type PathParams<P> = P extends `${string}:${infer N}/${infer More}`
  ? N | PathParams<`/${More}`>
  : P extends `${string}:${infer N}`
    ? N
    : never

type QueryValue = string | number | boolean | undefined

/** The path parameters, query parameters and body of a route. */
export type RouteInput<R extends Route> = Readonly<Record<PathParams<R>, string>> &
  (Routes[R] extends { readonly query: infer Q }
    ? { readonly [N in keyof Q]?: QueryValue }
    : unknown) &
  (Routes[R] extends { readonly body: infer B } ? Body<B> : unknown)

type Body<B> = B extends Schema
  ? undefined extends v.InferInput<B>
    ? { readonly body?: DeepReadonly<v.InferInput<B>> }
    : { readonly body: DeepReadonly<v.InferInput<B>> }
  : B extends { readonly of: infer S extends Schema }
    ? { readonly body: DeepReadonly<v.InferInput<S>> }
    : { readonly body: string | Uint8Array }

type RouteResponses<R extends Route> = Routes[R]['responses']

/** The schema of a route's successful JSON response. */
export type ResponseSchema<R extends Route> = Extract<
  RouteResponses<R> extends { readonly 200: infer A }
    ? A extends readonly unknown[]
      ? A[number]
      : A
    : RouteResponses<R> extends { readonly 202: infer A }
      ? A
      : never,
  Schema
>

export type RouteResponse<R extends Route> = WireType<ResponseSchema<R>>

/** The schema of each event or line of a streaming route. */
export type StreamItemSchema<R extends Route> =
  RouteResponses<R> extends {
    readonly 200: { readonly media: string; readonly of: infer S extends Schema }
  }
    ? S
    : never

export interface HttpRequestSpec {
  readonly method: string
  readonly path: string
  readonly body?: string | Uint8Array
  /** The HTTP statuses that are regular responses rather than errors. */
  readonly acceptedStatuses: readonly number[]
}

/**
 * Builds the request for a route. Inputs named in the path are substituted there, the rest go into
 * the query, and undefined ones are omitted.
 */
export function buildHttpRequest<R extends Route>(route: R, input: RouteInput<R>): HttpRequestSpec
export function buildHttpRequest(
  route: Route,
  { body, ...rest }: Readonly<Record<string, QueryValue>> & { readonly body?: unknown },
): HttpRequestSpec {
  const [method = '', pattern = ''] = route.split(' ')
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(rest))
    if (value !== undefined) query.set(name, String(value))
  const path = pattern.replaceAll(/:(\w+)/g, (_, name: string) => {
    const value = encodeURIComponent(query.get(name) ?? '')
    query.delete(name)
    return value
  })
  const spec = {
    method,
    path: query.size === 0 ? path : `${path}?${query.toString()}`,
    acceptedStatuses: Object.keys(routes[route].responses).map(Number),
  }
  if (body === undefined) return spec
  const isRaw = typeof body === 'string' || body instanceof Uint8Array
  return { ...spec, body: isRaw ? body : JSON.stringify(body) }
}

/**
 * Returns the schema of a route's response, or one that accepts anything if none is declared.
 * @param status the HTTP status
 */
export function getResponseSchema<R extends Route>(route: R, status?: number): ResponseSchema<R>
export function getResponseSchema(route: Route, status?: number): Schema {
  const { responses }: RouteDeclaration = routes[route]
  const declared = status === undefined ? (responses[200] ?? responses[202]) : responses[status]
  for (const each of [declared ?? []].flat()) if (!('media' in each)) return each
  return v.unknown()
}

/** Returns the schema of each event or line of a streaming route. */
export function getStreamItemSchema<R extends Route>(route: R): StreamItemSchema<R>
export function getStreamItemSchema(route: Route): Schema {
  const { responses }: RouteDeclaration = routes[route]
  const streams: (Schema | MediaBody)[] = [responses[200] ?? []].flat()
  return streams.flatMap((each) => ('media' in each && each.of ? [each.of] : []))[0] ?? v.unknown()
}
