/**
 * Limits a server's connections. At the limit, a new connection evicts the one that has been idle
 * longest, so idle clients cannot lock out active ones.
 */
export class ConnectionLimiter<Conn extends object> {
  /** The number of idle connections evicted so far. */
  evictions = 0
  private readonly limit: number
  private readonly closeConnection: (connection: Conn) => void
  /** Longest idle first. Together with `busy`, bounded by `limit`. */
  private readonly idle = new Set<Conn>()
  /** Bounded together with `idle`. */
  private readonly busy = new Set<Conn>()

  constructor(limit: number, closeConnection: (connection: Conn) => void) {
    this.limit = limit
    this.closeConnection = closeConnection
  }

  get size(): number {
    return this.idle.size + this.busy.size
  }

  /**
   * Adds a new connection as idle.
   * @returns false if the limit is reached and all connections are busy
   */
  admit(connection: Conn): boolean {
    if (this.size >= this.limit && !this.evictOldestIdle()) return false
    this.idle.add(connection)
    return true
  }

  /**
   * Marks a connection as busy or idle.
   * @returns false if it was not admitted
   */
  setState(connection: Conn, to: 'busy' | 'idle'): boolean {
    const from = to === 'busy' ? this.idle : this.busy
    const into = to === 'busy' ? this.busy : this.idle
    if (!from.delete(connection)) return into.has(connection)
    into.add(connection)
    return true
  }

  remove(connection: Conn): void {
    this.idle.delete(connection)
    this.busy.delete(connection)
  }

  get idleConnections(): readonly Conn[] {
    return [...this.idle]
  }

  closeAll(): void {
    for (const connection of [...this.idle, ...this.busy]) this.closeConnection(connection)
  }

  private evictOldestIdle(): boolean {
    const [oldest] = this.idle
    if (oldest === undefined) return false
    this.idle.delete(oldest)
    this.evictions++
    this.closeConnection(oldest)
    return true
  }
}
