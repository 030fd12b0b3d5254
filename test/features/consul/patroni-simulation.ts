/**
 * Simulates Patroni on a few hosts, each running the real store of `src/features/consul/agent` over
 * simulated lock voters, under restarts, pauses and partitions. Checks two invariants: no second
 * leader is elected while the first one's session lasts, and no read returns a lower index than an
 * earlier read.
 */
import { handleConsulCall } from '../../../src/features/consul/agent/kv-session-handlers.ts'
import { ConsulStore } from '../../../src/features/consul/agent/consul-store.ts'
import type { ValueResponse, QueryFailure } from '../../../src/features/locks/agent/locks.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import type { ServiceClock } from '../../../src/base/timers.ts'
import type { ValueCommand } from '../../../src/locks/lock-event.ts'
import { noServices } from '../services/no-services.ts'
import { VirtualPromises } from '../../../simulations/swarm/ring/simulated-parts/virtual-promises.ts'
import { injectDisturbance, type Disturbance } from '../../../simulations/engine/disturbance.ts'
import {
  LockWorld,
  type VirtualLockHost,
} from '../../../simulations/swarm/locks/simulated-parts/lock-world.ts'
import { createTestScope } from '../../agent/test-scope.ts'

/** The TTL that Patroni requests. As in Consul, a session lasts twice as long after a renewal. */
const SESSION_TTL = '10s'
const SESSION_LIFETIME_MS: Millis = 20_000
const LOOP_INTERVAL_MS: Millis = 2000
const LEADER_PATH = '/v1/kv/service/shop/leader'
/** The minimum timer delay, as in Node.js. */
const MIN_TIMER_MS: Millis = 1
/** Longer than a session's lifetime, so that some sessions expire. */
const MAX_FAULT_MS: Millis = 40_000

export interface PatroniOutcome {
  readonly violations: readonly string[]
  /** The number of leader changes. */
  readonly leaders: number
  readonly reads: number
}

/** @param span the virtual time for which faults are injected */
export async function runPatroni(seed: number, durationMs: Millis): Promise<PatroniOutcome> {
  const run = new PatroniSimulation(seed)
  await run.runWithFaults(durationMs)
  return run
}

class PatroniSimulation implements PatroniOutcome {
  readonly violations: string[] = []
  leaders = 0
  reads = 0
  private readonly random: Random
  private readonly world: LockWorld
  private readonly promises = new VirtualPromises()
  /** Response callbacks by query ID; bounded by the requests in flight. */
  private readonly pendingQueries = new Map<
    number,
    (response: ValueResponse | QueryFailure) => void
  >()
  private queries = 0
  /** The session of the latest leader, and the earliest time at which it may expire. */
  private leader = { name: '', until: 0 }
  /** The highest index returned by any read of the leader key. */
  private highestReadIndex = 0

  constructor(seed: number) {
    this.random = Random.from(seed).fork('patroni')
    const agents = ['n1', 'n2', 'n3', 'n4'].slice(0, this.random.pick([3, 4]))
    const options = { ttl: 2000, link: {}, usesDatagrams: false, maxConfigurationDelay: 20 }
    const world = new LockWorld({ ...options, seed, agents, voters: 3 })
    this.world = world
    world.drainPromises = () => this.promises.drain()
    world.onEvent = ({ by, event }) => {
      if (event.kind !== 'lock.text' && event.kind !== 'lock.unanswered') return
      this.pendingQueries.get(event.query)?.(event)
      this.pendingQueries.delete(event.query)
      this.schedulePromises(by)
    }
    for (const host of world.hosts) this.start(host)
  }

  async runWithFaults(durationMs: Millis): Promise<void> {
    const { world, random } = this
    while (world.now < durationMs && this.violations.length === 0) {
      await world.runAsync(random.between(1000, 20_000))
      injectDisturbance(world, this.pickFault(), (host) => this.start(host))
    }
  }

  private pickFault(): Disturbance {
    const { random, world } = this
    const nodes = [random.pick(world.hosts).name]
    const others = world.hosts.map(({ name }) => name).filter((name) => !nodes.includes(name))
    const durationMs = random.between(100, MAX_FAULT_MS)
    return random.pick<Disturbance>([
      { kind: 'restart', nodes, disk: 'kept' },
      { kind: 'stall', nodes, span: durationMs },
      { kind: 'partition', sides: [nodes], span: durationMs },
      { kind: 'cut', from: nodes, to: others, span: durationMs },
      { kind: 'cut', from: others, to: nodes, span: durationMs },
    ])
  }

  private start(host: VirtualLockHost): void {
    this.world.start(host)
    const { startCount } = host
    const random = this.random.fork(`${host.name} ${startCount}`)
    const clock = this.createClock(host, startCount)
    const store = new ConsulStore({
      scope: createTestScope(clock),
      locks: {
        read: (name, seen, waits) =>
          this.sendCommand(host, { kind: 'lock.read', name, seen, waits }),
        write: (name, after, text) =>
          this.sendCommand(host, { kind: 'lock.write', name, after, text }),
      },
      clock,
      random: () => random.between(0, 1),
      self: host.hostId,
      wall: () => this.world.now,
      onExpired: () => undefined,
      onChange: () => undefined,
      onPrimary: () => undefined,
    })
    void this.runPatroniLoop(host, store, () =>
      clock.sleep(random.between(LOOP_INTERVAL_MS / 2, LOOP_INTERVAL_MS)),
    )
    void this.runReaderLoop(store, random, clock)
    this.schedulePromises(host.name)
  }

  private createClock(host: VirtualLockHost, startCount: number): ServiceClock {
    const after: ServiceClock['after'] = (durationMs, action) => {
      let isCancelled = false
      const fire = (): void => {
        if (isCancelled) return
        action()
        this.schedulePromises(host.name)
      }
      // Most timers are cancelled. Checking that first avoids queueing them for a paused host.
      this.world.after(
        Math.max(MIN_TIMER_MS, durationMs),
        () => isCancelled || this.world.whenAwake(host, startCount, 0, fire),
      )
      return () => void (isCancelled = true)
    }
    return {
      now: () => this.world.now,
      after,
      sleep: (durationMs, stop) =>
        new Promise<void>((resolve) => {
          after(durationMs, resolve)
          stop?.onStop(resolve)
        }),
    }
  }

  private sendCommand(
    host: VirtualLockHost,
    command:
      | Omit<Extract<ValueCommand, { kind: 'lock.read' }>, 'query'>
      | Omit<Extract<ValueCommand, { kind: 'lock.write' }>, 'query'>,
  ): Promise<ValueResponse | QueryFailure> {
    const query = ++this.queries
    return new Promise((resolve) => {
      this.pendingQueries.set(query, resolve)
      this.world.sendCommand(host, { ...command, query })
    })
  }

  private schedulePromises(name: string): void {
    this.promises.markRunnable(name, () => undefined)
  }

  /** Keeps a session alive and tries to acquire the leader key with it. */
  private async runPatroniLoop(
    { name }: VirtualLockHost,
    store: ConsulStore,
    pause: () => Promise<unknown>,
  ): Promise<void> {
    let session = ''
    for (;;) {
      const startedAt = this.world.now
      const renewal = await this.request(
        store,
        'PUT',
        session === '' ? '/v1/session/create' : `/v1/session/renew/${session}`,
      )
      if (renewal.status === 404) session = ''
      if (renewal.status === 200 && typeof renewal.body === 'string') {
        session ||= /"ID":"([^"]+)"/.exec(renewal.body)?.[1] ?? ''
        // The lease is counted from the start of the request, which is a safe lower bound.
        const until = startedAt + SESSION_LIFETIME_MS
        if (this.leader.name === session) this.leader = { name: session, until }
        const acquisition = await this.request(
          store,
          'PUT',
          `${LEADER_PATH}?acquire=${session}`,
          name,
        )
        if (acquisition.body === 'true') this.recordLeader(session, until)
      }
      await pause()
    }
  }

  private recordLeader(session: string, until: Millis): void {
    const { now } = this.world
    if (this.leader.name !== session) {
      this.leaders++
      if (now < this.leader.until)
        this.violations.push(`at ${now} a second leader, ${this.leader.until - now} ms too early`)
    }
    this.leader = { name: session, until }
  }

  /**
   * Reads the leader key, also with blocking queries, and checks that the index never decreases.
   */
  private async runReaderLoop(
    store: ConsulStore,
    random: Random,
    clock: ServiceClock,
  ): Promise<void> {
    for (;;) {
      const { highestReadIndex } = this
      const index = random.pick([0, 1, highestReadIndex])
      const { status, headers } = await this.request(
        store,
        'GET',
        `${LEADER_PATH}?index=${index}&wait=5s`,
      )
      const readIndex = Number(headers['x-consul-index'])
      if (status !== 500) {
        this.reads++
        if (readIndex < highestReadIndex)
          this.violations.push(`index ${readIndex} is read after ${highestReadIndex}`)
        this.highestReadIndex = Math.max(this.highestReadIndex, readIndex)
      }
      await clock.sleep(random.between(1, 500))
    }
  }

  private request(store: ConsulStore, method: string, target: string, text = '') {
    const { pathname: path, searchParams: query } = new URL(target, 'http://agent')
    const sessionRequest = {
      name: 'shop',
      lockdelay: '0.001s',
      behavior: 'delete',
      ttl: SESSION_TTL,
    }
    const body = Buffer.from(path.endsWith('/create') ? JSON.stringify(sessionRequest) : text)
    const { signal } = new AbortController()
    return handleConsulCall(
      { method, path, query, body, signal },
      store,
      { ...noServices, warn: () => undefined },
      () => undefined,
    )
  }
}
