/**
 * The pages that a store has scanned for rounds of catching up. In a round, every replica compares a
 * range with every other at about the same time, and one scan of storage serves all of that. Later
 * writes are left to the next round, so they need not update a page.
 */
import { getEncodedBytes, MAX_PAGE_ROWS, type LocalPage } from './pages.ts'
import type { StoreRow, TokenInterval } from './row-storage.ts'
import type { StoreRuntime } from './runtime.ts'

/** A replica that falls further behind the others makes them scan again. */
export const MAX_CACHED_BYTES = 32 * 1024 * 1024
/** Counts for each page, which bounds their number. */
const PAGE_OVERHEAD_BYTES = 8192
const MAX_AGE_MS = 60_000

interface CachedPage extends LocalPage {
  readonly round: string
  readonly scannedAt: number
}

export class RoundCache {
  /** The oldest first. */
  private readonly pages = new Set<CachedPage>()
  /** The same pages. A store with many keyspaces caches thousands of rounds. */
  private readonly pagesByRound = new Map<string, readonly CachedPage[]>()
  private bytes = 0
  /** The scan that is running for each round. */
  private readonly scans = new Map<string, Promise<unknown>>()
  private readonly runtime: StoreRuntime

  constructor(runtime: StoreRuntime) {
    this.runtime = runtime
  }

  /** Returns a page that starts at the interval's first token. It calls `scan` if it has none. */
  async read(
    round: string,
    { first, last }: TokenInterval,
    scan: () => Promise<LocalPage>,
  ): Promise<LocalPage> {
    for (;;) {
      const page = this.getPages(round).find((each) => contains(each, first))
      if (page !== undefined) {
        const part = { first, last: page.last < last ? page.last : last }
        return { ...part, rows: page.rows.filter(({ token }) => contains(part, token)) }
      }
      const running = this.scans.get(round)
      if (running === undefined) break
      await running.catch(() => undefined)
    }
    const scanning = scan()
      .then((page) => this.add(round, page))
      .finally(() => this.scans.delete(round))
    this.scans.set(round, scanning)
    return scanning
  }

  /** Adds the rows that one replica has sent, so that they are not fetched from the next. */
  update(round: string, rows: readonly StoreRow[]): void {
    const affected = this.getPages(round).filter((page) =>
      rows.some(({ token }) => contains(page, token)),
    )
    // All are removed first, because adding one could evict the next.
    for (const page of affected) this.remove(page)
    for (const page of affected) {
      const added = rows.filter(({ token }) => contains(page, token))
      const byKey = new Map(page.rows.map((row) => [row.key, row]))
      for (const row of added)
        if (row.version > (byKey.get(row.key)?.version ?? '')) byKey.set(row.key, row)
      // Storage is cheaper than sorting a page that keeps growing.
      if (byKey.size > 2 * MAX_PAGE_ROWS) continue
      this.add(round, { ...page, rows: [...byKey.values()].sort(compareTokens) })
    }
  }

  /** Frees the pages of rounds that have ended. */
  expire(now = this.runtime.now()): void {
    for (const page of this.pages) if (now - page.scannedAt > MAX_AGE_MS) this.remove(page)
  }

  private getPages(round: string): readonly CachedPage[] {
    return this.pagesByRound.get(round) ?? []
  }

  private add(round: string, page: LocalPage): LocalPage {
    this.bytes += getPageBytes(page)
    for (const oldest of this.pages) {
      if (this.bytes <= MAX_CACHED_BYTES) break
      this.remove(oldest)
    }
    const cached = { ...page, round, scannedAt: this.runtime.now() }
    this.pages.add(cached)
    this.pagesByRound.set(round, [...this.getPages(round), cached])
    return page
  }

  private remove(page: CachedPage): void {
    this.pages.delete(page)
    const rest = this.getPages(page.round).filter((each) => each !== page)
    if (rest.length > 0) this.pagesByRound.set(page.round, rest)
    else this.pagesByRound.delete(page.round)
    this.bytes -= getPageBytes(page)
  }
}

function contains({ first, last }: TokenInterval, token: bigint): boolean {
  return first <= token && token <= last
}

function compareTokens(a: StoreRow, b: StoreRow): number {
  return Number(a.token - b.token)
}

function getPageBytes({ rows }: LocalPage): number {
  return PAGE_OVERHEAD_BYTES + getEncodedBytes(rows)
}
