/**
 * Runs all checks of a ring-change scenario, and collects their violations and coverage counts.
 * Most checks are implemented in their own files.
 */
import type { Millis } from '../../src/base/machine.js'
import { assertDefined } from '../../src/base/assert.js'
import { encodeUtf8, readUtf8 } from '../../src/base/utf8.js'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.js'
import { includesReplica, getReplicaPlan } from '../../src/cluster/plan/replica-plan.js'
import { decodeRowLocation, decodeRowEntry, encodeRowKey } from '../../src/rows/row.js'
import type { Entry } from '../../src/rows/storage.js'
import { isTombstoneVersion } from '../../src/rows/version.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import { isRingMessage, decodeRingMessage } from '../../src/cluster/changes/message.js'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { getKeyspaceLabel, type Move, type RingRecord } from '../../src/cluster/record/record.js'
import { createRequestCancellation } from '../../src/cluster/changes/requests.js'
import { getRemovedHosts } from '../../src/cluster/change-request.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { Violation } from '../checks/check.js'
import { Excuses } from '../checks/excuses.js'
import type { VirtualHost } from '../host.js'
import { isAhead, leftBehind, nameOf, unequal, unknownBelowFloors } from './equality.js'
import { KnownMisses, type RunningDisks } from './known-misses.js'
import type { ClientCounter } from './clients.js'
import { KEYSPACE } from './keyspace.js'
import { RemovalChecks } from './removal-checks.js'
import { History } from './history.js'
import { Overlap, type Replicas } from './overlap.js'
import { PolicyChecks } from './policy-checks.js'
import { NOTHING_YET, type RingCheck, type RingCount, type RingCounts } from './ring-counts.js'
import { DataNode } from './data-node.js'
import { Replanning } from './replanning.js'
import { RingWatch } from './ring-watch.js'
import { RowStore } from './row-store.js'
import { Rulings } from './rulings.js'
import { StoreClaims } from './store-claims.js'
import { WorkBudget } from './work.js'
import { Wishes, type Complaint } from './wishes.js'
import { RequestOrder } from './request-order.js'

/** Limit per run. The first violation matters most, because later ones may be its consequences. */
const VIOLATIONS_MAX = 20

const COUNTED: Partial<Record<NodeEvent['kind'], RingCount>> = {
  'ring.lost': 'ballots lost',
  'ring.frozen': 'frozen minorities',
  'ring.laggards': 'laggards passed over',
  'ring.muted': 'nodes muted',
  'ring.withdrawn': 'intents withdrawn',
  'clock.differs': 'clocks found wrong',
}

const DISKS = {
  lost: 'disks lost',
  old: 'old disks restored',
  found: 'lost disks found again',
} as const satisfies Record<string, RingCount>

export class RingChecks implements ClientCounter, Replicas {
  readonly history: History
  readonly counts: RingCounts = { ...NOTHING_YET }
  readonly excuses = new Excuses()
  /** At most `VIOLATIONS_MAX`. */
  readonly violations: Violation[] = []
  private readonly hosts: () => readonly VirtualHost[]
  private readonly now: () => Millis
  private readonly watch: RingWatch
  private readonly overlap: Overlap
  private readonly rulings = new Rulings()
  private readonly replanning = new Replanning()
  private readonly removals = new RemovalChecks()
  private readonly knownMisses = new KnownMisses()
  private readonly wishes = new Wishes()
  private readonly requestOrder = new RequestOrder(this.excuses)
  private readonly work = new WorkBudget()
  readonly policies: PolicyChecks
  /** Whether no operator intervenes, see `Policies`. */
  isUnattended = false
  readonly claims = new StoreClaims(this)
  isOutside = false
  /** By host id; bounded by the disks of the run. */
  private readonly stores = new Map<HostId, RowStore>()
  /** The last epoch seen at each node; bounded by the disks of the run. */
  private readonly epochs = new Map<HostId, number>()
  /**
   * The highest epoch that each node ever confirmed, even if its disk was rolled back; bounded by
   * the disks of the run.
   */
  private readonly confirmed = new Map<HostId, number>()
  /**
   * Nodes that were notified of their decommission and may exit; bounded by the disks of the run.
   */
  private readonly released = new Set<HostId>()
  /** The epoch of the last record that applied an accepted data loss; 0 if there is none. */
  private gaveUpAt = 0

  constructor(hosts: () => readonly VirtualHost[], now: () => Millis, dcs: readonly string[]) {
    this.hosts = hosts
    this.now = now
    this.history = new History(KEYSPACE, dcs)
    this.watch = new RingWatch(hosts, {
      excuses: this.excuses,
      now,
      count: (what) => this.count(what),
      broken: (check, host, what) => this.broken(check, host, what),
      committed: (held, parent) => this.committed(held, parent),
    })
    this.policies = new PolicyChecks(hosts, (check, host, what) => this.broken(check, host, what))
    this.overlap = new Overlap(this.watch.records, this)
  }

  /** Returns a node's row store, creating it on first use. */
  rowsOf(hostId: HostId): RowStore {
    const held = this.stores.get(hostId)
    if (held !== undefined) return held
    const made = new RowStore()
    this.stores.set(hostId, made)
    return made
  }

  /** Records a row that a coordinator with a wrong clock has rewritten. */
  restamped(key: Uint8Array, value: Uint8Array): void {
    this.counts['rows stamped ahead']++
    const row = assertDefined(decodeRowEntry({ key, value }), 'a row')
    this.history.tried(assertDefined(readUtf8(row.key), 'the key of a client'), value)
  }

  /** Records that a disk lost rows or was replaced by a stale one. */
  setBack(what: 'rows lost' | 'rows recalled', rows: number): void {
    this.counts[what] += rows
    this.history.doubt()
  }

  /** Checks that a node which reports a stale disk really has one. */
  foundEarlier(host: VirtualHost): void {
    this.counts['old rows told']++
    if (!this.rowsOf(host.hostId).isEarlier)
      this.broken('old rows', host, 'its rows are reported as stale, but are its latest')
  }

  rotted(rows: number): void {
    this.counts['rows damaged'] += rows
  }

  count(what: string, more = 1): void {
    if (isCount(what)) this.counts[what] += more
  }

  broken(check: RingCheck, host: VirtualHost, what: string): void {
    if (this.violations.length >= VIOLATIONS_MAX) return
    if (this.isSetBack && this.excuses.allow('the newest record was lost with most disks')) return
    const at = Math.round(this.now())
    this.violations.push({ at, check, host: host.name, what })
  }

  told(host: VirtualHost, event: NodeEvent): void {
    const counted = COUNTED[event.kind]
    if (counted !== undefined) this.counts[counted]++
    if (event.kind === 'ring.withdrawn') this.wishes.withdrawn(host, event.wish, event.code)
    if (event.kind === 'ring.refused') this.wishes.refused(host)
    if (event.kind === 'ring.refused') this.policies.noteRejection(host)
    if (event.kind === 'ring.decommissioned') this.released.add(host.hostId)
    if (event.kind === 'ring.intended') this.intended(host, event.id)
    if (event.kind === 'ring.lost' && event.reason.includes('still answers'))
      this.counts['heard while given up']++
    if (event.kind === 'ring.conflict') this.broken('chain', host, 'two records of one epoch met')
  }

  said(host: VirtualHost, bytes: Uint8Array): void {
    const message = isRingMessage(bytes) ? decodeRingMessage(bytes) : undefined
    const now = this.now()
    if (message === undefined) this.exceeded(host, this.work.sends(host, now))
    else if (message.body.kind === 'prepare')
      this.exceeded(host, this.work.begins(host, message.head.epoch, now))
    const parent = message && this.watch.agreed[message.head.epoch - 1]
    if (message === undefined || parent?.digest !== message.head.digest) return
    this.removals.said(host, message, parent, this.now())
    const problem = this.replanning.problemOf(message, parent)
    if (problem !== undefined) this.broken('plan', host, problem)
  }

  scanned(host: VirtualHost, rows: number): void {
    this.exceeded(host, this.work.scans(host, rows, this.now()))
  }

  copied(host: VirtualHost, rows: string): void {
    this.exceeded(host, this.work.copies(host, rows, this.now()))
  }

  private exceeded(host: VirtualHost, what: string | undefined): void {
    if (what !== undefined) this.broken('work', host, what)
  }

  private intended(host: VirtualHost, id: string): void {
    this.watch.intended(id)
    this.policies.noteOperatorRequest(id)
    const intent = host.node?.ringView().own.find((own) => own.id === id)
    if (intent === undefined) return
    this.wishes.asked(host, intent)
    this.requestOrder.submitted(intent, this.now())
    // Cancelling a request creates another request, which is expected as well.
    this.watch.intended(createRequestCancellation(intent).id)
    if (getRemovedHosts(intent.wish).length > 0) this.removals.intended(host, intent)
  }

  /** Checks a host after a step of its node. */
  look(host: VirtualHost): void {
    const { node } = host
    const epoch = node instanceof DataNode ? node.servingEpoch : 0
    this.removals.look(this.now())
    this.watch.look(host)
    this.policies.afterStep(host, this.newest, this.now())
    if (epoch === 0 || this.epochs.get(host.hostId) === epoch) return
    this.epochs.set(host.hostId, epoch)
    this.confirmed.set(host.hostId, Math.max(epoch, this.confirmed.get(host.hostId) ?? 0))
    this.overlaps(host, [...this.history.keys])
  }

  /** Registers a record that was written to all disks directly, without consensus. */
  began(held: EncodedRecord): void {
    this.watch.begin(held)
  }

  /** The newest agreed record. */
  get newest(): RingRecord | undefined {
    return this.watch.records.at(-1)
  }

  /** Whether the newest record was lost with the disks of a majority, see `RingWatch.isSetBack`. */
  get isSetBack(): boolean {
    return this.watch.isSetBack
  }

  /** Called before a host loses its disk or gets a stale one. */
  loses(host: VirtualHost, to: keyof typeof DISKS): void {
    if (to !== 'found' || host.lostDisk !== undefined) this.counts[DISKS[to]]++
    this.watch.excuse(host.hostId)
    if (to === 'old') this.rowsOf(host.hostId).notes.isSetBack = true
  }

  /**
   * Whether this coordinator's responses are checked. They are not while its record predates an
   * accepted data loss.
   */
  binds({ node }: VirtualHost): boolean {
    const isCurrent = (node?.record?.record.epoch ?? 0) >= this.gaveUpAt
    return isCurrent || !this.excuses.allow('a coordinator knows nothing of data given up')
  }

  /** Records a write that a coordinator acknowledged using the replicas of the given epoch. */
  wrote(host: VirtualHost, key: string, version: Uint8Array, epoch: number): void {
    const record = this.watch.records.find((agreed) => agreed.epoch === epoch)
    if (record !== undefined) this.knownMisses.add({ key, version, by: host.hostId, record })
    this.promised(key)
  }

  /** Whether any coordinator still awaits a replica's response to a write. */
  get writing(): boolean {
    return this.live.some((hostId) => this.rowsOf(hostId).notes.waits)
  }

  private get hasGivenUp(): boolean {
    return this.gaveUpAt > 0 && this.excuses.allow('an operator has given up data')
  }

  private get live(): HostId[] {
    return this.hosts().flatMap(({ node, hostId }) => (node === undefined ? [] : [hostId]))
  }

  /** The number of acknowledged rows that are corrupt at a replica. */
  get damaged(): number {
    const { newest } = this
    return newest === undefined ? 0 : this.knownMisses.damaged(newest, this.disks).length
  }

  /** The rows that still differ between replicas or still have tombstones. */
  get unequal(): readonly string[] {
    const { newest, disks, time } = this
    return newest === undefined ? [] : unequal(newest, disks, time)
  }

  /** The rows that former replicas have yet to hand over. */
  get leftBehind(): readonly string[] {
    const { newest, disks } = this
    return newest === undefined ? [] : leftBehind(newest, disks)
  }

  /** The cluster time in epoch milliseconds, according to a live node. */
  private get time(): Millis {
    return this.hosts().flatMap(({ node }) => node?.time(this.now()) ?? [])[0] ?? 0
  }

  /**
   * Checks the replicas' purge watermarks, unless disks have lost or corrupted rows. See
   * `unknownBelowFloors`.
   */
  lookAtFloors(everywhere: boolean): void {
    const { newest, disks, counts } = this
    const [host] = this.hosts()
    if (newest === undefined || host === undefined || this.hasGivenUp) return
    const lied = counts['rows lost'] + counts['rows damaged'] > 0
    if (lied && this.excuses.allow('floors where disks have lost or damaged rows')) return
    for (const what of unknownBelowFloors(newest, disks, everywhere))
      this.broken('floors', host, what)
  }

  /**
   * Checks, once all replicas are equal, that no acknowledged write is lost at any consistency
   * level. Skipped if disks corrupted rows, which may have been the only copies of writes at ONE.
   */
  lookForLost(): void {
    const { newest, history, counts, time } = this
    const [host] = this.hosts()
    if (newest === undefined || host === undefined || this.hasGivenUp) return
    const isDamaged = counts['rows damaged'] > 0
    if (isDamaged && this.excuses.allow('damaged rows may be the only copies of writes at ONE'))
      return
    const keyspace = newest.keyspaces.find(({ name }) => name === KEYSPACE)
    for (const name of history.keys) {
      const key = encodeRowKey(
        keyspace === undefined ? KEYSPACE : getKeyspaceLabel(keyspace),
        encodeUtf8(name),
      )
      const places = getReplicaPlan(
        newest,
        assertDefined(decodeRowLocation(key), 'the place of a row'),
      )
      const held = (places?.reads.members ?? []).map(({ id }) => this.rowsOf(id).get(key))
      const [first] = held
      if (first === undefined || isAhead(held, time)) continue
      const wrong = history.lost(name, first)
      if (wrong !== undefined) this.broken('lost', host, `${wrong}, once all replicas were equal`)
    }
  }

  /** The latest writes that a majority acknowledged; empty after an accepted data loss. */
  get promises(): readonly Entry[] {
    const keyspace = this.newest?.keyspaces.find(({ name }) => name === KEYSPACE)
    if (keyspace === undefined || this.hasGivenUp) return []
    return [...this.history.keys].flatMap((name) => {
      const value = this.history.promised(name)
      return value === undefined
        ? []
        : [{ key: encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(name)), value }]
    })
  }

  /** Reports a false statement by an agent about an external store. */
  lied(what: string): void {
    const [host] = this.hosts()
    if (host !== undefined) this.broken('sayings', host, what)
  }

  private get disks(): RunningDisks {
    return { live: this.live, rowsOf: (hostId) => this.rowsOf(hostId) }
  }

  /** Checks at the end of a run that all missed writes are reported and no row is still corrupt. */
  settled(): void {
    const { newest, disks } = this
    const [host] = this.hosts()
    if (newest === undefined || host === undefined || this.hasGivenUp) return
    for (const what of this.knownMisses.problems(newest, disks)) this.broken('behind', host, what)
    for (const what of this.knownMisses.damaged(newest, disks)) this.broken('rot', host, what)
  }

  /** The writes that live replicas still miss although a majority of the replicas is alive. */
  get lateRows(): readonly string[] {
    const { newest, disks } = this
    return newest === undefined ? [] : this.knownMisses.late(newest, disks)
  }

  /** Checks that no request which could be applied is overdue. */
  lookForLate(): void {
    const { newest } = this
    if (newest !== undefined) this.complain(this.wishes.late(newest, this.hosts(), this.now()))
  }

  get areIn(): boolean {
    const { newest } = this
    return newest === undefined || this.wishes.outside(newest, this.hosts()).length === 0
  }

  /** Checks, after convergence, that the ring reflects the operators' requests. */
  lookAtWishes(): void {
    const { newest } = this
    if (newest === undefined) return
    this.complain(this.wishes.problems(newest, this.hosts()))
    this.reportOrder(this.requestOrder.checkEnd(newest))
  }

  private reportOrder(violations: readonly string[]): void {
    const [host] = this.hosts()
    if (host !== undefined) for (const what of violations) this.broken('request order', host, what)
  }

  private complain(about: readonly Complaint[]): void {
    for (const { host, what } of about) this.broken('wishes', host, what)
  }

  /**
   * Checks, after convergence, that every decommissioned node was notified so that its agent can
   * exit.
   */
  lookForLeft(): void {
    const left = new Set(
      this.newest?.banned.flatMap(({ hostId, as }) => (as === 'left' ? hostId : [])),
    )
    for (const host of this.hosts())
      if (host.node !== undefined && left.has(host.hostId) && !this.released.has(host.hostId))
        this.broken('liveness', host, 'has left the ring, but its agent is never asked to stop')
  }

  private promised(key: string): void {
    const [host] = this.hosts()
    if (host !== undefined) this.overlaps(host, [key])
  }

  /**
   * Checks invariant I6 after a node deletes rows: according to its record, other nodes own the
   * range, the range is not moving, and all owners have confirmed that record.
   *
   * @param record the record on which the node based the deletion, if not its current one
   */
  dropped(
    host: VirtualHost,
    { keyspace, owners }: ObsoleteRange,
    gone: readonly Entry[],
    record = host.node?.record?.record,
  ): void {
    this.counts['ranges dropped']++
    const say = (why: string): void =>
      this.broken('deletion', host, `deleted rows of ${keyspace} ${why}`)
    if (record === undefined) return say('without a record')
    for (const { key } of gone) {
      const places = getReplicaPlan(
        record,
        assertDefined(decodeRowLocation(key), 'the place of a row'),
      )
      if (places === undefined) return say('that are of no keyspace')
      if (places.writes.length > 1) return say('while their range moves')
      if (includesReplica(places.reads, host.hostId)) return say('that it keeps')
      const ids = places.reads.members.map(({ id }) => id)
      const late = ids.find((id) => (this.confirmed.get(id) ?? 0) < record.epoch)
      if (late !== undefined) return say(`before ${late} had confirmed`)
      if (!ids.every((id) => owners.includes(id))) return say('of which it did not know the owners')
    }
    const names = new Set(gone.map(({ key }) => nameOf(key)))
    this.overlaps(
      host,
      [...this.history.keys].filter((name) => names.has(name)),
    )
  }

  serves(hostId: HostId, epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean {
    const host = this.hosts().find((other) => other.hostId === hostId)
    // A replica never serves a corrupt row.
    if (this.stores.get(hostId)?.isRotten(key) === true) return false
    const node = host?.node
    if (host === undefined) return false
    // A node that is down will resume with the latest record it had. This holds even for a stale
    // disk, because the node consults its peers first.
    if (!(node instanceof DataNode)) {
      const applied = this.confirmed.get(hostId) ?? 0
      return !this.rulings.isPast(this.watch.records, applied, epoch, key)
    }
    // An external store may have an earlier record than its agent.
    const ask = kind === 'read' ? ({ kind, key } as const) : { kind, entry: { key, value: key } }
    const ruling = node.ruling({ epoch, by: hostId, to: hostId, ask })
    if (ruling !== undefined) return ruling.kind === 'serve' || ruling.kind === 'behind'
    if (!node.trusted || node.record === undefined) return false
    return this.rulings.serves(node.sight.history, hostId, epoch, kind, key)
  }

  knows(hostId: HostId, key: Uint8Array, version: Uint8Array): boolean {
    const rows = this.stores.get(hostId)
    // An external store has a single watermark per streamed range, so it may have purged a
    // tombstone above it.
    const isForgotten = this.isOutside && rows?.get(key) === null && isTombstoneVersion(version)
    return isForgotten || (rows?.knows(key, version) ?? false)
  }

  private overlaps(host: VirtualHost, keys: readonly string[]): void {
    if (this.hasGivenUp) return
    for (const key of keys)
      for (const { check, what } of this.overlap.problems(key, this.history.promised(key)))
        this.broken(check, host, `${key}: ${what}`)
  }

  private committed(held: EncodedRecord, parent: EncodedRecord): readonly string[] {
    this.counts['ballots won']++
    this.handOver(held.record, parent.record)
    this.policies.checkRemovals(parent.record, held.record, this.now())
    if (this.isUnattended) this.policies.checkJoins(held.record)
    this.reportOrder(this.requestOrder.checkRecord(parent.record, held.record, this.hosts()))
    return this.removals.problems(parent, held)
  }

  private handOver(record: RingRecord, parent: RingRecord): void {
    const gives = ({ loseData, stage, since }: Move): boolean =>
      loseData && stage === 'read-new' && since === record.epoch
    // A former replica that was removed with data loss may return with a record from before the
    // barrier, and serve requests.
    const passesOver = (move: Move): boolean =>
      !move.loseData &&
      move.stage === 'read-new' &&
      record.moves.every(({ id }) => id !== move.id) &&
      getAffectedReplicas(parent, move)
        .oldGroups.flat()
        .some((id) => this.removals.isGivenUp(id) && (this.confirmed.get(id) ?? 0) < move.since)
    if (!record.moves.some(gives) && !parent.moves.some(passesOver)) return
    // From this record on the new replicas are read, which may lack acknowledged writes.
    this.counts['data given up']++
    this.gaveUpAt = record.epoch
    this.history.giveUp()
  }
}

function isCount(what: string): what is RingCount {
  return what in NOTHING_YET
}
