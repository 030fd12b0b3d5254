/**
 * Limits a server's connections. At the limit, a new connection evicts the one that has been idle
 * longest, so idle clients cannot lock out active ones.
 */
export class Seats<Guest extends object> {
  /** The number of idle connections evicted so far. */
  vacated = 0
  private readonly most: number
  private readonly end: (guest: Guest) => void
  /** Longest idle first. Together with `busy`, bounded by `most`. */
  private readonly idle = new Set<Guest>()
  /** Bounded together with `idle`. */
  private readonly busy = new Set<Guest>()

  constructor(most: number, end: (guest: Guest) => void) {
    this.most = most
    this.end = end
  }

  get taken(): number {
    return this.idle.size + this.busy.size
  }

  /**
   * Adds a new connection as idle.
   * @returns false if the limit is reached and all connections are busy
   */
  take(guest: Guest): boolean {
    if (this.taken >= this.most && !this.vacate()) return false
    this.idle.add(guest)
    return true
  }

  /**
   * Marks a connection as busy or idle.
   * @returns false if it was not admitted
   */
  turn(guest: Guest, to: 'busy' | 'idle'): boolean {
    const [from, into] = to === 'busy' ? [this.idle, this.busy] : [this.busy, this.idle]
    if (!from.delete(guest)) return into.has(guest)
    into.add(guest)
    return true
  }

  leave(guest: Guest): void {
    this.idle.delete(guest)
    this.busy.delete(guest)
  }

  get free(): readonly Guest[] {
    return [...this.idle]
  }

  endAll(): void {
    for (const guest of [...this.idle, ...this.busy]) this.end(guest)
  }

  private vacate(): boolean {
    const [longest] = this.idle
    if (longest === undefined) return false
    this.idle.delete(longest)
    this.vacated++
    this.end(longest)
    return true
  }
}
