/** Tests which events of an agent's first member table are logged. */
import { expect, test } from '@jest/globals'
import { EventLogger, MAX_LISTED_MEMBERS } from '../../../src/agent/events/event-logger.ts'
import { Journal } from '../../../src/agent/events/journal.ts'
import { createLog, type LoggedLine } from '../../../src/agent/events/log.ts'
import { VirtualTime } from '../../harness/virtual-time.ts'
import { createTestScope } from '../test-scope.ts'

function createLogger({ isDebug = false } = {}) {
  const time = new VirtualTime()
  const scope = createTestScope({ ...time.clock(), after: time.after.bind(time) })
  const lines: LoggedLine[] = []
  const log = createLog(
    (level) => isDebug || level !== 'debug',
    (line) => lines.push(line),
  )
  const { write } = new EventLogger(log, scope)
  const journal = new Journal({ name: 'n1', hostId: 'h1' }, () => 0)
  const emitUp = (first: number, last = first, generation = 7): void => {
    for (let i = first; i <= last; i++) {
      const about = { name: `n${i}`, hostId: `h${i}` }
      journal.emit({ level: 'info', event: 'member.up', about, details: { generation } }, write)
    }
  }
  const wait = (durationMs: number): Promise<boolean> => {
    time.after(durationMs, () => undefined)
    return time.until(() => false, time.now + durationMs)
  }
  return { lines, scope, emitUp, wait }
}

test('a large first table ends in one line with its size, and later members are logged', async () => {
  const { lines, emitUp, wait } = createLogger()
  emitUp(1)
  await wait(600_000)
  emitUp(2, 1000)
  await wait(30_000)
  emitUp(1001)
  expect(lines).toHaveLength(MAX_LISTED_MEMBERS + 2)
  expect(lines.at(-2)?.message.match(/\d+/g)).toEqual(['1000', '900'])
  expect(lines.at(-1)?.fields).toMatchObject({ event: 'member.up', node: 'n1001' })
})

test.each([
  { members: MAX_LISTED_MEMBERS, isDebug: false },
  { members: 1000, isDebug: true },
])('each of $members members is logged (debug: $isDebug)', async ({ members, isDebug }) => {
  const { lines, emitUp, wait } = createLogger({ isDebug })
  emitUp(1, members)
  await wait(30_000)
  expect(lines).toHaveLength(members)
})

test('a member that comes back or starts during the first table is logged', () => {
  const { lines, emitUp } = createLogger()
  emitUp(1, 200)
  emitUp(150)
  emitUp(201, 201, 8)
  expect(lines.slice(-2).map(({ fields }) => fields['node'])).toEqual(['n150', 'n201'])
})

test('the first table ends after five minutes, even if more members keep appearing', async () => {
  const { lines, emitUp, wait } = createLogger()
  emitUp(1, 200)
  for (let step = 0; step <= 31; step++) {
    emitUp(201 + step)
    await wait(10_000)
  }
  expect(lines.at(-1)?.fields).toMatchObject({ node: 'n232' })
})

test('an agent that stops during its first table still logs the summary', async () => {
  const { lines, scope, emitUp } = createLogger()
  emitUp(1, 200)
  await scope.close()
  expect(lines).toHaveLength(MAX_LISTED_MEMBERS + 1)
})
