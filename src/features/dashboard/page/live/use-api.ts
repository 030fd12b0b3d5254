/** A hook for panels that need API data beyond the shared view. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type * as v from 'valibot'
import { ClientError } from '../../../../client/client-error.ts'
import {
  buildHttpRequest,
  type ResponseSchema,
  type RouteInput,
} from '../../../../client/api/route-types.ts'
import type { Route } from '../../../../client/api/routes.ts'
import { callApi, isErrorResponse } from './api.ts'

interface QueryResult<T> {
  /** The latest response, kept until a new one arrives. */
  readonly data?: T
  readonly error?: ClientError
  /** The path of the request that this result belongs to. */
  readonly path: string | undefined
}

interface QueryState<T> extends QueryResult<T> {
  /** Whether the request has changed and its response is still pending. */
  readonly isStale: boolean
}

/** The delay before retrying an unresponsive or overloaded agent. */
const RETRY_DELAY_MS = 2000

/**
 * Calls a route and returns the latest response, retrying after transient failures.
 *
 * @param input the route's parameters; undefined to skip the request
 * @param versions dependencies: a change in any of them triggers a new request
 */
export function useApi<R extends Route>(
  route: R,
  input: RouteInput<R> | undefined,
  ...versions: readonly unknown[]
): QueryState<v.InferOutput<ResponseSchema<R>>> {
  const [result, setResult] = useState<QueryResult<v.InferOutput<ResponseSchema<R>>>>({
    path: undefined,
  })
  const path = input && buildHttpRequest(route, input).path
  /** Repeats the current request. */
  const refetch = useRef<() => void>(() => undefined)
  useEffect(() => {
    if (input === undefined) return undefined
    let isActive = true
    let isInFlight = false
    let isOutdated = false
    let timer = 0
    const fetchData = async (): Promise<void> => {
      clearTimeout(timer)
      // A response can take longer than the refresh interval, as for locks while voters are down.
      // Let the request finish and then repeat it; discarding it would mean never showing a result.
      isOutdated = isInFlight
      if (isInFlight) return
      isInFlight = true
      try {
        const response = await callApi(route, input)
        if (isActive) setResult({ data: response, path })
      } catch (error) {
        if (isActive && isErrorResponse(error)) setResult({ error, path })
        // Without a response, the last one to the same request stays.
        else if (isActive && error instanceof ClientError)
          setResult((last) => (last.path === path ? last : { error, path }))
        // An agent that is stopping or overloaded rejects requests that would succeed later.
        const isTransient = !isErrorResponse(error) || error.status === 408 || error.status >= 500
        if (isActive && isTransient) timer = setTimeout(() => void fetchData(), RETRY_DELAY_MS)
      }
      isInFlight = false
      if (isActive && isOutdated) void fetchData()
    }
    refetch.current = () => void fetchData()
    return () => {
      isActive = false
      clearTimeout(timer)
      refetch.current = () => undefined
    }
  }, [path])
  useEffect(() => refetch.current(), [path, ...versions])
  return { ...result, isStale: path !== result.path }
}
