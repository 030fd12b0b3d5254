/** A node with its data plane as one machine of the simulator. Both are the classes that agents run. */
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

/** The numbers reserved for the questions of one life of a host, so that those of the next are others. */
const LIFE = 2 ** 32

const FAILING = createFinding('disk.failing', { error: 'simulated failure' })

/** What a `DataNode` needs beside the options of its node. */
export interface DataNodeOptions {
  /** The number of this start of the host, which tells its questions from earlier ones. */
  readonly life: number
  /** The rows on its disk. */
  readonly rows: RowStore
  /** The longest time that its disk takes. */
  readonly latency: () => Millis
  readonly engine: EngineLimits
  readonly random: Random
  /** Whether the host runs an older build, without repair. */
  readonly isReleased: boolean
  /** The present mean time between rounds of repair; undefined where there are none. */
  readonly repairs: (() => Millis) | undefined
  /** Present where an external store keeps the rows. */
  readonly outside: Pick<StoreAgentHost, 'breaks' | 'claims'> | undefined
  readonly count: (what: RingCount, more?: number) => void
  /** Called when the node finds that its rows are an earlier copy. */
  readonly onEarlier: () => void
  /** Called when a floor has risen. */
  readonly onProved: () => void
  /** Called when a question to another node is given up too early. */
  readonly onCut: (what: string) => void
  /** Called when so many rows were read in a scan. */
  readonly onScanned: (rows: number) => void
  /** Called for each piece of a copy. @param piece names the rows, their source and the movement */
  readonly onCopied: (piece: string) => void
  /** Called when rows of other owners were deleted. */
  readonly onDropped: (spare: ObsoleteRange, gone: readonly Entry[], record?: RingRecord) => void
  /** Called when promises of this node can go on. The caller then lets them, and calls `flush`. */
  readonly stir: () => void
  /** Called for each message that the node sends. */
  readonly onSaid: (bytes: Uint8Array) => void
}

export class DataNode extends Node {
  readonly sight: NodeSight
  private readonly keeping: DataNodeOptions
  private readonly process: VirtualProcess
  private isFailing = false
  /** Keeps the rows, or has an external store keep them. */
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

  /** As an agent does, which says that its disk fails for as long as that keeps it from voting. */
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
    // A lost stream is noticed late, and later questions went over another stream.
    process.rpc.lost(peer, why === 'lost' ? now - STREAM_PATIENCE : now)
    process.stir()
    return this.after(step)
  }

  /** Audits the rules at the time of the last step, see `Node.auditRules`. */
  auditRulesNow(): string | undefined {
    return this.auditRules(this.process.now)
  }

  /** Whether promises have asked for anything since the last step. */
  get isWanting(): boolean {
    return this.process.isWanting
  }

  /** Does what promises have asked for since the last step. */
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

  /** The record by which rows are served, which may be an earlier one where an external store keeps them. */
  get serving(): RingRecord | undefined {
    const { record, storeRing } = this
    if (storeRing?.trusted !== true || storeRing.epoch === record?.record.epoch)
      return record?.record
    return this.sight.history.findLast(({ epoch }) => epoch === storeRing.epoch)
  }

  /** The epoch of that record; 0 without one. */
  get servingEpoch(): number {
    return this.storeRing?.trusted === true ? this.storeRing.epoch : this.sight.epoch
  }

  /** What the external store does with a request; undefined without one, or while it is away. */
  ruling(request: ReplicaRowRequest): EpochFenceDecision | undefined {
    return this.storeRing?.trusted === true ? this.storeRing.rule(request) : undefined
  }

  /** Begins an operation that a client asks this node to coordinate. */
  serve(begin: (keyValue: KeyValue) => void, now: Millis): Effects {
    this.process.now = now
    this.keeper.coordinate(begin)
    return []
  }

  /** Takes a snapshot of the cluster. @param then takes it; not called where an external store keeps the rows */
  save(then: (saved: Saved) => void, now: Millis): Effects {
    this.process.now = now
    const record = this.record?.record
    if (this.keeper instanceof Workers && record !== undefined) this.keeper.save(record, then)
    return []
  }

  /** Takes a row of another coordinator, as any write: in turn with those that are under way. */
  copied(entry: Entry): void {
    if (this.keeper instanceof Workers) this.keeper.copied(entry)
    else this.keeping.rows.merge(entry)
  }

  /** Gives up all questions under way. */
  loseAll(now: Millis): Effects {
    this.process.now = now
    this.process.rpc.loseAll()
    this.process.stir()
    return []
  }

  /** Passes the events of the node on to the parts that keep rows. */
  private after(effects: Effects): Effects {
    for (const effect of effects) {
      if (effect.kind === 'stream') this.keeping.onSaid(effect.bytes)
      if (effect.kind === 'event') this.keeper.hear(effect.event)
    }
    return effects
  }

  /** Makes the view of an external store. Half of the stores outlive their agent, and keep the view that they had. */
  private storeRingOf({ rows, random }: DataNodeOptions): StoreRing {
    const storeRing = new StoreRing(this.self, this.sight)
    const livesOn = rows.storeRing?.trusted === true && !rows.notes.isSetBack
    if (rows.storeRing !== undefined && livesOn && random.int(2) === 0)
      storeRing.goOn(rows.storeRing)
    rows.storeRing = storeRing
    return storeRing
  }
}
