/**
 * What the data plane reads of the node beside it: the ring records, the members that are up, and
 * whether rows may be copied from this node or handed over to it.
 */
import type { Address, Millis } from '../base/machine.js'
import type { HostId } from '../gossip/identity.js'
import type { Node } from '../cluster/node.js'
import type { EncodedRecord } from '../cluster/record/record-bytes.js'
import { keyspaceLabelled, memberOf, nameIn, type RingRecord } from '../cluster/record/record.js'
import { hasFeature } from '../cluster/record/features.js'
import type { RingReader } from './requests/coordinator.js'
import { rule } from './requests/fence.js'
import type { RingAccess } from './requests/replica.js'
import type { Handed } from './copying/copy-bytes.js'
import type { Entry } from './storage.js'

/** The part that copying, handing over and deleting rows needs. */
export type CopySight = Pick<
  NodeSight,
  | 'self'
  | 'epoch'
  | 'trusted'
  | 'isUnderWay'
  | 'isDown'
  | 'givesRows'
  | 'isKept'
  | 'addressOf'
  | 'nameOf'
  | 'objectionToRows'
>

/** Why a node whose disk may be an older copy neither gives rows nor takes any. */
export const DISTRUSTED =
  'a majority of the ring voters has not yet confirmed that the disk of this node is current'

/** Who hands rows to this node, and by the record of which epoch. */
export type Handing = Pick<Handed, 'epoch' | 'by'>

/** The ring as a data plane needs it, read from a node. */
export class NodeSight implements RingAccess, RingReader {
  readonly self: HostId
  /** The datacenter from the settings of the node: it counts until a record places the node. */
  private readonly given: string
  private readonly node: Pick<Node, 'records' | 'trusted' | 'isPresent' | 'addressOf' | 'time'> &
    Partial<Pick<Node, 'isCurrent' | 'isMute' | 'keeps' | 'said' | 'namedRecord'>>
  /** The list of the node from which `known` was made; bounded as that of the node is. */
  private seen: readonly EncodedRecord[] = []
  /** The last record of that list then: the node may add to the same list. */
  private newest: EncodedRecord | undefined
  /**
   * The records without their bytes, for `history` is asked for at each request; bounded likewise.
   */
  private known: readonly RingRecord[] = []

  constructor(node: NodeSight['node'], self: HostId, dc: string) {
    this.node = node
    this.self = self
    this.given = dc
  }

  get dc(): string {
    const { record } = this
    return (record && memberOf(record, this.self)?.dc) ?? this.given
  }

  get history(): readonly RingRecord[] {
    const { records } = this.node
    const newest = records.at(-1)
    if (records !== this.seen || newest !== this.newest) {
      this.seen = records
      this.newest = newest
      this.known = records.map(({ record }) => record)
    }
    return this.known
  }

  get record(): RingRecord | undefined {
    return this.node.records.at(-1)?.record
  }

  /** Of the record that the node has stored and acts on; 0 before there is one. */
  get epoch(): number {
    return this.record?.epoch ?? 0
  }

  /** Whether its disk is known to be the latest, and no old copy that lacks acknowledged rows. */
  get trusted(): boolean {
    return this.node.trusted
  }

  /** Epoch milliseconds by the clocks of most members: what rows are stamped by. */
  time(now: Millis): number {
    return this.node.time(now)
  }

  isPresent(hostId: HostId): boolean {
    return this.node.isPresent(hostId)
  }

  /** Whether a member may lack writes: it was down or has started, and has not caught up since. */
  isBehind(hostId: HostId): boolean {
    const isSaid = hasFeature(this.record?.features ?? 0, 'replicaFreshness')
    return isSaid && this.node.isCurrent?.(hostId) === false
  }

  /** Whether a member has the same kind of data plane beside it as this node, so they can talk. */
  keepsRows(hostId: HostId): boolean {
    const own = this.node.keeps?.(this.self) ?? ''
    return own !== '' && this.node.keeps?.(hostId) === own
  }

  /** Whether a member is up, and gives its rows as far as is known here. */
  givesRows(hostId: HostId): boolean {
    return this.node.isPresent(hostId) && this.node.isMute?.(hostId) !== true
  }

  /** Whether gossip holds the member for dead. */
  isDown(hostId: HostId): boolean {
    return !this.node.isPresent(hostId)
  }

  isUnderWay(move: string): boolean {
    return this.record?.moves.some(({ id }) => id === move) ?? false
  }

  /** Whether there still is a keyspace of this label. */
  isKept(keyspace: string): boolean {
    return keyspaceLabelled(this.record, keyspace) !== undefined
  }

  /** The gossip facts of one key, by member that is up and publishes it, this node included. */
  said(key: string): ReadonlyMap<HostId, Uint8Array> {
    return this.node.said?.(key) ?? new Map<HostId, Uint8Array>()
  }

  addressOf(hostId: HostId): Address | undefined {
    return this.node.addressOf(hostId)
  }

  /** The record with the present names of its nodes, for people. */
  get namedRecord(): RingRecord | undefined {
    return this.node.namedRecord?.record ?? this.record
  }

  nameOf(hostId: HostId): string {
    const { namedRecord: record } = this
    return record === undefined ? hostId : nameIn(record, hostId)
  }

  /**
   * Judges rows that are handed over by the same fence as writes: the sender deletes its own copy
   * afterwards, and relies on the replicas that its record names.
   *
   * @param handing absent: judged by the record of this node
   * @returns why this node does not take the rows now, which may change; undefined: it takes them
   */
  objectionToRows(
    entries: readonly Entry[],
    { epoch, by }: Handing = { epoch: this.epoch, by: this.self },
  ): string | undefined {
    if (!this.trusted) return DISTRUSTED
    const { self: to, history } = this
    for (const entry of entries) {
      const ruling = rule({ epoch, by, to, ask: { kind: 'write', entry } }, to, history)
      if (ruling.kind === 'refuse') return ruling.why
      if (ruling.kind === 'behind') return `this node is still at epoch ${this.epoch}`
      if (ruling.kind === 'stale')
        return `STALE_RING: the range has changed since epoch ${epoch}, this node is at ${this.epoch}`
    }
    return undefined
  }
}
