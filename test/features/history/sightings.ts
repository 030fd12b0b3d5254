/** Writes the histories of the agents `n1`, `n2`, ... as one list. By default, an entry is about `n3`. */
import type { RecordedEntry } from '../../../src/features/history/core/entry.ts'
import { mergeHistories, type MergeOptions } from '../../../src/features/history/core/merge.ts'

export interface Sighting extends RecordedEntry {
  readonly agent: number
  readonly isTimeUncertain: boolean
}

export const about = (node: number) => ({ hostId: `id${node}`, name: `n${node}` })

export function observe(agent: number, time: number, event: string, more: Partial<Sighting> = {}) {
  const fields = { ...about(3), detail: '', millis: 0, mentions: [] }
  return { ...fields, agent, time, event, isTimeUncertain: false, ...more }
}

/** @param silent further agents that were read, and recorded nothing */
export function merge(all: readonly Sighting[], silent: number[] = [], options?: MergeOptions) {
  const agents = new Set([...all.map(({ agent }) => agent), ...silent])
  const histories = [...agents].map((agent) => {
    const entries = all.filter((entry) => entry.agent === agent)
    const uncertainUntil = entries.some(({ isTimeUncertain }) => isTimeUncertain) ? Infinity : 0
    return { ...about(agent), entries, uncertainUntil }
  })
  return mergeHistories(histories, options)
}
