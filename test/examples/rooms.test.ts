/**
 * Writers of one room by chance: they type, send what they sent before, hear late, and the room
 * moves to another process with all that was not safe forgotten. Each letter is typed once, so that
 * one that is lost, or there twice, is seen.
 */
import { expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { readAsked, Room } from '../../examples/rooms/room.js'
import { rowsOf } from '../../examples/rooms/rows.js'
import serveRooms from '../../examples/rooms/server.js'
import { Writer } from '../../examples/rooms/writer.js'
import { runAgent } from '../../src/agent/agent.js'
import { configurationOf } from '../../src/agent/configuration/configuration.js'
import { deferred } from '../../src/agent/system/deferred.js'
import { silentLog } from '../../src/agent/events/log.js'
import type { Agent } from '../../src/agent/running-agent.js'
import { Random } from '../../src/base/random.js'
import { json, withServer } from '../cli/fake-world.js'
import { freeBasePort } from '../cli/live-cluster.js'
import { sample } from '../soak.js'

const RUNS = sample(2000, 40)
const STEPS = 120
const FIRST_LETTER = 0x4e00

const lettersOf = (text: string): string[] => text.split(/(?:)/u)

class House {
  readonly letters = new Set<string>()
  readonly writers = ['a', 'b', 'c'].map((by) => new Writer(by))
  private readonly random: Random
  private stored: string | null = null
  private life = new AbortController()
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
        // Whether an answer comes is not waited for: it may be sent again.
        return void this.send(writer)
      case 5:
      case 6:
        return this.hear(writer)
      default:
        if (this.random.int(6) === 0) this.move()
    }
  }

  /** All is told to all. */
  async settle(): Promise<void> {
    while (this.writers.some(({ waiting }) => waiting > 0))
      for (const writer of this.writers) {
        await this.send(writer)
        await this.hear(writer)
      }
    for (const writer of this.writers) await this.hear(writer)
  }

  private type(writer: Writer): void {
    const letters = lettersOf(writer.shown)
    const place = this.random.int(letters.length + 1)
    const cut = this.random.int(4) === 0 ? letters.splice(place, this.random.int(3)) : []
    const put = String.fromCharCode(FIRST_LETTER + this.count++)
    letters.splice(place, 0, put)
    this.letters.add(put)
    for (const letter of cut) this.letters.delete(letter)
    writer.type(letters.join(''))
  }

  private async send(writer: Writer): Promise<void> {
    const asked = readAsked(JSON.stringify({ kind: 'edit', ...writer.turn }))
    if (asked?.kind !== 'edit') return
    const room = await this.open()
    await room.edit(asked).catch(() => undefined)
  }

  private async hear(writer: Writer): Promise<void> {
    const { by, version } = writer
    const room = await this.open()
    writer.hear(await room.read({ by, version, wait: 0 }))
  }

  /** It lives elsewhere from now on: only its row is known there. */
  private move(): void {
    this.life.abort()
    this.life = new AbortController()
    this.room = undefined
  }

  private open(): Promise<Room> {
    const { signal } = this.life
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

test.each(['', '.', '..'])('no room is called "%s", which no URL can name', (room) => {
  const tenure = { lock: 'rooms/1', token: 1, signal: AbortSignal.abort() }
  expect(() => rowsOf({ api: '127.0.0.1:1' }, room, tenure)).toThrow('no room can be called')
})

test('the row of a room is asked for again where a connection breaks', async () => {
  let asked = 0
  const answer = (_: IncomingMessage, response: ServerResponse): void => {
    if (++asked === 1) response.destroy()
    else json(response, { value: 'text' })
  }
  await withServer(answer, async (api) => {
    const { signal } = new AbortController()
    const rows = rowsOf({ api }, 'lobby', { lock: 'rooms/1', token: 1, signal })
    expect(await rows.read()).toBe('text')
  })
})

test('rooms leave it to others to say why their agent had to end', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'murmur-rooms-'))
  const api = `127.0.0.1:${await freeBasePort()}`
  const own = { name: 'a', bind: '127.0.0.1:0', api, dataDir, expect: 1 }
  const agent = await runAgent(configurationOf(own), { log: silentLog })
  await agent.ready
  const ended = deferred<undefined>()
  const get = (target: Agent, name: string): unknown =>
    name === 'ended' ? ended.promise : Reflect.get(target, name)
  await serveRooms(new Proxy(agent, { get }))
  // Where nobody handles this, the test fails, and `murmur agent` would end with another exit code.
  ended.reject(new Error('Another agent uses the identity of this one.'))
  await turn()
  await agent.stop('now')
  rmSync(dataDir, { recursive: true })
})

test('nothing typed is lost or there twice, wherever the room lives', async () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const house = new House(seed)
    for (let i = 0; i < STEPS; i++) await house.step()
    await house.settle()
    const [text = '', ...others] = house.writers.map(({ shown }) => shown)
    expect({ seed, others }).toEqual({ seed, others: [text, text] })
    expect({ seed, letters: lettersOf(text).sort() }).toEqual({
      seed,
      letters: [...house.letters].sort(),
    })
  }
})
