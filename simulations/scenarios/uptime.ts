/** When the nodes of a scenario run, as far as its plan says. */
import type { Millis } from '../../src/base/machine.ts'
import type { Scenario } from '../engine/scenario.ts'
import { getExpectedUpdates } from './measures/announce.ts'

/** A node starts or stops. One that has left the cluster does not run. */
export interface RunChange {
  readonly at: Millis
  readonly name: string
  readonly runs: boolean
}

type Plan = Pick<Scenario, 'nodes' | 'steps'>

/** Lists the changes in the order in which they happen. Some repeat a node's state. */
export function listRunChanges({ nodes, steps }: Plan): RunChange[] {
  const starts = nodes.flatMap(({ name, startAt }) =>
    startAt === null ? [] : { at: startAt, name, runs: true },
  )
  const changes = steps.flatMap(({ at, fault }) => {
    if (fault.kind === 'swap') return fault.nodes.map((name) => ({ at, name, runs: true }))
    const { kind, nodes: names = [] } = getExpectedUpdates(fault) ?? {}
    return kind === 'fact' ? [] : names.map((name) => ({ at, name, runs: kind === 'arrival' }))
  })
  return [...starts, ...changes].sort((one, other) => one.at - other.at)
}

/** Returns when each node stops for good, if it does; -Infinity for one that never starts. */
export function findFinalStops(plan: Plan): Map<string, Millis> {
  const stops = new Map(plan.nodes.map(({ name }) => [name, -Infinity]))
  for (const { at, name, runs } of listRunChanges(plan))
    if (runs) stops.delete(name)
    else if (!stops.has(name)) stops.set(name, at)
  return stops
}
