/**
 * Measures how fast a burst of emits reaches a client of another socket.io server, with this
 * project's adapter and with the Redis adapter. The sender, the receiver with its client, and Redis
 * are separate processes. CPU time is that of the sender and the receiver, without Redis. Needs
 * `redis-server`.
 *
 *   node --import tsx bench/socket-io.ts [EMITS] [ROUNDS]
 */
import { createAdapter as createRedisAdapter } from '@socket.io/redis-adapter'
import { Redis } from 'ioredis'
import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Server } from 'socket.io'
import { io as connect } from 'socket.io-client'
import * as v from 'valibot'
import { createAdapter } from '../src/features/channels/agent/socket-io.js'
import { configurationOf, runAgent } from '../src/index.js'

type Backend = 'murmur' | 'redis'

/** Each emit goes to the room of one user, and every `spacing`th user is on the receiver. */
const WORKLOADS = [
  { name: 'all users on the receiver', spacing: 1 },
  { name: '1 in 100 on the receiver', spacing: 100 },
] as const

const Report = v.object({ received: v.number(), cpu: v.number() })

const [first = '100000', ...rest] = process.argv.slice(2)
if (first === 'receiver') await runReceiver(rest)
else await compare(Number(first), Number(rest[0] ?? 5))

async function compare(emits: number, rounds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-bench-'))
  const socket = join(directory, 'redis')
  const args = ['--port', '0', '--unixsocket', socket, '--dir', directory, '--save', '']
  // By default, Redis would disconnect a subscriber that is 32 MiB behind.
  const redis = spawn('redis-server', [...args, '--client-output-buffer-limit', 'pubsub 0 0 0'])
  try {
    await once(redis.stdout, 'data')
    for (const { name, spacing } of WORKLOADS) {
      for (let round = 0; round < rounds; round++)
        for (const backend of ['murmur', 'redis'] as const) {
          const { rate, cpu } = await measureBurst(backend, socket, emits, spacing)
          console.log(`${name}, ${backend}: ${rate} emits/s, ${cpu.toFixed(1)} µs of CPU each`)
        }
    }
  } finally {
    redis.kill('SIGKILL')
    rmSync(directory, { recursive: true })
  }
}

/** @throws if the client has not received exactly its messages */
async function measureBurst(
  backend: Backend,
  redisSocket: string,
  emits: number,
  spacing: number,
): Promise<{ rate: number; cpu: number }> {
  const { io, address, close } = await startServer(backend, backend === 'redis' ? redisSocket : '')
  const args = ['receiver', backend, address, String(emits), String(spacing)]
  const receiver = fork(new URL(import.meta.url), args)
  try {
    await once(receiver, 'message')
    while ((await io.sockets.adapter.serverCount()) < 2) await sleep(100)
    const start = performance.now()
    const cpuBefore = getCpuMicros()
    for (let user = 0; user < emits; user++) io.to(`user:${user}`).emit('news', { user })
    io.emit('end')
    const { received, cpu } = v.parse(Report, (await once(receiver, 'message'))[0])
    if (received !== Math.ceil(emits / spacing)) throw new Error(`${backend} has lost messages`)
    const rate = Math.round((1000 * emits) / (performance.now() - start))
    return { rate, cpu: (cpu + getCpuMicros() - cpuBefore) / emits }
  } finally {
    await close()
    receiver.kill('SIGKILL')
  }
}

async function runReceiver([backend, address = '', emits, spacing]: string[]): Promise<void> {
  const { io, httpServer } = await startServer(backend === 'redis' ? 'redis' : 'murmur', address)
  const { port } = v.parse(v.object({ port: v.number() }), httpServer.address())
  let received = 0
  let cpuBefore = 0
  io.on('connection', async (socket) => {
    for (let user = 0; user < Number(emits); user += Number(spacing))
      await socket.join(`user:${user}`)
    cpuBefore = getCpuMicros()
    process.send?.('ready')
  })
  connect(`http://127.0.0.1:${port}`, { transports: ['websocket'] })
    .on('news', () => received++)
    .on('end', () => process.send?.({ received, cpu: getCpuMicros() - cpuBefore }))
}

function getCpuMicros(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** @param peer the socket of Redis, or the address of the other agent if there is one yet */
async function startServer(backend: Backend, peer: string) {
  const httpServer = createServer().listen(0, '127.0.0.1')
  await once(httpServer, 'listening')
  if (backend === 'redis') {
    const publisher = new Redis({ path: peer })
    const subscriber = new Redis({ path: peer })
    const io = new Server(httpServer, { adapter: createRedisAdapter(publisher, subscriber) })
    const close = () => io.close().then(() => Promise.all([publisher.quit(), subscriber.quit()]))
    return { io, httpServer, address: peer, close }
  }
  const seeds = peer === '' ? [] : [peer]
  const settings = { seeds, bind: '127.0.0.1:0', api: 'off', ephemeral: true }
  const agent = await runAgent(configurationOf(settings))
  const io = new Server(httpServer, { adapter: createAdapter(agent) })
  const close = () => io.close().then(() => agent.stop('now'))
  return { io, httpServer, address: agent.address, close }
}
