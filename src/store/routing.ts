/** The routes that a store enforces, and how they follow those of its agent. */
import { memoize } from '../base/collections/cache.ts'
import type { DeepReadonly } from '../client/api/response-types.ts'
import type { RouteResponse } from '../client/api/route-types.ts'

export interface RangeRoute {
  /** The range (left, right]. */
  readonly range: readonly [string, string]
  /** One replica set, or the old and the new one while the range moves. */
  readonly writes: readonly (readonly string[])[]
  readonly reads: readonly string[]
  /** The epoch in which the sets last changed. */
  readonly since: number
}

export type ServedRanges = DeepReadonly<
  Pick<RouteResponse<'GET /v1/ranges'>, 'label' | 'served' | 'writers'>
>
type Writer = NonNullable<ServedRanges['writers']>[number]

/** Keyspaces with the same routes share one list, and so the result. */
const sortRoutes = memoize((served: readonly RangeRoute[]) => {
  const routes = served.toSorted((a, b) => (BigInt(a.range[1]) < BigInt(b.range[1]) ? -1 : 1))
  return { routes, lastTokens: routes.map(({ range }) => BigInt(range[1])) }
})

/** The routes of one keyspace at one epoch. */
export class KeyspaceRoutes {
  readonly epoch: number
  /** The keyspace as NAME@EPOCH. */
  readonly label: string
  /** In token order. */
  readonly routes: readonly RangeRoute[]
  private readonly lastTokens: readonly bigint[]

  constructor(epoch: number, { label, served = [] }: ServedRanges) {
    this.epoch = epoch
    this.label = label ?? ''
    const { routes, lastTokens } = sortRoutes(served)
    this.routes = routes
    this.lastTokens = lastTokens
  }

  find(token: bigint): RangeRoute {
    let low = 0
    let high = this.routes.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.lastTokens[middle] ?? token) < token) low = middle + 1
      else high = middle
    }
    // Tokens after the last range belong to the first, which wraps around.
    const route = this.routes[low] ?? this.routes[0]
    if (route === undefined) throw new Error('the keyspace has no ranges')
    return route
  }
}

/** The routes of all keyspaces at one epoch. */
export class StoreRoutes {
  readonly epoch: number
  /** The replicas of any keyspace, by host ID. */
  readonly nodes: ReadonlyMap<string, Writer>
  private readonly keyspaces = new Map<string, KeyspaceRoutes>()

  /** @param responses by the name of the keyspace */
  constructor(epoch: number, responses: ReadonlyMap<string, ServedRanges>) {
    this.epoch = epoch
    const writers = [...responses.values()].flatMap((each) => each.writers ?? [])
    this.nodes = new Map(writers.map((node) => [node.hostId, node]))
    for (const [name, response] of responses) {
      const routes = new KeyspaceRoutes(epoch, response)
      this.keyspaces.set(name, routes).set(routes.label, routes)
    }
  }

  findKeyspace(nameOrLabel: string): KeyspaceRoutes | undefined {
    return this.keyspaces.get(nameOrLabel)
  }

  /** @throws if the keyspace does not exist */
  getKeyspace(nameOrLabel: string): KeyspaceRoutes {
    const routes = this.findKeyspace(nameOrLabel)
    if (routes === undefined) throw new Error(`the keyspace ${nameOrLabel} does not exist`)
    return routes
  }
}

export class Routing {
  table = new StoreRoutes(0, new Map())
  /** The ID of this node, set once the agent has accepted an epoch. Until then nothing is served. */
  servingHostId: string | undefined
  private readonly fetchTable: () => Promise<StoreRoutes>
  private generation = 0
  private queue: Promise<unknown> = Promise.resolve()
  private queuedRefresh: Promise<void> | undefined

  constructor(fetchTable: () => Promise<StoreRoutes>) {
    this.fetchTable = fetchTable
  }

  /** @throws if the store is not serving */
  getHostId(): string {
    if (this.servingHostId === undefined) throw new Error('the store is not serving yet')
    return this.servingHostId
  }

  /**
   * Makes sure that the routes are at least at this epoch. Work that began at an earlier one has
   * then ended, such as the deletion of a range that is now moving back.
   */
  async reach(epoch: number): Promise<void> {
    if (epoch > this.table.epoch) await this.refresh()
    if (epoch > this.table.epoch) throw new Error(`the store has not reached epoch ${epoch}`)
  }

  /** Fetches the routes. Concurrent callers share a fetch that starts after their call. */
  refresh(): Promise<void> {
    return (this.queuedRefresh ??= this.runExclusively(async () => {
      this.queuedRefresh = undefined
      const table = await this.fetchTable()
      if (table.epoch >= this.table.epoch) this.table = table
    }))
  }

  /** A recovery starts a new generation, which may reuse epochs. */
  async enterGeneration(generation: number): Promise<void> {
    if (generation === this.generation) return
    await this.runExclusively(async () => (this.table = await this.fetchTable()))
    this.generation = generation
  }

  /**
   * Runs `work` while the routes stay at this epoch.
   * @throws if they are at another
   */
  runAtEpoch<T>(epoch: number, work: () => Promise<T>): Promise<T> {
    return this.runExclusively(() => {
      if (this.table.epoch !== epoch) throw new Error(`the store is not at epoch ${epoch}`)
      return work()
    })
  }

  private runExclusively<T>(work: () => Promise<T>): Promise<T> {
    const result = this.queue.then(work)
    this.queue = result.catch(() => undefined)
    return result
  }
}
