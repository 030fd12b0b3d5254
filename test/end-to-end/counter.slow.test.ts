/**
 * Five agents increment a counter under a lock while processes are killed, paused and
 * restarted. Fencing tokens must prevent every lost update.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../src/base/random.ts'
import { sample } from '../harness/soak.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'
import { ensureBuilt, waitForExit, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'

const NODES = ['n1', 'n2', 'n3', 'n4', 'n5']
/** Shorter than many of the injected pauses, so that holders lose their lock without noticing. */
const LOCK_TTL_MS = 2000
const FAULT_PHASE_MS = sample(600_000, 45_000)
const SEED = sample(Date.now() % 1_000_000, 1)
const CLIENT = join(import.meta.dirname, 'counter-client.mjs')

/** A resource that rejects any fencing token lower than the highest it has seen. */
class FencedCounter {
  value = 0
  acceptedWrites = 0
  rejectedRequests = 0
  readonly faults: string[] = []
  /** PID of the last reader until it writes. That process believes that it holds the lock. */
  pid = 0
  private highest = 0

  handleRequest(token: number, pid: number, body: string): number | undefined {
    if (pid === this.pid) this.pid = 0
    if (token < this.highest) {
      this.rejectedRequests++
      return undefined
    }
    this.highest = token
    if (body === '') this.pid = pid
    else {
      if (Number(body) !== this.value + 1) this.faults.push(`${body} after ${this.value}`)
      this.value = Number(body)
      this.acceptedWrites++
    }
    return this.value
  }
}

const counter = new FencedCounter()
let server: Server
let cluster: LiveCluster
let url = ''

beforeAll(async () => {
  await ensureBuilt()
  server = createServer((request, response) => {
    const { searchParams } = new URL(request.url ?? '', 'http://counter')
    const [token, pid] = ['token', 'pid'].map((name) => Number(searchParams.get(name)))
    void text(request)
      .then((body) => counter.handleRequest(token ?? 0, pid ?? 0, body))
      .then((value) => response.writeHead(value === undefined ? 409 : 200).end(String(value)))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  cluster = new LiveCluster()
  const up = ['local', 'up', '-n', '5', '--expect', '5', '--detach']
  const ports = ['--base-port', String(await freeBasePort())]
  const started = await cluster.murmur(...up, ...ports, '--', '--lock-ttl', String(LOCK_TTL_MS))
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
    const abort = new AbortController()
    const workers = NODES.map((node) => runIncrementLoop(node, random.fork(node), abort.signal))
    const end = Date.now() + FAULT_PHASE_MS
    while (Date.now() < end) await injectFault(random)
    abort.abort()
    await Promise.all(workers)
    expect(counter.faults).toEqual([])
    expect(counter.value).toBe(counter.acceptedWrites)
    const before = counter.acceptedWrites
    await until(async () => (await incrementUnderLock('n1', 0)) === 0)
    expect(counter.acceptedWrites).toBeGreaterThan(before)
  },
  FAULT_PHASE_MS + TEST_TIMEOUT_MS,
)

/** Increments the counter repeatedly through one agent, until aborted. */
async function runIncrementLoop(node: string, random: Random, abort: AbortSignal): Promise<void> {
  while (!abort.aborted) {
    await incrementUnderLock(node, random.int(50))
    await sleep(random.int(500))
  }
}

async function incrementUnderLock(node: string, delayMs: number): Promise<number | null> {
  const command = [process.execPath, CLIENT, url, String(delayMs)]
  const child = cluster.start('lock', 'counter', '--wait', '10', '--api', node, '--', ...command)
  return (await waitForExit(child)).code
}

/** Injects one fault at a time, so that a majority of the five lock voters stays alive. */
async function injectFault(random: Random): Promise<void> {
  const node = random.pick(NODES)
  const pauseMs = random.int(LOCK_TTL_MS * 2)
  switch (random.int(3)) {
    case 0:
      await cluster.runInProcess('local', 'kill', node)
      await sleep(random.int(LOCK_TTL_MS))
      await cluster.murmur('local', 'restart', node)
      return
    case 1:
      return pauseProcess(cluster.pid(node), pauseMs)
    default:
      return pauseProcess(counter.pid, pauseMs)
  }
}

/** Suspends a process for the given time. */
async function pauseProcess(pid: number, millis: number): Promise<void> {
  if (pid === 0 || !trySignal(pid, 'SIGSTOP')) return
  await sleep(millis)
  trySignal(pid, 'SIGCONT')
}

/** @returns false if the process no longer exists */
function trySignal(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal)
  } catch {
    return false
  }
}
