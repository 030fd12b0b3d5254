/**
 * Checks the exact text of `gossipinfo`, `failuredetector`, `info`, `explain` and event lines for
 * fixed inputs.
 */
import { describe, expect, test } from '@jest/globals'
import type {
  Explanation,
  GossipMember,
  InfoResponse,
} from '../../src/client/api/response-schemas.ts'
import { formatClusterSettings, formatMoves } from '../../src/cli/layout/changes.ts'
import type { MovesResponse } from '../../src/client/api/change-schemas.ts'
import { formatEventLine } from '../../src/cli/layout/event.ts'
import { NodeNames, parseDisplayEvent } from '../../src/cli/layout/event-text.ts'
import { NO_COLOURS } from '../../src/cli/command-context.ts'
import {
  extendTrails,
  formatDetectorNotes,
  formatDetectorTable,
  formatNodetoolFailureDetector,
  type PhiTrails,
} from '../../src/cli/layout/failure-detector.ts'
import { formatGossipInfo } from '../../src/cli/layout/gossip.ts'
import { formatInfo } from '../../src/cli/layout/info.ts'
import { formatReplicas } from '../../src/features/common/cli/replicas-layout.ts'
import { findSuspicionReports, formatExplanation } from '../../src/cli/layout/explanation.ts'
import { formatTable } from '../../src/cli/layout/table.ts'
import { compareNatural } from '../../src/base/text/natural-order.ts'
import {
  formatAge,
  formatClockTime,
  formatDateTime,
  formatElapsed,
} from '../../src/cli/layout/time.ts'
import { makeHostId } from './fake-context.ts'
import { IDLE_MOVES } from './idle-responses.ts'

function member(number: number, overrides: Partial<GossipMember> = {}): GossipMember {
  return {
    hostId: makeHostId(String(number)),
    name: `n${number}`,
    address: `10.0.0.${number}:7946`,
    dc: 'dc1',
    rack: 'rack1',
    liveness: 'up',
    gone: null,
    generation: 1700000000,
    incarnation: 2,
    phi: null,
    version: 7,
    ring: null,
    facts: [],
    self: false,
    status: null,
    observers: [],
    ...overrides,
  }
}

test('a table can hold one row for every range of a large ring', () => {
  // 1,000 nodes with 256 tokens each.
  const rows = Array.from({ length: 256_000 }, (_, i) => [String(i), 'n1'])
  expect(formatTable(rows).at(-1)).toBe('255999  n1')
})

describe('gossipinfo', () => {
  const status = { state: 'normal', dc: 'dc1', rack: 'rack1', load: 1024 } as const

  test('prints one block per endpoint with versioned states, TOKENS last', () => {
    const facts = [
      { key: 'load', version: 7, size: 2 },
      { key: 'apiAddress', version: 3, size: 14, text: '10.0.0.1:7980' },
      { key: 'blob', version: 5, size: 9 },
    ]
    expect(formatGossipInfo({ phiThreshold: 8, members: [member(1, { facts, status })] })).toEqual([
      '/10.0.0.1:7946',
      '  generation:1700000000',
      '  version:7',
      '  STATUS:0:NORMAL',
      '  DC:0:dc1',
      '  RACK:0:rack1',
      '  INTERNAL_ADDRESS_AND_PORT:0:10.0.0.1:7946',
      `  HOST_ID:0:${makeHostId('1')}`,
      '  NAME:0:n1',
      '  INCARNATION:0:2',
      '  API_ADDRESS:3:10.0.0.1:7980',
      '  BLOB:5:<9 bytes>',
      '  LOAD:7:1024',
      '  TOKENS: not present',
    ])
  })

  test('hides tokens, and shows the status of members that left or were removed', () => {
    const tokens = [{ key: 'tokens', version: 4, size: 99 }]
    const members = [
      member(1, { facts: tokens, status }),
      member(2, { gone: 'left' }),
      member(3, { gone: 'removed' }),
      member(4, { gone: 'removed', status }),
    ]
    const lines = formatGossipInfo({ phiThreshold: 8, members })
    expect(lines).toContain('  TOKENS:4:<hidden>')
    expect(lines.filter((line) => line.includes('STATUS'))).toEqual([
      '  STATUS:0:NORMAL',
      '  STATUS:0:LEFT',
      `  STATUS:0:removed,${makeHostId('3')}`,
      `  STATUS:0:removing,${makeHostId('4')}`,
    ])
  })

  test('omits STATUS and LOAD for a gossip-only member', () => {
    const facts = [{ key: 'load', version: 7, size: 2 }]
    const lines = formatGossipInfo({
      phiThreshold: 8,
      members: [member(1, { facts, status: null })],
    })
    expect(lines.filter((line) => /STATUS|LOAD/.test(line))).toEqual([])
  })
})

test('nodetool failuredetector prints fixed-width columns, eight decimals, and ? for unmonitored peers', () => {
  const members = [
    member(10, { phi: 0.25 }),
    member(9, { address: '9:1', phi: 12.123456789 }),
    member(1, { self: true }),
    member(2),
    member(3, { gone: 'left', phi: 1 }),
  ]
  expect(formatNodetoolFailureDetector({ phiThreshold: 8, members })).toEqual([
    '  Endpoint,             Phi',
    '       9:1,     12.12345679',
    '10.0.0.2:7946,               ?',
    '10.0.0.10:7946,      0.25000000',
  ])
})

test('failuredetector has a note for each node that is down, suspected or irregular', () => {
  const members = [
    member(1),
    member(2, { liveness: 'down', downReason: 'the reason' }),
    member(3, { liveness: 'suspect', toleratedSilence: USUAL_WAIT }),
    member(4, {
      extraTolerance: 940,
      toleratedSilence: { ...USUAL_WAIT, total: 2340, history: 940 },
    }),
    member(5, { liveness: 'down', gone: 'left' }),
  ]
  expect(formatDetectorNotes({ phiThreshold: 8, members })).toEqual([
    expect.stringMatching(/^n2 .*the reason/),
    expect.stringMatching(/^n3 /),
    expect.stringMatching(/^n4 .*2\.3 s/),
  ])
})

const USUAL_WAIT = {
  total: 1400,
  size: 1400,
  confirmations: 0,
  history: 0,
  overload: 0,
  health: 0,
  acceptablePause: 0,
}
const listSeconds = (text: string) => text.match(/\d+\.\d(?= s)/g)

test.each(['overload', 'health', 'acceptablePause'])(
  'failuredetector has a note with the total and its terms only while %s lengthens every wait',
  (term) => {
    const members = [member(2)]
    expect(formatDetectorNotes({ phiThreshold: 8, members, toleratedSilence: USUAL_WAIT })).toEqual(
      [],
    )
    const toleratedSilence = { ...USUAL_WAIT, total: 3900, [term]: 2500 }
    expect(
      formatDetectorNotes({ phiThreshold: 8, members, toleratedSilence }).map(listSeconds),
    ).toEqual([['3.9', '1.4', '2.5']])
  },
)

test("failuredetector and explain give the total and the terms of a member's own wait", () => {
  const suspect = { ...USUAL_WAIT, total: 8400, confirmations: 7000 }
  const irregular = { ...USUAL_WAIT, total: 4300, history: 2900 }
  const members = [
    member(2, { liveness: 'suspect', toleratedSilence: suspect }),
    member(3, { extraTolerance: 2900, toleratedSilence: irregular }),
  ]
  expect(
    formatDetectorNotes({ phiThreshold: 8, members, toleratedSilence: USUAL_WAIT }).map(
      listSeconds,
    ),
  ).toEqual([
    ['8.4', '1.4', '7.0'],
    ['4.3', '1.4', '2.9'],
  ])
  const explanation = { node: 'n2', hostId: 'id', verdict: 'suspect', since: null, evidence: [] }
  const lines = formatExplanation({ ...explanation, toleratedSilence: suspect }, 'a', 0)
  expect(listSeconds(lines.join(' '))).toEqual(['8.4', '1.4', '7.0'])
})

test('failuredetector lists suspects first, with silence, phi, threshold and monitors, and no ?', () => {
  const observers = [makeHostId('1'), makeHostId('2')]
  const members = [
    member(1, { self: true }),
    member(2, { silence: 420, observers: [makeHostId('1')] }),
    member(3, { liveness: 'down', silence: 65_000 }),
    member(4, { liveness: 'suspect', phi: 3.6, silence: 1500, observers }),
    member(5, { gone: 'left' }),
  ]
  const lines = formatDetectorTable({ members, phiThreshold: 12 }, 80, NO_COLOURS)
  const rows = lines.map((line) => line.split(/ {2,}/)).filter((cells) => cells.length > 1)
  expect(rows.slice(1)).toEqual([
    ['n4', 'suspect', '1.50 s ago', '[###.......] 3.6 of 12', 'n1, n2'],
    ['n3', 'down', '1 min 5 s ago', expect.any(String), '-'],
    ['n2', 'up', '0.42 s ago', '[..........] 0.0 of 12', 'n1'],
  ])
  expect(lines.filter((line) => line.includes('?') || line.length > 80)).toEqual([])
})

test('failuredetector shows a stopped ring member as down, and omits one that left the ring', () => {
  const members = (['normal', 'left'] as const).map((state, i) => {
    const status = { state, dc: 'dc1', rack: 'rack1', load: null }
    return member(i + 2, { liveness: 'down', gone: 'left', status })
  })
  const lines = formatDetectorTable({ members, phiThreshold: 8 }, 80, NO_COLOURS)
  expect(lines.filter((line) => /^n\d/.test(line))).toEqual([expect.stringMatching(/^n2 +down /)])
})

test("a watch keeps a suspect's rising phi after it is down, and forgets it once it is up", () => {
  const observe = (trails: PhiTrails, state: Partial<GossipMember>) =>
    extendTrails(trails, { phiThreshold: 8, members: [member(2, state)] })
  const rising = Array.from({ length: 100 }, (_, i) => i / 13).reduce<PhiTrails>(
    (trails, phi) => observe(trails, { liveness: 'suspect', phi }),
    new Map(),
  )
  const trail = observe(rising, { liveness: 'down' }).get(makeHostId('2')) ?? []
  expect([trail[0], trail.at(-1)]).toEqual([0, 99 / 13])
  expect(trail.length).toBeLessThanOrEqual(8)
  expect(observe(rising, { phi: 0 }).size).toBe(0)
})

test('info pads its labels to 23 columns', () => {
  const info: InfoResponse = {
    hostId: makeHostId('1'),
    name: 'n1',
    cluster: 'demo',
    address: '10.0.0.1:7946',
    dc: 'dc1',
    rack: 'rack1',
    generation: 1700000000,
    incarnation: 0,
    tokens: 16,
    gossipActive: true,
    uptime: 61.7,
    rss: 52 * 1024 * 1024,
    heapUsed: 8.5 * 1024 * 1024,
    heapTotal: 12 * 1024 * 1024,
    heapLimit: 512 * 1024 * 1024,
    health: 0,
    epoch: null,
    digest: null,
    banned: null,
    keyring: null,
    load: null,
    members: { up: 4, suspect: 0, down: 1 },
    pid: 4711,
    release: '0.12.0',
    build: { version: '0.12.0', commit: null, featureLevel: 14 },
    ownKeys: false,
  }
  const lines = formatInfo(info)
  expect(lines.slice(0, 11)).toEqual([
    `ID                     : ${makeHostId('1')}`,
    'Gossip active          : true',
    'Native Transport active: true',
    'Load                   : ?',
    'Generation No          : 1700000000',
    'Uptime (seconds)       : 61',
    'Heap Memory (MB)       : 8.50 / 512.00',
    'Off Heap Memory (MB)   : 40.00',
    'Data Center            : dc1',
    'Rack                   : rack1',
    'Token                  : (invoke with -T/--tokens to see all 16 tokens)',
  ])
  expect(lines).toContain('Members                : 4 up, 0 suspect, 1 down')
  expect(formatInfo({ ...info, load: 2048 })).toContain('Load                   : 2 KiB')
})

const NOON = new Date(2026, 2, 1, 12, 0, 0).getTime()

describe('explain', () => {
  const entry = (at: number, kind: string, by: string, phi: number | null, detail: string) => ({
    time: NOON + at,
    kind,
    by,
    phi,
    detail,
  })
  const explanation: Explanation = {
    node: 'n3',
    hostId: makeHostId('3'),
    verdict: 'down',
    since: NOON + 3000,
    evidence: [
      entry(-60_000, 'suspect', 'n5', 9.9, 'n5 got no answer from it'),
      entry(-59_000, 'refuted', 'n1', null, 'it answered'),
      entry(0, 'suspect', 'n2', 8.25, 'n2 got no answer from it'),
      entry(400, 'confirmed', 'n4', 7.5, 'n4 got no answer from it'),
      entry(900, 'confirmed', 'n4', 11, 'n4 got no answer from it'),
      entry(3000, 'down', 'n1', null, 'the suspicion was not refuted'),
    ],
  }

  test('prints the state, its start time, the suspecting nodes and the evidence in order', () => {
    expect(formatExplanation(explanation, '127.0.0.1:7980', NOON + 15_500)).toEqual([
      'n3 has been down since 2026-03-01 12:00:03.000 (12.5 s ago).',
      `Host ID ${makeHostId('3')}`,
      'Suspected by n2 at 12:00:00.000, n4 at 12:00:00.400.',
      '',
      'Evidence, oldest first:',
      'Time          Age             Event      By  Phi   Detail',
      '11:59:00.000  1 min 15 s ago  suspect    n5  9.9   n5 got no answer from it',
      '11:59:01.000  1 min 14 s ago  refuted    n1  -     it answered',
      '12:00:00.000  15.5 s ago      suspect    n2  8.3   n2 got no answer from it',
      '12:00:00.400  15.1 s ago      confirmed  n4  7.5   n4 got no answer from it',
      '12:00:00.900  14.6 s ago      confirmed  n4  11.0  n4 got no answer from it',
      '12:00:03.000  12.5 s ago      down       n1  -     the suspicion was not refuted',
      '',
      'This is the view of the agent at 127.0.0.1:7980. Use --api to ask another.',
    ])
  })

  test('lists each suspecting node once, counting from the last refutation', () => {
    expect(findSuspicionReports(explanation.evidence).map((report) => report.by)).toEqual([
      'n2',
      'n4',
    ])
  })

  test('lists no suspecting nodes for a node that is up', () => {
    const lines = formatExplanation({ ...explanation, verdict: 'up' }, 'a', NOON + 4000)
    expect(lines[0]).toBe('n3 has been up since 2026-03-01 12:00:03.000 (1.00 s ago).')
    expect(lines[2]).toBe('')
  })

  test('explains a down state for which there is no evidence', () => {
    const lines = formatExplanation({ ...explanation, evidence: [] }, 'a', NOON + 4000)
    expect(lines).toContain(
      'This agent saw no suspicion: the node announced its shutdown, or others reported it down.',
    )
    expect(lines).toContain('No evidence: its state has not changed since it was first seen.')
  })
})

describe('event line', () => {
  const time = new Date(NOON + 123).toISOString()
  const formatLine = (event: object): string => {
    const parsed = parseDisplayEvent(JSON.stringify(event))
    return parsed === undefined ? 'no event' : formatEventLine(parsed)
  }

  test('lists the suspecting nodes of member events, and marks those with crash proof', () => {
    const by = [
      { name: 'n1', hostId: makeHostId('1'), phi: 8.21 },
      { name: 'n4', hostId: makeHostId('4'), phi: 25.4 },
    ]
    expect(
      formatLine({
        time,
        event: 'member.down',
        node: 'n3',
        hostId: makeHostId('3'),
        agent: 'n1',
        by,
      }),
    ).toBe('12:00:00.123  member.down      n3      suspected by n1, n4 (connection refused)')
    expect(formatLine({ time, event: 'member.suspect', node: 'n3', by: by[0] })).toBe(
      '12:00:00.123  member.suspect   n3      suspected by n1',
    )
  })

  test('does not present the author of a request as an accuser', () => {
    expect(formatLine({ time, event: 'operator.acted', by: 'alice' })).toMatch(/ {2}by alice$/)
  })

  test('prints the fields of other events', () => {
    expect(
      formatLine({ time, event: 'seed.silent', node: 'n1', address: '10.0.0.1:7946', tries: 3 }),
    ).toBe('12:00:00.123  seed.silent      n1      address 10.0.0.1:7946  tries 3')
  })

  test('keeps columns aligned for wide characters', () => {
    expect(formatLine({ time, event: 'member.up', node: '節点', generation: 7 })).toBe(
      '12:00:00.123  member.up        節点    generation 7',
    )
  })

  test('is not produced for a gap notice or invalid JSON', () => {
    expect(formatLine({ event: 'gap', after: '1-2' })).toBe('no event')
    expect(parseDisplayEvent('{')).toBeUndefined()
  })
})

test('durations and times are formatted for humans', () => {
  expect(
    [0, 420, 9990, 12_300, 60_000, 250_000, 3_600_000, 11_100_000, 187_200_000].map(formatElapsed),
  ).toEqual([
    '0.00 s',
    '0.42 s',
    '9.99 s',
    '12.3 s',
    '1 min',
    '4 min 10 s',
    '1 h',
    '3 h 5 min',
    '2 d 4 h',
  ])
  expect(formatAge(NOON, NOON + 5)).toBe('now')
  expect(formatAge(NOON, NOON - 5000)).toBe('now')
  expect(formatClockTime(NOON + 7)).toBe('12:00:00.007')
  expect(formatDateTime(NOON)).toBe('2026-03-01 12:00:00.000')
})

test('names and addresses sort in natural order', () => {
  expect(['n10', 'n2', 'n1', '10.0.0.10:1', '10.0.0.9:1', 'n2b'].sort(compareNatural)).toEqual([
    '10.0.0.9:1',
    '10.0.0.10:1',
    'n1',
    'n2',
    'n2b',
    'n10',
  ])
})

test('config lists the default settings if there is no ring', () => {
  const setting = {
    name: 'autoReplace',
    value: false,
    default: false,
    values: 'true or false',
    why: '',
  }
  const noRingNote = 'There is no ring yet. These are the defaults.'
  const settings = [setting, { ...setting, name: 'other' }]
  const lines = formatClusterSettings({ epoch: null, features: null, settings })
  expect(lines).toEqual([
    expect.stringMatching(/^Setting +Value/),
    expect.stringMatching(/^autoReplace +false/),
    expect.stringMatching(/^other +false/),
    noRingNote,
  ])
})

test('truncating a value does not split a surrogate pair', () => {
  const value = `${'a'.repeat(59)}😀😀😀`
  const customSetting = {
    name: 'app.a',
    default: '',
    values: 'text',
    why: '',
    value: value.slice(23),
  }
  const config = {
    epoch: 1,
    features: 2,
    settings: [customSetting, { ...customSetting, name: 'app.b' }],
  }
  expect(formatClusterSettings(config)[1]).toContain(`${'a'.repeat(36)}...`)
  const replica = { hostId: 'a', name: 'n1', why: null, newest: true, found: true, value }
  const response = { ...replica, encoding: 'utf8', stamp: '1.0@a' } as const
  const [, line] = formatReplicas({ keyspace: 'shop', key: 'k', replicas: [response] })
  expect(line).toMatch(/ a{59}…$/)
})

test('moves shows the state and age of each change request', () => {
  const at = (ago: number): string => new Date(NOON - ago).toISOString()
  const move = { id: 'm1', what: 'join n4', stage: 'prepare', share: 0.2, waitsFor: null }
  const response: MovesResponse = {
    ...{ ...IDLE_MOVES, epoch: 3 },
    moves: [{ ...move, hostIds: [], since: 3, stageSince: at(250_000), copies: [] }],
    intents: [
      {
        id: 'c0',
        hostIds: [],
        what: 'leave n2',
        state: 'told',
        stateSince: at(12_000),
        why: 'n3 is down',
      },
    ],
    ended: [{ id: 'c2', why: 'remove n5 was cancelled', at: at(3_600_000) }],
  }
  expect(formatMoves(response, NOON).map((line) => line.replace(/ +/g, ' ').trim())).toEqual([
    'Movement Change Stage Since Streams Status',
    'm1 join n4 prepare epoch 3, 4 min 10 s ago 20.0% -',
    'Pending change c0 (decommission n2), since 12.0 s ago: n3 is down',
    'Ended 1 h ago: remove n5 was cancelled',
    'Ring epoch 3.',
  ])
})

test('moves shows what holds up a cleanup, unless the node has nothing to clean up', () => {
  const range = { keyspace: 'shop', range: ['1', '2'] as [string, string], owners: [] }
  const response = { ...IDLE_MOVES, epoch: 3, cleanedWaitsFor: 'BLOCKER' }
  const format = (ranges: (typeof range)[]): string =>
    formatMoves({ ...response, drop: { epoch: 3, keyspaces: ['shop'], ranges } }, NOON).join('\n')
  expect(format([range])).toContain('BLOCKER')
  expect(format([])).not.toContain('BLOCKER')
})

test('moves shows no figures for a stream that has not reported its progress yet', () => {
  const unknown = { ranges: 0, rangesDone: 0, fraction: 0, bytes: 0 }
  const stream = { node: 'n4', ...unknown, bytesLeft: null, secondsLeft: null, waitsFor: [] }
  const move = { id: 'm1', what: 'join n4', stage: 'prepare', since: 3, share: 0.2, waitsFor: null }
  const moves = [{ ...move, hostIds: [], copies: [stream] }]
  expect(formatMoves({ ...IDLE_MOVES, epoch: 3, moves }, NOON)).toContain(
    'Streaming to n4 for m1: no progress reported yet',
  )
})

test('moves fits 80 columns with a movement, its progress and the votes, and loses no status', () => {
  const progress = { ranges: 41, rangesDone: 20, fraction: 0.5, bytes: 2 ** 21, waitsFor: [] }
  const copies = [{ node: 'n4', ...progress, bytesLeft: 2 ** 21, secondsLeft: 3 }]
  const waitsFor = 'waits for n4 to finish streaming'
  const move = { id: '1116d60e52e0717b', what: 'join n4', stage: 'prepare', since: 3, share: 0.2 }
  const voters = Array.from({ length: 50 }, (_, i) => `database-${i}`)
  const names = { voters, proposedBy: ['database-7'], verifiedBy: voters, acceptedBy: voters }
  const votes = [{ epoch: 3, why: ['join of n4 started'], ...names }]
  const moves = [{ ...move, hostIds: [], waitsFor, copies }]
  const response = { ...IDLE_MOVES, epoch: 3, moves, votes }
  const lines = formatMoves(response, NOON, { columns: 80 })
  expect(lines.filter((line) => line.length > 80)).toEqual([])
  for (const value of [waitsFor, 'database-7', '50 of 50']) expect(lines.join()).toContain(value)
})

test('moves shows streaming progress, the remainder and what blocks it', () => {
  const progress = { node: 'n4', ranges: 9, rangesDone: 5, fraction: 0.62, bytes: 1.5 * 2 ** 30 }
  const progressing = { ...progress, bytesLeft: 700 * 2 ** 20, secondsLeft: 95, waitsFor: [] }
  const waiting = {
    ...progress,
    node: 'n5',
    bytesLeft: null,
    secondsLeft: null,
    waitsFor: ['room'],
  }
  const move = { id: 'm1', what: 'join n4', stage: 'prepare', since: 3, share: 0.2, waitsFor: null }
  const response = { ...IDLE_MOVES, epoch: 3 }
  const lines = formatMoves(
    { ...response, moves: [{ ...move, hostIds: [], copies: [progressing, waiting] }] },
    NOON,
  )
  expect(lines.slice(2, 5)).toEqual([
    'Streaming to n4 for m1: 62%, 5 of 9 ranges, 1.5 GiB received, 700 MiB and about 1 min 35 s left',
    'Streaming to n5 for m1: 62%, 5 of 9 ranges, 1.5 GiB received',
    '  waiting for room',
  ])
})

test('view.changed lists members by name once an event or the status has named them', () => {
  const [first = '', second = '', unknown = ''] = ['1', '2', '3'].map(makeHostId)
  const names = new NodeNames()
  names.add(first, 'n10')
  names.resolve({ time: '', event: 'member.up', node: 'n2', hostId: second })
  const event = { time: '', event: 'view.changed', joined: [first, second], gone: [unknown] }
  expect(names.resolve(event)).toEqual({ ...event, joined: ['n2', 'n10'] })
})
