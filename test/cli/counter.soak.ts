/**
 * Soak test: five agents increment a counter under a lock while processes are killed, paused and
 * restarted. Fencing tokens must prevent every lost update.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../src/base/random.js'
import { PATIENCE, until } from '../until.js'
import { buildCommand, ending, freeBasePort, LiveCluster } from './live-cluster.js'

const NODES = ['n1', 'n2', 'n3', 'n4', 'n5']
/** Shorter than many of the injected pauses, so that holders lose their lock without noticing. */
const TTL = 2000
const TROUBLE = 600_000
const SEED = Date.now() % 1_000_000
const CLIENT = join(import.meta.dirname, 'counter-client.mjs')

/** A resource that rejects any fencing token lower than the highest it has seen. */
class Counter {
  value = 0
  taken = 0
  refused = 0
  readonly faults: string[] = []
  /** PID of the last reader until it writes. That process believes that it holds the lock. */
  pid = 0
  private highest = 0

  answer(token: number, pid: number, body: string): number | undefined {
    if (pid === this.pid) this.pid = 0
    if (token < this.highest) {
      this.refused++
      return undefined
    }
    this.highest = token
    if (body === '') this.pid = pid
    else {
      if (Number(body) !== this.value + 1) this.faults.push(`${body} after ${this.value}`)
      this.value = Number(body)
      this.taken++
    }
    return this.value
  }
}

const counter = new Counter()
let server: Server
let cluster: LiveCluster
let url = ''

beforeAll(async () => {
  await buildCommand()
  server = createServer((request, response) => {
    const { searchParams } = new URL(request.url ?? '', 'http://counter')
    const [token, pid] = ['token', 'pid'].map((name) => Number(searchParams.get(name)))
    void text(request)
      .then((body) => counter.answer(token ?? 0, pid ?? 0, body))
      .then((value) => response.writeHead(value === undefined ? 409 : 200).end(String(value)))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  cluster = new LiveCluster()
  const up = ['local', 'up', '-n', '5', '--expect', '5', '--detach']
  const ports = ['--base-port', String(await freeBasePort())]
  const started = await cluster.murmur(...up, ...ports, '--', '--lock-ttl', String(TTL))
  expect(started).toMatchObject({ code: 0, err: '' })
})

afterAll(async () => {
  server.close()
  await cluster.close()
})

test(
  `no increment is lost (seed ${SEED})`,
  async () => {
    const random = Random.from(SEED)
    const over = new AbortController()
    const workers = NODES.map((node) => work(node, random.fork(node), over.signal))
    const end = Date.now() + TROUBLE
    while (Date.now() < end) await trouble(random)
    over.abort()
    await Promise.all(workers)
    expect(counter.faults).toEqual([])
    expect(counter.value).toBe(counter.taken)
    const before = counter.taken
    await until(async () => (await raise('n1', 0)) === 0)
    expect(counter.taken).toBeGreaterThan(before)
  },
  TROUBLE + PATIENCE,
)

/** Increments the counter repeatedly through one agent, until aborted. */
async function work(node: string, random: Random, over: AbortSignal): Promise<void> {
  while (!over.aborted) {
    await raise(node, random.int(50))
    await sleep(random.int(500))
  }
}

async function raise(node: string, thinking: number): Promise<number | null> {
  const command = [process.execPath, CLIENT, url, String(thinking)]
  const child = cluster.start('lock', 'counter', '--wait', '10', '--api', node, '--', ...command)
  return (await ending(child)).code
}

/** Injects one fault at a time, so that a majority of the five lock voters stays alive. */
async function trouble(random: Random): Promise<void> {
  const node = random.pick(NODES)
  const standstill = random.int(TTL * 2)
  switch (random.int(3)) {
    case 0:
      await cluster.ask('local', 'kill', node)
      await sleep(random.int(TTL))
      await cluster.murmur('local', 'restart', node)
      return
    case 1:
      return stop(cluster.pid(node), standstill)
    default:
      return stop(counter.pid, standstill)
  }
}

/** Suspends a process for the given time. */
async function stop(pid: number, millis: number): Promise<void> {
  if (pid === 0 || !signalled(pid, 'SIGSTOP')) return
  await sleep(millis)
  signalled(pid, 'SIGCONT')
}

/** @returns false if the process no longer exists */
function signalled(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal)
  } catch {
    return false
  }
}
