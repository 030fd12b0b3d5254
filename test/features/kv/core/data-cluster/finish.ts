import { expect } from '@jest/globals'
import type { DataCluster } from './data-cluster.ts'

/** Advances virtual time until the work has ended. */
export async function finish<T>(cluster: DataCluster, work: Promise<T>): Promise<T> {
  let hasEnded = false
  const ending = work.finally(() => (hasEnded = true))
  ending.catch(() => undefined)
  expect(await cluster.runUntil(() => hasEnded)).toBe(true)
  return ending
}
