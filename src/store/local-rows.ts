/** The builder's storage, with paging and the library's own durable state on top. */
import { randomUUID } from 'node:crypto'
import type { RowStorage, StoreRow, TokenInterval } from './row-storage.js'

const PAGE_ROWS = 256
const SYSTEM_KEYSPACE = '@system'
/** Each set of names is stored as the keys of the system keyspace's rows at one token. */
const SET_TOKENS = { id: 0n, keyspaces: 1n, streamed: 2n }
type SetName = keyof typeof SET_TOKENS

export interface RowPage {
  readonly rows: readonly StoreRow[]
  /** The token at which the next page starts. Null on the last page. */
  readonly next: bigint | null
}

export class LocalRows {
  private readonly storage: RowStorage
  /** The keyspaces that are known to be in the set `keyspaces`. */
  private readonly listedKeyspaces = new Set<string>()

  constructor(storage: RowStorage) {
    this.storage = storage
  }

  /** Returns the store's ID. It is kept with the rows, so a store that loses them gets a new one. */
  async loadId(): Promise<string> {
    const [id = randomUUID()] = await this.list('id')
    await this.add('id', id)
    return id
  }

  async find(keyspace: string, token: bigint, key: string): Promise<StoreRow | undefined> {
    const { rows } = await this.readPage(keyspace, { first: token, last: token })
    return rows.find((row) => row.key === key)
  }

  /** A page ends between two tokens, because several keys can have the same one. */
  async readPage(keyspace: string, interval: TokenInterval): Promise<RowPage> {
    for (let limit = PAGE_ROWS; ; limit *= 2) {
      const rows = await this.storage.scan(keyspace, interval, limit)
      const next = rows[limit - 1]?.token
      if (next === undefined) return { rows, next: null }
      if (rows[0]?.token !== next) return { rows: rows.filter(({ token }) => token < next), next }
    }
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

  async list(set: SetName): Promise<string[]> {
    const token = SET_TOKENS[set]
    const { rows } = await this.readPage(SYSTEM_KEYSPACE, { first: token, last: token })
    return rows.map(({ key }) => key)
  }

  async add(set: SetName, name: string): Promise<void> {
    await this.storage.merge(SYSTEM_KEYSPACE, [toSystemRow(set, name)])
  }

  async remove(set: SetName, names: readonly string[]): Promise<void> {
    if (set === 'keyspaces') for (const name of names) this.listedKeyspaces.delete(name)
    await this.delete(
      SYSTEM_KEYSPACE,
      names.map((name) => toSystemRow(set, name)),
    )
  }
}

/** Yields the non-empty pages of an interval. */
export async function* readPages(
  { first, last }: TokenInterval,
  readPage: (interval: TokenInterval) => Promise<RowPage>,
): AsyncGenerator<readonly StoreRow[]> {
  for (let next: bigint | null = first; next !== null;) {
    const page: RowPage = await readPage({ first: next, last })
    if (page.rows.length > 0) yield page.rows
    next = page.next
  }
}

function toSystemRow(set: SetName, key: string): StoreRow {
  return { token: SET_TOKENS[set], key, version: '0', value: null }
}
