/**
 * One instance of the application. It uses only the public members of its agent: it sends numbered
 * messages, owns and asks shards, takes a lock, and campaigns for leadership. It tells the checkers
 * all that it sees.
 */
import { deferred, sleepUnlessAborted } from '../../../../src/agent/system/deferred.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { ServiceClock } from '../../../../src/base/timers.ts'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import { ChannelError } from '../../../../src/features/channels/agent/channel-error.ts'
import { LockError } from '../../../../src/features/locks/agent/lock-error.ts'
import { ShareError } from '../../../../src/features/sharding/agent/share-error.ts'
import type { Share } from '../../../../src/features/sharding/agent/shared-group.ts'
import type { ApplicationPlan } from '../ring-scenario.ts'
import type { ApplicationAgent } from '../simulated-parts/virtual-agent.ts'
import type { ChannelChecks } from './channel-checks.ts'
import type { Grant, HolderChecks } from './holder-checks.ts'
import type { ApplicationProcess } from './process.ts'
import type { ShardTerm, ShardChecks } from './shard-checks.ts'

/** What all instances of a run share. */
export interface SharedApplication {
  readonly plan: ApplicationPlan
  /** Callbacks misbehave only during `faults`. In `recovery`, each instance tries everything until it works. */
  readonly phase: 'faults' | 'recovery' | 'ended'
  readonly channels: ChannelChecks
  readonly holders: HolderChecks
  readonly shards: ShardChecks
}

export const LOCK_NAME = 'lock'
export const LEADER_NAME = 'leader'
const MEAN_SEND_PAUSE_MS: Millis = 200
const MEAN_ASK_PAUSE_MS: Millis = 400
const MEAN_LOCK_PAUSE_MS: Millis = 2000
const RECOVERY_PAUSE_MS: Millis = 1000
/** Together, a `start` and a `stop` take less than the second that a lost lock leaves them. */
const MAX_START_MS: Millis = 200
const MAX_STOP_MS: Millis = 700
/** The documented wait of a handover for requests in flight. */
const ANSWER_LIMIT_MS: Millis = 60_000
/** The default note has the process ID, which differs between runs. */
const NOTE = 'simulated'

export class ApplicationInstance {
  readonly process: ApplicationProcess
  /** What has worked since the faults ended: host IDs, shard numbers and `LOCK_NAME`. */
  readonly reached = new Set<string | number>()
  /** Whether it has left the group, the election and the channel. */
  hasEnded = false
  private readonly agent: ApplicationAgent
  private readonly clock: ServiceClock
  private readonly shared: SharedApplication
  private readonly ending = new AbortController()
  /** The last one of each shard. */
  private readonly ownerships = new Map<number, ShardTerm>()

  constructor(
    process: ApplicationProcess,
    agent: ApplicationAgent,
    clock: ServiceClock,
    shared: SharedApplication,
  ) {
    this.process = process
    this.agent = agent
    this.clock = clock
    this.shared = shared
  }

  async run(random: Random): Promise<void> {
    const leading = random.fork('leading')
    await Promise.all([
      this.useChannel(random.fork('sends'), random.fork('deliveries')),
      this.useShards(random.fork('asks'), random.fork('callbacks')),
      this.useLock(random.fork('locking')),
      this.agent.lead(LEADER_NAME, (grant) => this.work(LEADER_NAME, grant, leading), {
        note: NOTE,
        signal: this.ending.signal,
      }),
    ])
    this.hasEnded = true
  }

  private get isFaulty(): boolean {
    return this.shared.phase === 'faults'
  }

  /** @returns whether the application goes on */
  private async pause(random: Random, meanMs: Millis): Promise<boolean> {
    await this.clock.sleep(this.isFaulty ? random.between(0, 2 * meanMs) : RECOVERY_PAUSE_MS)
    if (this.shared.phase === 'ended') this.ending.abort()
    return !this.ending.signal.aborted
  }

  /** Returns what to try next: one of the choices, or after the faults all that have not worked yet. */
  private choose<T extends string | number>(random: Random, choices: readonly T[]): readonly T[] {
    return this.isFaulty ? random.sample(choices, 1) : choices.filter((it) => !this.reached.has(it))
  }

  /** Runs an operation, which may fail only with one of the library's errors, or by being aborted. */
  private async attempt(goal: string | number, operation: () => Promise<void>): Promise<void> {
    const counts = !this.isFaulty
    try {
      await operation()
      if (counts) this.reached.add(goal)
    } catch (error) {
      if (error === this.ending.signal.reason) return
      if (![ChannelError, ShareError, LockError].some((kind) => error instanceof kind)) throw error
    }
  }

  /** The body of an `answer`: mostly prompt, but it may be slow, throw or hang. */
  private async compute(random: Random, onHang?: () => void): Promise<void> {
    const draw = this.isFaulty ? random.int(50) : Infinity
    if (draw === 0) throw new Error('the application failed')
    if (draw === 1 && this.shared.plan.answersHang) {
      onHang?.()
      await deferred().promise
    }
    if (draw < 8) await this.clock.sleep(random.pick([300, 2000, 6000, 14_000]))
  }

  private async useChannel(random: Random, deliveries: Random): Promise<void> {
    const { process } = this
    const { channels } = this.shared
    const channel = this.agent.channel('news', {
      answer: (bytes, from) => {
        channels.onDelivery(process, from, decodeNumber(bytes))
        return this.compute(deliveries)
      },
    })
    const send = async (to: string): Promise<void> => {
      const number = channels.onSend(process, to)
      await channel.send(to, encodeNumber(number)).catch((error: unknown) => {
        if (error instanceof ChannelError) channels.onFailure(process, number, error.code)
        throw error
      })
      channels.onSuccess(process, number)
    }
    while (await this.pause(random, MEAN_SEND_PAUSE_MS)) {
      const others = channel.others.map(({ hostId }) => hostId)
      for (const to of this.choose(random, others)) void this.attempt(to, () => send(to))
    }
    channel.close()
  }

  private async useShards(random: Random, callbacks: Random): Promise<void> {
    const { shards, plan } = this.shared
    const group = await this.agent.share('rooms', {
      parts: plan.shards,
      start: (shard, lease) => this.startShard(shard, lease, callbacks),
      stop: (shard) => this.stopShard(shard, callbacks),
      answer: async (shard, _key, bytes) => {
        shards.onExecution(this.process, decodeNumber(bytes))
        const ownership = this.ownerships.get(shard)
        shards.onCallback(this.process, 'answer', shard, ownership)
        await this.compute(callbacks, () => shards.onAnswerHangs(ownership))
        return encodeNumber(shards.onAnswerReturns(shard, ownership))
      },
    })
    const keys = findKeyOfEachShard(group)
    const ask = async (shard: number): Promise<void> => {
      const repeatable = random.int(2) === 0
      const request = encodeNumber(shards.onAsk(repeatable))
      const response = await group.ask(keys.get(shard) ?? '', request, { repeatable })
      shards.onResponse(this.process, shard, decodeNumber(response))
    }
    while (await this.pause(random, MEAN_ASK_PAUSE_MS))
      for (const shard of this.choose(random, [...keys.keys()]))
        void this.attempt(shard, () => ask(shard))
    await group.close()
  }

  private async startShard(shard: number, lease: Grant, random: Random): Promise<void> {
    const { shards } = this.shared
    const ownership = shards.onStart(this.process, shard, lease)
    this.ownerships.set(shard, ownership)
    lease.signal.addEventListener('abort', () =>
      this.clock.after(MAX_START_MS + ANSWER_LIMIT_MS + 1, () => shards.onStopDue(ownership)),
    )
    await this.clock.sleep(random.between(0, MAX_START_MS))
    if (this.isFaulty && random.int(5) === 0) {
      ownership.term.isOver = true
      throw new Error('the application cannot load the shard')
    }
    ownership.stage = 'serving'
  }

  private async stopShard(shard: number, random: Random): Promise<void> {
    const { shards, plan } = this.shared
    const ownership = this.ownerships.get(shard)
    shards.onCallback(this.process, 'stop', shard, ownership)
    if (ownership === undefined) return
    if (this.isFaulty && plan.stopsHang && random.int(3) === 0) {
      ownership.stage = 'hanging'
      shards.onStopHangs()
      await deferred().promise
    }
    ownership.stage = 'stopping'
    await this.clock.sleep(random.between(0, MAX_STOP_MS))
    ownership.stage = 'saved'
    ownership.term.isOver = true
    if (this.isFaulty && random.int(6) === 0) throw new Error('the application failed')
  }

  private async useLock(random: Random): Promise<void> {
    const hold = async (): Promise<void> => {
      // A request that times out loses its place in the queue, so only a patient one must succeed.
      const wait = this.isFaulty ? random.pick([0, 500, 5000]) : undefined
      const lock = await this.agent.lock(LOCK_NAME, {
        wait,
        signal: this.ending.signal,
        note: NOTE,
      })
      await this.work(LOCK_NAME, lock, random)
      await lock.release()
    }
    while (await this.pause(random, MEAN_LOCK_PAUSE_MS))
      if (this.isFaulty || !this.reached.has(LOCK_NAME)) await this.attempt(LOCK_NAME, hold)
  }

  /** Works under a grant until it is done or is told to stop, which it may be slow to do. */
  private async work(name: string, grant: Grant, random: Random): Promise<void> {
    const term = this.shared.holders.onGrant(this.process, name, grant)
    const durations = name === LEADER_NAME ? [5000, Infinity] : [0, 300, 3000, 12_000]
    const duration = this.isFaulty || name === LEADER_NAME ? random.pick(durations) : 0
    await sleepUnlessAborted(this.clock, duration, grant.signal)
    if (this.isFaulty && grant.signal.aborted) await this.clock.sleep(random.pick([0, 500, 4000]))
    term.isOver = true
  }
}

function findKeyOfEachShard(group: Share): Map<number, string> {
  const keys = new Map<number, string>()
  for (let i = 0; keys.size < group.parts; i++) keys.set(group.partOf(`key${i}`), `key${i}`)
  return keys
}

function encodeNumber(number: number): Uint8Array {
  return encodeUtf8(String(number))
}

function decodeNumber(bytes: Uint8Array): number {
  return Number(readUtf8(bytes))
}
