/** A hook for panels that need API data beyond the shared view. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type * as v from 'valibot'
import type { ClientError } from '../../client/client-error.js'
import { questionFor, type AnswerShape, type RouteInput } from '../../client/question.js'
import type { Route } from '../../client/routes.js'
import { ask, isRefusal } from './api.js'

interface Told<T> {
  /** The latest response, kept until a new one arrives. */
  readonly answer?: T
  readonly refusal?: ClientError
  /** The path of the request that this result belongs to. */
  readonly path: string | undefined
}

interface Asked<T> extends Told<T> {
  /** Whether the request has changed and its response is still pending. */
  readonly isLate: boolean
}

/** The delay before retrying an unresponsive or overloaded agent. */
const AGAIN = 2000

/**
 * Calls a route and returns the latest response, retrying after transient failures.
 *
 * @param given the route's parameters; undefined to skip the request
 * @param versions dependencies: a change in any of them triggers a new request
 */
export function useAnswer<R extends Route>(
  route: R,
  given: RouteInput<R> | undefined,
  ...versions: readonly unknown[]
): Asked<v.InferOutput<AnswerShape<R>>> {
  const [told, setTold] = useState<Told<v.InferOutput<AnswerShape<R>>>>({ path: undefined })
  const path = given && questionFor(route, given).path
  /** Repeats the current request. */
  const renew = useRef<() => void>(() => undefined)
  useEffect(() => {
    if (given === undefined) return undefined
    let isWanted = true
    let isAsking = false
    let isOutdated = false
    let timer = 0
    const look = async (): Promise<void> => {
      clearTimeout(timer)
      // A response can take longer than the refresh interval, as for locks while voters are down.
      // Let the request finish and then repeat it; discarding it would mean never showing a result.
      isOutdated = isAsking
      if (isAsking) return
      isAsking = true
      try {
        const answer = await ask(route, given)
        if (isWanted) setTold({ answer, path })
      } catch (error) {
        if (isWanted && isRefusal(error)) setTold({ refusal: error, path })
        // An agent that is stopping or overloaded rejects requests that would succeed later.
        const passes = !isRefusal(error) || error.status === 408 || error.status >= 500
        if (isWanted && passes) timer = setTimeout(() => void look(), AGAIN)
      }
      isAsking = false
      if (isWanted && isOutdated) void look()
    }
    renew.current = () => void look()
    return () => {
      isWanted = false
      clearTimeout(timer)
      renew.current = () => undefined
    }
  }, [path])
  useEffect(() => renew.current(), [path, ...versions])
  return { ...told, isLate: path !== told.path }
}
