/** Tests that the built-in log, winston and pino all get the same fields. */
import { expect, jest, test } from '@jest/globals'
import { Writable } from 'node:stream'
import { pino } from 'pino'
import winston from 'winston'
import {
  adaptLogger,
  type Log,
  type PinoLogger,
  type LogIdentity,
  type WinstonLogger,
} from '../../../src/agent/events/log.ts'
import { openLog } from '../../../src/agent/events/agent-log.ts'
import type { EmittedEvent } from '../../../src/agent/events/event-types.ts'

const DOWN_EVENT: EmittedEvent = {
  id: '7-1',
  time: '2026-11-23T12:00:00.000Z',
  level: 'warn',
  event: 'member.down',
  node: 'n2',
  hostId: 'b',
  agent: 'n1',
  details: { address: '127.0.0.1:7002', by: [{ name: 'n3', hostId: null, phi: 8.5 }] },
}
const DOWN_MESSAGE = 'member.down n2 (b) address=127.0.0.1:7002 by=n3'

function captureJsonLines(): {
  readonly stream: Writable
  readonly lines: () => Record<string, unknown>[]
} {
  let text = ''
  const stream = new Writable({
    write: (chunk, _, done) => {
      text += String(chunk)
      done()
    },
  })
  const lines = () =>
    text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, unknown>)
  return { stream, lines }
}

function createWinstonLogger(
  stream: Writable,
  options: winston.LoggerOptions = {},
): winston.Logger {
  // Winston types its transports as interfaces.
  // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment
  const transport: winston.transport = new winston.transports.Stream({ stream })
  return winston.createLogger({
    ...options,
    format: winston.format.json(),
    transports: [transport],
  })
}

async function writeSampleLog(shared: Log): Promise<void> {
  const log = shared.child?.({ name: 'n1', hostId: 'a' }) ?? shared
  log.event(DOWN_EVENT)
  log.say('info', 'An info message.')
  log.say('debug', 'A debug message.')
  await new Promise(setImmediate)
}

const EXPECTED_LINES = [
  {
    level: 'warn',
    message: DOWN_MESSAGE,
    event: 'member.down',
    ...{ node: 'n2', hostId: 'b', agent: 'n1', id: '7-1' },
    ...DOWN_EVENT.details,
  },
  { level: 'info', message: 'An info message.', node: 'n1', hostId: 'a', agent: 'n1' },
]

test.each<readonly [string, (stream: Writable) => Log | WinstonLogger]>([
  ['winston', createWinstonLogger],
  [
    'the built-in log',
    (stream) => openLog({ format: 'json', level: 'info', out: stream, err: stream }),
  ],
])('JSON log lines have the standard fields with %s', async (_, createLogger) => {
  const { stream, lines } = captureJsonLines()
  await writeSampleLog(adaptLogger(createLogger(stream)))
  const time = expect.stringMatching(/^\d{4}-\d\d-\d\dT.*Z$/)
  expect(lines()).toEqual(EXPECTED_LINES.map((line) => ({ ...line, time })))
})

test('agents that share a log each write under their own name', async () => {
  const { stream, lines } = captureJsonLines()
  const shared = openLog({ format: 'json', level: 'info', out: stream, err: stream })
  const joiningNode: LogIdentity = { name: 'n2', hostId: null }
  const [first, second] = [{ name: 'n1', hostId: 'a' }, joiningNode].map((identity) =>
    shared.child?.(identity),
  )
  first?.say('info', 'one')
  second?.say('info', 'two')
  joiningNode.hostId = 'b'
  second?.say('info', 'three')
  first?.say('info', 'four')
  await new Promise(setImmediate)
  expect(lines().map(({ node, hostId }) => [node, hostId])).toEqual([
    ['n1', 'a'],
    ['n2', null],
    ['n2', 'b'],
    ['n1', 'a'],
  ])
})

test('pino adds its own time and level', async () => {
  const { stream, lines } = captureJsonLines()
  const logger: PinoLogger = pino({ messageKey: 'message', base: null }, stream).child({})
  await writeSampleLog(adaptLogger(logger))
  const levels = [40, 30]
  const expected = EXPECTED_LINES.map((line, i) => ({
    ...line,
    level: levels[i],
    time: expect.any(Number),
  }))
  expect(lines()).toEqual(expected)
})

test('a logger with syslog levels gets "warning" instead of "warn"', async () => {
  const { stream, lines } = captureJsonLines()
  const logger = createWinstonLogger(stream, { levels: winston.config.syslog.levels })
  await writeSampleLog(adaptLogger(logger))
  expect(lines().map(({ level }) => level)).toEqual(['warning', 'info'])
})

test("a logger's exception is rethrown later and does not interrupt the agent", () => {
  const deferredTasks: (() => void)[] = []
  const spy = jest
    .spyOn(globalThis, 'queueMicrotask')
    .mockImplementation((task) => deferredTasks.push(task))
  const log = adaptLogger({
    log: () => {
      throw new Error('full')
    },
  })
  log.event(DOWN_EVENT)
  spy.mockRestore()
  expect(deferredTasks).toHaveLength(1)
  expect(deferredTasks[0]).toThrow('full')
})

test.each([{}, 'text', null, { log: true }])(
  '%j is rejected as a logger, with the supported kinds',
  (candidate) => {
    expect(() => adaptLogger(candidate as unknown as Log)).toThrow(/winston.*pino/)
  },
)

test("winston's defaultMeta is added to an event, and does not overwrite its fields", async () => {
  const { stream, lines } = captureJsonLines()
  const defaultMeta = { node: 'of the application', region: 'eu' }
  await writeSampleLog(adaptLogger(createWinstonLogger(stream, { defaultMeta })))
  expect(lines()).toMatchObject(EXPECTED_LINES.map((line) => ({ ...line, region: 'eu' })))
})
