/**
 * Tests the dashboard's logic without a browser: summary texts, the history timeline, and the
 * requests and command lines of its forms.
 */
import { command, msg } from '../../../src/base/text/message.ts'
import { splitAtCommands } from '../../../src/features/dashboard/page/advice.ts'
import { describe, expect, test } from '@jest/globals'
import { text } from 'node:stream/consumers'
import type { DoctorResponse } from '../../../src/client/api/change-schemas.ts'
import {
  findOutages,
  findUpSince,
  selectEarlierOutages,
} from '../../../src/features/dashboard/page/panels/outages.ts'
import type { DisplayEvent } from '../../../src/cli/layout/event-text.ts'
import { EvidenceLog } from '../../../src/gossip/table/evidence.ts'
import { WallTime } from '../../../src/gossip/table/wall-time.ts'
import { runCli } from '../../../src/cli/run.ts'
import * as drafts from '../../../src/features/dashboard/page/changes/draft.ts'
import {
  deleteRowDraft,
  writeRowDraft,
} from '../../../src/features/dashboard/page/changes/row-drafts.ts'
import {
  createHeadline,
  formatRestartSafety,
  formatToleranceWithHint,
} from '../../../src/features/common/cli/headline.ts'
import {
  isForgetSuggested,
  findSuggestedDraft,
} from '../../../src/features/dashboard/page/changes/steps.ts'
import {
  appendEvents,
  buildHistory,
  getNodesAt,
} from '../../../src/features/dashboard/page/past/history.ts'
import { getRequestRate } from '../../../src/features/dashboard/page/live/view.ts'
import { getDrawnState } from '../../../src/features/dashboard/page/ring/node-styles.ts'
import { abbreviateNames, elideSharedAffixes } from '../../../src/cli/layout/short-names.ts'
import { computeTicks, createTimeline } from '../../../src/features/dashboard/page/past/timeline.ts'
import {
  describeReplication,
  networkTopologyStrategy,
  parseReplication,
  simpleStrategy,
} from '../../../src/ring/replication.ts'
import { FakeContext, sendJson, withServer } from '../../cli/fake-context.ts'
import { computeRangeArcs } from '../../../src/cli/layout/range-arcs.ts'
import { HEALTHY_DOCTOR, IDLE_MOVES } from '../../cli/idle-responses.ts'

const finding = (code: string, what: string, grave = false): DoctorResponse['findings'][number] => {
  return { code, grave, what, next: 'Do it.' }
}
const doctor = (overrides: Partial<DoctorResponse>): DoctorResponse => {
  return { ...HEALTHY_DOCTOR, mayFail: 1, ...overrides }
}

describe('dashboard headline', () => {
  const degraded = finding('ranges.degraded', 'Keyspace shop: 9 of 80 ranges miss a copy')
  const frozen = finding('ring.frozen', 'ring frozen at epoch 3', true)
  const [n2, n3] = ['n2', 'n3'].map((node) => ({
    ...finding('node.down', `${node} is down`),
    node,
  }))

  test.each([
    ['nothing', [], 'No problems found.'],
    ['one finding', [degraded], 'Keyspace shop: 9 of 80 ranges miss a copy.'],
    ['an effect and its cause', [degraded, n3], 'n3 is down.'],
    ['two causes', [degraded, n3, n2], 'n2 and n3 are down.'],
    ['a critical finding before others', [degraded, n3, frozen], 'ring frozen at epoch 3.'],
  ])('summarizes %s', (_, findings, headline) => {
    const present = findings.filter((each) => each !== undefined)
    expect(createHeadline(doctor({ findings: present }), { moves: [] }).cause).toBe(headline)
  })

  test('does not advise restarting a node that is being replaced', () => {
    const moves = [n2, n3].map((_, i) => {
      const by = `n${i + 7}`
      const replaces = [`n${i + 2}`]
      return {
        id: by,
        hostIds: [],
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
    const headlineFor = (findings: readonly (typeof degraded | undefined)[], activeMoves = moves) =>
      createHeadline(doctor({ findings: findings.filter((each) => each !== undefined) }), {
        moves: activeMoves,
      })
    expect(headlineFor([degraded, n3])).toMatchObject({
      cause: 'n3 is down, and n8 is replacing it.',
      advice: expect.stringContaining('No action is needed'),
    })
    expect(headlineFor([n2, n3]).cause).toBe(
      'n2 and n3 are down, and n7 and n8 are replacing them.',
    )
    // The usual advice returns if a down node has no replacement, streaming is stalled, or the move
    // is rolled back.
    const streamingStalled = finding('copy.waits', 'n8 copies rows, and waits')
    const rolledBack = moves.map((move) => ({ ...move, stage: 'back' }))
    for (const headline of [
      headlineFor([n2, n3], moves.slice(1)),
      headlineFor([n2, n3, streamingStalled]),
      headlineFor([n2, n3], rolledBack),
    ])
      expect(headline).toMatchObject({ cause: 'n2 and n3 are down.', advice: 'Do it.' })
  })

  test('is followed by the failure tolerance and the nodes that must not be stopped', () => {
    const needed = ['n10', 'n2'].map((name) => {
      return { name, hostId: name, reasons: [{ code: 'ring.frozen', what: 'it would freeze' }] }
    })
    expect(formatToleranceWithHint(doctor({ mayFail: 2 }), 5)).toMatch(
      /tolerate 2 more node failures\.$/,
    )
    expect(formatRestartSafety(doctor({ mayFail: 0, needed }), 5)).toBe(
      'Do not stop n2 or n10. For example, n10: it would freeze.',
    )
    expect(formatRestartSafety(doctor({ mayFail: 0, needed }), 2)).toMatch(/^Do not stop any node/)
    // The two sentences must not contradict each other or the advice to restart a down node.
    expect(formatToleranceWithHint(doctor({ mayFail: 1, needed }), 5)).toContain('not every node')
    const down = doctor({ mayFail: 0, needed, findings: [finding('node.down', 'n3 is down')] })
    expect(formatRestartSafety(down, 2)).toMatch(/^Do not stop another node/)
    // A single-node cluster gets a hint on adding nodes instead of a warning.
    const alone = doctor({ mayFail: 0 })
    expect([formatToleranceWithHint(alone, 1), formatRestartSafety(alone, 1)].map(String)).toEqual([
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
  ['names that already fit', ['n-1', 'n-2'], 'n-1 n-2'],
  ['emoji', ['a🐦🐦🐦🐦🐦🐦🐦'], 'a🐦…🐦🐦🐦🐦'],
])('shortened node names stay distinct: %s', (_, names, expected) => {
  expect([...abbreviateNames(names).values()].join(' ')).toBe(expected)
})

test("the slider's scale is proportional to time", () => {
  const parseClock = (clock: string): number => Date.parse(`2026-03-01T${clock}Z`)
  const createEvent = (event: string, clock: string): DisplayEvent => {
    return { time: `2026-03-01T${clock}Z`, event, node: 'n3', hostId: 'n3', id: clock }
  }
  const history = buildHistory([
    createEvent('member.up', '12:00:00.000'),
    createEvent('member.suspect', '15:00:00.000'),
    createEvent('member.down', '15:00:00.500'),
    createEvent('member.up', '15:03:00.500'),
  ])
  const now = parseClock('15:05:00.000')
  // The last change is recent, so the window is ten minutes. It widens to include the selected
  // event.
  const timeline = createTimeline(history, now, undefined, undefined)
  expect(timeline.from).toBe(parseClock('14:55:00.000'))
  expect(timeline.toPosition(parseClock('15:00:00.000'))).toBe(0.5)
  expect(createTimeline(history, now, undefined, history[0]).from).toBe(parseClock('12:00:00.000'))
  // A tick at 15:04 would overlap the label "now".
  const ticks = computeTicks(timeline, now)
  expect(ticks.map(({ time }) => time - parseClock('15:00:00.000'))).toEqual([
    -240_000, -120_000, 0, 120_000,
  ])
})

function inTimeZone(zone: string, run: () => void): void {
  const original = process.env['TZ']
  process.env['TZ'] = zone
  try {
    run()
  } finally {
    process.env['TZ'] = original
  }
}

test.each(['Pacific/Pago_Pago', 'America/St_Johns', 'Asia/Kathmandu', 'Pacific/Kiritimati'])(
  'the ticks of the timeline fall on round local times in %s',
  (zone) => {
    inTimeZone(zone, () => {
      const now = new Date(2026, 2, 1, 15, 5).getTime()
      const span = 600_000
      const from = now - span
      const ticks = computeTicks({ span, from, toPosition: (time) => (time - from) / span }, now)
      expect(ticks.map(({ label }) => label)).toEqual(['14:56', '14:58', '15:00', '15:02'])
    })
  },
)

test.each([
  ['2026-03-26T12:00Z', '2026-04-01T12:00Z'],
  ['2026-10-22T12:00Z', '2026-10-28T12:00Z'],
])('the timeline from %s to %s has one tick per midnight across a DST change', (first, last) => {
  inTimeZone('Europe/Berlin', () => {
    const from = Date.parse(first)
    const now = Date.parse(last)
    const toPosition = (time: number): number => (time - from) / (now - from)
    const ticks = computeTicks({ span: now - from, from, toPosition }, now)
    expect(ticks.map(({ time }) => new Date(time).getHours())).toEqual([0, 0, 0, 0, 0])
    expect(new Set(ticks.map(({ label }) => label)).size).toBe(5)
  })
})

test('the history survives an agent restart, but resets if another agent takes the address', () => {
  const createEvent = (agent: string, id: string): DisplayEvent => {
    return { time: '2026-03-01T15:00:00.000Z', event: 'member.up', agent, id }
  }
  const first = createEvent('n1', '1-1')
  const second = createEvent('n1', '2-1')
  const other = createEvent('n2', '1-1')
  // The second event is from n1 after a restart.
  expect(appendEvents([first], [second])).toEqual([first, second])
  expect(appendEvents([first, second], [other])).toEqual([other])
})

test('the history records epoch and liveness per event, and merges repeated events', () => {
  const createEvent = (event: string, node: string, fields = {}): DisplayEvent => {
    return { time: '2026-03-01T15:00:00.000Z', event, node, hostId: node, id: event, ...fields }
  }
  const history = buildHistory([
    createEvent('ring.changed', 'n1', { epoch: 4 }),
    createEvent('member.down', 'n3'),
    createEvent('node.stalled', 'n1', { id: 'first' }),
    createEvent('node.stalled', 'n1', { id: 'second' }),
    createEvent('member.up', 'n3'),
  ])
  // The page selects a history entry by ID, so merging a repeated event must keep the first ID.
  expect(history[2]?.id).toBe('first')
  expect(history.map(({ event, repeatCount, epoch }) => [event, repeatCount, epoch])).toEqual([
    ['ring.changed', 1, 4],
    ['member.down', 1, 4],
    ['node.stalled', 2, 4],
    ['member.up', 1, 4],
  ])
  expect(history.map(({ livenesses }) => livenesses.get('n3'))).toEqual([
    ...['up', 'down', 'down', 'up'],
  ])
})

test.each([
  { change: 'comes back', event: 'member.up', historyIndex: 0 },
  { change: 'is removed', event: 'member.removed', historyIndex: 0 },
  { change: 'has left without giving its ranges up', event: 'member.left', historyIndex: 1 },
])(
  'the past view shows a replica as down before it $change, and omits later joiners',
  ({ event, historyIndex }) => {
    const time = '2026-03-01T15:00:00.000Z'
    const entry = buildHistory([
      { time, event: 'agent.ready' },
      { time, event, hostId: 'n3' },
      { time, event: 'member.up', hostId: 'n4' },
    ])[historyIndex]
    const nodes = ['n3', 'n4'].map((name) => {
      return { hostId: name, name, dc: 'dc1', rack: '', liveness: 'up', state: 'normal' } as const
    })
    const pastNodes = entry && getNodesAt(entry, { epoch: 2, nodes: nodes.slice(0, 1) }, nodes)
    expect(pastNodes).toEqual([{ ...nodes[0], liveness: 'down' }])
  },
)

test('forget is offered for a node outside the ring, but not for a joining member', () => {
  const steps = [{ do: 'run', argv: ['murmur', 'forget', 'n4'], says: '' }]
  const findings = [{ ...finding('node.outside', 'n4 is down and not in the ring'), steps }]
  const nodes = ['n4', 'n5'].map((name) => ({ name, hostId: `id of ${name}` }))
  expect(nodes.map((node) => isForgetSuggested(node, findings))).toEqual([true, false])
})

test('an absence lasts from the first down event until the node is up again', () => {
  const createEvidence = (time: number, kind: string) => ({
    time,
    kind,
    by: 'n1',
    phi: null,
    detail: kind,
  })
  const kinds = ['up', 'suspect', 'down', 'down', 'up', 'suspect', 'refuted', 'left']
  expect(findOutages(kinds.map((kind, time) => createEvidence(time, kind)))).toEqual([
    { from: 2, to: 4, cause: 'down' },
    { from: 7, to: null, cause: 'left' },
  ])
})

test('if suspicions evict older evidence, uptime is claimed only since the oldest entry', () => {
  const log = new EvidenceLog(new WallTime(0, 0))
  const recordEvidence = (kind: string, time: number): void =>
    log.append('n3', { kind, by: 'n1', phi: null, detail: '' }, time)
  const evidence = () => log.getEntries('n3').map((entry) => ({ ...entry }))
  recordEvidence('up', 1)
  expect(findUpSince(evidence())).toBeUndefined()
  recordEvidence('down', 2)
  recordEvidence('up', 3)
  for (let time = 4; time < 35; time++) recordEvidence(time % 2 === 0 ? 'suspect' : 'refuted', time)
  expect(findOutages(evidence())).toEqual([])
  expect(findUpSince(evidence())).toBe(3)
  recordEvidence('refuted', 35)
  recordEvidence('suspect', 36)
  expect(findUpSince(evidence())).toBe(5)
})

describe('cancel button for a blocked change', () => {
  const move = { hostIds: [], what: 'n4 joins', since: 4, share: 0.2, waitsFor: 'n3', copies: [] }
  const moves = {
    ...IDLE_MOVES,
    epoch: 4,
    moves: [
      { ...move, id: 'a1', stage: 'back' },
      { ...move, id: 'b2', stage: 'prepare' },
    ],
    intents: [{ id: 'c3', hostIds: [], what: 'remove n5', why: 'no majority' }],
  }
  const cancellableFinding = (code: string, id: string) => ({
    ...finding(code, `the change ${id} waits`),
    steps: [{ do: 'run', argv: ['murmur', 'cancel', id], says: '' }],
  })
  test.each([
    {
      scenario: 'a change request',
      blocking: cancellableFinding('intent.waits', 'c3'),
      title: 'Cancel: remove n5',
    },
    {
      scenario: 'a movement',
      blocking: cancellableFinding('movement.waits', 'b2'),
      title: 'Cancel: n4 joins',
    },
    {
      scenario: 'a movement that is already rolling back',
      blocking: finding('movement.waits', 'a1 waits'),
      title: undefined,
    },
    {
      scenario: 'a movement that has finished',
      blocking: cancellableFinding('movement.waits', 'd4'),
      title: undefined,
    },
  ])('is offered only for a cancellable change: $scenario', ({ blocking, title }) => {
    expect(findSuggestedDraft(blocking, moves)?.title).toBe(title)
  })
})

test('a generated command uses the host ID if two nodes share a name', () => {
  const namesake = { hostId: 'f00', name: 'n3', hasDuplicateName: true }
  const input = { values: { by: 'n9' }, isRiskAccepted: false }
  const all = [
    drafts.decommissionDraft(namesake),
    drafts.removeDraft([namesake]),
    drafts.replaceDraft(namesake, []),
  ]
  for (const draft of [...all, drafts.forgetDraft(namesake)])
    expect(draft.request(input).command.split(' ')[2]).toBe('f00')
})

describe('a dashboard form sends the same request as its CLI command', () => {
  const n3 = { hostId: 'n3', name: 'n3' }
  const buildRequest = (
    draft: drafts.ChangeDraft,
    values: Record<string, string>,
    isRisked = false,
  ) => draft.request({ values, isRiskAccepted: isRisked })
  test.each([
    buildRequest(drafts.bootstrapDraft, {}),
    buildRequest(drafts.decommissionDraft(n3), {}),
    buildRequest(drafts.decommissionDraft(n3), {}, true),
    buildRequest(drafts.removeDraft([n3, { hostId: 'n4', name: 'n4' }]), {}),
    buildRequest(drafts.replaceDraft(n3, ['n9']), { by: 'n9' }),
    buildRequest(drafts.forgetDraft(n3), {}),
    buildRequest(drafts.cancelDraft('5f1c09a7b2e4d863', ''), {}),
    buildRequest(drafts.rebalanceDraft, { bar: '1.1' }),
    buildRequest(drafts.keyspaceDraft('create', '', '', []), {
      name: 'cart',
      replication: 'dc1=3,dc2=2',
    }),
    buildRequest(drafts.keyspaceDraft('create', 'cart', '', []), { replication: 'dc1=3' }, true),
    buildRequest(drafts.keyspaceDraft('alter', 'cart', '', []), { replication: 'simple:2' }),
    buildRequest(drafts.dropKeyspaceDraft('cart'), {}),
    buildRequest(drafts.dropKeyspaceDraft('cart'), {}, true),
    buildRequest(drafts.configureDraft('autoReplace', ''), { value: 'true' }),
    buildRequest(drafts.configureDraft('autoReplace', ''), { value: '' }),
    buildRequest(drafts.configureDraft('app.java', ''), { value: '-Xmx2g' }),
    buildRequest(drafts.upgradeDraft, {}),
    buildRequest(drafts.repairDraft('cart'), {}),
    buildRequest(drafts.repairDraft(''), {}),
  ])('$command', async ({ command, build }) => {
    const { path, body } = build(false)
    let received: unknown
    await withServer(
      (request, response) =>
        void text(request).then((sent) => {
          received = { path: request.url, body: JSON.parse(sent) as unknown }
          sendJson(response, { accepted: true, told: [], silent: [] }, 202)
        }),
      async (api) => {
        const words = command.split(' ').slice(1)
        const end = words.includes('--') ? words.indexOf('--') : words.length
        const code = await runCli(words.toSpliced(end, 0, '--api', api), new FakeContext())
        expect(code).toBe(0)
      },
    )
    expect(received).toEqual({ path, body: JSON.parse(String(body)) as unknown })
  })

  test('a submission also names the record and the forecast of its preview', () => {
    const { body } = buildRequest(drafts.dropKeyspaceDraft('cart'), {}).build(false, {
      digest: 'digest',
      forecast: 'done-1',
    })
    expect(JSON.parse(String(body))).toEqual({
      kind: 'drop',
      keyspace: 'cart',
      ifRecord: 'digest',
      ifForecast: 'done-1',
    })
  })

  test.each([simpleStrategy(3), networkTopologyStrategy({ dc1: 3, 'New York': 2 })])(
    'the alter-keyspace form is prefilled with the current replication',
    (replication) => {
      const { fields = [], request } = drafts.keyspaceDraft(
        'alter',
        'cart',
        drafts.toReplicationFlag(describeReplication(replication)),
        [],
      )
      const values = Object.fromEntries(fields.map(({ name, value }) => [name, value]))
      const { body } = request({ values, isRiskAccepted: false }).build(false)
      const strategy = replication.kind === 'simple' ? 'SimpleStrategy' : 'NetworkTopologyStrategy'
      const sent = (JSON.parse(String(body)) as { replication: Record<string, string> }).replication
      expect(parseReplication(strategy, sent)).toEqual({ kind: 'replication', replication })
    },
  )

  test.each([
    buildRequest(writeRowDraft({ keyspace: 'shop', key: 'a/b' }, null, '03:00:00'), {
      value: '0.80',
    }),
    buildRequest(writeRowDraft({ keyspace: 'shop', key: 'owed' }, '3', '03:00:00'), {
      value: '-5',
    }),
    buildRequest(deleteRowDraft({ keyspace: 'shop', key: 'a/b' }, '0.80', '03:00:00'), {}),
  ])('$command', async ({ command, build }) => {
    const { method, path, body = '' } = build(false)
    let received: unknown
    const responseBody = {
      keyspace: 'shop',
      key: '',
      level: 'QUORUM',
      stamp: '',
      seen: '',
      missed: [],
    }
    await withServer(
      (request, response) =>
        void text(request).then((sent) => {
          received = [request.method, request.url, sent]
          sendJson(response, responseBody)
        }),
      async (api) => {
        const [, kv = '', verb = '', ...words] = command.split(' ')
        const code = await runCli([kv, verb, '--api', api, ...words], new FakeContext())
        expect(code).toBe(0)
      },
    )
    expect(received).toEqual([method, `${path}?level=QUORUM`, body])
  })
})

test('the keyspace form proposes, and applies a bare factor to, the datacenters that can hold replicas', () => {
  const { fields = [], request } = drafts.createKeyspaceDraft([
    { dc: 'west', state: 'normal', tokens: 16 },
    { dc: 'east', state: 'leaving', tokens: 16 },
    { dc: 'new', state: 'joining', tokens: 16 },
    { dc: 'tie-breaker', state: 'normal', tokens: 0 },
  ])
  expect(fields.find(({ name }) => name === 'replication')?.value).toBe('east=3,west=3')
  const values = { name: 'shop', replication: '2' }
  const { problem, build } = request({ values, isRiskAccepted: false })
  expect(problem).toBeUndefined()
  expect(JSON.parse(String(build(false).body))).toHaveProperty('replication', {
    east: '2',
    west: '2',
  })
})

test("the keyspace form rejects invalid replication with the CLI's error message", () => {
  const getProblem = (replication: string): string | undefined =>
    drafts
      .keyspaceDraft('alter', 'shop', '', [])
      .request({ values: { replication }, isRiskAccepted: false }).problem
  for (const invalid of ['three', 'dc1=3=4', '']) expect(getProblem(invalid)).toMatch(/dc1=3,dc2=2/)
  for (const valid of ['SIMPLE:3', ' dc1 = 3, dc2=2']) expect(getProblem(valid)).toBeUndefined()
})

test.each([
  [['up', 'up', 'up'], 'healthy'],
  [['up', 'up', 'down'], 'under-replicated'],
  [['up', 'rejected', 'down'], 'unavailable'],
] as const)('a range whose agents are up and whose stores are %j is %s', (states, expected) => {
  const nodes = states.map((state, i) => {
    const identity = { hostId: `id${i}`, name: `n${i}`, dc: 'dc1', rack: 'rack1' }
    return {
      ...identity,
      liveness: 'up',
      state: 'normal',
      store: { state, address: null },
    } as const
  })
  const response = {
    ...{ keyspace: 'shop', replication: 'dc1=3', replicationFrom: 'record', epoch: 2 },
    ...{ waitingFor: [], nodes: [] },
    ranges: [
      { range: ['0', '0'] as [string, string], replicas: nodes.map(({ hostId }) => hostId) },
    ],
  }
  expect(computeRangeArcs(response, nodes)).toMatchObject([{ state: expected }])
})

test('only the commands of structured advice can be copied', () => {
  const listCommands = (...args: Parameters<typeof splitAtCommands>): string[] =>
    splitAtCommands(...args).flatMap(({ text, isCommand }) => (isCommand ? [text] : []))
  const forged = 'run `echo FORGED`, `murmur remove n1` or `'
  expect(splitAtCommands(forged, { steps: [{ says: forged }] })).toEqual([
    { text: forged, isCommand: false },
  ])
  const message = msg`${forged} and ${command('drain', 'n 2')}`
  expect(listCommands(message)).toEqual(["murmur drain 'n 2'"])
  const steps = [
    { says: '', saysParts: message.parts },
    { says: '', argv: ['patronictl', 'list'] },
  ]
  expect(listCommands(`${message.text}, \`patronictl list\``, { steps })).toEqual([
    "murmur drain 'n 2'",
    'patronictl list',
  ])
})

test('the command of a value with invisible characters is visible, and has their bytes', () => {
  const { request } = writeRowDraft({ keyspace: 'shop', key: 'a' }, null, '03:00:00')
  const { command } = request({ values: { value: "it's\n\\\u200e" }, isRiskAccepted: false })
  expect(command).toBe(String.raw`murmur kv put shop a $'it\'s\x0a\\\xe2\x80\x8e'`)
})

test.each([
  [drafts.rebalanceDraft, { bar: '1,05' }],
  [drafts.rebalanceDraft, { bar: '' }],
  [drafts.keyspaceDraft('create', '', '', ['dc1']), { name: 'my shop', replication: '3' }],
])('invalid input %# is refused before it is sent', ({ request }, values) => {
  expect(request({ values, isRiskAccepted: false }).problem).toBeDefined()
})

test('only the cancellation of a join has a warning', () => {
  expect(drafts.cancelDraft('a1', 'join n7').description).toBeDefined()
  expect(drafts.cancelDraft('a1', 'leave n7').description).toBeUndefined()
})

test('a table shortens long names only by what all share, so that they stay different', () => {
  const shorten = (...names: string[]) => [...elideSharedAffixes(names).values()]
  expect(shorten('db-prod-1a-017.example.com', 'db-prod-1b-017.example.com')).toEqual([
    '…1a…',
    '…1b…',
  ])
  expect(shorten('web-1', 'web-2')).toEqual(['web-1', 'web-2'])
  const unlike = ['n1', 'ip-172-31-20-154.compute.internal', 'ip-172-31-21-154.compute.internal']
  expect(shorten(...unlike)).toEqual(unlike)
})

test('the ring draws a standby apart from a node that joins, unless it is down', () => {
  const node = { hostId: 'a', name: 'n5', dc: 'dc1', rack: 'rack1', state: 'joining' } as const
  expect(getDrawnState({ ...node, liveness: 'up' })).toBe('joining')
  expect(getDrawnState({ ...node, liveness: 'up', standby: true })).toBe('standby')
  expect(getDrawnState({ ...node, liveness: 'down', standby: true })).toBe('down')
})

test('a drop says what it deletes, and does not end like a change that is only submitted', () => {
  const { description, doneMessage } = drafts.dropKeyspaceDraft('shop')
  expect([description, doneMessage]).not.toContain(undefined)
})

test.each([
  ['a replica that has served nothing', { liveness: 'up', load: 4096 }, 0],
  ['a busy replica', { liveness: 'up', load: 4096, requestRate: 7 }, 7],
  ['a replica that is down', { liveness: 'down', load: 4096 }, null],
  ['a node without a store', { liveness: 'up', load: null }, null],
] as const)('the request rate of %s', (_, fields, rate) => {
  expect(getRequestRate(fields)).toBe(rate)
})

test.each([
  ['dc1=0', true],
  ['dc1=2', false],
  ['3', true],
  ['simple:2', false],
  ['simple:9', true],
])('creating a keyspace with %s on two nodes warns: %s', (replication, warns) => {
  const node = { dc: 'dc1', state: 'normal', tokens: 16 } as const
  const input = { values: { name: 'shop', replication }, isRiskAccepted: false }
  expect(drafts.createKeyspaceDraft([node, node]).request(input).warning !== undefined).toBe(warns)
})

test("an agent's own stalls push no other outage out of a node's details", () => {
  const outages = ['crash', 'stall', 'stall', 'stall'].map((cause, from) => ({
    from,
    to: 9,
    cause,
  }))
  expect(selectEarlierOutages(outages, 2).map(({ from }) => from)).toEqual([3, 0])
})
