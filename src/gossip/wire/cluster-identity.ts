/**
 * Which cluster this node belongs to: its name, and the id of its ring once there is one. Every
 * packet carries 16 bits of both, and every introduction carries both in full. Nodes of two rings
 * never merge, even under one name. A node without a ring takes the first one that it hears of from those
 * whom its operator named, until that has been silent for a while: its members may have left it for another one.
 */
import type { Millis } from '../../base/machine.js'
import type { Message } from './message.js'
import { clusterTag } from './codec.js'

/** A mark has 16 bits of the name above, and 16 of the id of the ring below. */
const HALF = 0x10000
/** Digits of an id that are told and compared: 64 bits. */
const ID_DIGITS = 16
/** After so long without a word of the ring that it heard of, a node without a ring takes another one. */
const SILENT: Millis = 10_000

type Told = Pick<Message, 'cluster' | 'clusterName' | 'clusterId'>

export class ClusterIdentity {
  readonly name: string
  private own = ''
  /** What stands in the head of every packet. */
  mark: number
  /** Mark of the ring that a node without one heard of, and when it last did; 0 before that. */
  private heard = 0
  private heardAt: Millis = 0

  constructor(name: string) {
    this.name = name
    this.mark = markOf(name)
  }

  /** The first digits of the id of its ring; '' before there is one. */
  get id(): string {
    return this.own
  }

  /** Whether this node, while it had no ring, accepted a message from a member of one. */
  get hasHeardOfRing(): boolean {
    return this.heard !== 0
  }

  join(id: string): void {
    this.own = id.slice(0, ID_DIGITS)
    this.mark = markOf(this.name, this.own)
  }

  /**
   * Whether a message is of another cluster, or of another ring of the same name: nothing in it is
   * read. A node without a ring remembers the one that a message names.
   */
  isForeign({ cluster, clusterName, clusterId }: Told, now: Millis): boolean {
    if (Math.floor(cluster / HALF) !== Math.floor(this.mark / HALF)) return true
    if (clusterName !== '' && clusterName !== this.name) return true
    if (clusterId !== '' && this.own !== '' && clusterId !== this.own) return true
    const ring = cluster % HALF
    if (ring === 0) return false
    if (this.own !== '') return ring !== this.mark % HALF
    if (this.heard === 0 || now - this.heardAt > SILENT) this.heard = ring
    if (ring !== this.heard) return true
    this.heardAt = now
    return false
  }

  /** Whether a message names a ring of our name, while this node has none, and has heard of no ring or another one. */
  isNews({ cluster }: Pick<Told, 'cluster'>): boolean {
    if (this.own !== '' || cluster <= this.mark || cluster >= this.mark + HALF) return false
    return cluster % HALF !== this.heard
  }

  /**
   * Whether the sender has no ring yet while this node has one: it may have heard of members of
   * other rings.
   */
  isNewcomer({ cluster }: Told): boolean {
    return this.own !== '' && cluster % HALF === 0
  }
}

/** @param id '' before there is a ring, which is marked by 0 */
export function markOf(name: string, id = ''): number {
  const ring = id === '' ? 0 : Math.max(1, folded(id))
  return folded(name) * HALF + ring
}

/** 16 bits of a text. */
function folded(text: string): number {
  const hash = clusterTag(text)
  return (hash >>> 16) ^ (hash & 0xffff)
}
