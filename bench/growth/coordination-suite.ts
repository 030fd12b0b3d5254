/** The suite of what applications coordinate with: locks, leaders, shards, channels and Patroni's keys. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Server } from 'socket.io'
import { at } from '../../src/base/assert.ts'
import { createAdapter } from '../../src/features/channels/agent/socket-io.ts'
import { until } from '../../test/harness/until.ts'
import { VALUE } from './contents.ts'
import { RING_SIZE, startRing } from './real-ring.ts'
import { createCaseBuilders, range, single, type Application, type Suite } from './suite.ts'

const BYTES = Buffer.from(VALUE)

type Limit = 'locks' | 'shards' | 'calls' | 'bytes'
const { drain, http, consul, command, client, library, idle } = createCaseBuilders<Limit>()

export const coordination: Suite<Limit> = {
  name: 'coordination',
  limits: {
    locks: { small: [9, 10], large: [9000, 9900] },
    shards: { small: [16, 16], large: [4096, 4096] },
    calls: { small: [90, 100], large: [2700, 3000] },
    bytes: { small: [90_000, 100_000], large: [15_000_000, 16_000_000] },
  },
  start: (subject) => startRing(subject, {}),
  async fill({ agent, sizes }) {
    await Promise.all(range(sizes.locks).map((i) => agent.lock(`held${i}`)))
  },
  cases: [
    single(
      library(
        'agent.share until all shards run',
        (application) => () => startShards(application, 'rooms'),
        'shards',
      ),
    ),
    library(
      'agent.lock',
      ({ agent }) =>
        async (i) =>
          (await agent.lock(`new${i}`)).release(),
    ),
    client(
      'lock',
      ({ client: api }) =>
        async (i) =>
          (await api.lock(`remote${i}`)).release(),
    ),
    http('GET /v1/locks?prefix=held1&after=held1', 'locks'),
    http('GET /v1/locks?prefix=none'),
    http('GET /v1/locks/held1'),
    http('GET /v1/status'),
    http('GET /v1/doctor'),
    drain(),
    http('GET /v1/databases'),
    http('GET /metrics'),
    consul(['PUT /v1/kv/service/shop/config', (i) => ({ i })]),
    consul('GET /v1/kv/service/shop/?recurse'),
    command('lock nightly -- true'),
    command('locks', 'locks', 'shards'),
    idle(),
    single(
      library(
        'agent.lock, all waiting for one',
        ({ agents, sizes }) =>
          () =>
            Promise.all(
              range(sizes.calls).map(async (i) =>
                (await at(agents, i % RING_SIZE).lock('contended')).release(),
              ),
            ),
        'calls',
      ),
    ),
    library('share.ask', async (application) => {
      const group = await startShards(application, 'users')
      return (i) => group.ask(`key${i % 100}`, BYTES)
    }),
    library(
      'channel.send, all at once',
      async (application) => {
        const send = await openChannel(application, 'small')
        return () => Promise.all(range(application.sizes.calls).map(() => send(BYTES)))
      },
      'calls',
    ),
    library(
      'channel.send, one long message',
      async (application) => {
        const send = await openChannel(application, 'long')
        const message = Buffer.alloc(application.sizes.bytes)
        return () => send(message)
      },
      'bytes',
    ),
    library(
      'socket.io, all at once',
      async ({ agents, sizes }) => {
        const servers = agents.map(
          (agent) => new Server(createServer(), { adapter: createAdapter(agent) }),
        )
        const sender = at(servers, 0)
        const receiver = at(servers, 1)
        await until(async () => (await sender.of('/').adapter.serverCount()) === RING_SIZE)
        return () => {
          for (let i = 1; i < sizes.calls; i++) sender.serverSideEmit('news', VALUE)
          sender.serverSideEmit('end')
          return once(receiver.sockets, 'end')
        }
      },
      'calls',
    ),
  ],
}

/** Returns the first agent's handle, once all shards run. */
async function startShards({ agents, sizes }: Application<'shards'>, name: string) {
  const parts = sizes.shards
  const groups = await Promise.all(
    agents.map((agent) => agent.share(name, { parts, answer: () => BYTES })),
  )
  await until(
    () =>
      groups.every(({ own }) => own.length > 0) &&
      groups.flatMap(({ own }) => own).length === parts,
  )
  return at(groups, 0)
}

async function openChannel({ agents }: Application, name: string) {
  const channels = agents.map((agent) => agent.channel(name, { answer: () => undefined }))
  const channel = at(channels, 0)
  await until(() => channel.others.length > 0)
  return (bytes: Uint8Array) => channel.send(at(channel.others, 0).hostId, bytes)
}
