/**
 * Takes examples/handover.ts through an application's ordinary life under load. No request may
 * fail, and no room may lose or repeat a line.
 */
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { request, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import * as v from 'valibot'
import { machineClock } from '../../src/agent/system/clock.ts'
import { Condition } from '../../src/agent/system/deferred.ts'
import { at } from '../../src/base/assert.ts'
import { computeShard } from '../../src/features/sharding/agent/shard-assignment.ts'
import { bundleTestProgram } from '../harness/bundled.ts'
import { freeAddress, freePort } from '../harness/ports.ts'
import { until } from '../harness/until.ts'

const SHARD_COUNT = 16
const CANDIDATES = Array.from({ length: 500 }, (_, i) => `/room${i}`)
/** One room in each of the example's shards. */
const ROOMS = Array.from({ length: SHARD_COUNT }, (_, shard) =>
  at(
    CANDIDATES.filter((room) => computeShard(room, SHARD_COUNT) === shard),
    0,
  ),
)
/** The pause of each room's client between its requests. It is short while shards move. */
const PAUSE_MS = 1000
const HANDOVER_PAUSE_MS = 100
const HANDOVER_MS = 600
/**
 * The lease survives the pauses of a busy machine. It must not be much longer, because a restarted
 * voter grants nothing for a third of it, and a request waits for only 15 s.
 */
const LOCK_TTL_MS = 15_000

const Reply = v.object({ owner: v.string(), lines: v.array(v.string()) })

type Method = 'GET' | 'POST'

interface Instance {
  readonly name: string
  readonly port: number
  readonly process: ChildProcess
  inFlight: number
}

/** The instances of the example, a load balancer, and one client for each room. */
class Deployment {
  /** Failed requests, rooms with the wrong lines, and unclean exits. */
  readonly failures: string[] = []
  /** What the instances wrote to standard error. */
  readonly warnings: string[] = []
  private readonly way: string
  private readonly addresses = new Map<string, string>()
  private readonly processes: ChildProcess[] = []
  /** The instances that get requests. */
  private serving: Instance[] = []
  /** Who has answered each room since the last step. */
  private readonly owners = new Map<string, string>()
  private clients: Promise<void>[] = []
  private isLoaded = true
  /** The time until which the clients hurry. Notified when it is set. */
  private hurryUntil = 0
  private readonly hurried = new Condition(machineClock)

  constructor(way: string) {
    this.way = way
  }

  /** Launches an instance, and waits until it owns rooms. */
  async start(name: string): Promise<void> {
    await this.launch(name)
    if (this.clients.length === 0) this.clients = ROOMS.map((room) => this.runClient(room))
    await this.waitUntilShared()
  }

  /** Starts an instance, or restarts it with its directory, and waits until it listens. */
  async launch(name: string): Promise<void> {
    const seeds = this.serving.map((each) => this.addresses.get(each.name))
    const bind = this.addresses.get(name) ?? (await freeAddress())
    this.addresses.set(name, bind)
    const expected = seeds.length === 0 ? 1 : 0
    const dataDir = join(folder, name)
    const settings = { name, bind, seeds, dataDir, expect: expected, lockTtl: LOCK_TTL_MS }
    const port = await freePort()
    const args = [program, this.way, `${port}`, JSON.stringify(settings)]
    // The cache saves a fifth of each start.
    const env = { ...process.env, NODE_COMPILE_CACHE: join(folder, 'cache') }
    const child = spawn(process.execPath, args, { env })
    this.processes.push(child)
    child.stderr.on('data', (data) => this.warnings.push(`${name}: ${String(data)}`))
    let isListening = false
    child.stdout.once('data', () => (isListening = true))
    child.on('exit', (code, signal) => {
      if (code !== 0) this.failures.push(`${name} exited with ${code ?? signal}`)
    })
    await this.waitFor(() => isListening, `${name} listens`)
    this.hurry()
    this.serving.push({ name, port, process: child, inFlight: 0 })
  }

  /** Takes instances out of the load balancer, signals them at once, and waits for their exit. */
  async stop(signal: NodeJS.Signals, ...names: string[]): Promise<void> {
    const stopping = this.serving.filter(({ name }) => names.includes(name))
    this.serving = this.serving.filter((each) => !stopping.includes(each))
    await this.waitFor(() => stopping.every(({ inFlight }) => inFlight === 0), 'the requests end')
    this.hurry()
    for (const instance of stopping) instance.process.kill(signal)
    const haveExited = () => stopping.every((each) => each.process.exitCode !== null)
    await this.waitFor(haveExited, `${names.join()} exit`)
  }

  /** Waits until every room has answered again, and every instance owns some. */
  async waitUntilShared(): Promise<void> {
    this.owners.clear()
    await this.waitFor(() => {
      const owners = new Set(this.owners.values())
      return this.owners.size === ROOMS.length && this.serving.every(({ name }) => owners.has(name))
    }, 'all instances own rooms')
  }

  /** Sends a request through the instance that has this index. */
  send(index: number, method: Method, room: string, body = '') {
    return send(at(this.serving, index).port, method, room, body)
  }

  async endLoad(): Promise<void> {
    this.isLoaded = false
    await Promise.all(this.clients)
  }

  async close(): Promise<void> {
    this.isLoaded = false
    const running = this.processes.filter((each) => (each.exitCode ?? each.signalCode) === null)
    const exits = running.map((each) => once(each, 'exit'))
    for (const each of running) each.kill('SIGKILL')
    await Promise.all([...exits, ...this.clients])
  }

  private hurry(): void {
    this.hurryUntil = performance.now() + HANDOVER_MS
    this.hurried.notify()
  }

  /** Ends at the first failure, so that the test reports it instead of a timeout. */
  private async waitFor(condition: () => boolean, description: string): Promise<void> {
    await until(() => this.failures.length > 0 || condition(), description)
    if (this.failures.length > 0)
      throw new Error([`Before ${description}:`, ...this.failures, ...this.warnings].join('\n'))
  }

  /** Posts the lines 1, 2, 3 and so on through all instances in turn, and never retries. */
  private async runClient(room: string): Promise<void> {
    for (let line = 1; this.isLoaded; line++) {
      const instance = at(this.serving, (line + ROOMS.indexOf(room)) % this.serving.length)
      instance.inFlight++
      try {
        const { owner, lines } = await send(instance.port, 'POST', room, String(line))
        const expected = line === 1 ? '1' : `${line - 1},${line}`
        if (lines.slice(-2).join() !== expected) throw new Error(`the room has ${lines.join()}`)
        this.owners.set(room, owner)
      } catch (error) {
        this.failures.push(`line ${line} of ${room}, through ${instance.name}: ${String(error)}`)
        return
      } finally {
        instance.inFlight--
      }
      const pauseMs = performance.now() < this.hurryUntil ? HANDOVER_PAUSE_MS : PAUSE_MS
      await this.hurried.wait(pauseMs)
    }
  }
}

/** Uses a new connection, because an idle one may be closed just as it is reused. */
async function send(port: number, method: Method, path: string, body: string) {
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request({ host: '127.0.0.1', port, path, method, agent: false }, resolve)
      .on('error', reject)
      .end(body),
  )
  const reply = await text(response)
  if (response.statusCode !== 200) throw new Error(reply)
  return v.parse(Reply, JSON.parse(reply))
}

let program = ''
let folder = ''
let deployment: Deployment | undefined

beforeAll(async () => {
  program = fileURLToPath(await bundleTestProgram('examples/handover.ts'))
})
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-handover-'))
})
afterEach(async () => {
  await deployment?.close()
  await rm(folder, { recursive: true, force: true })
})

test.each([
  { way: 'store', agents: 'with disks', scaleDownSignal: 'SIGUSR2' },
  { way: 'channel', agents: 'ephemeral', scaleDownSignal: 'SIGTERM' },
] as const)(
  'a $way carries the rooms through joins, a deployment and a scale-down, $agents',
  async ({ way, scaleDownSignal }) => {
    const chat = (deployment = new Deployment(way))
    const restart = async (name: string): Promise<void> => {
      await chat.stop('SIGTERM', name)
      await chat.start(name)
    }
    for (const name of ['n1', 'n2', 'n3']) await chat.start(name)
    for (const name of ['n1', 'n2', 'n3']) await restart(name)
    await Promise.all([chat.start('n4'), chat.start('n5')])
    await chat.stop(scaleDownSignal, 'n1', 'n4')
    // If those two were still voters, locks would now lose their majority.
    await chat.stop('SIGTERM', 'n2')
    await chat.waitUntilShared()
    await chat.endLoad()
    if (chat.warnings.length > 0) console.warn(chat.warnings.join(''))
    expect(chat.failures).toEqual([])
  },
)

test('concurrent requests for one room lose no line, and a rejected one holds up no other', async () => {
  const chat = (deployment = new Deployment('store'))
  for (const name of ['n1', 'n2']) await chat.start(name)
  const lines = Array.from({ length: 20 }, (_, i) => `line ${i}`)
  const spam = 'x'.repeat(2000)
  const sent = lines.flatMap((line) => [spam, line])
  const results = await Promise.allSettled(
    sent.map((line, i) => chat.send(i % 4 < 2 ? 0 : 1, 'POST', '/busy', line)),
  )
  expect(sent.filter((_, i) => results[i]?.status === 'fulfilled')).toEqual(lines)
  expect((await chat.send(0, 'GET', '/busy')).lines.sort()).toEqual(lines.sort())
})

test('the store keeps every acknowledged line through a stop of all instances', async () => {
  const chat = (deployment = new Deployment('store'))
  const names = ['n1', 'n2', 'n3']
  for (const name of names) await chat.start(name)
  await chat.endLoad()
  const readAll = () =>
    Promise.all(ROOMS.map(async (room) => (await chat.send(0, 'GET', room)).lines))
  const before = await readAll()
  for (const name of names) await chat.stop('SIGTERM', name)
  await Promise.all(names.map((name) => chat.launch(name)))
  expect(await readAll()).toEqual(before)
})
