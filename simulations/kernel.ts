/**
 * A discrete-event simulator for deterministic state machines. Each host runs one machine; the
 * kernel carries messages over links with delay and loss, and simulates disks, pauses, crashes and
 * restarts in virtual time. The seed determines every random choice, and a hash over all events
 * shows whether two runs were identical.
 */
import { assertNever, at, assertDefined } from '../src/base/assert.js'
import { NEVER } from '../src/base/machine.js'
import type {
  Address,
  Channel,
  Effect,
  StreamCloseReason,
  Machine,
  Millis,
} from '../src/base/machine.js'
import type { Ticket } from '../src/base/machine.js'
import { Random } from '../src/base/random.js'
import { hostIdFromWords, type HostId } from '../src/gossip/identity.js'
import { toMicros, type Micros } from './clock.js'
import { EventHeap } from './heap.js'
import { VirtualHost, type ProcessInput, type HostLocation } from './host.js'
import { FAULT_FREE_LINK, Links, type Link, type LinkOverride } from './links.js'
import { Network } from './network.js'
import { Processor } from './processor.js'
import { RunTrace } from './trace.js'

export interface KernelOptions<M, E> {
  readonly seed: number
  /** The default link between any two hosts. */
  readonly link?: Partial<Link>
  /** Overrides of the default link. */
  readonly links?: readonly LinkOverride[]
  /** Creates a host's state machine at each start. */
  readonly createMachine: (host: VirtualHost<M>, now: Millis, random: Random) => M
  /** Whether the process exits after its machine emits this event. */
  readonly isExitEvent?: (event: E) => boolean
}

/** An event emitted by a state machine. The kernel reads only its kind. */
export interface MachineEvent {
  readonly kind: string
}

export interface KernelEvent<E> {
  readonly at: Millis
  /** The name of the host. */
  readonly by: string
  readonly event: E
}

interface Write {
  readonly ticket: Ticket
  readonly key: string
  readonly bytes: Uint8Array | null
}

interface StreamClosure {
  readonly peer: Address
  readonly why: StreamCloseReason
}

type Payload = Uint8Array | StreamClosure | Write | (() => void) | undefined

/** A crash before a write completes loses the write. */
const BASE_WRITE_LATENCY_US: Micros = 1000

/** Like an event loop, a process checks its timer after this many inputs from its backlog. */
const MAX_INPUTS_BEFORE_TIMER = 32

/**
 * The kinds of scheduled events. The comments give the meaning of each event's two numeric fields.
 */
const EVENT_KIND = {
  /** A callback; the numbers are unused. */
  callback: 0,
  /**
   * The indexes of the destination and source addresses. The host that owns the destination at
   * delivery receives the message.
   */
  datagram: 1,
  frame: 2,
  /**
   * This kind and those below: the host index and start count. The event is dropped if the host has
   * restarted since.
   */
  closed: 3,
  written: 4,
  wake: 5,
  resume: 6,
} as const

const DEFAULT_LOCATION: HostLocation = { dc: 'dc1', rack: 'rack1' }

export class Kernel<M extends Machine<C, E>, C, E extends MachineEvent> {
  /** The hosts in order of creation; bounded by the scenario. */
  readonly hosts: VirtualHost<M>[] = []
  /** All emitted events, unless `onEvent` was replaced; bounded by the length of the run. */
  readonly events: KernelEvent<E>[] = []
  /** Called for every event that a machine emits. Replace it to avoid retaining the events. */
  onEvent: (entry: KernelEvent<E>) => void = (entry) => void this.events.push(entry)
  /** Called after every step of a host's machine. */
  onStep: (host: VirtualHost<M>) => void = () => undefined
  /**
   * Used by `runAsync`. Resolves once all async code of the machines is blocked; returns undefined if
   * none is runnable.
   */
  drainPromises: () => Promise<void> | undefined = () => undefined
  readonly network: Network<M>
  /** The total number of steps of all machines. */
  steps = 0
  /** The source address of the message that is being delivered, if any. */
  private deliveringFrom: Address | undefined
  protected readonly random: Random
  private readonly options: KernelOptions<M, E>
  /** The hosts by name; bounded by the run. */
  private readonly byName = new Map<string, VirtualHost<M>>()
  private readonly heap = new EventHeap<Payload>()
  private readonly trace = new RunTrace()
  private nowMicros: Micros = 0
  private readonly networkRandom: Random
  private readonly diskRandom: Random

  constructor(options: KernelOptions<M, E>) {
    this.options = options
    this.random = Random.from(options.seed)
    this.networkRandom = this.random.fork('network')
    this.diskRandom = this.random.fork('disks')
    const links = new Links(
      this.networkRandom,
      { ...FAULT_FREE_LINK, ...options.link },
      options.links,
    )
    this.network = new Network(links, {
      deliver: (at, via, to, from, bytes) => {
        this.heap.push(
          at,
          via === 'stream' ? EVENT_KIND.frame : EVENT_KIND.datagram,
          to,
          from,
          bytes,
        )
      },
      close: (at, host, peer, why) => {
        this.heap.push(at, EVENT_KIND.closed, host.index, host.startCount, { peer, why })
      },
    })
  }

  get now(): Millis {
    return this.nowMicros / 1000
  }

  /** The host whose message caused the current step; undefined for timers and commands. */
  get sender(): VirtualHost<M> | undefined {
    return this.deliveringFrom === undefined ? undefined : this.network.at(this.deliveringFrom)
  }

  /** A hash of all events so far, as 16 hexadecimal digits. */
  get traceHash(): string {
    return this.trace.hash
  }

  /** Adds a host without starting it. */
  add(name: string, location: Partial<HostLocation> = {}): VirtualHost<M> {
    const index = this.hosts.length
    const hostId = this.drawHostId(`host ${index}`)
    const fullLocation = { ...DEFAULT_LOCATION, ...location }
    const host = new VirtualHost<M>(name, index, fullLocation, hostId, addressForIndex(index))
    this.hosts.push(host)
    this.byName.set(name, host)
    this.network.attach(host)
    return host
  }

  /** Returns the host with this name, which must exist. */
  host(name: string): VirtualHost<M> {
    return assertDefined(this.byName.get(name), `host ${name}`)
  }

  /**
   * Starts a host's process: creates its machine from the disk, and sends it the initial commands.
   */
  startProcess(host: VirtualHost<M>, commands: readonly C[]): M {
    host.resetForStart()
    // The label seeds the generator, so rewording it would change every run.
    const random = this.random.fork(`${addressForIndex(host.index)} life ${host.startCount}`)
    const node = this.options.createMachine(host, host.clock.at(this.nowMicros), random)
    host.node = node
    for (const command of commands) this.sendCommand(host, command)
    return node
  }

  /** Kills a host's process immediately. The disk is retained. */
  crash(host: VirtualHost<M>): void {
    if (host.node !== undefined) host.diedAt = this.now
    host.stopProcess()
    this.network.closeConnections(host, this.nowMicros)
  }

  breakConnection(one: VirtualHost<M>, other: VirtualHost<M>): void {
    this.network.breakConnection(one, other, this.nowMicros)
  }

  /** Wipes a host's disk, and with it the identity, so that the host restarts as a new node. */
  loseDisk(host: VirtualHost<M>): void {
    host.changeDisk(
      this.drawHostId(`${addressForIndex(host.index)} after life ${host.startCount}`),
      new Map(),
    )
  }

  /** Changes a host's address. Messages to the old address are lost from now on. */
  move(host: VirtualHost<M>, address: Address): void {
    this.network.detach(host)
    host.address = address
    this.network.attach(host)
  }

  /** Pauses a host's process, as SIGSTOP does. */
  stall(host: VirtualHost<M>, span: Millis): void {
    this.pauseUntil(host, this.nowMicros + toMicros(span))
  }

  /** Blocks a host's sockets in both directions, while its timers keep firing. */
  blockSockets(host: VirtualHost<M>, span: Millis): void {
    host.blockedUntil = Math.max(host.blockedUntil, this.nowMicros + toMicros(span))
    this.heap.push(host.blockedUntil, EVENT_KIND.resume, host.index, host.startCount, undefined)
  }

  /** Sets the processing time of each input; 0 restores full speed. */
  setInputTime(host: VirtualHost<M>, perInput: Millis): void {
    host.timePerInput = toMicros(perInput)
  }

  /** Makes hosts share `cores` cores. Each step of a machine occupies one for `step`. */
  shareCores(hosts: readonly VirtualHost<M>[], cores: number, step: Millis): Processor {
    const processor = new Processor(cores, toMicros(step))
    for (const host of hosts) host.processor = processor
    return processor
  }

  /**
   * Makes a host's clocks jump. A backward jump affects only the wall clock, which the machine
   * reads at its next start; the monotonic clock never goes back.
   */
  jumpClock(host: VirtualHost<M>, by: Millis): void {
    if (by < 0) host.wallClockOffset += by
    else host.clock.jump(this.nowMicros, by)
    this.rearm(host)
  }

  /** @param rate clock seconds per second of world time */
  setClockRate(host: VirtualHost<M>, rate: number): void {
    host.clock.setRate(this.nowMicros, rate)
    this.rearm(host)
  }

  /** Calls `callback` after `span` of world time. */
  after(span: Millis, callback: () => void): void {
    this.heap.push(
      this.nowMicros + Math.max(0, toMicros(span)),
      EVENT_KIND.callback,
      0,
      0,
      callback,
    )
  }

  /** Sends a command to a host's machine, and applies the effects. */
  sendCommand(host: VirtualHost<M>, command: C): void {
    this.drive(host, (node, now) => node.command(command, now))
  }

  /** Runs one step of a host's machine now, even if the host is paused. */
  drive(host: VirtualHost<M>, step: (node: M, now: Millis) => readonly Effect<E>[]): void {
    const { node } = host
    if (node !== undefined) this.applyEffects(host, step(node, host.clock.at(this.nowMicros)))
  }

  /** Delivers arbitrary bytes to a host, such as a malformed message or a late duplicate. */
  inject(to: Address, from: Address, bytes: Uint8Array, via: Channel = 'datagram'): void {
    const host = this.network.at(to)
    if (host !== undefined) this.deliver(host, from, bytes, via)
  }

  /**
   * Advances virtual time by `span`.
   *
   * @param maxEvents stop early after this many events
   * @returns whether the whole span has elapsed
   */
  run(span: Millis, maxEvents = Infinity): boolean {
    const until = this.nowMicros + toMicros(span)
    const { heap } = this
    for (let eventCount = 0; heap.next <= until; eventCount++) {
      if (eventCount >= maxEvents) return false
      heap.pop()
      this.nowMicros = heap.time
      this.dispatch(heap.kind, heap.a, heap.b, heap.payload)
    }
    this.nowMicros = until
    return true
  }

  /**
   * Advances time until a condition holds.
   * @returns the elapsed time; undefined if it exceeded `limit`
   */
  until(condition: () => boolean, limit: Millis, step: Millis = 50): Millis | undefined {
    const from = this.now
    while (!condition()) {
      if (this.now - from >= limit) return undefined
      this.run(step)
    }
    return this.now - from
  }

  /**
   * Like `run`, for machines with async code: time advances only once all of that code is blocked.
   */
  async runAsync(span: Millis): Promise<void> {
    const until = this.nowMicros + toMicros(span)
    const { heap } = this
    await this.drainPromises()
    while (heap.next <= until) {
      heap.pop()
      this.nowMicros = heap.time
      this.dispatch(heap.kind, heap.a, heap.b, heap.payload)
      const pending = this.drainPromises()
      if (pending !== undefined) await pending
    }
    this.nowMicros = until
  }

  /** Like `until`, for machines with async code. */
  async runAsyncUntil(
    condition: () => boolean,
    limit: Millis,
    step: Millis = 50,
  ): Promise<Millis | undefined> {
    const from = this.now
    while (!condition()) {
      if (this.now - from >= limit) return undefined
      await this.runAsync(step)
    }
    return this.now - from
  }

  /** The hosts whose processes are running. */
  get live(): VirtualHost<M>[] {
    return this.hosts.filter((host) => host.node !== undefined)
  }

  private drawHostId(purpose: string): HostId {
    const ids = this.random.fork(purpose)
    return hostIdFromWords(ids.bits(), ids.bits(), ids.bits(), ids.bits())
  }

  private dispatch(kind: number, a: number, b: number, payload: Payload): void {
    if (payload instanceof Uint8Array) {
      const host = this.network.owner(a)
      const via = kind === EVENT_KIND.frame ? 'stream' : 'datagram'
      if (host !== undefined) this.deliver(host, this.network.addressOf(b), payload, via)
      return
    }
    if (typeof payload === 'function') return payload()
    const host = at(this.hosts, a)
    if (host.startCount !== b || host.node === undefined) return
    // Only the most recently scheduled wake event counts; superseded ones stay on the heap.
    if (kind === EVENT_KIND.wake)
      return this.nowMicros === host.armedAt ? this.wake(host) : undefined
    if (kind === EVENT_KIND.resume) return this.resume(host)
    if (payload !== undefined)
      this.handleInput(
        host,
        'peer' in payload ? toClosedInput(payload) : this.completeWrite(host, payload),
      )
  }

  private deliver(host: VirtualHost<M>, from: Address, bytes: Uint8Array, via: Channel): void {
    const { node } = host
    if (node === undefined) return
    const pausedUntil = Math.max(host.pausedUntil, host.blockedUntil)
    if (this.nowMicros < pausedUntil) return host.addToBacklog({ kind: 'arrive', from, bytes, via })
    this.deliveringFrom = from
    this.applyEffects(host, node.receive(from, bytes, via, host.clock.at(this.nowMicros)))
    this.deliveringFrom = undefined
  }

  private handleInput(host: VirtualHost<M>, input: ProcessInput): void {
    if (input.kind === 'arrive') return this.deliver(host, input.from, input.bytes, input.via)
    if (this.nowMicros < host.pausedUntil) return host.addToBacklog(input)
    const { node } = host
    const now = host.clock.at(this.nowMicros)
    if (node === undefined) return
    if (input.kind === 'stored') this.applyEffects(host, node.stored(input.ticket, input.ok, now))
    else this.applyEffects(host, node.closed(input.peer, input.why, now))
  }

  private completeWrite(host: VirtualHost<M>, { ticket, key, bytes }: Write): ProcessInput {
    const ok = host.diskMode === 'works'
    if (ok) host.write(key, bytes)
    return { kind: 'stored', ticket, ok }
  }

  private wake(host: VirtualHost<M>): void {
    host.armedAt = NEVER
    const { node } = host
    if (node === undefined || this.nowMicros < host.pausedUntil) return
    // Times are rounded up to microseconds, so within the last microsecond defer to the machine's
    // own deadline.
    if (this.nowMicros + 1 < host.dueAt) return this.armAt(host, host.dueAt)
    const now = host.clock.at(this.nowMicros)
    if (node.wakeAt <= now) this.applyEffects(host, node.wake(now))
    else this.arm(host)
  }

  private pauseUntil(host: VirtualHost<M>, until: Micros): void {
    host.pausedUntil = Math.max(host.pausedUntil, until)
    this.heap.push(until, EVENT_KIND.resume, host.index, host.startCount, undefined)
  }

  /**
   * Handles the inputs that arrived during a pause in the order of a real process: messages first,
   * then timers.
   */
  private resume(host: VirtualHost<M>): void {
    while (this.nowMicros >= Math.max(host.pausedUntil, host.blockedUntil)) {
      if (host.node === undefined) return
      const input =
        host.inputsSinceTimer < MAX_INPUTS_BEFORE_TIMER ? host.takeFromBacklog() : undefined
      if (input === undefined) {
        host.inputsSinceTimer = 0
        this.wake(host)
        if (!host.hasBacklog) return
      } else {
        host.inputsSinceTimer++
        this.handleInput(host, input)
      }
    }
  }

  private applyEffects(host: VirtualHost<M>, effects: readonly Effect<E>[]): void {
    const { trace } = this
    this.steps++
    trace.addNumber(this.nowMicros)
    trace.addNumber(host.index)
    for (const effect of effects) this.applyEffect(host, effect)
    this.onStep(host)
    if (host.timePerInput > 0) this.pauseUntil(host, this.nowMicros + host.timePerInput)
    if (host.processor !== undefined) this.pauseUntil(host, host.processor.work(this.nowMicros))
    this.arm(host)
  }

  private applyEffect(host: VirtualHost<M>, effect: Effect<E>): void {
    const { trace } = this
    const sentAt = Math.max(this.nowMicros, host.blockedUntil)
    switch (effect.kind) {
      case 'send':
        trace.addBytes(effect.bytes)
        return this.network.sendDatagram(host, effect.to, effect.bytes, sentAt)
      case 'stream':
        trace.addBytes(effect.bytes)
        return this.network.sendFrame(host, effect.to, effect.bytes, sentAt, effect.hold)
      case 'persist':
        trace.addText(effect.key)
        return this.scheduleWrite(host, effect)
      case 'event':
        trace.addText(effect.event.kind)
        this.onEvent({ at: this.now, by: host.name, event: effect.event })
        if (host.exitsOnStop && this.options.isExitEvent?.(effect.event) === true) this.crash(host)
        return
      default:
        return assertNever(effect)
    }
  }

  private rearm(host: VirtualHost<M>): void {
    host.armedAt = NEVER
    this.arm(host)
  }

  private arm(host: VirtualHost<M>): void {
    const { node } = host
    if (node === undefined) return
    host.dueAt = Math.max(this.nowMicros, host.clock.when(node.wakeAt))
    this.armAt(host, host.dueAt)
  }

  private armAt(host: VirtualHost<M>, when: Micros): void {
    if (when >= host.armedAt) return
    host.armedAt = when
    this.heap.push(when, EVENT_KIND.wake, host.index, host.startCount, undefined)
  }

  private scheduleWrite(host: VirtualHost<M>, write: Write): void {
    if (host.diskMode === 'hangs') return
    const extraLatency =
      host.maxExtraWriteLatency > 0
        ? toMicros(this.diskRandom.between(0, host.maxExtraWriteLatency))
        : 0
    host.lastWriteDoneAt = Math.max(
      this.nowMicros + BASE_WRITE_LATENCY_US + extraLatency,
      host.lastWriteDoneAt,
    )
    this.heap.push(host.lastWriteDoneAt, EVENT_KIND.written, host.index, host.startCount, write)
  }
}

function toClosedInput({ peer, why }: StreamClosure): ProcessInput {
  return { kind: 'closed', peer, why }
}

function addressForIndex(index: number): Address {
  return `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}:7946`
}
