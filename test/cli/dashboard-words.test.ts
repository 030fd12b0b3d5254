/** What the dashboard says and asks for, without a browser: its sentences, its past, its command lines. */
import { describe, expect, test } from '@jest/globals'
import { text } from 'node:stream/consumers'
import type { DoctorResponse } from '../../src/client/change-schemas.js'
import { findOutages, findUpSince } from '../../src/dashboard/panels/outages.js'
import type { DisplayEvent } from '../../src/cli/layout/event-text.js'
import { EvidenceLog } from '../../src/gossip/table/evidence.js'
import { WallTime } from '../../src/gossip/table/wall-time.js'
import { runCli } from '../../src/cli/run.js'
import * as drafts from '../../src/dashboard/changes/draft.js'
import { deleteRowDraft, writeRowDraft } from '../../src/dashboard/changes/row-drafts.js'
import {
  createHeadline,
  formatRestartSafety,
  formatToleranceWithHint,
} from '../../src/cli/layout/headline.js'
import { isForgetSuggested, findSuggestedDraft } from '../../src/dashboard/changes/steps.js'
import {
  appendEvents,
  buildHistory,
  getNodesAt,
  findUnavailableIntervals,
} from '../../src/dashboard/past/history.js'
import { groupByRack, layOutSectors } from '../../src/dashboard/ring/sectors.js'
import { abbreviateNames } from '../../src/dashboard/ring/short-names.js'
import { computeTicks, createTimeline } from '../../src/dashboard/past/timeline.js'
import {
  describeReplication,
  networkTopologyStrategy,
  parseReplication,
  simpleStrategy,
} from '../../src/ring/replication.js'
import { FakeWorld, json, withServer } from './fake-world.js'

const finding = (code: string, what: string, grave = false): DoctorResponse['findings'][number] => {
  return { code, grave, what, next: 'Do it.' }
}
const doctor = (parts: Partial<DoctorResponse>): DoctorResponse => {
  return { well: true, findings: [], mayFail: 1, needed: [], ...parts }
}

describe('the nodes around the ring', () => {
  test.each([1, 2, 60, 300])('share the circle, each in one of %i racks', (count) => {
    const nodes = Array.from({ length: count }, (_, i) => {
      const place = { dc: `dc${i % 2}`, rack: `host${i}` }
      return { hostId: `h${i}`, name: `n${i}`, ...place, liveness: 'up', state: 'normal' } as const
    })
    const seats = layOutSectors(groupByRack(nodes), new Map())
    const taken = seats.map(({ from, to }) => to - from)
    expect(Math.min(...taken)).toBeGreaterThan(0)
    expect(taken.reduce((a, b) => a + b, 0)).toBeGreaterThan(0.7)
    expect(seats.at(-1)?.to).toBeLessThanOrEqual(1 + 1e-9)
  })
})

describe('the first line', () => {
  const thin = finding('ranges.degraded', 'Keyspace shop: 9 of 80 ranges miss a copy')
  const frozen = finding('ring.frozen', 'ring frozen at epoch 3', true)
  const [n2, n3] = ['n2', 'n3'].map((node) => ({
    ...finding('node.down', `${node} is down`),
    node,
  }))

  test.each([
    ['nothing', [], 'No problems found.'],
    ['one finding', [thin], 'Keyspace shop: 9 of 80 ranges miss a copy.'],
    ['an effect and its cause', [thin, n3], 'n3 is down.'],
    ['two causes', [thin, n3, n2], 'n2 and n3 are down.'],
    ['what is grave', [thin, n3, frozen], 'ring frozen at epoch 3.'],
  ])('of %s', (_, findings, says) => {
    const given = findings.filter((each) => each !== undefined)
    expect(createHeadline(doctor({ findings: given }), { moves: [] }).says).toBe(says)
  })

  test('asks nobody to start a node again whose place another one takes', () => {
    const moves = [n2, n3].map((_, i) => {
      const by = `n${i + 7}`
      const replaces = [`n${i + 2}`]
      return {
        id: by,
        what: '',
        replaces,
        by,
        stage: 'prepare',
        since: 4,
        share: 0,
        waitsFor: null,
        copies: [],
      }
    })
    const saidOf = (findings: readonly (typeof thin | undefined)[], under = moves) =>
      createHeadline(doctor({ findings: findings.filter((each) => each !== undefined) }), {
        moves: under,
      })
    expect(saidOf([thin, n3])).toMatchObject({
      says: 'n3 is down, and n8 is replacing it.',
      next: expect.stringContaining('No action is needed'),
    })
    expect(saidOf([n2, n3]).says).toBe('n2 and n3 are down, and n7 and n8 are replacing them.')
    // One of them is not cared for, the copy does not go on, or it was taken back.
    const copy = finding('copy.waits', 'n8 copies rows, and waits')
    const back = moves.map((move) => ({ ...move, stage: 'back' }))
    for (const said of [
      saidOf([n2, n3], moves.slice(1)),
      saidOf([n2, n3, copy]),
      saidOf([n2, n3], back),
    ])
      expect(said).toMatchObject({ says: 'n2 and n3 are down.', next: 'Do it.' })
  })

  test('is followed by who may fail, and who must not be restarted', () => {
    const needed = ['n10', 'n2'].map((name) => {
      return { name, hostId: name, reasons: [{ code: 'ring.frozen', what: 'it would freeze' }] }
    })
    expect(formatToleranceWithHint(doctor({ mayFail: 2 }), 5)).toMatch(
      /tolerate 2 more node failures\.$/,
    )
    expect(formatRestartSafety(doctor({ mayFail: 0, needed }), 5)).toBe(
      'Do not stop n2 or n10: it would freeze.',
    )
    expect(formatRestartSafety(doctor({ mayFail: 0, needed }), 2)).toMatch(/^Do not stop any node/)
    // Neither sentence contradicts the other, nor the step that starts a node again.
    expect(formatToleranceWithHint(doctor({ mayFail: 1, needed }), 5)).toContain('not every node')
    const down = doctor({ mayFail: 0, needed, findings: [finding('node.down', 'n3 is down')] })
    expect(formatRestartSafety(down, 2)).toMatch(/^Do not stop another node/)
    // Who has just begun is not warned of a loss, but told how to go on.
    const alone = doctor({ mayFail: 0 })
    expect([formatToleranceWithHint(alone, 1), formatRestartSafety(alone, 1)]).toEqual([
      expect.stringContaining('`murmur cluster join-token`'),
      '',
    ])
  })
})

test.each([
  [
    'a Helm chart',
    ['murmur-rack1-0', 'murmur-rack1-1', 'murmur-rack2-0'],
    'rack1-0 rack1-1 rack2-0',
  ],
  ['a domain', ['n1.example.com', 'n2.example.com'], 'n1 n2'],
  ['no word in common', ['frankfurt-1', 'frankfurt', 'paris-2'], 'fr…rt-1 fr…furt paris-2'],
  ['one node', ['murmur-rack1-0'], 'mu…k1-0'],
  ['room enough', ['n-1', 'n-2'], 'n-1 n-2'],
  ['emoji', ['a🐦🐦🐦🐦🐦🐦🐦'], 'a🐦…🐦🐦🐦🐦'],
])('around the ring, names of %s can be told apart', (_, names, short) => {
  expect([...abbreviateNames(names).values()].join(' ')).toBe(short)
})

test('the past is drawn in proportion to time: half a second is not three minutes', () => {
  const at = (clock: string): number => Date.parse(`2026-03-01T${clock}Z`)
  const said = (event: string, clock: string): DisplayEvent => {
    return { time: `2026-03-01T${clock}Z`, event, node: 'n3', hostId: 'n3', id: clock }
  }
  const moments = buildHistory([
    said('member.up', '12:00:00.000'),
    said('member.suspect', '15:00:00.000'),
    said('member.down', '15:00:00.500'),
    said('member.up', '15:03:00.500'),
  ])
  const now = at('15:05:00.000')
  const runs = findUnavailableIntervals(moments, 'n3', now)
  expect(runs.map(({ liveness, from, to }) => [liveness, to - from])).toEqual([
    ['suspect', 500],
    ['down', 180_000],
  ])
  // The last change is within ten minutes, so these are shown; what is looked at always is.
  const line = createTimeline(moments, now, undefined, undefined)
  expect(line.from).toBe(at('14:55:00.000'))
  expect(line.toPosition(at('15:00:00.000'))).toBe(0.5)
  expect(createTimeline(moments, now, undefined, moments[0]).from).toBe(at('12:00:00.000'))
  // A tick at 15:04 would lie under the word "now".
  const ticks = computeTicks(line, now)
  expect(ticks.map(({ time }) => time - at('15:00:00.000'))).toEqual([
    -240_000, -120_000, 0, 120_000,
  ])
})

test.each([
  ['2026-03-26T12:00Z', '2026-04-01T12:00Z'],
  ['2026-10-22T12:00Z', '2026-10-28T12:00Z'],
])('from %s to %s each day has one tick, at midnight, though clocks change', (first, last) => {
  const zone = process.env['TZ']
  process.env['TZ'] = 'Europe/Berlin'
  try {
    const [from, now] = [Date.parse(first), Date.parse(last)]
    const placeOf = (time: number): number => (time - from) / (now - from)
    const ticks = computeTicks({ span: now - from, from, toPosition: placeOf }, now)
    expect(ticks.map(({ time }) => new Date(time).getHours())).toEqual([0, 0, 0, 0, 0])
    expect(new Set(ticks.map(({ label }) => label)).size).toBe(5)
  } finally {
    if (zone === undefined) delete process.env['TZ']
    else process.env['TZ'] = zone
  }
})

test('the past is that of one agent, also where another one has come to its address', () => {
  const said = (agent: string, id: string): DisplayEvent => {
    return { time: '2026-03-01T15:00:00.000Z', event: 'member.up', agent, id }
  }
  const [first, second, other] = [said('n1', '1-1'), said('n1', '2-1'), said('n2', '1-1')]
  // The second one is of n1 after a restart.
  expect(appendEvents([first], [second])).toEqual([first, second])
  expect(appendEvents([first, second], [other])).toEqual([other])
})

test('the past has each moment with how things stood, and what repeats but once', () => {
  const said = (event: string, node: string, more = {}): DisplayEvent => {
    return { time: '2026-03-01T15:00:00.000Z', event, node, hostId: node, id: event, ...more }
  }
  const moments = buildHistory([
    said('ring.changed', 'n1', { epoch: 4 }),
    said('member.down', 'n3'),
    said('node.stalled', 'n1', { id: 'first' }),
    said('node.stalled', 'n1', { id: 'second' }),
    said('member.up', 'n3'),
  ])
  // The page keeps the id of the moment that it shows: a repetition must not take the moment away.
  expect(moments[2]?.id).toBe('first')
  expect(moments.map(({ event, times, epoch }) => [event, times, epoch])).toEqual([
    ['ring.changed', 1, 4],
    ['member.down', 1, 4],
    ['node.stalled', 2, 4],
    ['member.up', 1, 4],
  ])
  expect(moments.map(({ livenesses }) => livenesses.get('n3'))).toEqual([
    ...['up', 'down', 'down', 'up'],
  ])
})

test.each([
  ['comes back', 'member.up', 0],
  ['is removed', 'member.removed', 0],
  ['has left without giving its ranges up', 'member.left', 1],
])('a replica that %s is down in the past, and one that joins is not there', (_, event, at) => {
  const time = '2026-03-01T15:00:00.000Z'
  const moment = buildHistory([
    { time, event: 'agent.ready' },
    { time, event, hostId: 'n3' },
    { time, event: 'member.up', hostId: 'n4' },
  ])[at]
  const nodes = ['n3', 'n4'].map((name) => {
    return { hostId: name, name, dc: 'dc1', rack: '', liveness: 'up', state: 'normal' } as const
  })
  const then = moment && getNodesAt(moment, { epoch: 2, nodes: nodes.slice(0, 1) }, nodes)
  expect(then).toEqual([{ ...nodes[0], liveness: 'down' }])
})

test('only a node outside the ring may be forgotten, and no member that still joins', () => {
  const steps = [{ do: 'run', argv: ['murmur', 'forget', 'n4'], says: '' }]
  const findings = [{ ...finding('node.outside', 'n4 is down and not in the ring'), steps }]
  const nodes = ['n4', 'n5'].map((name) => ({ name, hostId: `id of ${name}` }))
  expect(nodes.map((node) => isForgetSuggested(node, findings))).toEqual([true, false])
})

test('an absence lasts from the first verdict to the return', () => {
  const line = (time: number, kind: string) => ({ time, kind, by: 'n1', phi: null, detail: kind })
  const kinds = ['up', 'suspect', 'down', 'down', 'up', 'suspect', 'refuted', 'left']
  expect(findOutages(kinds.map((kind, time) => line(time, kind)))).toEqual([
    { from: 2, to: 4, why: 'down' },
    { from: 7, to: null, why: 'left' },
  ])
})

test('a node that was suspected often is not said never to have been away', () => {
  const log = new EvidenceLog(new WallTime(0, 0))
  const hear = (kind: string, time: number): void =>
    log.append('n3', { kind, by: 'n1', phi: null, detail: '' }, time)
  const told = () => log.getEntries('n3').map((entry) => ({ ...entry }))
  hear('up', 1)
  expect(findUpSince(told())).toBeUndefined()
  hear('down', 2)
  hear('up', 3)
  for (let time = 4; time < 35; time++) hear(time % 2 === 0 ? 'suspect' : 'refuted', time)
  expect(findOutages(told())).toEqual([])
  expect(findUpSince(told())).toBe(3)
  hear('refuted', 35)
  hear('suspect', 36)
  expect(findUpSince(told())).toBe(5)
})

describe('a finding that something waits', () => {
  const move = { what: 'n4 joins', since: 4, share: 0.2, waitsFor: 'n3', copies: [] }
  const moves = {
    epoch: 4,
    frozen: false,
    moves: [
      { ...move, id: 'a1', stage: 'back' },
      { ...move, id: 'b2', stage: 'prepare' },
    ],
    intents: [{ id: 'c3', what: 'remove n5', why: 'no majority' }],
  }
  const named = (code: string, id: string) => ({
    ...finding(code, `the change ${id} waits`),
    steps: [{ do: 'run', argv: ['murmur', 'cancel', id], says: '' }],
  })
  test.each([
    ['an intent', named('intent.waits', 'c3'), 'Cancel: remove n5'],
    ['a movement', named('movement.waits', 'b2'), 'Cancel: n4 joins'],
    ['a movement that goes back already', finding('movement.waits', 'a1 waits'), undefined],
    ['what is over by now', named('movement.waits', 'd4'), undefined],
  ])('offers to cancel %s', (_, said, title) => {
    expect(findSuggestedDraft(said, moves)?.title).toBe(title)
  })
})

test('a command line names a node by its host id where another one has its name', () => {
  const old = { hostId: 'f00', name: 'n3', hasDuplicateName: true }
  const input = { values: { by: 'n9' }, isRisked: false }
  const all = [
    drafts.decommissionDraft(old),
    drafts.removeDraft([old]),
    drafts.replaceDraft(old, []),
  ]
  for (const draft of [...all, drafts.forgetDraft(old)])
    expect(draft.request(input).command.split(' ')[2]).toBe('f00')
})

describe('a change sends what its command line sends', () => {
  const n3 = { hostId: 'n3', name: 'n3' }
  const filled = (draft: drafts.ChangeDraft, values: Record<string, string>, isRisked = false) =>
    draft.request({ values, isRisked })
  test.each([
    filled(drafts.bootstrapDraft, {}),
    filled(drafts.decommissionDraft(n3), {}),
    filled(drafts.decommissionDraft(n3), {}, true),
    filled(drafts.removeDraft([n3, { hostId: 'n4', name: 'n4' }]), {}),
    filled(drafts.replaceDraft(n3, ['n9']), { by: 'n9' }),
    filled(drafts.forgetDraft(n3), {}),
    filled(drafts.cancelDraft('5f1c09a7b2e4d863', ''), {}),
    filled(drafts.rebalanceDraft, { bar: '1.1' }),
    filled(drafts.keyspaceDraft('create', '', ''), { name: 'cart', replication: 'dc1=3,dc2=2' }),
    filled(drafts.keyspaceDraft('alter', 'cart', ''), { replication: 'simple:2' }),
    filled(drafts.dropKeyspaceDraft('cart'), {}),
    filled(drafts.configureDraft('autoReplace', ''), { value: 'true' }),
    filled(drafts.configureDraft('autoReplace', ''), { value: '' }),
    filled(drafts.configureDraft('app.java', ''), { value: '-Xmx2g' }),
    filled(drafts.upgradeDraft, {}),
    filled(drafts.repairDraft('cart'), {}),
    filled(drafts.repairDraft(''), {}),
  ])('$command', async ({ command, build }) => {
    const { path, body } = build(false)
    let heard: unknown
    await withServer(
      (request, response) =>
        void text(request).then((sent) => {
          heard = { path: request.url, body: JSON.parse(sent) as unknown }
          json(response, { accepted: true, told: [], silent: [] }, 202)
        }),
      async (api) => {
        const words = command.split(' ').slice(1)
        const end = words.includes('--') ? words.indexOf('--') : words.length
        const code = await runCli(words.toSpliced(end, 0, '--api', api), new FakeWorld())
        expect(code).toBe(0)
      },
    )
    expect(heard).toEqual({ path, body: JSON.parse(String(body)) as unknown })
  })

  test.each([simpleStrategy(3), networkTopologyStrategy({ dc1: 3, 'New York': 2 })])(
    'to alter a keyspace begins with the copies that it has',
    (replication) => {
      const { fields = [], request } = drafts.keyspaceDraft(
        'alter',
        'cart',
        drafts.toReplicationFlag(describeReplication(replication)),
      )
      const values = Object.fromEntries(fields.map(({ name, value }) => [name, value]))
      const { body } = request({ values, isRisked: false }).build(false)
      const strategy = replication.kind === 'simple' ? 'SimpleStrategy' : 'NetworkTopologyStrategy'
      const sent = (JSON.parse(String(body)) as { replication: Record<string, string> }).replication
      expect(parseReplication(strategy, sent)).toEqual({ kind: 'replication', replication })
    },
  )

  test.each([
    filled(writeRowDraft({ keyspace: 'shop', key: 'a/b' }, null), { value: '0.80' }),
    filled(writeRowDraft({ keyspace: 'shop', key: 'owed' }, '3'), { value: '-5' }),
    filled(deleteRowDraft({ keyspace: 'shop', key: 'a/b' }, '0.80'), {}),
  ])('$command', async ({ command, build }) => {
    const { method, path, body = '' } = build(false)
    let heard: unknown
    const answer = { keyspace: 'shop', key: '', level: 'QUORUM', stamp: '', seen: '', missed: [] }
    await withServer(
      (request, response) =>
        void text(request).then((sent) => {
          heard = [request.method, request.url, sent]
          json(response, answer)
        }),
      async (api) => {
        const [, kv = '', verb = '', ...words] = command.split(' ')
        const code = await runCli([kv, verb, '--api', api, ...words], new FakeWorld())
        expect(code).toBe(0)
      },
    )
    expect(heard).toEqual([method, `${path}?level=QUORUM`, body])
  })
})

test('copies that the command would refuse are refused in its words', () => {
  const problemOf = (replication: string): string | undefined =>
    drafts.keyspaceDraft('alter', 'shop', '').request({ values: { replication }, isRisked: false })
      .problem
  for (const wrong of ['3', 'dc1=3=4', '']) expect(problemOf(wrong)).toMatch(/dc1=3,dc2=2/)
  for (const right of ['SIMPLE:3', ' dc1 = 3, dc2=2']) expect(problemOf(right)).toBeUndefined()
})
