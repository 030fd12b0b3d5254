/**
 * Membership on top of the gossip of chapter 17. A node starts with a few seeds, and discovers the
 * other members from their facts. Each restart begins a new generation, which owns new facts.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { merge, type Table } from './precedence.ts'

// ANCHOR: members
export class Members extends Part {
  private readonly self: Address
  private readonly generation: number
  /** The gossip targets. Each discovered member is added. */
  private readonly peers: Address[]
  private readonly facts: Part
  /** Each member's latest generation. Members that left remain as tombstones. */
  protected table: Table = new Map()
  /** Commands that arrived before the generation was durable; undefined once it is. */
  private queued: (readonly string[])[] | undefined = []
  private isFirst = true

  constructor(start: Start, createGossip: (start: Start) => Part) {
    super()
    this.self = start.self
    this.generation = Number(start.disk.get('generation') ?? 0) + 1
    this.peers = [...start.peers]
    const owner = `${this.self}#${this.generation}`
    this.facts = createGossip({ ...start, self: owner, peers: this.peers })
    this.facts.send = (...message) => this.send(...message)
    this.facts.save = (...text) => this.save(...text)
    this.facts.tell = (told) => this.learn(told)
    this.wakeAt = start.now
  }

  // ANCHOR: due
  override due(now: Millis): void {
    // Persist first: a generation that other nodes have seen must never be reused.
    if (this.isFirst) this.save('generation', String(this.generation), () => this.begin(now))
    this.isFirst = false
    if (now >= this.facts.wakeAt) this.facts.due(now)
    this.wakeAt = this.facts.wakeAt
  }
  // ANCHOR_END: due

  override receive(from: Address, words: readonly string[], now: Millis): void {
    this.addPeer(from)
    this.facts.receive(from, words, now)
    this.wakeAt = this.facts.wakeAt
  }

  override command(words: readonly string[], now: Millis): void {
    const [word] = words
    if (word === 'list') this.tell({ kind: 'answer', text: this.listMembers().join(',') })
    else if (this.queued !== undefined) this.queued.push(words)
    else this.facts.command(word === 'leave' ? ['publish', 'life', 'left'] : words, now)
  }

  protected begin(now: Millis): void {
    const queued = this.queued ?? []
    this.queued = undefined
    for (const words of [['publish', 'life', 'here'], ...queued]) this.command(words, now)
  }

  /** Handles an event of the gossip module. Facts of earlier generations are dropped. */
  protected learn(told: NodeEvent): void {
    if (told.kind !== 'fact') return this.tell(told)
    const [member = '', suffix] = told.of.split('#')
    const generation = Number(suffix)
    // Any fact shows that its owner is alive in that generation, unless it announces the leave.
    const state = told.key === 'life' && told.value === 'left' ? 'left' : 'alive'
    this.table = merge(this.table, { member, generation, incarnation: 0, state })
    if (generation < (this.table.get(member)?.generation ?? 0)) return
    if (state !== 'left') this.addPeer(member)
    if (told.key !== 'life') this.tell({ ...told, of: member })
  }

  private addPeer(peer: Address): void {
    if (peer !== this.self && !this.peers.includes(peer)) this.peers.push(peer)
  }

  private listMembers(): Address[] {
    return [...this.table.values()].flatMap(({ member, state }) =>
      state === 'left' ? [] : [member],
    )
  }
}
// ANCHOR_END: members
