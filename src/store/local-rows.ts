/** The builder's storage, with paging and the library's own durable state on top. */
import {
  countFittingRows,
  getEncodedBytes,
  getNextToken,
  MAX_PAGE_BYTES,
  MAX_PAGE_ROWS,
  type LocalPage,
} from './pages.ts'
import { RoundCache } from './round-cache.ts'
import type { RowStorage, StoreRow, TokenInterval } from './row-storage.ts'
import type { StoreRuntime } from './runtime.ts'
import { getRowBytes } from './throttle.ts'

const MIN_SCAN_ROWS = 4
const INITIAL_SCAN_ROWS = 32
/** A count is stored as a version, so a higher one must sort later. */
const COUNT_DIGITS = 20
export const SYSTEM_KEYSPACE = '@system'
/** Each set of names is stored as the keys of the system keyspace's rows at one token. */
const SET_TOKENS = { id: 0n, keyspaces: 1n, streamed: 2n, rings: 3n, hosts: 4n, probes: 5n }
type SetName = keyof typeof SET_TOKENS

export interface PageSource {
  readonly keyspace: string
  /** Names a round of catching up. Its reads share their scans, and may miss later writes. */
  readonly round?: string | undefined
}

export interface ScannedPage extends LocalPage {
  /** What the page counts against the throttle. It is 0 if its round had scanned it before. */
  readonly scannedBytes: number
}

export class LocalRows {
  readonly roundCache: RoundCache
  private readonly storage: RowStorage
  private readonly runtime: StoreRuntime
  /** The keyspaces that are known to be in the set `keyspaces`. */
  private readonly listedKeyspaces = new Set<string>()
  /** How many rows are expected to fill a page, by keyspace. `scan` has no limit in bytes. */
  private readonly scanLimits = new Map<string, number>()

  constructor(storage: RowStorage, runtime: StoreRuntime) {
    this.roundCache = new RoundCache(runtime)
    this.storage = storage
    this.runtime = runtime
  }

  /** Returns the store's ID. It is kept with the rows, so a store that loses them gets a new one. */
  async loadId(): Promise<string> {
    const [id = this.runtime.randomUuid()] = (await this.list('id')).keys()
    await this.add('id', id)
    return id
  }

  /** Resolves once the storage has completed a read and, if asked, a write that changes a row. */
  async probe(shouldWrite: boolean): Promise<void> {
    const count = Number((await this.list('probes')).get('count') ?? 0)
    if (shouldWrite)
      await this.add('probes', 'count', String(count + 1).padStart(COUNT_DIGITS, '0'))
  }

  async find(keyspace: string, token: bigint, key: string): Promise<StoreRow | undefined> {
    return (await this.readToken(keyspace, token)).find((row) => row.key === key)
  }

  /** Returns the first rows of an interval: those that fit in a message, or those of one token. */
  async readPage({ keyspace, round }: PageSource, interval: TokenInterval): Promise<ScannedPage> {
    if (round === undefined) {
      const page = trimToMessage(await this.scanPage(keyspace, interval))
      return { ...page, scannedBytes: getRowBytes(page.rows) }
    }
    let scannedBytes = 0
    const page = await this.roundCache.read(`${keyspace} ${round}`, interval, async () => {
      const scanned = await this.scanPage(keyspace, interval)
      scannedBytes = getRowBytes(scanned.rows)
      return scanned
    })
    return { ...trimToMessage(page), scannedBytes }
  }

  /** Yields the consecutive pages of an interval. */
  async *readPages(source: PageSource, interval: TokenInterval): AsyncGenerator<ScannedPage, void> {
    for (let first: bigint | null = interval.first; first !== null;) {
      const page: ScannedPage = await this.readPage(source, { first, last: interval.last })
      yield page
      first = getNextToken(page, interval)
    }
  }

  /** Stores rows that a round has fetched, and shows them to the rest of that round. */
  async mergeInRound({ keyspace, round }: PageSource, rows: readonly StoreRow[]): Promise<void> {
    await this.merge(keyspace, rows)
    this.roundCache.update(`${keyspace} ${round}`, rows)
  }

  async merge(keyspace: string, rows: readonly StoreRow[]): Promise<void> {
    if (rows.length === 0) return
    // Storage cannot list its keyspaces, and cleanup must find those that were dropped.
    if (!this.listedKeyspaces.has(keyspace)) await this.add('keyspaces', keyspace)
    this.listedKeyspaces.add(keyspace)
    await this.storage.merge(keyspace, rows)
  }

  async delete(keyspace: string, rows: readonly StoreRow[]): Promise<void> {
    if (rows.length > 0) await this.storage.delete(keyspace, rows)
  }

  /** Returns the names in a set, each with the highest version that was added. */
  async list(set: SetName): Promise<Map<string, string>> {
    const rows = await this.readToken(SYSTEM_KEYSPACE, SET_TOKENS[set])
    return new Map(rows.map(({ key, version }) => [key, version]))
  }

  async add(set: SetName, name: string, version = '0'): Promise<void> {
    const row = { token: SET_TOKENS[set], key: name, version, value: null }
    await this.storage.merge(SYSTEM_KEYSPACE, [row])
  }

  /** Removes one name, or all of them. */
  async remove(set: SetName, name?: string): Promise<void> {
    const all = await this.readToken(SYSTEM_KEYSPACE, SET_TOKENS[set])
    const rows = all.filter(({ key }) => name === undefined || key === name)
    for (const { key } of rows) {
      this.listedKeyspaces.delete(key)
      this.scanLimits.delete(key)
    }
    await this.delete(SYSTEM_KEYSPACE, rows)
  }

  private async readToken(keyspace: string, token: bigint): Promise<readonly StoreRow[]> {
    const interval = { first: token, last: token }
    return (await this.scanWholeTokens(keyspace, interval, MAX_PAGE_ROWS)).rows
  }

  /** Scans about as many rows as fit in a message. */
  private async scanPage(keyspace: string, interval: TokenInterval): Promise<LocalPage> {
    const limit = this.scanLimits.get(keyspace) ?? INITIAL_SCAN_ROWS
    const page = await this.scanWholeTokens(keyspace, interval, limit)
    const { rows } = page
    if (rows.length === 0) return page
    const fitting = Math.ceil((rows.length * MAX_PAGE_BYTES) / getEncodedBytes(rows))
    // The limit rises gradually, because a few small rows say little about the next ones.
    const nextLimit = Math.min(fitting + 1, 2 * limit, MAX_PAGE_ROWS)
    this.scanLimits.set(keyspace, Math.max(nextLimit, MIN_SCAN_ROWS))
    return page
  }

  /** A page ends between two tokens, because several keys can have the same one. */
  private async scanWholeTokens(
    keyspace: string,
    { first, last }: TokenInterval,
    initialLimit: number,
  ): Promise<LocalPage> {
    for (let limit = initialLimit; ; limit *= 2) {
      const rows = await this.storage.scan(keyspace, { first, last }, limit)
      const next = rows[limit - 1]?.token
      if (next === undefined) return { first, last, rows }
      if (rows[0]?.token !== next) return endPageAt({ first, last, rows }, next)
    }
  }
}

function trimToMessage(page: LocalPage): LocalPage {
  const { rows } = page
  const excess = rows.slice(countFittingRows(rows)).find(({ token }) => token !== rows[0]?.token)
  return excess === undefined ? page : endPageAt(page, excess.token)
}

function endPageAt({ first, rows }: LocalPage, next: bigint): LocalPage {
  return { first, last: next - 1n, rows: rows.filter(({ token }) => token < next) }
}
