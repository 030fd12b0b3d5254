/**
 * Tracks the idle liveness connections between hosts. When a process exits, its operating system
 * closes them, which notifies the peers.
 */
export class HeldLines<Host> {
  /** The connected peers of each host; bounded by the monitored peers. */
  private readonly ends = new Map<Host, Set<Host>>()

  open(one: Host, other: Host): void {
    this.of(one).add(other)
    this.of(other).add(one)
  }

  isOpen(one: Host, other: Host): boolean {
    return this.ends.get(one)?.has(other) === true
  }

  close(one: Host, other: Host): void {
    this.ends.get(one)?.delete(other)
    this.ends.get(other)?.delete(one)
  }

  /**
   * Closes all connections of a host.
   * @returns the peers that were connected
   */
  closeAll(of: Host): Host[] {
    const others = [...(this.ends.get(of) ?? [])]
    for (const other of others) this.close(of, other)
    return others
  }

  private of(host: Host): Set<Host> {
    const others = this.ends.get(host) ?? new Set<Host>()
    this.ends.set(host, others)
    return others
  }
}
