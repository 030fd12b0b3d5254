/**
 * Tests `murmur top`: the most severe finding comes first, the view fits the terminal, and keys
 * sort and quit.
 */
import { describe, expect, test } from '@jest/globals'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { NodeStatus } from '../../../src/reports/status.ts'
import { NO_COLOURS } from '../../../src/cli/command-context.ts'
import {
  renderTop,
  type TopDetails,
  type TopView,
} from '../../../src/features/monitoring/cli/top-layout.ts'
import { visibleLength } from '../../../src/cli/terminal/clip.ts'
import { runCli } from '../../../src/cli/run.ts'
import { until } from '../../harness/until.ts'
import {
  clusterStatus,
  FakeContext,
  makeHostId,
  sendJson,
  nodeStatus,
  withServer,
} from '../../cli/fake-context.ts'
import { HEALTHY_DOCTOR, IDLE_MOVES } from '../../cli/idle-responses.ts'

const NOW = Date.UTC(2026, 2, 1, 12, 0, 0)
const DOWN = { code: 'node.down', grave: false, what: 'n2 is down', next: 'Start it again.' }
const FROZEN = { code: 'ring.frozen', grave: true, what: 'ring frozen', next: 'Bring nodes back.' }
const MOVE = {
  hostIds: [],
  ...{ id: '5f1c09a7b2e4d863', what: 'join n4', stage: 'prepare', since: 7, share: 0.2 },
  waitsFor: 'waits for n4 to copy its ranges',
  copies: [
    {
      ...{
        node: 'n3',
        hostId: makeHostId('3'),
        ranges: 12,
        rangesDone: 4,
        fraction: 0.42,
        bytes: 9,
      },
      ...{ bytesLeft: 3 * 1024 ** 3, secondsLeft: 125, waitsFor: [] },
    },
  ],
}

function createDoctorResponse(...findings: TopDetails['doctor']['findings']): TopDetails['doctor'] {
  const reasons = [{ code: 'ring.frozen', what: 'it votes' }]
  const needed = [{ name: 'n1', hostId: makeHostId('1'), reasons }]
  return {
    ...HEALTHY_DOCTOR,
    well: findings.every(({ grave }) => !grave),
    findings,
    mayFail: 1,
    needed,
  }
}

function createLock(number: number): TopDetails['locks'][number] {
  const since = new Date(NOW - 60_000).toISOString()
  const holder = { hostId: makeHostId('1'), name: 'n1' }
  return { name: `lock-${number}`, token: number, holder, since, note: 'pid 7', waiting: 2 }
}

function createView(nodes: readonly NodeStatus[], overrides: Partial<TopDetails> = {}): TopView {
  const cluster = {
    status: clusterStatus(nodes, { epoch: 7 }),
    agentAddress: 'a:1',
    events: [],
    error: undefined,
  }
  const details = {
    doctor: createDoctorResponse(),
    moves: { moves: [], intents: [] },
    locks: [],
    notUpSince: [],
    ...overrides,
  }
  return {
    cluster,
    details,
    now: NOW,
    order: 's',
    isReversed: false,
    scrollOffset: 0,
  }
}

const threeNodes = [nodeStatus(1), nodeStatus(2, { liveness: 'down' }), nodeStatus(3)]

describe('the top view', () => {
  test('shows the most severe finding and its fix, then nodes, ring changes and locks', () => {
    const input = {
      doctor: createDoctorResponse(DOWN, FROZEN),
      moves: { moves: [MOVE], intents: [] },
      locks: [createLock(1)],
      notUpSince: [[makeHostId('2'), NOW - 250_000]] as const,
    }
    expect(
      renderTop(createView(threeNodes, input), 80, 24, NO_COLOURS).filter((line) => line !== ''),
    ).toEqual([
      'ring frozen.',
      'Bring nodes back. Run `murmur doctor` for details.',
      'Data and the ring can tolerate 1 more node failure, but not every node is safe',
      'to stop. Do not stop n1: it votes.',
      'demo, epoch 7, as seen by a:1: 2 up, 1 down',
      '--  Node  Owns  Load  RTT  Phi',
      'DN  n2    ?     ?     -    -    for 4 min 10 s',
      'UN  n1    ?     ?     -    -',
      'UN  n3    ?     ?     -    -    streaming, 42%',
      'Ring changes: 1',
      '5f1c09a7b2e4d863  join n4  42%  3.0 GiB, about 2 min 5 s left',
      'Locks: 1',
      'lock-1  n1  for 1 min 0 s  2 waiting  pid 7',
      expect.stringMatching(/^Sort: .* q quit /),
    ])
  })

  test('marks a stalled node and lists it first, with its round trip', () => {
    const nodes = [
      nodeStatus(1),
      nodeStatus(2, { rtt: 0.42 }),
      nodeStatus(3, { rtt: 112.4, stalled: true }),
    ]
    const lines = renderTop(createView(nodes, {}), 80, 24, NO_COLOURS)
    expect(lines.filter((line) => line.startsWith('UN'))).toEqual([
      'UN  n3    ?     ?     112 ms  -    stalled',
      'UN  n1    ?     ?     -       -',
      'UN  n2    ?     ?     0.4 ms  -',
    ])
  })

  test.each([
    { count: 3, rows: 24 },
    { count: 300, rows: 24 },
    { count: 300, rows: 12 },
  ])(
    'fits $count nodes into 80 columns and $rows rows, with down nodes first',
    ({ count, rows }) => {
      const nodes = Array.from({ length: count }, (_, i) =>
        nodeStatus(i + 1, { hostId: `h${i}`, ...(i === count - 1 && { liveness: 'down' }) }),
      )
      const input = {
        doctor: createDoctorResponse({ ...DOWN, what: 'a long sentence '.repeat(20) }),
        moves: { moves: Array.from({ length: 9 }, () => MOVE), intents: [] },
        locks: Array.from({ length: 40 }, (_, i) => createLock(i)),
      }
      const lines = renderTop(createView(nodes, input), 80, rows, NO_COLOURS)
      expect(lines).toHaveLength(rows)
      expect(lines.filter((line) => visibleLength(line) > 80)).toEqual([])
      expect(lines.find((line) => /^[UD]N /.test(line))).toContain(`n${count}`)
      expect(lines.some((line) => line.includes(`of ${count} nodes`))).toBe(count > 3)
    },
  )

  test('shows no health or restart claims once the agent is unreachable', () => {
    const input = createView(threeNodes)
    const connectionError = 'No agent answers at a:1, connection refused'
    const lines = renderTop(
      { ...input, cluster: { ...input.cluster, error: connectionError } },
      80,
      24,
      NO_COLOURS,
    )
    expect(lines[0]).toBe(`Out of date: ${connectionError}.`)
    expect(lines.join(' ')).toContain('as last seen by a:1: 2 up, 1 down')
    expect(lines.join(' ')).not.toMatch(/well|restart/)
  })

  test('clamps the scroll offset if the node list shrinks', () => {
    const nodes = Array.from({ length: 30 }, (_, i) => nodeStatus(i + 1, { hostId: `h${i}` }))
    const lines = renderTop({ ...createView(nodes), scrollOffset: 99 }, 80, 24, NO_COLOURS)
    expect(lines.filter((line) => line.startsWith('UN'))).toHaveLength(1)
    expect(lines).toContain('30 to 30 of 30 nodes')
  })
})

describe('murmur top', () => {
  const responses: Readonly<Record<string, unknown>> = {
    '/v1/status': clusterStatus(threeNodes, { epoch: 7 }),
    '/v1/doctor': createDoctorResponse(DOWN),
    '/v1/moves': { ...IDLE_MOVES, epoch: 7 },
    '/v1/locks': { locks: [createLock(1)], next: null },
  }
  const since = new Date(NOW - 9000).toISOString()
  const explanation = { node: 'n2', hostId: makeHostId('2'), verdict: 'down', since, evidence: [] }
  const handleRequest = ({ url = '' }: IncomingMessage, response: ServerResponse): void => {
    if (url === '/v1/events') response.writeHead(200).write('id: 1-0\n\n')
    else sendJson(response, responses[url] ?? explanation)
  }

  test.each(['q', '\u0003'])(
    'sorts on key presses, quits on %j and restores the terminal',
    (quitKey) =>
      withServer(handleRequest, async (address) => {
        const context = new FakeContext()
        context.out.terminal = true
        const exitCode = runCli(['top', '--api', address], context)
        await until(() => context.out.text.includes('for 9 s'), 'the first frame')
        const getFirstRowState = (): string | undefined =>
          /\u001b\[8;1H(?:\u001b\[\d+m)*(..)/.exec(getLastChunk())?.[1]
        const getLastChunk = (): string => context.out.chunks.at(-1) ?? ''
        context.press('n')
        expect(getFirstRowState()).toBe('UN')
        context.press('n')
        expect(getLastChunk()).toContain('↑')
        context.press(quitKey)
        expect(await exitCode).toBe(0)
        expect(context.out.chunks.at(-1)).toBe('\u001b[?25h\u001b[?1049l')
        expect(context.hasStopListener).toBe(false)
      }),
  )

  test('marks the view out of date if only the status request succeeds', () => {
    let isBusy = false
    let rejectionCount = 0
    return withServer(
      (request, response) => {
        if (!isBusy || request.url !== '/v1/doctor') return handleRequest(request, response)
        rejectionCount++
        const error = { code: 'api.full', message: 'There is no room.', next: '' }
        return sendJson(response, { error }, 503)
      },
      async (address) => {
        const context = new FakeContext()
        context.out.terminal = true
        const exitCode = runCli(['top', '--api', address], context)
        await until(() => context.out.text.includes('n2 is down.'), 'the first frame')
        isBusy = true
        await until(() => context.out.text.includes('Out of date'), 'the warning')
        const { length } = context.out.chunks
        const rejectionsBefore = rejectionCount
        await until(() => rejectionCount >= rejectionsBefore + 2, 'two more refreshes')
        context.press('q')
        expect(await exitCode).toBe(0)
        expect(context.out.chunks.slice(length).join('')).not.toContain('sees it')
      },
    )
  })

  test('stays up to date if the agent rejects the event subscription', () => {
    let rejectionCount = 0
    return withServer(
      (request, response) => {
        if (request.url !== '/v1/events') return handleRequest(request, response)
        rejectionCount++
        return sendJson(response, { error: { code: 'events.full', message: 'No room.' } }, 503)
      },
      async (address) => {
        const context = new FakeContext()
        context.out.terminal = true
        const exitCode = runCli(['top', '--api', address], context)
        await until(() => context.out.text.includes('n2 is down.'), 'the first frame')
        const before = rejectionCount
        await until(() => rejectionCount > before + 1, 'further rejections')
        context.press('q')
        expect(await exitCode).toBe(0)
        expect(context.out.text).not.toContain('Out of date')
      },
    )
  })

  test('prints once if the output is not a terminal', () =>
    withServer(handleRequest, async (address) => {
      const context = new FakeContext()
      expect(await runCli(['top', '--api', address], context)).toBe(0)
      expect(context.out.text).toMatch(
        /^n2 is down\.\nStart it again\.\nData and the ring .*\n.*\n\n--.*\nDN {2}n2 .* for 9 s\n/,
      )
      expect(context.out.text).not.toContain('Sort')
    }))

  test('still lists a down node if the explain request for it fails', () =>
    withServer(
      (request, response) => {
        if (request.url?.startsWith('/v1/explain/') !== true)
          return handleRequest(request, response)
        const error = { code: 'node.unknown', message: 'No node is called so.', next: '' }
        return sendJson(response, { error }, 404)
      },
      async (address) => {
        const context = new FakeContext()
        expect(await runCli(['top', '--api', address], context)).toBe(0)
        expect(context.out.text).toMatch(/\nDN {2}n2 /)
      },
    ))
})
