/**
 * Simulates the agent of an external store with production code: it sends commands to the store,
 * handles the responses, and drives repair. A coordinator for clients runs alongside the store.
 */
import type { Address, Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { KeyValue } from '../../src/rows/requests/key-value.js'
import type { MissedLog } from '../../src/rows/requests/missed-log.js'
import { RepairService, type RepairResponder } from '../../src/rows/repair/repair-service.js'
import { Repairer } from '../../src/rows/repair/repairer.js'
import { ServiceRouter } from '../../src/base/service-router.js'
import type { NodeSight } from '../../src/rows/cluster-view.js'
import { RpcError } from '../../src/base/rpc.js'
import type { Entry } from '../../src/rows/storage.js'
import { MoveNotifier } from '../../src/cluster/changes/stream-tasks.js'
import type { Node, NodeCommand, NodeEvent } from '../../src/cluster/node.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { computeRepairSegments, type RepairSegment } from '../../src/rows/repair/segment.js'
import type { RepairRoundRequest, RepairResponse } from '../../src/rows/repair/repair-messages.js'
import {
  EXTERNAL_STORE_METADATA_KEY,
  ExternalStore,
  type ExternalStoreView,
} from '../../src/rows/repair/external-store.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import type { HostId } from '../../src/gossip/identity.js'
import { findKeyspace } from '../../src/cluster/keyspace.js'
import { createRangesReport } from '../../src/cluster/reports/ranges.js'
import { KEYSPACE } from './keyspace.js'
import { frameBytes, type StoreFrame } from './frames.js'
import { promptRounds, roundTimes } from './rounds.js'
import type { RowStore } from './row-store.js'
import {
  StoreProcess,
  type AgentOfStore,
  type Exchange,
  type Exchanged,
  type Heard,
  type StoreHost,
} from './store-process.js'
import type { StoreRing, ToldRanges } from './store-ring.js'
import { storeRows } from './store-rows.js'
import type { VirtualProcess } from './virtual-process.js'
import type { WatchedPlane } from './watched-plane.js'

/** The timeout of a request from one store to another. */
const SILENCE: Millis = 3000

/** Checks what an agent reports about its store. */
interface Judge {
  /** Called when a store connects to its agent. */
  began(hostId: HostId): void
  /** Checks a report that a store has all writes to these segments from before it connected. */
  current(hostId: HostId, pieces: readonly RepairSegment[]): void
  /**
   * Checks a report that all replicas under this record are equal up to the request's write
   * barrier.
   */
  proved(question: RepairRoundRequest, record: RingRecord): void
}

export interface StoreAgentHost {
  readonly process: VirtualProcess
  readonly sight: ExternalStoreView
  /** The cluster as the agent itself sees it. */
  readonly nodeSight: NodeSight
  readonly storeRing: StoreRing
  readonly plane: WatchedPlane
  readonly rows: RowStore
  readonly random: Random
  readonly node: Pick<Node, 'record' | 'ringView' | 'said' | 'view'>
  /** Returns the current mean interval between repair rounds. */
  readonly repairs: () => Millis
  /**
   * Returns the mean time between failures of the store's connection; undefined once faults have
   * ended.
   */
  readonly breaks: () => Millis | undefined
  readonly latency: () => Millis
  readonly claims: Judge
  readonly command: (command: NodeCommand) => void
  onDropped(spare: ObsoleteRange, gone: readonly Entry[]): void
  count: StoreHost['count'] & ((what: 'rows refused' | 'floors raised') => void)
}

export class StoreAgent implements AgentOfStore {
  private readonly own: StoreAgentHost
  private readonly keyValue: KeyValue
  private readonly misses: MissedLog
  private readonly external: ExternalStore
  private readonly store: StoreProcess
  /** Notifies the store of ring changes; undefined while the store is disconnected. */
  private tell: (() => void) | undefined
  /**
   * Epochs that the store has confirmed but the agent has not yet persisted; bounded by the epochs
   * of a run.
   */
  private words: { readonly epoch: number; readonly then: (isTaken: boolean) => void }[] = []
  /** Callbacks of the store's requests to other stores; bounded by the requests in flight. */
  private readonly exchanges = new Map<number, (answer?: Exchanged) => void>()
  private numbers: number
  /**
   * This node's repair segments under a ring record. Cached, because they are needed after each
   * comparison.
   */
  private cut:
    | { readonly record: RingRecord; readonly pieces: readonly RepairSegment[] }
    | undefined

  /**
   * @param origin the first request ID. It must exceed all IDs of earlier starts, whose responses
   *   may still arrive.
   */
  constructor(host: StoreAgentHost, origin: number) {
    const { sight, random, process, rows, repairs } = host
    const { time, rpc } = process
    this.own = host
    this.numbers = origin
    this.external = new ExternalStore({
      sight,
      command: (command) => this.publish(command),
      segments: () => this.pieces,
      onReconnected: (hostId) => repairer.onReplicaReturned(hostId),
      wall: () => Math.floor(sight.time(process.now)),
      after: time.after,
    })
    const { replica } = this.external
    const answers: RepairResponder = {
      tombstones: { getTotal: () => 0 },
      handleRequest: (question) => this.said(question),
    }
    const repairer = new Repairer({
      sight,
      rpc,
      time,
      answers,
      versions: { boundsNow: () => Promise.resolve(replica.bounds) },
      times: roundTimes(random.fork('times'), repairs),
      size: () => 0,
      isBusy: () => false,
    })
    const turn = async (): Promise<void> => {
      await time.sleep(random.between(0, host.latency()))
    }
    this.misses = rows.notes.log(host, turn)
    this.keyValue = new KeyValue({
      ...storeRows(rows, sight.self, turn, () => host.count('rows refused')),
      sight: host.nodeSight,
      plane: host.plane,
      rpc: { ask: (...question) => this.whileThere(rows.notes.ask(rpc, ...question)) },
      time,
      command: (command) => {
        if (command.kind === 'behind') this.store.look()
      },
      misses: this.misses,
    })
    const services = new ServiceRouter()
    services.add('repair', new RepairService(answers))
    services.add('kv', {
      answer: (method, body) => this.whileThere(this.keyValue.answer(method, body)),
    })
    rpc.serve(services)
    this.store = new StoreProcess({
      ...host,
      agent: this,
      random: random.fork('store'),
      after: (span, act) => time.after(span, act),
      ask: (to, exchange, then) => this.exchange(to, exchange, then),
      ringChanged: () => this.keyValue.tick(),
    })
    repairer.start()
    promptRounds(repairer, time, random.fork('repair'), repairs, () => replica.bounds)
  }

  /** Whether the store's process has exited, which makes its rows unavailable. */
  get isAway(): boolean {
    return this.store.isAway
  }

  /** Runs a client operation on the store's coordinator, unless their shared process has exited. */
  coordinate(act: (keyValue: KeyValue) => void): void {
    if (!this.isAway) act(this.keyValue)
    this.own.process.stir()
  }

  hear(event: NodeEvent): void {
    this.external.handleEvent(event)
    this.misses.handleEvent(event, this.own.sight.record)
    if (event.kind === 'ring.served') this.taken(event.epoch ?? 0)
    if (event.kind === 'command.refused' && event.command === 'served') this.taken(0)
    if (event.kind.startsWith('ring.')) this.tell?.()
    if (event.kind === 'member.down') this.keyValue.tick()
    this.own.process.stir()
  }

  /**
   * Fails a response to or from the store's coordinator if their shared process has exited
   * meanwhile.
   */
  private async whileThere<T>(answer: Promise<T>): Promise<T> {
    const value = await answer
    if (this.isAway) throw new RpcError('broken', 'the process has ended')
    return value
  }

  /** Responds to a repair request on behalf of the store. */
  private said(question: RepairRoundRequest): Promise<RepairResponse | undefined> {
    return new Promise((resolve) => {
      this.external.replica.handleRequest(question, (said) => {
        const { record } = this.own.sight
        if (said?.kind === 'raised') {
          this.own.count('floors raised')
          if (record !== undefined) this.own.claims.proved(question, record)
        }
        // Check before responding, because peers may then report all segments as up to date.
        this.judgeCurrent()
        resolve(said)
      })
    })
  }

  /** Handles a request or response from another store. */
  exchanged(frame: Extract<StoreFrame, { kind: 'exchange' | 'exchanged' }>, from: Address): void {
    this.own.process.stir()
    const { id } = frame
    if (frame.kind === 'exchanged') {
      const then = this.exchanges.get(id)
      this.exchanges.delete(id)
      return then?.(frame.answer)
    }
    const answer = this.store.asked(frame.exchange)
    if (answer !== undefined) this.say(from, { kind: 'exchanged', id, answer })
  }

  get epoch(): number {
    return this.own.sight.epoch
  }

  isDown(hostId: HostId): boolean {
    return this.own.sight.isDown(hostId)
  }

  ranges(): ToldRanges | undefined {
    const { node } = this.own
    const keyspace = node.record && findKeyspace(node.record.record, KEYSPACE)
    if (node.record === undefined || keyspace === undefined) return undefined
    const { history } = node.ringView()
    const ranges = createRangesReport(
      node.view(this.own.process.now),
      keyspace,
      node.record,
      history,
    )
    return { ranges, features: node.record.record.features }
  }

  serve(epoch: number, then: (isTaken: boolean) => void): void {
    this.words.push({ epoch, then })
    this.publish({ kind: 'served', epoch })
  }

  follow(listener: (told: Heard) => void): () => void {
    const moves = new MoveNotifier()
    let known = 0
    this.tell = () => {
      if (this.epoch !== known) listener({ kind: 'record' })
      known = this.epoch
      moves
        .takeNotifications(
          this.own.node.ringView(),
          this.external.replica.cleaned,
          this.own.process.now,
        )
        .forEach(listener)
    }
    this.tell()
    const unfollow = this.external.replica.subscribe(listener)
    return () => {
      this.tell = undefined
      unfollow()
    }
  }

  copied(move: string): void {
    const { copies } = this.own.node.ringView()
    if (copies.some((copy) => copy.move === move)) this.publish({ kind: 'copied', move })
  }

  dropped(epoch: number): void {
    if (this.own.node.ringView().drop?.epoch === epoch) this.external.replica.reportCleaned(epoch)
  }

  compared(round: string, reached: readonly HostId[]): void {
    this.external.replica.reportCompared(round, reached)
  }

  /**
   * Confirms the epochs that are now persisted.
   * @param upTo 0 if the command was rejected
   */
  private taken(upTo: number): void {
    const words = this.words.filter(({ epoch }) => upTo === 0 || epoch <= upTo)
    this.words = this.words.filter((word) => !words.includes(word))
    for (const { then } of words) then(upTo > 0)
  }

  private exchange(to: HostId, exchange: Exchange, then: (answer?: Exchanged) => void): void {
    const address = this.own.sight.addressOf(to)
    const id = ++this.numbers
    this.exchanges.set(id, then)
    if (address !== undefined) this.say(address, { kind: 'exchange', id, exchange })
    this.own.process.time.after(SILENCE, () => {
      if (this.exchanges.delete(id)) then()
    })
  }

  private publish(command: NodeCommand): void {
    const isSaid = command.kind === 'publish' && command.value !== null
    if (isSaid && command.key === EXTERNAL_STORE_METADATA_KEY)
      this.own.claims.began(this.own.sight.self)
    this.own.command(command)
  }

  private say(to: Address, frame: StoreFrame): void {
    this.own.process.want((step) => {
      step.push({ kind: 'stream', to, bytes: frameBytes(frame) })
    })
  }

  private get pieces(): readonly RepairSegment[] {
    const { record, self } = this.own.sight
    if (record === undefined) return []
    if (this.cut?.record !== record)
      this.cut = { record, pieces: computeRepairSegments(record, self, 1) }
    return this.cut.pieces
  }

  private judgeCurrent(): void {
    const { claims, sight } = this.own
    const pieces = this.pieces.filter((piece) => this.external.replica.isCurrent([piece]))
    claims.current(sight.self, pieces)
  }
}
