/**
 * Randomized test of one room. Writers type, resend edits and receive updates late, while the room
 * moves between processes and loses unsaved state. Each letter is unique, so that a lost or
 * duplicated letter is detected.
 */
import { expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { parseRequest, Room } from '../../examples/rooms/room.js'
import { createRoomStorage } from '../../examples/rooms/rows.js'
import serveRooms from '../../examples/rooms/server.js'
import { Writer } from '../../examples/rooms/writer.js'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { deferred } from '../../src/agent/system/deferred.ts'
import { silentLog } from '../../src/agent/events/log.ts'
import { Random } from '../../src/base/random.ts'
import { sendJson, withServer } from '../cli/fake-context.ts'
import { freeBasePort } from '../harness/live-cluster.ts'
import { sample } from '../harness/soak.ts'

const RUNS = sample(2000, 40)
const STEPS = 120
const FIRST_LETTER = 0x4e00

const splitLetters = (text: string): string[] => text.split(/(?:)/u)

class RoomSimulation {
  readonly letters = new Set<string>()
  readonly writers = ['a', 'b', 'c'].map((by) => new Writer(by))
  private readonly random: Random
  private stored: string | null = null
  private ownership = new AbortController()
  private room: Promise<Room> | undefined
  private count = 0

  constructor(seed: number) {
    this.random = Random.from(seed)
  }

  async step(): Promise<void> {
    const writer = this.random.pick(this.writers)
    switch (this.random.int(8)) {
      case 0:
      case 1:
      case 2:
        this.type(writer)
        return
      case 3:
      case 4:
        // Do not await the response, so that the same edit may be sent again.
        return void this.send(writer)
      case 5:
      case 6:
        return this.receive(writer)
      default:
        if (this.random.int(6) === 0) this.moveRoom()
    }
  }

  /** Delivers all pending edits to all writers. */
  async syncAll(): Promise<void> {
    while (this.writers.some(({ unconfirmedCount }) => unconfirmedCount > 0))
      for (const writer of this.writers) {
        await this.send(writer)
        await this.receive(writer)
      }
    for (const writer of this.writers) await this.receive(writer)
  }

  private type(writer: Writer): void {
    const letters = splitLetters(writer.shown)
    const position = this.random.int(letters.length + 1)
    const deleted = this.random.int(4) === 0 ? letters.splice(position, this.random.int(3)) : []
    const inserted = String.fromCharCode(FIRST_LETTER + this.count++)
    letters.splice(position, 0, inserted)
    this.letters.add(inserted)
    for (const letter of deleted) this.letters.delete(letter)
    writer.type(letters.join(''))
  }

  private async send(writer: Writer): Promise<void> {
    const request = parseRequest(JSON.stringify({ kind: 'edit', ...writer.prepareBatch() }))
    if (request?.kind !== 'edit') return
    const room = await this.open()
    await room.edit(request).catch(() => undefined)
  }

  private async receive(writer: Writer): Promise<void> {
    const { by, version } = writer
    const room = await this.open()
    writer.applyUpdate(await room.read({ by, version, wait: 0 }))
  }

  /** Moves the room to a new owner, which has only the stored row. */
  private moveRoom(): void {
    this.ownership.abort()
    this.ownership = new AbortController()
    this.room = undefined
  }

  private open(): Promise<Room> {
    const { signal } = this.ownership
    const rows = {
      read: () => Promise.resolve(this.stored),
      write: async (value: string) => {
        for (let i = this.random.int(4); i > 0; i--) await turn()
        signal.throwIfAborted()
        this.stored = value
      },
    }
    this.room ??= Room.open(rows, signal)
    return this.room
  }
}

test.each(['', '.', '..'])(
  'the room name "%s" is rejected because it cannot be a URL path segment',
  (room) => {
    const tenure = { lock: 'rooms/1', token: 1, signal: AbortSignal.abort() }
    expect(() => createRoomStorage({ api: '127.0.0.1:1' }, room, tenure)).toThrow(
      'no room can be called',
    )
  },
)

test("reading a room's row is retried after a broken connection", async () => {
  let requestCount = 0
  const handleRequest = (_: IncomingMessage, response: ServerResponse): void => {
    if (++requestCount === 1) response.destroy()
    else sendJson(response, { value: 'text' })
  }
  await withServer(handleRequest, async (api) => {
    const { signal } = new AbortController()
    const rows = createRoomStorage({ api }, 'lobby', { lock: 'rooms/1', token: 1, signal })
    expect(await rows.read()).toBe('text')
  })
})

test('a fatal agent error causes no unhandled rejection in the rooms server', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'murmur-rooms-'))
  const api = `127.0.0.1:${await freeBasePort()}`
  const settings = { name: 'a', bind: '127.0.0.1:0', api, dataDir, expect: 1 }
  const agent = await runAgent(configurationOf(settings), { log: silentLog })
  await agent.ready
  const ended = deferred<undefined>()
  const get = (target: Agent, name: string): unknown =>
    name === 'ended' ? ended.promise : Reflect.get(target, name)
  await serveRooms(new Proxy(agent, { get }))
  // If this rejection is unhandled, the test fails, and `murmur agent` would exit with the wrong
  // code.
  ended.reject(new Error('Another agent uses the identity of this one.'))
  await turn()
  await agent.stop('now')
  rmSync(dataDir, { recursive: true })
})

test('no typed letter is lost or duplicated while the room moves between owners', async () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const simulation = new RoomSimulation(seed)
    for (let i = 0; i < STEPS; i++) await simulation.step()
    await simulation.syncAll()
    const [text = '', ...others] = simulation.writers.map(({ shown }) => shown)
    expect({ seed, others }).toEqual({ seed, others: [text, text] })
    expect({ seed, letters: splitLetters(text).sort() }).toEqual({
      seed,
      letters: [...simulation.letters].sort(),
    })
  }
})
