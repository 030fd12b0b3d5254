/** What the dashboard says and asks for, without a browser: its sentences, its past, its command lines. */
import { describe, expect, test } from '@jest/globals'
import { text } from 'node:stream/consumers'
import type { DoctorAnswer } from '../../src/client/change-answers.js'
import { absencesIn, thereSince } from '../../src/dashboard/panels/absences.js'
import type { ToldEvent } from '../../src/cli/layout/event-words.js'
import { EvidenceLog } from '../../src/gossip/table/evidence.js'
import { WallTime } from '../../src/gossip/table/wall-time.js'
import { run } from '../../src/cli/run.js'
import * as drafts from '../../src/dashboard/changes/draft.js'
import { deleteRow, writeRow } from '../../src/dashboard/changes/row-drafts.js'
import { headlineOf, neededText, reserveText } from '../../src/cli/layout/headline.js'
import { mayForget, stepFor } from '../../src/dashboard/changes/steps.js'
import { knownWith, momentsIn, nodesAt, runsOf } from '../../src/dashboard/past/moments.js'
import { racksOf, seatsOf } from '../../src/dashboard/ring/seats.js'
import { shortNames } from '../../src/dashboard/ring/short-names.js'
import { ticksIn, timelineOf } from '../../src/dashboard/past/timeline.js'
import {
  describeReplication,
  network,
  readReplication,
  simple,
} from '../../src/ring/replication.js'
import { FakeWorld, json, withServer } from './fake-world.js'

const finding = (code: string, what: string, grave = false): DoctorAnswer['findings'][number] => {
  return { code, grave, what, next: 'Do it.' }
}
const doctor = (parts: Partial<DoctorAnswer>): DoctorAnswer => {
  return { well: true, findings: [], mayFail: 1, needed: [], ...parts }
}

describe('the nodes around the ring', () => {
  test.each([1, 2, 60, 300])('share the circle, each in one of %i racks', (count) => {
    const nodes = Array.from({ length: count }, (_, i) => {
      const place = { dc: `dc${i % 2}`, rack: `host${i}` }
      return { hostId: `h${i}`, name: `n${i}`, ...place, liveness: 'up', state: 'normal' } as const
    })
    const seats = seatsOf(racksOf(nodes), new Map())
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
    expect(headlineOf(doctor({ findings: given }), { moves: [] }).says).toBe(says)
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
      headlineOf(doctor({ findings: findings.filter((each) => each !== undefined) }), {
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
    expect(reserveText(doctor({ mayFail: 2 }), 5)).toMatch(/tolerate 2 more node failures\.$/)
    expect(neededText(doctor({ mayFail: 0, needed }), 5)).toBe(
      'Do not stop n2 or n10: it would freeze.',
    )
    expect(neededText(doctor({ mayFail: 0, needed }), 2)).toMatch(/^Do not stop any node/)
    // Neither sentence contradicts the other, nor the step that starts a node again.
    expect(reserveText(doctor({ mayFail: 1, needed }), 5)).toContain('not every node')
    const down = doctor({ mayFail: 0, needed, findings: [finding('node.down', 'n3 is down')] })
    expect(neededText(down, 2)).toMatch(/^Do not stop another node/)
    // Who has just begun is not warned of a loss, but told how to go on.
    const alone = doctor({ mayFail: 0 })
    expect([reserveText(alone, 1), neededText(alone, 1)]).toEqual([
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
  expect([...shortNames(names).values()].join(' ')).toBe(short)
})

test('the past is drawn in proportion to time: half a second is not three minutes', () => {
  const at = (clock: string): number => Date.parse(`2026-03-01T${clock}Z`)
  const said = (event: string, clock: string): ToldEvent => {
    return { time: `2026-03-01T${clock}Z`, event, node: 'n3', hostId: 'n3', id: clock }
  }
  const moments = momentsIn([
    said('member.up', '12:00:00.000'),
    said('member.suspect', '15:00:00.000'),
    said('member.down', '15:00:00.500'),
    said('member.up', '15:03:00.500'),
  ])
  const now = at('15:05:00.000')
  const runs = runsOf(moments, 'n3', now)
  expect(runs.map(({ liveness, from, to }) => [liveness, to - from])).toEqual([
    ['suspect', 500],
    ['down', 180_000],
  ])
  // The last change is within ten minutes, so these are shown; what is looked at always is.
  const line = timelineOf(moments, now, undefined, undefined)
  expect(line.from).toBe(at('14:55:00.000'))
  expect(line.placeOf(at('15:00:00.000'))).toBe(0.5)
  expect(timelineOf(moments, now, undefined, moments[0]).from).toBe(at('12:00:00.000'))
  // A tick at 15:04 would lie under the word "now".
  const ticks = ticksIn(line, now)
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
    const ticks = ticksIn({ span: now - from, from, placeOf }, now)
    expect(ticks.map(({ time }) => new Date(time).getHours())).toEqual([0, 0, 0, 0, 0])
    expect(new Set(ticks.map(({ says }) => says)).size).toBe(5)
  } finally {
    if (zone === undefined) delete process.env['TZ']
    else process.env['TZ'] = zone
  }
})

test('the past is that of one agent, also where another one has come to its address', () => {
  const said = (agent: string, id: string): ToldEvent => {
    return { time: '2026-03-01T15:00:00.000Z', event: 'member.up', agent, id }
  }
  const [first, second, other] = [said('n1', '1-1'), said('n1', '2-1'), said('n2', '1-1')]
  // The second one is of n1 after a restart.
  expect(knownWith([first], [second])).toEqual([first, second])
  expect(knownWith([first, second], [other])).toEqual([other])
})

test('the past has each moment with how things stood, and what repeats but once', () => {
  const said = (event: string, node: string, more = {}): ToldEvent => {
    return { time: '2026-03-01T15:00:00.000Z', event, node, hostId: node, id: event, ...more }
  }
  const moments = momentsIn([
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
  const moment = momentsIn([
    { time, event: 'agent.ready' },
    { time, event, hostId: 'n3' },
    { time, event: 'member.up', hostId: 'n4' },
  ])[at]
  const nodes = ['n3', 'n4'].map((name) => {
    return { hostId: name, name, dc: 'dc1', rack: '', liveness: 'up', state: 'normal' } as const
  })
  const then = moment && nodesAt(moment, { epoch: 2, nodes: nodes.slice(0, 1) }, nodes)
  expect(then).toEqual([{ ...nodes[0], liveness: 'down' }])
})

test('only a node outside the ring may be forgotten, and no member that still joins', () => {
  const steps = [{ do: 'run', argv: ['murmur', 'forget', 'n4'], says: '' }]
  const findings = [{ ...finding('node.outside', 'n4 is down and not in the ring'), steps }]
  const nodes = ['n4', 'n5'].map((name) => ({ name, hostId: `id of ${name}` }))
  expect(nodes.map((node) => mayForget(node, findings))).toEqual([true, false])
})

test('an absence lasts from the first verdict to the return', () => {
  const line = (time: number, kind: string) => ({ time, kind, by: 'n1', phi: null, detail: kind })
  const kinds = ['up', 'suspect', 'down', 'down', 'up', 'suspect', 'refuted', 'left']
  expect(absencesIn(kinds.map((kind, time) => line(time, kind)))).toEqual([
    { from: 2, to: 4, why: 'down' },
    { from: 7, to: null, why: 'left' },
  ])
})

test('a node that was suspected often is not said never to have been away', () => {
  const log = new EvidenceLog(new WallTime(0, 0))
  const hear = (kind: string, time: number): void =>
    log.note('n3', { kind, by: 'n1', phi: null, detail: '' }, time)
  const told = () => log.of('n3').map((entry) => ({ ...entry }))
  hear('up', 1)
  expect(thereSince(told())).toBeUndefined()
  hear('down', 2)
  hear('up', 3)
  for (let time = 4; time < 35; time++) hear(time % 2 === 0 ? 'suspect' : 'refuted', time)
  expect(absencesIn(told())).toEqual([])
  expect(thereSince(told())).toBe(3)
  hear('refuted', 35)
  hear('suspect', 36)
  expect(thereSince(told())).toBe(5)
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
    expect(stepFor(said, moves)?.title).toBe(title)
  })
})

test('a command line names a node by its host id where another one has its name', () => {
  const old = { hostId: 'f00', name: 'n3', isNamesake: true }
  const input = { values: { by: 'n9' }, isRisked: false }
  const all = [drafts.decommission(old), drafts.remove([old]), drafts.replace(old, [])]
  for (const draft of [...all, drafts.forget(old)])
    expect(draft.request(input).command.split(' ')[2]).toBe('f00')
})

describe('a change sends what its command line sends', () => {
  const n3 = { hostId: 'n3', name: 'n3' }
  const filled = (draft: drafts.Draft, values: Record<string, string>, isRisked = false) =>
    draft.request({ values, isRisked })
  test.each([
    filled(drafts.found, {}),
    filled(drafts.decommission(n3), {}),
    filled(drafts.decommission(n3), {}, true),
    filled(drafts.remove([n3, { hostId: 'n4', name: 'n4' }]), {}),
    filled(drafts.replace(n3, ['n9']), { by: 'n9' }),
    filled(drafts.forget(n3), {}),
    filled(drafts.cancel('5f1c09a7b2e4d863', ''), {}),
    filled(drafts.rebalance, { bar: '1.1' }),
    filled(drafts.keyspace('create', '', ''), { name: 'cart', replication: 'dc1=3,dc2=2' }),
    filled(drafts.keyspace('alter', 'cart', ''), { replication: 'simple:2' }),
    filled(drafts.drop('cart'), {}),
    filled(drafts.configure('autoReplace', ''), { value: 'true' }),
    filled(drafts.configure('autoReplace', ''), { value: '' }),
    filled(drafts.configure('app.java', ''), { value: '-Xmx2g' }),
    filled(drafts.upgrade, {}),
    filled(drafts.compare('cart'), {}),
    filled(drafts.compare(''), {}),
  ])('$command', async ({ command, question }) => {
    const { path, body } = question(false)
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
        const code = await run(words.toSpliced(end, 0, '--api', api), new FakeWorld())
        expect(code).toBe(0)
      },
    )
    expect(heard).toEqual({ path, body: JSON.parse(String(body)) as unknown })
  })

  test.each([simple(3), network({ dc1: 3, 'New York': 2 })])(
    'to alter a keyspace begins with the copies that it has',
    (replication) => {
      const { fields = [], request } = drafts.keyspace(
        'alter',
        'cart',
        drafts.copiesOf(describeReplication(replication)),
      )
      const values = Object.fromEntries(fields.map(({ name, value }) => [name, value]))
      const { body } = request({ values, isRisked: false }).question(false)
      const strategy = replication.kind === 'simple' ? 'SimpleStrategy' : 'NetworkTopologyStrategy'
      const sent = (JSON.parse(String(body)) as { replication: Record<string, string> }).replication
      expect(readReplication(strategy, sent)).toEqual({ kind: 'replication', replication })
    },
  )

  test.each([
    filled(writeRow({ keyspace: 'shop', key: 'a/b' }, null), { value: '0.80' }),
    filled(writeRow({ keyspace: 'shop', key: 'owed' }, '3'), { value: '-5' }),
    filled(deleteRow({ keyspace: 'shop', key: 'a/b' }, '0.80'), {}),
  ])('$command', async ({ command, question }) => {
    const { method, path, body = '' } = question(false)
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
        const code = await run([kv, verb, '--api', api, ...words], new FakeWorld())
        expect(code).toBe(0)
      },
    )
    expect(heard).toEqual([method, `${path}?level=QUORUM`, body])
  })
})

test('copies that the command would refuse are refused in its words', () => {
  const problemOf = (replication: string): string | undefined =>
    drafts.keyspace('alter', 'shop', '').request({ values: { replication }, isRisked: false })
      .problem
  for (const wrong of ['3', 'dc1=3=4', '']) expect(problemOf(wrong)).toMatch(/dc1=3,dc2=2/)
  for (const right of ['SIMPLE:3', ' dc1 = 3, dc2=2']) expect(problemOf(right)).toBeUndefined()
})
