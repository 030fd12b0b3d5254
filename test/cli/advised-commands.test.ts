/**
 * Commands suggested in an agent's advice get the user's `--api` flag, so that they reach the same
 * agent instead of the default one.
 */
import { describe, expect, test } from '@jest/globals'
import type { Command } from 'commander'
import { findApiFlag, createCommandStyle } from '../../src/cli/client/command-style.ts'
import { liveSettings } from '../../src/agent/configuration/live-settings.ts'
import { apiOption } from '../../src/cli/query-options.ts'
import { createAdvice, toApiStep } from '../../src/base/text/advice.ts'
import {
  command as advise,
  msg,
  remoteCommand,
  renderMessage,
  type MessageText,
} from '../../src/base/text/message.ts'
import { resolveTargetUrl } from '../../src/cli/client/target.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { runCli } from '../../src/cli/run.ts'
import { until } from '../harness/until.ts'
import {
  clusterStatus,
  FakeContext,
  makeHostId,
  sendJson,
  nodeStatus,
  withServer,
} from './fake-context.ts'
import { HEALTHY_DOCTOR, IDLE_MOVES } from './idle-responses.ts'
import { getAdviceMessage } from '../../src/client/received-advice.ts'

const program = buildProgram(new FakeContext())
const renderAdvice = (text: MessageText, api?: string): string =>
  renderMessage(text, createCommandStyle(program, api))

/** Lists all leaf commands, each with whether it accepts `--api`. */
function listLeafCommands(
  command: Command,
  path: readonly string[] = [],
): (readonly [string, boolean])[] {
  const leaves = command
    .createHelp()
    .visibleCommands(command)
    .flatMap((each) => listLeafCommands(each, [...path, each.name()]))
  const takesApiFlag = command.options.some(({ long }) => long === '--api')
  return leaves.length > 0 ? leaves : [[path.join(' '), takesApiFlag]]
}

test.each(listLeafCommands(program))(
  'advice for murmur %s gets --api only if the command contacts an agent (%s)',
  (name, takesApiFlag) => {
    expect(renderAdvice(advise(name), '10.0.0.1:7980').includes('--api')).toBe(
      takesApiFlag && name !== 'agent',
    )
  },
)

test.each([
  ['cluster join-token', true],
  ['cluster recover', false],
  ['kv', true],
  ['local', false],
  ['snapshot status FILE', false],
  ['plan ownership', true],
  ['plan ownership --topology ring.json', false],
  ['kv help', false],
  ['status --help', false],
  ['remove help', true],
  ['lock a -- true', false],
  ['command-of-a-newer-version', true],
])('advice for murmur %s gets --api: %s', (line, getsApiFlag) => {
  expect(renderAdvice(advise(line), 'n1')).toBe(
    `\`murmur ${line}${getsApiFlag ? ' --api n1' : ''}\``,
  )
})

test("a new command's declaration alone decides whether advice for it gets --api", () => {
  const extended = buildProgram(new FakeContext())
  const style = createCommandStyle(extended, 'n1')
  extended.command('offline')
  extended.command('online').addOption(apiOption())
  expect(renderMessage(msg`${advise('offline')}, ${advise('online')}`, style)).toBe(
    '`murmur offline`, `murmur online --api n1`',
  )
})

test('commands meant for another host get no --api', () => {
  const { steps } = createAdvice(
    { do: 'run', argv: ['murmur', 'remove', 'n3'] },
    { do: 'run', argv: ['murmur', 'doctor'], on: 'n3' },
    { do: 'restart', node: 'n3' },
    { do: 'reconnect', nodes: ['n3'] },
    msg`Restart it once ${remoteCommand('drain --check')} on its host says that it may stop`,
    msg`See ${advise('moves')}`,
  )
  const text = renderAdvice(getAdviceMessage({ steps: steps.map(toApiStep) }), 'n1')
  expect(text.match(/`[^`]*`/g)).toEqual([
    '`murmur remove n3 --api n1`',
    '`murmur doctor`',
    '`murmur drain --if-safe --wait 600`',
    '`murmur info`',
    '`murmur drain --check`',
    '`murmur moves --api n1`',
  ])
})

test('a command that already has --api, and text that only looks like a command, are unchanged', () => {
  for (const text of [advise('status --api n2'), advise('--help'), 'A user wrote `murmur ring`.'])
    expect(renderAdvice(text, 'n1')).toBe(String(text))
  expect(renderAdvice(advise('remove n3'), undefined)).not.toContain('--api')
})

test('the --api value is extracted from the arguments, ignoring those after --', () => {
  expect(findApiFlag(['doctor', '--api', 'n2'])).toBe('n2')
  expect(findApiFlag(['doctor', '--api=n2'])).toBe('n2')
  // The last --api wins, so that a user can override one set by a shell alias.
  expect(findApiFlag(['doctor', '--api', 'n1', '--api', 'n2'])).toBe('n2')
  expect(findApiFlag(['doctor', '--api', 'n1', '--api=n2'])).toBe('n2')
  expect(findApiFlag(['lock', 'a', '--', 'curl', '--api', 'n2'])).toBeUndefined()
})

test('an empty --api falls back to MURMUR_API', () => {
  const context = new FakeContext()
  context.env = { MURMUR_API: '10.0.0.1:7980' }
  expect(resolveTargetUrl('', context)).toBe('http://10.0.0.1:7980')
  expect(renderAdvice(msg`See ${advise('moves')}.`, '')).toBe('See `murmur moves`.')
})

describe('--api in command output', () => {
  const advice = createAdvice(
    { do: 'run', argv: ['murmur', 'remove', 'n3'] },
    { do: 'run', argv: ['murmur', 'info'], on: 'n3' },
  )
  const adviceFields = { next: advice.next, steps: advice.steps.map(toApiStep) }
  const finding = { code: 'node.down', grave: false, what: 'n3 is down', ...adviceFields }
  const event = {
    time: '2026-03-01T12:00:00Z',
    event: 'command.refused',
    reason: advice.next,
    steps: adviceFields.steps,
  }
  const userText = 'see `murmur ring`'
  const changed = { ...event, event: 'ring.changed', reason: undefined, why: [userText] }
  const holder = { name: 'n1', hostId: makeHostId('1') }
  const lock = { name: 'a', holder, token: 1, since: event.time, waiting: 0, note: userText }
  const row = {
    found: true,
    value: advice.next,
    level: 'QUORUM',
    encoding: 'utf8',
    stamp: null,
    keyspace: 'shop',
    key: 'a',
    seen: '1',
  }
  const responses: Readonly<Record<string, unknown>> = {
    '/v1/status': { ...clusterStatus([nodeStatus(1, { tags: { help: userText } })]), grave: 1 },
    '/v1/doctor': { ...HEALTHY_DOCTOR, findings: [finding] },
    '/v1/moves': { ...IDLE_MOVES, epoch: 7 },
    '/v1/locks': { locks: [], next: null },
    '/v1/locks?prefix=a': { locks: [lock], next: null },
    '/v1/services?name=web': { services: [] },
    '/v1/kv/shop/a?level=QUORUM': row,
    '/v1/repair': { told: ['n1'], silent: [] },
  }

  /**
   * Runs a command and returns the commands quoted in its output, with the address replaced by API.
   * @param columns terminal width, or 0 for a pipe
   */
  async function collectAdvisedCommands(commandLine: string, columns: number): Promise<string[]> {
    const context = new FakeContext()
    Object.assign(context.out, { terminal: columns > 0, columns })
    await withServer(
      ({ url = '' }, response) => {
        const sentEvent = commandLine === 'events --all' ? changed : event
        const dataLine = commandLine.startsWith('events')
          ? `data: ${JSON.stringify(sentEvent)}\n`
          : ''
        if (url === '/v1/events')
          return void response.writeHead(200).write(`id: 1-1\n${dataLine}\n`)
        if (url !== '/v1/changes')
          return sendJson(response, responses[url], url === '/v1/repair' ? 202 : 200)
        if (!commandLine.endsWith('--dry-run'))
          return sendJson(response, { accepted: true, ...adviceFields }, 202)
        const why = commandLine.startsWith('config') ? userText : 'n3 is down'
        return sendJson(response, { verdict: 'waits', why, plan: null, ...adviceFields })
      },
      async (api) => {
        const exitCode = runCli([...commandLine.split(' '), '--api', api], context)
        await until(() => context.out.text.includes('`'), 'the advice')
        context.interrupt()
        expect(await exitCode).toBe(0)
      },
    )
    const text = context.out.text.replace(/(\u001b\[[\d;?]*\w|\s)+/g, ' ')
    return [...new Set(text.replace(/127\.0\.0\.1:\d+/g, 'API').match(/`[^`]*`/g))]
  }

  const doctorCommands = ['`murmur remove n3 --api API`', '`murmur info`']

  const topCommands = ['`murmur remove n3 --api API`', '`murmur doctor --api API`']

  test.each([
    { commandLine: 'top', columns: 0, commands: topCommands },
    { commandLine: 'top', columns: 80, commands: topCommands },
    { commandLine: 'status', columns: 0, commands: ['`murmur doctor --api API`'] },
    { commandLine: 'status --watch', columns: 80, commands: ['`murmur doctor --api API`'] },
    { commandLine: 'doctor', columns: 0, commands: doctorCommands },
    { commandLine: 'events', columns: 0, commands: doctorCommands },
    { commandLine: 'services web', columns: 0, commands: ['`murmur services --api API`'] },
    { commandLine: 'events --json', columns: 0, commands: ['`murmur remove n3`', '`murmur info`'] },
    { commandLine: 'kv get shop a', columns: 0, commands: ['`murmur remove n3`', '`murmur info`'] },
    { commandLine: 'tag list', columns: 0, commands: ['`murmur ring`'] },
    { commandLine: 'locks --prefix a', columns: 0, commands: ['`murmur ring`'] },
    { commandLine: 'events --all', columns: 0, commands: ['`murmur ring`'] },
    {
      commandLine: 'config set app.help x --dry-run',
      columns: 0,
      commands: ['`murmur ring`', ...doctorCommands],
    },
    { commandLine: 'repair now', columns: 0, commands: ['`murmur repair status --api API`'] },
    { commandLine: 'rebalance --dry-run', columns: 0, commands: doctorCommands },
    {
      commandLine: 'rebalance',
      columns: 0,
      commands: ['`murmur moves --api API`', ...doctorCommands],
    },
  ])(
    'is added to advice but not to user data by murmur $commandLine at $columns columns',
    async ({ commandLine, columns, commands }) => {
      expect(await collectAdvisedCommands(commandLine, columns)).toEqual(commands)
    },
  )

  test('is added by murmur doctor wherever the line wraps', async () => {
    for (let columns = 30; columns < 70; columns += 4)
      expect(await collectAdvisedCommands('doctor', columns)).toEqual(doctorCommands)
  })
})

test.each([
  ...Object.keys(liveSettings).flatMap((name) => [
    `config get ${name} --node n2`,
    `config set ${name} 1 --node n2`,
    `config reset ${name} --node n2`,
  ]),
  'config get --node n2',
])(
  "murmur %s suggests the full command for the target's host if its API is unreachable",
  (commandLine) => {
    const member = {
      ...{ hostId: makeHostId('2'), name: 'n2', address: '10.0.0.2:7946', dc: 'dc1', rack: 'r1' },
      ...{ liveness: 'up', gone: null, generation: 1, incarnation: 0, phi: null, version: 1 },
      ...{ status: null, observers: [] },
      ...{ ring: null, self: false, facts: [] },
    }
    const explanation = {
      node: 'n2',
      hostId: makeHostId('2'),
      verdict: 'up',
      since: null,
      evidence: [],
    }
    return withServer(
      ({ url }, response) =>
        sendJson(
          response,
          url === '/v1/gossip' ? { phiThreshold: 8, members: [member] } : explanation,
        ),
      async (api) => {
        const context = new FakeContext()
        expect(await runCli([...commandLine.split(' '), '--api', api], context)).toBe(1)
        expect(context.err.text).toContain(`Run \`murmur ${commandLine}\` on its host`)
      },
    )
  },
)
