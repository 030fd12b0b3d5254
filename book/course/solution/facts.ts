/**
 * Gossip of node metadata. A fact is a versioned key-value pair that only its owner changes. Rumors
 * spread new facts quickly, and anti-entropy delivers those that the rumors missed.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { scramble, type Random } from '../../../src/base/random.ts'
import { Part, type Start } from '../given/node.ts'

interface Fact {
  readonly version: number
  readonly value: string
}

/** How often a node sends each rumor. */
const MAX_TRANSMISSIONS = 8
const MAX_FACTS_PER_MESSAGE = 10
const ANTI_ENTROPY_ROUNDS = 3

// ANCHOR: facts
export class Facts extends Part {
  protected readonly self: Address
  private readonly peers: readonly Address[]
  private readonly random: Random
  /** By `owner/key`. */
  protected readonly known = new Map<string, Fact>()
  /** The remaining transmissions of each rumor. */
  protected readonly rumors = new Map<string, number>()
  protected round = 0

  constructor({ self, peers, random, now }: Start) {
    super()
    this.self = self
    this.peers = peers
    this.random = random
    this.wakeAt = now + random.between(0, 1000)
  }

  override command([word, key = '', value = '']: readonly string[]): void {
    if (word !== 'publish') return
    const name = `${encodeURIComponent(this.self)}/${encodeURIComponent(key)}`
    this.applyUpdate(name, { version: (this.known.get(name)?.version ?? 0) + 1, value })
  }

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    if (this.peers.length === 0 || this.known.size === 0) return
    const peer = this.random.pick(this.peers)
    if (this.rumors.size > 0) this.send(peer, 'news', ...this.takeRumors())
    if (++this.round % ANTI_ENTROPY_ROUNDS === 0) this.send(peer, 'digest', this.digest())
  }

  // ANCHOR: receive
  override receive(from: Address, [word, ...items]: readonly string[]): void {
    if (word === 'digest' && items[0] !== this.digest()) this.send(from, 'have', ...this.versions())
    if (word === 'have') this.reconcile(from, new Map(items.map((item) => splitAt(item, '='))))
    if (word !== 'news' && word !== 'answer') return
    const answer = word === 'news' ? this.takeRumors(items) : []
    for (const item of items) {
      const [owner = '', key = '', version, value = ''] = item.split('/')
      const fact = { version: Number(version), value: decodeURIComponent(value) }
      this.applyUpdate(`${owner}/${key}`, fact)
    }
    if (answer.length > 0) this.send(from, 'answer', ...answer)
  }
  // ANCHOR_END: receive

  protected applyUpdate(name: string, fact: Fact): void {
    const before = this.known.get(name)?.version ?? 0
    // A duplicate shows that other nodes are spreading this rumor too.
    if (fact.version === before) this.countTransmission(name)
    if (fact.version <= before) return
    this.known.set(name, fact)
    this.rumors.set(name, MAX_TRANSMISSIONS)
    const [of = '', key = ''] = name.split('/').map(decodeURIComponent)
    this.tell({ kind: 'fact', of, key, value: fact.value })
  }

  /** Selects the least-sent rumors, except those just received, and counts their transmission. */
  private takeRumors(received: readonly string[] = []): string[] {
    const fresh = [...this.rumors].filter(([name]) => !received.includes(this.encodeFact(name)))
    const selected = fresh.sort(([, a], [, b]) => b - a).slice(0, MAX_FACTS_PER_MESSAGE)
    for (const [name] of selected) this.countTransmission(name)
    return selected.map(([name]) => this.encodeFact(name))
  }

  protected countTransmission(name: string): void {
    const remaining = (this.rumors.get(name) ?? 0) - 1
    if (remaining > 0) this.rumors.set(name, remaining)
    else this.rumors.delete(name)
  }

  /** Sends the facts that the peer lacks, and requests those that this node lacks. */
  private reconcile(from: Address, theirs: ReadonlyMap<string, string>): void {
    const versionOf = (name: string): number => this.known.get(name)?.version ?? 0
    const newer = [...this.known.keys()].filter(
      (name) => versionOf(name) > Number(theirs.get(name) ?? 0),
    )
    const updates = newer.slice(0, MAX_FACTS_PER_MESSAGE).map((name) => this.encodeFact(name))
    if (updates.length > 0) this.send(from, 'answer', ...updates)
    const isBehind = [...theirs].some(([name, version]) => Number(version) > versionOf(name))
    if (isBehind) this.send(from, 'have', ...this.versions())
  }

  protected encodeFact(name: string): string {
    const { version, value } = this.known.get(name) ?? { version: 0, value: '' }
    return `${name}/${version}/${encodeURIComponent(value)}`
  }

  protected versions(): string[] {
    return [...this.known].map(([name, { version }]) => `${name}=${version}`)
  }

  /** A hash of all names and versions that does not depend on their order. */
  protected digest(): string {
    return String(this.versions().reduce((sum, each) => sum ^ hashOf(each), 0))
  }
}
// ANCHOR_END: facts

export function hashOf(text: string): number {
  let hash = 0
  for (let i = 0; i < text.length; i++) hash = scramble(hash, text.charCodeAt(i))
  return hash
}

function splitAt(text: string, separator: string): [string, string] {
  const index = text.lastIndexOf(separator)
  return [text.slice(0, index), text.slice(index + 1)]
}
