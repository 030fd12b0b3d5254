/** A client workload for the checks: it writes new rows, reads them back, and counts the losses. */
import type { Millis } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import type { Verdict } from './chapter.ts'
import type { Cluster } from './given/cluster.ts'

const WRITE_INTERVAL_MS = 40

/**
 * Submits a topology change: `join`, `leave` or `change`. Before chapter 24, and in the earlier
 * layout of `mine/`, the module `ballot` handles them.
 */
export function requestChange(nodes: Cluster, by: string, ...words: readonly string[]): void {
  nodes.ask(by, nodes.has('joining') ? 'joining' : 'ballot', ...words)
}

export class Clients {
  private readonly nodes: Cluster
  private readonly random: Random
  private writeCount = 0
  private readCount = 0
  /** The numbers of the rows whose writes were acknowledged. */
  private readonly acked: string[] = []
  /** How many of the cluster's events have been processed. */
  private eventCount = 0
  /** Reads during the workload that did not return an acknowledged row. */
  private staleReads = 0
  /** The first read that returned a wrong value, with the number of its row. */
  private firstWrongRead: { at: Millis; row: string; id: string } | undefined
  /** The numbers of the rows that the final reads returned. */
  private readonly found = new Set<string>()

  constructor(nodes: Cluster, seed: number) {
    this.nodes = nodes
    this.random = Random.from(seed)
  }

  /** The number of acknowledged writes. */
  get count(): number {
    return this.acked.length
  }

  /** Requests a ring with exactly these members. */
  change(by: string, names: readonly string[]): void {
    const members = names.map((name) => this.nodes.addressOf(name)).join(',')
    requestChange(this.nodes, by, 'change', members)
  }

  /** Writes for `span` ms. Each write is accompanied by a read of an acknowledged row. */
  write(coordinators: readonly string[], span: number, interval = WRITE_INTERVAL_MS): void {
    for (let at = 0; at < span; at += interval) {
      const n = this.writeCount++
      const coordinator = this.random.pick(coordinators)
      this.nodes.ask(coordinator, 'rows', 'write', `w${n}`, `k${n}`, `value ${n}`)
      this.processEvents()
      if (this.acked.length > 0) this.read('r', coordinators, this.random.pick(this.acked))
      this.nodes.run(interval)
    }
  }

  /**
   * Reads back every acknowledged row.
   * @param minAcked the fraction of all writes that must have been acknowledged
   */
  verdict(coordinators: readonly string[], minAcked: number): Verdict {
    const { nodes, writeCount } = this
    this.processEvents()
    const rows = [...this.acked]
    for (const n of rows) {
      this.read('end', coordinators, n)
      nodes.run(2)
    }
    nodes.run(4000)
    this.processEvents()
    const lost = rows.filter((n) => !this.found.has(n)).length
    const summary = `${rows.length} of ${writeCount} writes acknowledged, ${lost} lost`
    const saw = this.staleReads > 0 ? `${summary}, ${this.staleReads} stale reads` : summary
    const ok = lost === 0 && this.staleReads === 0 && rows.length >= minAcked * writeCount
    const { at, id, row = rows.find((n) => !this.found.has(n)) } = this.firstWrongRead ?? {}
    if (row === undefined) return { ok, saw }
    const ids = id === undefined ? [`w${row}`] : [`w${row}`, id]
    // The reader's messages need not carry the client's ID, but they must name the key.
    const hasIds = id !== undefined && nodes.messages.some(({ text }) => text.includes(id))
    return { ok, saw, since: 0, at, about: hasIds ? ids : [...ids, `k${row}`] }
  }

  private read(phase: 'r' | 'end', coordinators: readonly string[], n: string): void {
    const id = `${phase}-${this.readCount++}-${n}`
    this.nodes.ask(this.random.pick(coordinators), 'rows', 'read', id, `k${n}`)
  }

  private processEvents(): void {
    const { told } = this.nodes
    for (; this.eventCount < told.length; this.eventCount++) {
      const { at = 0, event } = told[this.eventCount] ?? {}
      if (event?.kind === 'acked') this.acked.push(event.id.slice(1))
      if (event?.kind !== 'read') continue
      const [phase, , n = ''] = event.id.split('-')
      const isCorrect = event.value === `value ${n}`
      if (!isCorrect) this.firstWrongRead ??= { at, row: n, id: event.id }
      if (phase === 'end' && isCorrect) this.found.add(n)
      if (phase === 'r' && !isCorrect) this.staleReads++
    }
  }
}
