/** The routes that a store enforces, and how they follow those of its agent. */
import type { RouteResponse } from '../client/route-types.js'

export interface RangeRoute {
  /** One replica set, or the old and the new one while the range moves. */
  readonly writes: readonly (readonly string[])[]
  readonly reads: readonly string[]
  /** The epoch in which the sets last changed. */
  readonly since: number
}

/** The routes of one keyspace at one epoch. */
export class StoreRoutes {
  readonly epoch: number
  /** The keyspace as NAME@EPOCH. Empty if it does not exist. */
  readonly keyspace: string
  private readonly ranges: readonly { readonly last: bigint; readonly route: RangeRoute }[]
  private readonly addresses: ReadonlyMap<string, string | null | undefined>

  constructor({
    epoch,
    label,
    served = [],
    writers = [],
  }: Partial<RouteResponse<'GET /v1/ranges'>>) {
    this.epoch = epoch ?? 0
    this.keyspace = label ?? ''
    this.ranges = served
      .map((route) => ({ last: BigInt(route.range[1]), route }))
      .sort((a, b) => (a.last < b.last ? -1 : 1))
    this.addresses = new Map(writers.map(({ hostId, store }) => [hostId, store?.address]))
  }

  /** @throws if the keyspace does not exist */
  find(token: bigint): RangeRoute {
    let low = 0
    let high = this.ranges.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.ranges[middle]?.last ?? token) < token) low = middle + 1
      else high = middle
    }
    // Tokens after the last range belong to the first, which wraps around.
    const range = this.ranges[low] ?? this.ranges[0]
    if (range === undefined) throw new Error('the keyspace does not exist')
    return range.route
  }

  getAddress(hostId: string): string | undefined {
    return this.addresses.get(hostId) ?? undefined
  }
}

export class Routing {
  table = new StoreRoutes({})
  /** The ID of this node, set once the agent has accepted an epoch. Until then nothing is served. */
  servingHostId: string | undefined
  private readonly fetchTable: () => Promise<StoreRoutes>
  private generation = 0
  private queue: Promise<unknown> = Promise.resolve()
  private queuedRefresh: Promise<void> | undefined

  constructor(fetchTable: () => Promise<StoreRoutes>) {
    this.fetchTable = fetchTable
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
  runAtEpoch(epoch: number, work: () => Promise<void>): Promise<void> {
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
