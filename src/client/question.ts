/**
 * Derives the request and response types of each route from its declaration, and builds HTTP
 * requests.
 */
import * as v from 'valibot'
import type { Fixed, AnswerOf } from './known.js'
import type { Declared, Other, Shape } from './route.js'
import { routes, type Route, type Routes } from './routes.js'

/** The parameter names in a path, such as `key` for `/v1/facts/:key`. */
export type Named<P> = P extends `${string}:${infer N}/${infer More}`
  ? N | Named<`/${More}`>
  : P extends `${string}:${infer N}`
    ? N
    : never

type Value = string | number | boolean | undefined

/** The path parameters, query parameters and body of a route. */
export type RouteInput<R extends Route> = Readonly<Record<Named<R>, string>> &
  (Routes[R] extends { readonly query: infer Q } ? { readonly [N in keyof Q]?: Value } : unknown) &
  (Routes[R] extends { readonly body: infer B } ? Body<B> : unknown)

type Body<B> = B extends Shape
  ? undefined extends v.InferInput<B>
    ? { readonly body?: Fixed<v.InferInput<B>> }
    : { readonly body: Fixed<v.InferInput<B>> }
  : B extends { readonly of: infer S extends Shape }
    ? { readonly body: Fixed<v.InferInput<S>> }
    : { readonly body: string | Uint8Array }

type Answers<R extends Route> = Routes[R]['answers']

/** The schema of a route's successful JSON response. */
export type AnswerShape<R extends Route> = Extract<
  Answers<R> extends { readonly 200: infer A }
    ? A extends readonly unknown[]
      ? A[number]
      : A
    : Answers<R> extends { readonly 202: infer A }
      ? A
      : never,
  Shape
>

export type RouteAnswer<R extends Route> = AnswerOf<AnswerShape<R>>

/** The schema of each event or line of a streaming route. */
export type ItemShape<R extends Route> =
  Answers<R> extends {
    readonly 200: { readonly media: string; readonly of: infer S extends Shape }
  }
    ? S
    : never

export interface ApiQuestion {
  readonly method: string
  readonly path: string
  readonly body?: string | Uint8Array
  /** The HTTP statuses that are regular responses rather than errors. */
  readonly answers: readonly number[]
}

/**
 * Builds the request for a route. Inputs named in the path are substituted there, the rest go into
 * the query, and undefined ones are omitted.
 */
export function questionFor<R extends Route>(route: R, given: RouteInput<R>): ApiQuestion
export function questionFor(
  route: Route,
  { body, ...rest }: Readonly<Record<string, Value>> & { readonly body?: unknown },
): ApiQuestion {
  const [method = '', pattern = ''] = route.split(' ')
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(rest))
    if (value !== undefined) query.set(name, String(value))
  const path = pattern.replaceAll(/:(\w+)/g, (_, name: string) => {
    const value = encodeURIComponent(query.get(name) ?? '')
    query.delete(name)
    return value
  })
  const asked = {
    method,
    path: query.size === 0 ? path : `${path}?${query.toString()}`,
    answers: Object.keys(routes[route].answers).map(Number),
  }
  if (body === undefined) return asked
  const isRaw = typeof body === 'string' || body instanceof Uint8Array
  return { ...asked, body: isRaw ? body : JSON.stringify(body) }
}

/**
 * Returns the schema of a route's response, or one that accepts anything if none is declared.
 * @param status the HTTP status
 */
export function shapeOf<R extends Route>(route: R, status?: number): AnswerShape<R>
export function shapeOf(route: Route, status?: number): Shape {
  const { answers }: Declared = routes[route]
  const declared = status === undefined ? (answers[200] ?? answers[202]) : answers[status]
  for (const each of [declared ?? []].flat()) if (!('media' in each)) return each
  return v.unknown()
}

/** Returns the schema of each event or line of a streaming route. */
export function itemOf<R extends Route>(route: R): ItemShape<R>
export function itemOf(route: Route): Shape {
  const { answers }: Declared = routes[route]
  const streams: (Shape | Other)[] = [answers[200] ?? []].flat()
  return streams.flatMap((each) => ('media' in each && each.of ? [each.of] : []))[0] ?? v.unknown()
}
