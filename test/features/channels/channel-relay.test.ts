/**
 * Tests channel messages through relays, on a network whose links the test holds back and releases.
 * Each connection is a FIFO queue, as with TCP.
 */
import { expect, test } from '@jest/globals'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { Scope } from '../../../src/agent/system/scope.ts'
import {
  decodeRpcRejection,
  encodeRpcRejection,
} from '../../../src/features/common/core/rpc/rpc-rejection.ts'
import { MAX_RPC_PAYLOAD_BYTES, RpcError, type CallOptions } from '../../../src/base/rpc.ts'
import { ServiceRouter } from '../../../src/features/common/core/rpc/service-router.ts'
import {
  createRelayService,
  RELAY_SERVICE_PREFIX,
} from '../../../src/features/channels/agent/channel-relay.ts'
import { Channels, type ChannelOptions } from '../../../src/features/channels/agent/channels.ts'

const RELAYS = ['relay1', 'relay2']
const flushPromises = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

class Network {
  /** What the sender's gossip reports about its link to the recipient. */
  relays: readonly string[] | undefined
  senderGeneration = 1
  /** Fails the calls from relays to the recipient. */
  relayFailure: RpcError | undefined
  /** Undelivered requests by connection. */
  readonly queues = new Map<string, (() => void)[]>()
  private readonly services = new Map<string, ServiceRouter>()

  constructor() {
    for (const relay of RELAYS) {
      const rpc = this.connect(relay)
      rpc.serve(RELAY_SERVICE_PREFIX, createRelayService(rpc))
    }
  }

  openChannel(hostId: string, options: ChannelOptions = {}) {
    const channels = new Channels({
      clock: machineClock,
      scope: new Scope(machineClock, () => undefined),
      hostId,
      rpc: this.connect(hostId),
      endpoint: () => undefined,
      getGeneration: () => this.senderGeneration,
      findRelays: () => this.relays,
      isDirectlyReachable: () => true,
      getMetadata: () => new Map(),
      publish: () => undefined,
      subscribe: () => () => undefined,
      warn: () => undefined,
    })
    return channels.channel('news', options)
  }

  /** Delivers requests until none is left, on the connections that `pick` picks. */
  async deliver(pick: (connections: string[]) => string | undefined): Promise<void> {
    for (;;) {
      const waiting = [...this.queues].filter(([, queue]) => queue.length > 0).map(([key]) => key)
      const connection = waiting.length === 0 ? undefined : pick(waiting)
      if (connection === undefined) return
      this.queues.get(connection)?.shift()?.()
      await flushPromises()
    }
  }

  connect(from: string) {
    const router = new ServiceRouter()
    this.services.set(from, router)
    const ask = (to: string, method: string, rest: Uint8Array, { lane, bodyPrefix }: CallOptions) =>
      new Promise<Uint8Array>((resolve, reject) => {
        const body = bodyPrefix === undefined ? rest : Buffer.concat([bodyPrefix, rest])
        expect(body.length).toBeLessThanOrEqual(MAX_RPC_PAYLOAD_BYTES)
        if (this.relayFailure && RELAYS.includes(from)) return reject(this.relayFailure)
        const handle = (): void =>
          void this.services
            .get(to)
            ?.answer(method, body, from)
            .then(resolve, (error: unknown) =>
              reject(decodeRpcRejection(...encodeRpcRejection(error))),
            )
        const connection = `${from} ${to} ${lane}`
        this.queues.set(connection, [...(this.queues.get(connection) ?? []), handle])
      })
    return { ask, serve: router.add.bind(router) }
  }
}

const pickFirst = ([first]: string[]): string | undefined => first

test('no message is lost when the link heals while others are still at the relay', async () => {
  const network = new Network()
  const sender = network.openChannel('sender')
  network.openChannel('recipient', { answer: (bytes) => bytes })
  network.relays = ['relay1']
  const first = sender.send('recipient', Uint8Array.of(1))
  network.relays = undefined
  const second = sender.send('recipient', Uint8Array.of(2))
  await network.deliver((connections) => connections.at(-1))
  expect([...(await first), ...(await second)]).toEqual([1, 2])

  void sender.send('recipient', Uint8Array.of(3))
  expect(network.queues.get('sender recipient channel')).toHaveLength(1)
})

test('a message of several chunks passes through a relay', async () => {
  const network = new Network()
  const message = Buffer.alloc(2.5 * MAX_RPC_PAYLOAD_BYTES, 'abc')
  network.openChannel('recipient', {
    answer: (bytes) => Uint8Array.of(Number(message.equals(bytes))),
  })
  network.relays = ['relay1']
  const response = network.openChannel('sender').send('recipient', message, { wait: Infinity })
  await network.deliver(pickFirst)
  expect([...(await response)]).toEqual([1])
})

test.each([[undefined], [['relay1']]])(
  'the messages of a restarted sender are delivered although their IDs start over (relays %j)',
  async (relays) => {
    const network = new Network()
    const received: number[] = []
    network.openChannel('recipient', { answer: (bytes) => void received.push(...bytes) })
    network.relays = ['relay1']
    const before = network.openChannel('sender')
    for (let i = 0; i < 3; i++) void before.send('recipient', Uint8Array.of(i))
    await network.deliver(pickFirst)
    network.senderGeneration++
    network.relays = relays
    void network.openChannel('sender').send('recipient', Uint8Array.of(0))
    await network.deliver(pickFirst)
    expect(received).toEqual([0, 1, 2, 0])
  },
)

test('a generation from a clock far in the future does not block the next one', async () => {
  const network = new Network()
  const received: number[] = []
  network.openChannel('recipient', { answer: (bytes) => void received.push(...bytes) })
  for (const [number, generation] of [2 ** 40, 5].entries()) {
    network.senderGeneration = generation
    void network.openChannel('sender').send('recipient', Uint8Array.of(number))
    await network.deliver(pickFirst)
  }
  expect(received).toEqual([0, 1])
})

test('the chunks of two processes of a sender never form one message', async () => {
  const network = new Network()
  const received: number[] = []
  network.openChannel('recipient', { answer: ({ length }) => void received.push(length) })
  // The first process loses its second chunk, and the second process its first.
  for (const lost of [1, 0]) {
    network.senderGeneration++
    const message = new Uint8Array(MAX_RPC_PAYLOAD_BYTES)
    network
      .openChannel('sender')
      .send('recipient', message)
      .catch(() => undefined)
    network.queues.get('sender recipient channel')?.splice(lost, 1)
    await network.deliver(pickFirst)
  }
  expect(received).toEqual([])
})

test.each([
  ['unreachable', 'channel.absent'],
  ['timeout', 'channel.unsure'],
  ['broken', 'channel.unsure'],
  ['closed', 'channel.unsure'],
  ['refused', 'channel.failed'],
] as const)('a call from the relay that fails as %s is reported as %s', async (kind, code) => {
  const network = new Network()
  network.relays = ['relay1']
  network.relayFailure = new RpcError(kind, 'failed')
  const outcome = network
    .openChannel('sender')
    .send('recipient', Uint8Array.of(1))
    .catch((error: unknown) => error)
  await network.deliver(pickFirst)
  expect(await outcome).toMatchObject({ code })
})
