/**
 * Combines a node and its data plane into one simulated state machine. Both are the production
 * classes.
 */
import { createFinding } from '../../src/cluster/reports/finding.js'
import type { Address, Channel, Effect, StreamCloseReason, Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import type { KeyValue } from '../../src/rows/requests/key-value.js'
import type { Entry } from '../../src/rows/storage.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import { NodeSight } from '../../src/rows/cluster-view.js'
import { Node } from '../../src/cluster/node.js'
import type { NodeCommand, NodeEvent, NodeOptions } from '../../src/cluster/node.js'
import type { ReplicaRowRequest } from '../../src/rows/requests/request.js'
import type { EpochFenceDecision } from '../../src/rows/requests/epoch-fence.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import {
  FINDINGS_METADATA_KEY,
  encodeFindings,
} from '../../src/cluster/reports/findings-metadata.js'
import { ExternalStoreView } from '../../src/rows/repair/external-store.js'
import { STREAM_PATIENCE } from '../links.js'
import { isOfData, readFrame } from './frames.js'
import type { RingCount } from './ring-counts.js'
import type { RowStore } from './row-store.js'
import type { Saved } from './saved-rows.js'
import type { NodeEffects } from './schedule.js'
import { StoreAgent, type StoreAgentHost } from './store-agent.js'
import { StoreRing } from './store-ring.js'
import { VirtualProcess } from './virtual-process.js'
import type { EngineLimits } from './virtual-storage.js'
import { WatchedPlane } from './watched-plane.js'
import { Workers } from './workers.js'

type Effects = readonly Effect<NodeEvent>[]

/**
 * Each start of a host gets its own range of RPC IDs, so that IDs are not reused after a restart.
 */
const LIFE = 2 ** 32

const FAILING = createFinding('disk.failing', { error: 'simulated failure' })

/** The options of a `DataNode`, in addition to those of its node. */
export interface DataNodeOptions {
  /** The host's start count, which selects the range of RPC IDs. */
  readonly life: number
  /** The rows on the host's disk. */
  readonly rows: RowStore
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  readonly engine: EngineLimits
  readonly random: Random
  /** Whether the host runs an older build, without repair. */
  readonly isReleased: boolean
  /** Returns the current mean interval between repair rounds; undefined if repair is disabled. */
  readonly repairs: (() => Millis) | undefined
  /** Set if an external store holds the rows. */
  readonly outside: Pick<StoreAgentHost, 'breaks' | 'claims'> | undefined
  readonly count: (what: RingCount, more?: number) => void
  /** Called when the node detects that its rows were restored from a stale disk. */
  readonly onEarlier: () => void
  /** Called when repair raises a purge watermark. */
  readonly onProved: () => void
  /** Called when an RPC to another node is abandoned too early. */
  readonly onCut: (what: string) => void
  /** Called with the number of rows that a scan has read. */
  readonly onScanned: (rows: number) => void
  /**
   * Called for each streamed chunk.
   * @param piece identifies the rows, their source and the range movement
   */
  readonly onCopied: (piece: string) => void
  /** Called when rows of ranges that the node no longer owns are deleted. */
  readonly onDropped: (spare: ObsoleteRange, gone: readonly Entry[], record?: RingRecord) => void
  /**
   * Called when async code of this node can resume. The caller must drain the microtask queue and
   * then call `flush`.
   */
  readonly stir: () => void
  /** Called for each message that the node sends. */
  readonly onSaid: (bytes: Uint8Array) => void
}

export class DataNode extends Node {
  readonly sight: NodeSight
  private readonly keeping: DataNodeOptions
  private readonly process: VirtualProcess
  private isFailing = false
  /** Serves the rows, from the built-in store or through an external one. */
  private readonly keeper: Workers | StoreAgent
  /** The ring as the external store knows it. */
  private readonly storeRing: StoreRing | undefined

  constructor(options: NodeOptions, keeping: DataNodeOptions, now: Millis) {
    super(options, now)
    const { life, count, outside, repairs, onDropped } = keeping
    const origin = life * LIFE
    const process = new VirtualProcess(origin, now, keeping.stir)
    process.rpc.onCut = keeping.onCut
    const sight = new NodeSight(this, options.hostId, options.dc)
    this.keeping = keeping
    this.process = process
    this.sight = sight
    if (outside !== undefined) this.storeRing = this.storeRingOf(keeping)
    const plane = new WatchedPlane(this.storeRing ?? sight, { at: (time) => this.time(time) })
    plane.onStale = () => count('stale refusals')
    const command = (told: NodeCommand): void => {
      if (told.kind === 'behind') count('catch-ups')
      process.want((step, at) => step.push(...super.command(told, at)))
    }
    const common = { ...keeping, process, plane, command }
    const { storeRing } = this
    this.keeper =
      outside === undefined || storeRing === undefined || repairs === undefined
        ? new Workers({ ...common, sight, dropped: onDropped })
        : new StoreAgent(
            {
              ...common,
              ...outside,
              repairs,
              storeRing,
              node: this,
              nodeSight: sight,
              sight: new ExternalStoreView(this, options.hostId, options.dc),
            },
            origin,
          )
  }

  override receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    const { process, keeper } = this
    process.now = now
    if (via !== 'stream' || !isOfData(bytes))
      return this.after(super.receive(from, bytes, via, now))
    const frame = readFrame(bytes)
    const store = keeper instanceof StoreAgent ? keeper : undefined
    if (frame?.kind === 'rpc') {
      process.rpc.hear(frame.bytes, from)
      process.stir()
    } else if (frame !== undefined) store?.exchanged(frame, from)
    return []
  }

  override command(command: NodeCommand, now: Millis): Effects {
    this.process.now = now
    return this.after(super.command(command, now))
  }

  override stored(ticket: number, ok: boolean, now: Millis): Effects {
    this.process.now = now
    const step = [...(ok ? [] : this.tellDisk(true, now)), ...super.stored(ticket, ok, now)]
    if (ok && !this.isVoteRefused) step.push(...this.tellDisk(false, now))
    return this.after(step)
  }

  /**
   * Like a real agent, publishes a `disk.failing` finding for as long as the disk prevents voting.
   */
  private tellDisk(isFailing: boolean, now: Millis): Effects {
    if (this.isFailing === isFailing) return []
    this.isFailing = isFailing
    const value = encodeFindings(isFailing ? [FAILING] : [])
    return [...super.command({ kind: 'publish', key: FINDINGS_METADATA_KEY, value }, now)]
  }

  override closed(peer: Address, why: StreamCloseReason, now: Millis): Effects {
    const { process } = this
    process.now = now
    const step = super.closed(peer, why, now)
    // A lost stream is detected late. Calls made since then used another stream, and are
    // unaffected.
    process.rpc.lost(peer, why === 'lost' ? now - STREAM_PATIENCE : now)
    process.stir()
    return this.after(step)
  }

  /** Audits the rules at the time of the last step, see `Node.auditRules`. */
  auditRulesNow(): string | undefined {
    return this.auditRules(this.process.now)
  }

  /** Whether async code has queued any work since the last step. */
  get isWanting(): boolean {
    return this.process.isWanting
  }

  /** Executes the work that async code has queued since the last step. */
  flush(now: Millis): Effects {
    this.process.now = now
    const step: NodeEffects = []
    this.process.flush(step, now)
    if (this.keeper instanceof Workers) this.keeper.count()
    return this.after(step)
  }

  override wake(now: Millis): Effects {
    this.process.now = now
    const step: NodeEffects = super.wakeAt <= now ? [...super.wake(now)] : []
    for (const act of this.process.schedule.take(now)) act(step, now)
    return this.after(step)
  }

  override get wakeAt(): Millis {
    return Math.min(super.wakeAt, this.process.schedule.next)
  }

  /** The ring record used to serve rows. An external store may lag behind its node. */
  get serving(): RingRecord | undefined {
    const { record, storeRing } = this
    if (storeRing?.trusted !== true || storeRing.epoch === record?.record.epoch)
      return record?.record
    return this.sight.history.findLast(({ epoch }) => epoch === storeRing.epoch)
  }

  /** The epoch of the ring record used to serve rows; 0 without one. */
  get servingEpoch(): number {
    return this.storeRing?.trusted === true ? this.storeRing.epoch : this.sight.epoch
  }

  /**
   * Returns how the external store would handle a request; undefined if there is no such store or
   * it is unavailable.
   */
  ruling(request: ReplicaRowRequest): EpochFenceDecision | undefined {
    return this.storeRing?.trusted === true ? this.storeRing.rule(request) : undefined
  }

  /** Starts a client operation with this node as coordinator. */
  serve(begin: (keyValue: KeyValue) => void, now: Millis): Effects {
    this.process.now = now
    this.keeper.coordinate(begin)
    return []
  }

  /**
   * Takes a snapshot of the cluster.
   * @param then receives the snapshot; not called if an external store holds the rows
   */
  save(then: (saved: Saved) => void, now: Millis): Effects {
    this.process.now = now
    const record = this.record?.record
    if (this.keeper instanceof Workers && record !== undefined) this.keeper.save(record, then)
    return []
  }

  /**
   * Applies a row from another coordinator like any other write, serialized with the writes in
   * flight.
   */
  copied(entry: Entry): void {
    if (this.keeper instanceof Workers) this.keeper.copied(entry)
    else this.keeping.rows.merge(entry)
  }

  /** Fails all RPCs in flight. */
  loseAll(now: Millis): Effects {
    this.process.now = now
    this.process.rpc.loseAll()
    this.process.stir()
    return []
  }

  /** Forwards the node's events to the data plane, and reports the stream messages it sends. */
  private after(effects: Effects): Effects {
    for (const effect of effects) {
      if (effect.kind === 'stream') this.keeping.onSaid(effect.bytes)
      if (effect.kind === 'event') this.keeper.hear(effect.event)
    }
    return effects
  }

  /**
   * Creates the external store's view of the ring. Half of the stores outlive their agent and
   * retain their previous view.
   */
  private storeRingOf({ rows, random }: DataNodeOptions): StoreRing {
    const storeRing = new StoreRing(this.self, this.sight)
    const livesOn = rows.storeRing?.trusted === true && !rows.notes.isSetBack
    if (rows.storeRing !== undefined && livesOn && random.int(2) === 0)
      storeRing.goOn(rows.storeRing)
    rows.storeRing = storeRing
    return storeRing
  }
}
