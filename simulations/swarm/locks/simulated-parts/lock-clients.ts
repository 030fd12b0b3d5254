/**
 * Simulated lock clients, several per agent. Each client acquires a lock, increments a counter
 * using the fencing token, releases the lock and repeats. Some clients cancel while waiting, and
 * some write after they have lost the lock.
 *
 * Some clients model external commands: separate processes that keep running while their agent is
 * paused or dead, and that take time to stop.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import {
  MAX_CLOCK_DRIFT,
  CLIENT_STOP_MS,
  CLIENT_HEARTBEAT_TIMEOUT_MS,
} from '../../../../src/locks/timing.ts'
import { WORK_STOP_MS } from '../../../../src/cluster/lock-durations.ts'
import type { AcquireRequest, LockEvent } from '../../../../src/locks/lock-event.ts'
import type { LockCount } from '../lock-counts.ts'
import type { FencedCounter } from '../checkers/fenced-counter.ts'
import type { ObservedHeldLock, LockChecks } from '../checkers/lock-checks.ts'
import type { LockLoad } from '../lock-scenario.ts'
import type { VirtualLockHost, LockWorld } from './lock-world.ts'
import { RequestScheduler } from './request-scheduler.ts'

interface SimulatedLockClient {
  readonly host: VirtualLockHost
  /** The host's start count when the client was created. A restart ends the client. */
  readonly startCount: number
  readonly name: string
  /** The ID of the lock request. */
  readonly claim: number
  /** Whether this is the final request of a run, after which the client makes no more. */
  readonly isFinal: boolean
  /** How long the client holds the lock. If undefined, the duration is random. */
  readonly holdMs: Millis | undefined
  /** Whether the client models an external command. */
  readonly isCommand: boolean
  heldLock: ObservedHeldLock | undefined
}

/** Interval between the heartbeats that an agent sends to an external command. */
const HEARTBEAT_INTERVAL_MS: Millis = 300

/** Number of locks that a client requests in one batch. */
const LOCKS_PER_BATCH = 3
/**
 * No batches are requested at or above this many clients, because each lock in a batch continues as
 * a separate client.
 */
const MAX_CLIENTS_FOR_BATCHES = 200

export class SimulatedLockClients {
  private readonly world: LockWorld
  private readonly checks: LockChecks
  private readonly random: Random
  private readonly load: LockLoad
  /** Keyed by request ID; bounded by the clients of the load. */
  private readonly clients = new Map<number, SimulatedLockClient>()
  /** Request IDs rise with time. */
  lastRequestId = 0
  private uniqueNameCount = 0
  private readonly pauses: RequestScheduler
  private readonly commandRandom: Random

  constructor(world: LockWorld, checks: LockChecks, random: Random, load: LockLoad) {
    this.world = world
    this.checks = checks
    this.random = random
    this.load = load
    this.pauses = new RequestScheduler(world, random, load.pause)
    this.commandRandom = random.fork('commands')
  }

  /** Starts the clients of an agent that has just started. */
  startOnHost(host: VirtualLockHost): void {
    this.pauses.scheduleFirstRequests(host, this.load.clientsPerAgent, () =>
      this.requestRandomLocks(host),
    )
  }

  /** Stops the clients of an agent that is shutting down gracefully. Their work ends at once. */
  stopOnHost(host: VirtualLockHost): void {
    for (const client of this.clients.values()) if (client.host === host) this.removeClient(client)
  }

  /**
   * Handles the crash of an agent. Its external commands stop only after they miss its heartbeats.
   */
  kill(host: VirtualLockHost): void {
    for (const client of this.clients.values()) {
      if (client.host !== host) continue
      const detectionDelay = client.isCommand
        ? this.commandRandom.between(0, CLIENT_HEARTBEAT_TIMEOUT_MS)
        : 0
      this.removeClient(client, false, detectionDelay)
    }
  }

  /**
   * Stops making requests. Clients that hold a lock still release it, and waiting clients cancel.
   */
  stop(): void {
    this.pauses.stop()
    const waiting = [...this.clients.values()].filter(({ heldLock }) => heldLock === undefined)
    for (const client of waiting) this.cancelRequest(client)
  }

  /** Like `stop`, but only until `resume`. The clients of a paused agent cancel when it wakes. */
  suspend(): void {
    this.pauses.suspend()
    for (const client of this.clients.values())
      this.world.whenAwake(client.host, client.startCount, 0, () => this.cancelRequest(client))
  }

  resume(): void {
    this.pauses.resume()
  }

  /** Requests each of these locks once, at the end of a run. */
  requestFinalLocks(host: VirtualLockHost, names: readonly string[], durationMs: Millis = 1): void {
    this.requestLocks(host, names, true, durationMs)
  }

  /** Whether any client holds this lock. */
  hasLock(name: string): boolean {
    return [...this.clients.values()].some(
      (each) => each.name === name && each.heldLock !== undefined,
    )
  }

  /** Returns the names of the agents whose clients hold this lock or wait for it. */
  hostsRequesting(name: string): readonly string[] {
    return [...this.clients.values()].flatMap((each) =>
      each.name === name ? [each.host.name] : [],
    )
  }

  /** Descriptions of the clients that have not finished, for failure messages. */
  get waiting(): readonly string[] {
    return [...this.clients.values()].map(({ host, name }) => `${host.name} for ${name}`)
  }

  handleEvent(host: VirtualLockHost, event: LockEvent): void {
    if (event.kind === 'lock.granted') return this.handleGrant(event)
    if (event.kind !== 'lock.lost') return
    const client = this.clients.get(event.claim)
    if (client === undefined) return
    this.checks.count(event.why === 'silence' ? 'leases expired' : 'locks lost in a reset')
    const isLate =
      this.world.isLate(host) &&
      this.checks.exemptions.allow('a paused process learns late that its lock is lost')
    this.removeClient(client, event.why === 'silence' && !isLate, 0)
    if (client.isFinal) this.requestFinalLocks(host, [client.name], client.holdMs)
    else this.pauses.schedule(host, client.startCount, () => this.requestRandomLocks(host))
  }

  private handleGrant({ claim, name, token }: Extract<LockEvent, { kind: 'lock.granted' }>): void {
    const client = this.clients.get(claim)
    if (client === undefined)
      return this.checks.reportViolation(
        'claims',
        name,
        `token ${token} for a cancelled lock request`,
      )
    const { host } = client
    const heldLock = { host: host.name, claim, name, token, isCommand: client.isCommand }
    client.heldLock = heldLock
    this.checks.recordGrant(heldLock)
    const counter = this.checks.getCounter(name)
    const value = counter.read(token)
    const durationMs = client.holdMs ?? this.random.between(0, this.load.hold)
    // The write arrives even if the lock was lost or the process has exited in the meantime.
    this.world.after(this.random.between(0, durationMs), () =>
      this.incrementCounter(counter, heldLock, value),
    )
    this.world.whenAwake(host, client.startCount, durationMs, () => this.release(client))
    if (client.isCommand) this.watchHeartbeats(client, this.world.now)
  }

  /**
   * Stops an external command if its agent sends no heartbeat for too long. The agent releases the
   * lock some time later.
   */
  private watchHeartbeats(client: SimulatedLockClient, lastHeartbeatAt: Millis): void {
    const { world } = this
    const { host, startCount, claim } = client
    world.after(HEARTBEAT_INTERVAL_MS, () => {
      if (this.clients.get(claim) !== client) return
      const last = world.canSendHeartbeat(host) ? world.now : lastHeartbeatAt
      if (world.now - last < CLIENT_HEARTBEAT_TIMEOUT_MS) return this.watchHeartbeats(client, last)
      this.checks.count('commands timed out')
      this.removeClient(client, false, 0)
      world.whenAwake(host, startCount, CLIENT_STOP_MS, () => {
        world.sendCommand(host, { kind: 'lock.release', claims: [claim] })
        if (client.isFinal) this.requestFinalLocks(host, [client.name], client.holdMs)
        else this.pauses.schedule(host, startCount, () => this.requestRandomLocks(host))
      })
    })
  }

  private incrementCounter(
    counter: FencedCounter,
    heldLock: ObservedHeldLock,
    value: number | undefined,
  ): void {
    const { host, name, token } = heldLock
    const outcome = value === undefined ? 'refused' : counter.write(token, value)
    if (outcome === 'lost')
      return this.checks.reportViolation(
        'counter',
        host,
        `${name} lost a count under token ${token}`,
      )
    this.checks.count(outcome === 'written' ? 'fenced writes accepted' : 'fenced writes rejected')
  }

  private release(client: SimulatedLockClient): void {
    if (this.clients.has(client.claim)) this.releaseAndContinue(client, 'locks released')
  }

  private cancelRequest(client: SimulatedLockClient): void {
    if (client.heldLock === undefined && this.clients.has(client.claim))
      this.releaseAndContinue(client, 'requests cancelled')
  }

  private releaseAndContinue(client: SimulatedLockClient, outcome: LockCount): void {
    this.checks.count(outcome)
    this.removeClient(client)
    this.world.sendCommand(client.host, { kind: 'lock.release', claims: [client.claim] })
    this.pauses.schedule(client.host, client.startCount, () => this.requestRandomLocks(client.host))
  }

  private requestRandomLocks(host: VirtualLockHost): void {
    const wantsBatch = this.load.clientsPerAgent > 1 && this.random.int(6) === 0
    const isBatch = wantsBatch && this.clients.size < MAX_CLIENTS_FOR_BATCHES
    this.requestLocks(host, this.pickLockNames(isBatch ? LOCKS_PER_BATCH : 1), false)
  }

  private pickLockNames(count: number): string[] {
    const { names, uniqueNameShare } = this.load
    if (this.random.between(0, 1) < uniqueNameShare) return [`once ${++this.uniqueNameCount}`]
    const all = Array.from({ length: names }, (_, number) => `lock ${number + 1}`)
    return this.random.sample(all, count)
  }

  private requestLocks(
    host: VirtualLockHost,
    names: readonly string[],
    isFinal: boolean,
    durationMs?: Millis,
  ): void {
    const claims = names.map((name): AcquireRequest => ({
      claim: ++this.lastRequestId,
      name,
      note: host.name,
      // These clients wait all the same, so the checks see what follows a query to the holder.
      isTry: this.lastRequestId % 3 === 0,
    }))
    const startCount = host.startCount
    for (const { claim, name } of claims) {
      const isCommand = this.commandRandom.int(2) === 0
      const client = {
        host,
        startCount,
        name,
        claim,
        isFinal,
        holdMs: durationMs,
        isCommand,
        heldLock: undefined,
      }
      this.clients.set(claim, client)
      if (isFinal || this.random.between(0, 1) >= this.load.cancelledShare) continue
      const timeout: Millis = this.random.between(0, 2 * this.load.hold)
      this.world.whenAwake(host, startCount, timeout, () => this.cancelRequest(client))
    }
    this.world.sendCommand(host, { kind: 'lock.acquire', claims })
  }

  /**
   * Removes a client and records when its work under the lock ends.
   * @param stopSignalDelay delay until an external command is signalled to stop, or undefined if
   *   its work is done
   */
  private removeClient(
    client: SimulatedLockClient,
    expired = false,
    stopSignalDelay?: Millis,
  ): void {
    const { claim, heldLock, isCommand } = client
    this.clients.delete(claim)
    if (heldLock === undefined) return
    if (expired) this.checks.recordExpiry(heldLock)
    if (!isCommand || stopSignalDelay === undefined) return this.checks.recordWorkEnd(heldLock)
    this.checks.count('commands signalled')
    const stopDuration = this.commandRandom.between(0, WORK_STOP_MS * (1 - MAX_CLOCK_DRIFT))
    this.world.after(stopSignalDelay + stopDuration, () => this.checks.recordWorkEnd(heldLock))
  }
}
