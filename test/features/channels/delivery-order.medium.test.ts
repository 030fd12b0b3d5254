/** Tests the guarantees of channels under random faults, with the real RPC on simulated sockets. */
import { expect, jest, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { STALE_SOCKET_EVENT } from '../../../src/agent/net/transport-cipher.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { Scope } from '../../../src/agent/system/scope.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { MAX_RPC_PAYLOAD_BYTES } from '../../../src/base/rpc.ts'
import type { ChannelError } from '../../../src/features/channels/agent/channel-error.ts'
import {
  createRelayService,
  RELAY_SERVICE_PREFIX,
} from '../../../src/features/channels/agent/channel-relay.ts'
import { Channels, type ChannelOptions } from '../../../src/features/channels/agent/channels.ts'
import { DeliveryOrder } from '../../../src/features/channels/agent/delivery-order.ts'
import { TcpRpc } from '../../../src/features/common/agent/rpc/tcp-rpc.ts'
import { ServiceRouter } from '../../../src/features/common/core/rpc/service-router.ts'
import { withFakeTimers } from '../../harness/fake-timers.ts'
import { sample } from '../../harness/soak.ts'
import { Connection } from './simulated-tcp.ts'

const STEP_MS = 50
const ROUTES = [undefined, ['relay1'], ['relay2']]
const TWO_CHUNKS = MAX_RPC_PAYLOAD_BYTES + 1000

/** A sender of numbered messages, two relays and a recipient. */
class Cluster {
  readonly connections: Connection[] = []
  readonly delivered: number[] = []
  /** By message: `answered` or an error code, once the send has ended. */
  readonly outcomes: (string | undefined)[] = []
  relays: readonly string[] | undefined
  outageEndsAt = 0
  /** The sender's generation, and the one that the recipient knows. */
  generation = 1
  gossipedGeneration = 1
  /** The messages that the recipient's handler never answers. */
  readonly ignored = new Set<number>()
  private readonly random: Random
  private readonly rpcs = new Map<string, TcpRpc>()
  private readonly corrupt: number[] = []
  private sender = this.startInstance('sender')

  constructor(random: Random) {
    this.random = random
    for (const relay of ['relay1', 'relay2']) {
      const rpc = this.startRpc(relay)
      rpc.serve(RELAY_SERVICE_PREFIX, createRelayService(rpc))
    }
    this.startInstance('recipient', {
      answer: (bytes) => {
        const number = Buffer.from(bytes.subarray(0, 2)).readUint16BE()
        if (!createMessage(number, bytes.length).equals(bytes)) this.corrupt.push(number)
        this.delivered.push(number)
        return this.ignored.has(number) ? new Promise(() => undefined) : bytes.subarray(0, 2)
      },
    })
  }

  get isNetworkOut(): boolean {
    return performance.now() < this.outageEndsAt
  }

  /** @returns the message's number */
  send(size = 2, wait?: number): number {
    const number = this.outcomes.push(undefined) - 1
    this.sender.send('recipient', createMessage(number, size), { wait }).then(
      (response) => {
        if (!createMessage(number, 2).equals(response)) this.corrupt.push(number)
        this.outcomes[number] = 'answered'
      },
      (error: unknown) => (this.outcomes[number] = (error as ChannelError).code),
    )
    return number
  }

  restartSender(): void {
    void this.rpcs.get('sender')?.close()
    this.generation++
    this.sender = this.startInstance('sender')
  }

  /** As after a key rotation, or when a member comes up. */
  replaceConnections(): void {
    for (const { client } of this.connections) client.emit(STALE_SOCKET_EVENT)
  }

  async run(duration: number, onStep = (): unknown => undefined): Promise<void> {
    for (let elapsed = 0; elapsed < duration; elapsed += STEP_MS) {
      onStep()
      await turn()
      for (const connection of this.connections) connection.transmit(this.isNetworkOut)
      await turn()
      jest.advanceTimersByTime(STEP_MS)
    }
  }

  /** Waits for the end of every send, and checks what holds under all faults. */
  async check(): Promise<void> {
    for (let i = 0; i < 20 && this.outcomes.includes(undefined); i++) await this.run(1000)
    const { delivered, outcomes } = this
    expect(outcomes).not.toContain(undefined)
    expect(delivered).toEqual([...new Set(delivered)].sort((a, b) => a - b))
    expect(this.corrupt).toEqual([])
    const list = (outcome: string) => [...outcomes.keys()].filter((i) => outcomes[i] === outcome)
    expect(list('answered').filter((number) => !delivered.includes(number))).toEqual([])
    expect(list('channel.absent').filter((number) => delivered.includes(number))).toEqual([])
  }

  async stop(): Promise<void> {
    for (const rpc of this.rpcs.values()) await rpc.close()
    await turn()
  }

  private startInstance(hostId: string, options: ChannelOptions = {}) {
    const { generation } = this
    return new Channels({
      scope: new Scope(machineClock, () => undefined),
      clock: machineClock,
      hostId,
      rpc: this.startRpc(hostId),
      endpoint: () => undefined,
      getGeneration: (id) => (id === hostId ? generation : this.gossipedGeneration),
      findRelays: () => this.relays,
      isDirectlyReachable: () => true,
      getMetadata: () => new Map(),
      publish: () => undefined,
      subscribe: () => () => undefined,
      warn: () => undefined,
    }).channel('news', options)
  }

  private startRpc(address: string) {
    const rpc = new TcpRpc({
      introduce: () => ({ cluster: 'blue', clusterId: '', address }),
      dial: (to) => {
        const maxDelay = this.random.pick([1, 1, 100, 200])
        const connection = new Connection(() => this.random.int(maxDelay))
        this.connections.push(connection)
        assertDefined(this.rpcs.get(to), 'a peer').accept(connection.server)
        return connection.client
      },
      links: {
        getResponseTimeout: () => 450,
        answersProbes: () => Promise.resolve(!this.isNetworkOut),
        reportFailure: () => undefined,
      },
    })
    const services = new ServiceRouter()
    rpc.serve(services)
    this.rpcs.set(address, rpc)
    return { ask: rpc.ask.bind(rpc), serve: services.add.bind(services) }
  }
}

function createMessage(number: number, size: number): Buffer {
  return Buffer.alloc(size, Uint8Array.of(number >> 8, number))
}

function simulate(seed: number, work: (cluster: Cluster, random: Random) => Promise<void>) {
  return withFakeTimers(async () => {
    const random = Random.from(seed)
    const cluster = new Cluster(random)
    try {
      await work(cluster, random)
    } finally {
      await cluster.stop()
    }
  })
}

const SEEDS = Array.from({ length: sample(150, 8) }, (_, i) => i + 1)

test.each(SEEDS)('short outages and replaced connections lose no message (seed %i)', (seed) =>
  simulate(seed, async (cluster, random) => {
    cluster.relays = ROUTES[random.int(ROUTES.length)]
    const impatient = new Set<number>()
    const step = (): void => {
      if (random.int(60) === 0) cluster.replaceConnections()
      // A timeout on a silent connection replaces it too.
      if (random.int(60) === 0) impatient.add(cluster.send(2, random.int(300)))
      if (random.int(2) === 0) cluster.send(random.int(80) === 0 ? TWO_CHUNKS : 2)
    }
    for (let outages = 0; outages < 3; outages++) {
      cluster.outageEndsAt = performance.now() + random.int(3000)
      await cluster.run(9000, step)
    }
    await cluster.check()
    const failed = [...cluster.outcomes.entries()].filter(([, outcome]) => outcome !== 'answered')
    expect(failed.filter(([number]) => !impatient.has(number))).toEqual([])
  }),
)

test.each(SEEDS)('no fault reorders, repeats or silently drops a message (seed %i)', (seed) =>
  simulate(seed, async (cluster, random) => {
    const faults = [
      () => (cluster.outageEndsAt = performance.now() + random.int(4000)),
      () => (cluster.relays = ROUTES[random.int(ROUTES.length)]),
      () => cluster.replaceConnections(),
      () => cluster.restartSender(),
      () => (cluster.gossipedGeneration = cluster.generation),
      () => cluster.send(2, random.int(300)),
      () => cluster.send(TWO_CHUNKS),
      () => {
        const connection = cluster.connections.at(-1 - random.int(3))
        if (connection) connection.frozenUntil = performance.now() + random.int(12_000)
      },
    ]
    await cluster.run(25_000, () => {
      if (random.int(15) === 0) random.pick(faults)()
      if (random.int(2) === 0) cluster.send()
    })
    await cluster.check()

    // The channel recovers.
    await cluster.run(15_000)
    cluster.replaceConnections()
    const last = cluster.send()
    await cluster.check()
    expect(cluster.outcomes[last]).toBe('answered')
  }),
)

test.each([
  ['stalls', true],
  ['leads to a host that has vanished', false],
])('messages get past a connection that %s, although a send on it waits for ever', (_, stalls) =>
  simulate(1, async (cluster) => {
    cluster.send(2, Infinity)
    assertDefined(cluster.connections[0], 'a connection').frozenUntil = Infinity
    if (stalls) await cluster.run(2000)
    else cluster.replaceConnections()
    cluster.send(2, 1000)
    cluster.send()
    await cluster.run(9000)
    expect(cluster.outcomes).toEqual([undefined, 'channel.unsure', 'answered'])
    expect(cluster.delivered).toEqual([2])
  }),
)

test('a host that returns long after it has vanished gets messages at once', () =>
  simulate(1, async (cluster) => {
    cluster.outageEndsAt = performance.now() + 9000
    cluster.send()
    assertDefined(cluster.connections[0], 'a connection').frozenUntil = Infinity
    await cluster.run(9000)
    cluster.replaceConnections()
    cluster.send()
    await cluster.run(600)
    expect(cluster.outcomes).toEqual([undefined, 'answered'])
  }))

test('a sender is forgotten only when it is no member and its messages cannot arrive any more', () =>
  withFakeTimers(() => {
    const order = new DeliveryOrder(machineClock)
    const admitsLateMessages = (): boolean[] => {
      order.forgetSenders((from) => from === 'gone')
      return ['member', 'gone'].map((from) => order.admit(from, 1, 1))
    }
    for (const from of ['member', 'gone']) order.admit(from, 1, 2)
    expect(admitsLateMessages()).toEqual([false, false])
    jest.advanceTimersByTime(3_600_000)
    expect(admitsLateMessages()).toEqual([false, true])
    return Promise.resolve()
  }))

test('a slow handler does not delay the messages on the next connection', () =>
  simulate(1, async (cluster) => {
    cluster.ignored.add(cluster.send())
    cluster.replaceConnections()
    cluster.send()
    await cluster.run(1500)
    expect(cluster.outcomes).toEqual([undefined, 'answered'])
  }))

test('a send that waits for an earlier connection fails when its agent stops', () =>
  simulate(1, async (cluster) => {
    cluster.send()
    cluster.replaceConnections()
    cluster.send()
    await cluster.stop()
    expect(cluster.outcomes).toEqual(['channel.closed', 'channel.closed'])
  }))
