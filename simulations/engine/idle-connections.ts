/**
 * Tracks the idle liveness connections between hosts. When a process exits, its operating system
 * closes them, which notifies the peers.
 */
export class IdleConnections<Host> {
  /** The connected peers of each host; bounded by the monitored peers. */
  private readonly peers = new Map<Host, Set<Host>>()

  open(one: Host, other: Host): void {
    this.getPeers(one).add(other)
    this.getPeers(other).add(one)
  }

  isOpen(one: Host, other: Host): boolean {
    return this.peers.get(one)?.has(other) === true
  }

  close(one: Host, other: Host): void {
    this.peers.get(one)?.delete(other)
    this.peers.get(other)?.delete(one)
  }

  /**
   * Closes all connections of a host.
   * @returns the peers that were connected
   */
  closeAll(host: Host): Host[] {
    const others = [...(this.peers.get(host) ?? [])]
    for (const other of others) this.close(host, other)
    return others
  }

  private getPeers(host: Host): Set<Host> {
    const others = this.peers.get(host) ?? new Set<Host>()
    this.peers.set(host, others)
    return others
  }
}
