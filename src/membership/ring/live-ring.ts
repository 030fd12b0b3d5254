/**
 * Rings that follow a member list. A lookup compares the list's version with that of its snapshot,
 * so it depends on no event, and a batch of changes costs one update. The membership refers only to
 * rings that have listeners: any other is collected with its last reference.
 */
import { EventEmitter } from 'node:events'
import { getOrCompute } from '../../base/collections/cache.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { ClusterMember, MemberList } from '../member-list.ts'
import type { MembershipWarning } from '../warnings.ts'
import type { MemberRing, MemberRingEvents, MemberRingOptions } from './member-ring.ts'
import { createSelector, type Selection } from './selection.ts'
import { RingSnapshot } from './snapshot.ts'

/** The rings of one membership. */
export class LiveRings {
  private readonly list: MemberList
  private readonly warn: (warning: MembershipWarning) => void
  /** The rings that have listeners, each with the snapshot that these know. */
  private readonly watched = new Map<LiveRing, RingSnapshot>()
  /** The codes of the warnings so far, for listed members. All rings share them. */
  private readonly warned = new Map<HostId, Set<string>>()
  private notifiedVersion = 0
  private isStopped = false
  private isScheduled = false

  constructor(list: MemberList, warn: (warning: MembershipWarning) => void) {
    this.list = list
    this.warn = warn
  }

  create(options: MemberRingOptions): MemberRing {
    const select = createSelector({ ...options }, (member, warning) =>
      this.warnOnce(member, warning),
    )
    const ring: LiveRing = new LiveRing(this.list, select, (hasListeners) => {
      if (!hasListeners) this.watched.delete(ring)
      else if (!this.isStopped) getOrCompute(this.watched, ring, () => ring.getSnapshot())
    })
    return ring
  }

  /** Call it after every step that may have changed the list. */
  notifyIfChanged(): void {
    if (this.notifiedVersion === this.list.version) return
    this.notifiedVersion = this.list.version
    if (this.isScheduled || this.watched.size + this.warned.size === 0) return
    this.isScheduled = true
    // oxlint-disable-next-line murmur/scoped -- a listener's error belongs to the application
    setImmediate(() => this.finishBatch())
  }

  /** Ends the events. An application that saw the empty ring as a change would drop all its keys. */
  stop(): void {
    this.isStopped = true
    this.watched.clear()
  }

  private finishBatch(): void {
    this.isScheduled = false
    for (const hostId of this.warned.keys())
      if (this.list.get(hostId) === undefined) this.warned.delete(hostId)
    // A tick for each ring, so that a listener that throws costs no other ring its event.
    for (const ring of this.watched.keys()) process.nextTick(() => this.emitChange(ring))
  }

  private emitChange(ring: LiveRing): void {
    const previous = this.watched.get(ring)
    if (previous === undefined) return
    const current = ring.getSnapshot()
    this.watched.set(ring, current)
    if (current.hash !== previous.hash) ring.emit('change', { previous })
  }

  private warnOnce({ id }: ClusterMember, warning: MembershipWarning): void {
    const codes = getOrCompute(this.warned, id, () => new Set())
    if (codes.has(warning.code)) return
    codes.add(warning.code)
    this.warn(warning)
  }
}

class LiveRing extends EventEmitter<MemberRingEvents> implements MemberRing {
  private readonly list: MemberList
  private readonly select: (members: readonly ClusterMember[]) => Selection
  private snapshot = new RingSnapshot()
  /** The version of the list that `snapshot` has. */
  private version = -1

  constructor(
    list: MemberList,
    select: LiveRing['select'],
    onListeners: (hasListeners: boolean) => void,
  ) {
    super()
    this.list = list
    this.select = select
    this.on('newListener', (event) => event === 'change' && onListeners(true))
    this.on('removeListener', () => this.listenerCount('change') === 0 && onListeners(false))
  }

  get hash(): string {
    return this.getSnapshot().hash
  }

  owner(key: string | Uint8Array): ClusterMember | undefined {
    return this.getSnapshot().owner(key)
  }

  owners(key: string | Uint8Array, count: number): ClusterMember[] {
    return this.getSnapshot().owners(key, count)
  }

  /** Without an argument, the inherited method would also remove the constructor's listeners. */
  override removeAllListeners(event: string | symbol = 'change'): this {
    return super.removeAllListeners(event)
  }

  getSnapshot(): RingSnapshot {
    if (this.version !== this.list.version) this.update()
    return this.snapshot
  }

  private update(): void {
    // Set first, so that a callback that uses the ring does not recurse.
    this.version = this.list.version
    const selection = this.select(this.list.toArray())
    this.snapshot = this.snapshot.update(selection)
  }
}
