/** A simulated cluster of agents that have only locks. */
import { assert, known } from '../../src/base/assert.js'
import type { Address, Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import type { HostId } from '../../src/gossip/identity.js'
import { DRIFT, sessionTtl, SILENCE } from '../../src/cluster/locks/times.js'
import { DATAGRAM_MAX } from '../../src/gossip/dissemination/message-sender.js'
import { NO_LOCKS, restoreLocks } from '../../src/cluster/locks/voter.js'
import type { LockEvent } from '../../src/cluster/locks/lock-event.js'
import { majority, type LockVoters } from '../../src/cluster/record/record.js'
import { microsOf } from '../clock.js'
import type { VirtualHost } from '../host.js'
import { Kernel } from '../kernel.js'
import type { Link } from '../links.js'
import { Committees } from './committees.js'
import { LockAgent, type LockInput } from './lock-agent.js'

export type VirtualLockHost = VirtualHost<LockAgent>

export interface LockWorldOptions {
  readonly seed: number
  readonly agents: readonly string[]
  /** So many of the first agents are the first voters. */
  readonly voters: number
  readonly ttl: Millis
  /** Of agents that have another one, by name. */
  readonly ttls?: Readonly<Record<string, Millis>>
  /** The longest that agents are taken to have. */
  readonly usualTtl?: Millis
  readonly link: Partial<Link>
  readonly isWild: boolean
  /** The longest time until an agent learns of new voters. */
  readonly news: Millis
}

/** The time until an agent learns of new voters when a message has shown that there are some. */
const CATCHING_UP: Millis = 20
/** How often an agent that is cut off tries to fetch a newer ring record. */
const RECORD_RETRY_MS: Millis = 100
/** Time between two looks whether a process that stands still has gone on. */
const AGAIN: Millis = 1
/** A timer that is looked at within this time is not late. */
const ON_TIME = microsOf(1)
/** The generations reserved for each start of a host, which are more than it uses. */
const GENERATIONS = 1000
/** The wall time at the beginning of the world, in epoch milliseconds. */
const EPOCH = 1_700_000_000_000

export class LockWorld extends Kernel<LockAgent, LockInput, LockEvent> {
  /** Of the newest ring. */
  committees: Committees
  /** How many rings there were before it. */
  private ended = 0
  /** The agents that are still in one of them; bounded by the agents. */
  private readonly former = new Map<VirtualLockHost, Committees>()
  /** The first life of a host under its present host id; bounded by the agents. */
  private readonly born = new Map<HostId, number>()
  private readonly settings: LockWorldOptions
  private readonly chance: Random
  /** The newest record that each agent knows, as an index into `committees.seats`; bounded by the agents. */
  private readonly acted = new Map<VirtualLockHost, number>()
  /** Bounded by the agents. */
  private readonly addresses = new Map<HostId, Address>()

  constructor(options: LockWorldOptions) {
    super({ ...options, birth: (host, now, random) => this.birth(host, now, random) })
    this.settings = options
    this.chance = this.random.fork('news')
    for (const name of options.agents) {
      const { hostId, address } = this.add(name)
      this.addresses.set(hostId, address)
    }
    this.committees = new Committees(this.idsOf(options.agents.slice(0, options.voters)))
  }

  /**
   * These agents, which keep nothing, found another ring, since they have forgotten theirs. The others stay in that one.
   *
   * @param voters at most so many of them are the first voters
   */
  foundAnew(hosts: readonly VirtualLockHost[], voters: number): void {
    const { committees } = this
    for (const host of this.hosts) if (!this.former.has(host)) this.former.set(host, committees)
    this.ended++
    for (const host of hosts) this.renew(host)
    this.committees = new Committees(hosts.slice(0, voters).map(({ hostId }) => hostId))
  }

  /** The wall clock of all agents, in epoch milliseconds. */
  get wallTime(): number {
    return EPOCH + this.now
  }

  /** Whether an agent is in a ring that has ended. */
  isBehind(host: VirtualLockHost): boolean {
    return this.former.has(host)
  }

  /** Gives an agent that has ended a new host id, and a place in the newest ring. */
  renew(host: VirtualLockHost): void {
    this.loseDisk(host)
    this.born.set(host.hostId, host.life + 1)
    this.addresses.set(host.hostId, host.address)
    this.former.delete(host)
    this.acted.delete(host)
  }

  idsOf(names: readonly string[]): HostId[] {
    return names.map((name) => this.host(name).hostId)
  }

  /** Starts an agent with the last record that it knew. It learns of newer ones after a while. */
  start(host: VirtualLockHost): void {
    this.begin(host, [{ kind: 'seat', seats: this.seatsOf(host) }])
    this.hearNews(host)
  }

  /** Lets every agent learn of the newest voters after a while. */
  announce(): void {
    for (const host of this.hosts) this.hearNews(host)
  }

  /** Delivers the newest ring record to every running agent at once, also through partitions. */
  learnAll(): void {
    for (const host of this.live) this.learn(host, true)
  }

  /** Delivers one ring record, by its index in `committees.seats`, whatever the network does. */
  deliverRecord(host: VirtualLockHost, index: number): void {
    this.acted.set(host, index)
    this.tell(host, { kind: 'seat', seats: this.seatsOf(host) })
  }

  /** Makes the next start of an agent use an earlier ring record, as a stale disk does. */
  rollBackRecord(host: VirtualLockHost, index: number): void {
    this.acted.set(host, Math.min(index, this.recordIndex(host)))
  }

  /** The index in `committees.seats` of the newest ring record that an agent has. */
  recordIndex(host: VirtualLockHost): number {
    return this.acted.get(host) ?? 0
  }

  /** Does something on a host after `span`, or later if it stands still then, unless its process has ended. */
  whenAwake(host: VirtualLockHost, life: number, span: Millis, act: () => void): void {
    this.after(span, () => {
      if (host.node === undefined || host.life !== life) return
      if (this.isAwake(host)) act()
      else this.whenAwake(host, life, AGAIN, act)
    })
  }

  /** Whether a process runs and has looked at its timers. */
  isAwake({ node, heldUntil, keeps, dueAt }: VirtualLockHost): boolean {
    const now = microsOf(this.now)
    return node !== undefined && heldUntil <= now && !keeps && dueAt > now
  }

  /** Whether a process acts on a timer later than it wanted, or has just gone on after it stood still. */
  isLate({ heldUntil, dueAt }: VirtualLockHost): boolean {
    const now = microsOf(this.now)
    return now - dueAt > ON_TIME || (heldUntil > 0 && now - heldUntil < microsOf(AGAIN))
  }

  /** Whether an agent gives its clients a sign of life: they trust in their locks for a while after it. */
  mayBeat(host: VirtualLockHost): boolean {
    const { node, clock } = host
    const now = clock.at(microsOf(this.now))
    return node !== undefined && this.isAwake(host) && node.locks.heldUntil >= now + SILENCE
  }

  private seatsOf(host: VirtualLockHost): LockVoters {
    const { seats } = this.former.get(host) ?? this.committees
    return known(seats[this.recordIndex(host)], 'a committee')
  }

  private hearNews(host: VirtualLockHost): void {
    this.after(this.chance.between(0, this.settings.news), () => this.learn(host))
  }

  /** Delivers the newest ring record as soon as the agent is awake and the network allows it. */
  private learn(host: VirtualLockHost, ignoresNetwork = false): void {
    const { committees } = this
    const { life } = host
    this.whenAwake(host, life, 0, () => {
      const newest = committees.seats.length - 1
      if (this.recordIndex(host) === newest || this.isBehind(host)) return
      if (committees !== this.committees) return
      if (ignoresNetwork || this.canLearn(host, newest)) this.deliverRecord(host, newest)
      else this.whenAwake(host, life, RECORD_RETRY_MS, () => this.learn(host))
    })
  }

  /**
   * Whether a ring record can reach an agent: from a running agent that has it, or from a majority
   * of the members, which is where records are decided.
   */
  private canLearn(host: VirtualLockHost, index: number): boolean {
    const members = this.hosts.filter((each) => !this.isBehind(each))
    const reachable = members.filter(
      (each) => each === host || (this.isLinkUp(host, each) && this.isLinkUp(each, host)),
    )
    return (
      reachable.length >= majority(members.length) ||
      reachable.some((each) => each.node !== undefined && this.recordIndex(each) === index)
    )
  }

  private isLinkUp(from: VirtualLockHost, to: VirtualLockHost): boolean {
    const { passes, barriers } = this.network
    return passes(from, to) && barriers.loss(from.index, to.index, microsOf(this.now)) < 1
  }

  private birth(host: VirtualLockHost, now: Millis, random: Random): LockAgent {
    const restored = host.disk.size === 0 ? NO_LOCKS : restoreLocks(host.disk)
    assert(typeof restored !== 'string', 'a disk that can be read')
    return new LockAgent(
      {
        self: host.hostId,
        ttl: this.settings.ttls?.[host.name] ?? this.settings.ttl,
        usualTtl: this.settings.usualTtl,
        restored,
        isNew: host.life === (this.born.get(host.hostId) ?? 1),
        forgotten: sessionTtl(this.settings.ttl) * (1 + DRIFT),
        ring: this.ended.toString(16),
        datagram: DATAGRAM_MAX,
        random,
        members: {
          addressOf: (hostId) => this.addresses.get(hostId),
          isPresent: () => true,
          isForgetful: () => this.ended > 0,
          time: () => this.wallTime,
        },
        generation: host.life * GENERATIONS,
        isWild: this.settings.isWild,
        onBehind: () => this.after(CATCHING_UP, () => this.learn(host)),
      },
      now,
    )
  }
}
