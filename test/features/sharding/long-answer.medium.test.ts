/** Runs the manual's example of a long `answer` through a join of real agents. */
import { expect, test } from '@jest/globals'
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { compileFunction } from 'node:vm'
import type { Agent, Share } from '../../../src/index.ts'
import { setUpAgentFixture } from '../../agent/agent-fixture.ts'
import { until } from '../../harness/until.ts'

// The longest lease, so that a paused process keeps its shards.
const { start } = setUpAgentFixture({ api: 'off', proposerDelay: 100, lockTtl: 60_000 })

const KEYS = Array.from({ length: 32 }, (_, index) => `room${index}`)
const POLL = Uint8Array.of(1)
const SHORT = Uint8Array.of(2)
const MESSAGE = Uint8Array.of(3)

interface Example {
  readonly rooms: Share
  readonly poll: (key: string, request: Uint8Array) => Promise<Uint8Array>
}

/** @param messages a poll waits for the event that is named after its key */
function runExample(agent: Agent, messages: EventEmitter): Promise<Example> {
  const page = readFileSync('docs/sharing.md', 'utf8')
  const [, code] = /### End a long request.*?```js\n(.*?)```/s.exec(page) ?? []
  const reply = async (key: string, request: Uint8Array, signal: AbortSignal) => {
    if (request[0] === SHORT[0]) return request
    await once(messages, key, { signal })
    return MESSAGE
  }
  const body = `return (async () => { ${code}; return { rooms, poll } })()`
  const run = compileFunction(body, ['agent', 'reply']) as (...args: unknown[]) => Promise<Example>
  return run(agent, reply)
}

test("with the manual's long answer, no short request and no poll fails during a join", async () => {
  const messages = new EventEmitter().setMaxListeners(0)
  const isEveryPollWaiting = (): boolean => KEYS.every((key) => messages.listenerCount(key) === 1)
  const first = await start('n1', { expect: 1 })
  const { rooms, poll } = await runExample(first, messages)
  await until(() => rooms.own.length === rooms.parts)
  const polls = Promise.allSettled(KEYS.map((key) => poll(key, POLL)))
  await until(isEveryPollWaiting)

  const second = await start('n2', { seeds: [first.address] })
  const joined = await runExample(second, messages)
  const listMoving = (): string[] =>
    KEYS.filter((key) => rooms.owner(key)?.hostId === second.hostId)
  const hasMoved = (key: string): boolean => joined.rooms.own.includes(rooms.partOf(key))
  await until(async () => {
    const responses = await Promise.all(KEYS.map((key) => rooms.ask(key, SHORT)))
    expect(responses.map(([byte]) => byte)).toEqual(KEYS.map(() => SHORT[0]))
    return listMoving().length > 0 && listMoving().every(hasMoved)
  })

  await until(isEveryPollWaiting)
  for (const key of KEYS) messages.emit(key)
  const outcomes = (await polls).map((each) =>
    each.status === 'fulfilled' ? each.value[0] : String(each.reason),
  )
  expect(outcomes).toEqual(KEYS.map(() => MESSAGE[0]))
})
