/**
 * The indexes of blocking queries. Each service has its own, so that a watch is not woken by
 * changes of other services.
 */
import type { ServiceInstance } from '../../../reports/service-instances.ts'

/** What a query depends on: one service, all services, or all services and nodes. */
export type IndexScope = { readonly service: string } | 'services' | 'everything'

export class CatalogueIndexes {
  /** The index of the latest change of any kind. */
  private latest: number
  private latestServiceChange: number
  /** The index of all services without instances: when a service last lost its final one. */
  private latestRemoval: number
  /** By lowercase name. Holds only the services that have instances. */
  private readonly services = new Map<string, { index: number; instanceCount: number }>()

  constructor(firstIndex: number) {
    this.latest = firstIndex
    this.latestServiceChange = firstIndex
    this.latestRemoval = firstIndex
  }

  get(scope: IndexScope): number {
    if (scope === 'everything') return this.latest
    if (scope === 'services') return this.latestServiceChange
    return this.services.get(scope.service.toLowerCase())?.index ?? this.latestRemoval
  }

  recordNodeChange(): void {
    this.latest++
  }

  /** Records that the instances `before` were replaced by `after`. Others are unchanged. */
  recordServiceChanges(
    before: readonly ServiceInstance[],
    after: readonly ServiceInstance[],
  ): void {
    const index = this.latest + 1
    const removedByName = groupByName(before)
    const addedByName = groupByName(after)
    for (const name of new Set([...removedByName.keys(), ...addedByName.keys()])) {
      const removed = removedByName.get(name) ?? []
      const added = addedByName.get(name) ?? []
      if (JSON.stringify(removed) === JSON.stringify(added)) continue
      this.latest = index
      this.latestServiceChange = index
      const previousCount = this.services.get(name)?.instanceCount ?? 0
      const instanceCount = previousCount + added.length - removed.length
      if (instanceCount > 0) {
        this.services.set(name, { index, instanceCount })
      } else {
        this.services.delete(name)
        this.latestRemoval = index
      }
    }
  }
}

function groupByName(
  instances: readonly ServiceInstance[],
): ReadonlyMap<string, readonly ServiceInstance[]> {
  return Map.groupBy(instances, ({ name }) => name.toLowerCase())
}
