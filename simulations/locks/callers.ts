/**
 * Simulated lock clients, several per agent. Each client acquires a lock, increments a counter
 * using the fencing token, releases the lock and repeats. Some clients cancel while waiting, and
 * some write after they have lost the lock.
 *
 * Some clients model external commands: separate processes that keep running while their agent is
 * paused or dead, and that take time to stop.
 */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { DRIFT, ENDING, PARTING, SILENCE } from '../../src/cluster/locks/times.js'
import type { LockClaim, LockEvent } from '../../src/cluster/locks/lock-event.js'
import type { LockCount } from './lock-counts.js'
import type { Holding, LockChecks } from './lock-checks.js'
import type { LockLoad } from './lock-scenario.js'
import type { VirtualLockHost, LockWorld } from './lock-world.js'
import { Pauses } from './pauses.js'

interface Caller {
  readonly host: VirtualLockHost
  readonly life: number
  readonly name: string
  readonly claim: number
  /** Whether this is the final request of a run, after which the client makes no more. */
  readonly isLast: boolean
  /** How long the client holds the lock. If undefined, the duration is random. */
  readonly span: Millis | undefined
  readonly isCommand: boolean
  holding: Holding | undefined
}

/** Interval between the heartbeats that an agent sends to an external command. */
const BEAT: Millis = 300

/** Number of locks that a client requests in one batch. */
const TOGETHER = 3
/**
 * No batches are requested at or above this many clients, because each lock in a batch continues as
 * a separate client.
 */
const CROWD = 200

export class Callers {
  private readonly world: LockWorld
  private readonly checks: LockChecks
  private readonly random: Random
  private readonly load: LockLoad
  /** Keyed by request ID; bounded by the clients of the load. */
  private readonly callers = new Map<number, Caller>()
  private claims = 0
  private names = 0
  private readonly pauses: Pauses
  private readonly commands: Random

  constructor(world: LockWorld, checks: LockChecks, random: Random, load: LockLoad) {
    this.world = world
    this.checks = checks
    this.random = random
    this.load = load
    this.pauses = new Pauses(world, random, load.pause)
    this.commands = random.fork('commands')
  }

  /** Starts the clients of an agent that has just started. */
  begin(host: VirtualLockHost): void {
    this.pauses.begin(host, this.load.callers, () => this.askForSome(host))
  }

  /** Stops the clients of an agent that is shutting down gracefully. Their work ends at once. */
  end(host: VirtualLockHost): void {
    for (const caller of this.callers.values()) if (caller.host === host) this.forget(caller)
  }

  /**
   * Handles the crash of an agent. Its external commands stop only after they miss its heartbeats.
   */
  kill(host: VirtualLockHost): void {
    for (const caller of this.callers.values()) {
      if (caller.host !== host) continue
      const silence = caller.isCommand ? this.commands.between(0, SILENCE) : 0
      this.forget(caller, false, silence)
    }
  }

  /**
   * Stops making requests. Clients that hold a lock still release it, and waiting clients cancel.
   */
  stop(): void {
    this.pauses.end()
    const waiting = [...this.callers.values()].filter(({ holding }) => holding === undefined)
    for (const caller of waiting) this.giveUp(caller)
  }

  /** Requests each of these locks once, at the end of a run. */
  askForAll(host: VirtualLockHost, names: readonly string[], span: Millis = 1): void {
    this.ask(host, names, true, span)
  }

  /** Whether any client holds this lock. */
  hasLock(name: string): boolean {
    return [...this.callers.values()].some(
      (each) => each.name === name && each.holding !== undefined,
    )
  }

  /** Returns the names of the agents whose clients hold this lock or wait for it. */
  wanting(name: string): readonly string[] {
    return [...this.callers.values()].flatMap((each) =>
      each.name === name ? [each.host.name] : [],
    )
  }

  /** Descriptions of the clients that have not finished, for failure messages. */
  get waiting(): readonly string[] {
    return [...this.callers.values()].map(({ host, name }) => `${host.name} for ${name}`)
  }

  told(host: VirtualLockHost, event: LockEvent): void {
    if (event.kind === 'lock.granted') return this.granted(event)
    if (event.kind !== 'lock.lost') return
    const caller = this.callers.get(event.claim)
    if (caller === undefined) return
    this.checks.count(
      event.why === 'silence' ? 'locks lost by silence' : 'locks lost by beginning anew',
    )
    const isLate =
      this.world.isLate(host) &&
      this.checks.excuses.allow('a process that stood still learns late that its lock is lost')
    this.forget(caller, event.why === 'silence' && !isLate, 0)
    if (caller.isLast) this.askForAll(host, [caller.name], caller.span)
    else this.pauses.before(host, caller.life, () => this.askForSome(host))
  }

  private granted({ claim, name, token }: Extract<LockEvent, { kind: 'lock.granted' }>): void {
    const caller = this.callers.get(claim)
    if (caller === undefined)
      return this.checks.broken('claims', name, `token ${token} for a cancelled lock request`)
    const { host } = caller
    const holding = { host: host.name, claim, name, token, isCommand: caller.isCommand }
    caller.holding = holding
    this.checks.granted(holding)
    const counter = this.checks.counterOf(name)
    const value = counter.read(token)
    const span = caller.span ?? this.random.between(0, this.load.hold)
    // The write arrives even if the lock was lost or the process has exited in the meantime.
    this.world.after(this.random.between(0, span), () => this.count(holding, value))
    this.world.whenAwake(host, caller.life, span, () => this.giveBack(caller))
    if (caller.isCommand) this.listen(caller, this.world.now)
  }

  /**
   * Stops an external command if its agent sends no heartbeat for too long. The agent releases the
   * lock some time later.
   */
  private listen(caller: Caller, heard: Millis): void {
    const { world } = this
    const { host, life, claim } = caller
    world.after(BEAT, () => {
      if (this.callers.get(claim) !== caller) return
      const last = world.mayBeat(host) ? world.now : heard
      if (world.now - last < SILENCE) return this.listen(caller, last)
      this.checks.count('commands ended by silence')
      this.forget(caller, false, 0)
      world.whenAwake(host, life, PARTING, () => {
        world.tell(host, { kind: 'lock.release', claims: [claim] })
        if (caller.isLast) this.askForAll(host, [caller.name], caller.span)
        else this.pauses.before(host, life, () => this.askForSome(host))
      })
    })
  }

  private count(holding: Holding, value: number | undefined): void {
    const { host, name, token } = holding
    const how = value === undefined ? 'refused' : this.checks.counterOf(name).write(token, value)
    if (how === 'lost')
      return this.checks.broken('counter', host, `${name} lost a count under token ${token}`)
    this.checks.count(how === 'written' ? 'counted by token' : 'refused by token')
  }

  private giveBack(caller: Caller): void {
    if (this.callers.has(caller.claim)) this.leave(caller, 'locks given back')
  }

  private giveUp(caller: Caller): void {
    if (caller.holding === undefined && this.callers.has(caller.claim))
      this.leave(caller, 'attempts given up')
  }

  private leave(caller: Caller, how: LockCount): void {
    this.checks.count(how)
    this.forget(caller)
    this.world.tell(caller.host, { kind: 'lock.release', claims: [caller.claim] })
    this.pauses.before(caller.host, caller.life, () => this.askForSome(caller.host))
  }

  private askForSome(host: VirtualLockHost): void {
    const isMany = this.load.callers > 1 && this.random.int(6) === 0
    const several = isMany && this.callers.size < CROWD
    this.ask(host, this.draw(several ? TOGETHER : 1), false)
  }

  private draw(count: number): string[] {
    const { names, once } = this.load
    if (this.random.between(0, 1) < once) return [`once ${++this.names}`]
    const all = Array.from({ length: names }, (_, number) => `lock ${number + 1}`)
    return this.random.sample(all, count)
  }

  private ask(
    host: VirtualLockHost,
    names: readonly string[],
    isLast: boolean,
    span?: Millis,
  ): void {
    const claims = names.map((name): LockClaim => ({ claim: ++this.claims, name, note: host.name }))
    const { life } = host
    for (const { claim, name } of claims) {
      const isCommand = this.commands.int(2) === 0
      const caller = { host, life, name, claim, isLast, span, isCommand, holding: undefined }
      this.callers.set(claim, caller)
      if (isLast || this.random.between(0, 1) >= this.load.hasty) continue
      const patience: Millis = this.random.between(0, 2 * this.load.hold)
      this.world.whenAwake(host, life, patience, () => this.giveUp(caller))
    }
    this.world.tell(host, { kind: 'lock.acquire', claims })
  }

  /**
   * Removes a client and records when its work under the lock ends.
   * @param toldAfter delay until an external command is signalled to stop, or undefined if its work
   *   is done
   */
  private forget(caller: Caller, expired = false, toldAfter?: Millis): void {
    const { claim, holding, isCommand } = caller
    this.callers.delete(claim)
    if (holding === undefined) return
    if (expired) this.checks.expired(holding)
    if (!isCommand || toldAfter === undefined) return this.checks.ended(holding)
    this.checks.count('commands told to end')
    const ending = this.commands.between(0, ENDING * (1 - DRIFT))
    this.world.after(toldAfter + ending, () => this.checks.ended(holding))
  }
}
