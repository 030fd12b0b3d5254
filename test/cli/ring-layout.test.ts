/**
 * Checks `ring` against the exact layout of nodetool 4.x, and the output of
 * `endpoints` and `describering`.
 */
import { describe, expect, test } from '@jest/globals'
import type { RingResponse } from '../../src/client/api/response-schemas.ts'
import {
  formatEndpoints,
  formatEndpointsNote,
  formatRanges,
  formatRing,
} from '../../src/cli/layout/ring.ts'
import { makeHostId, nodeStatus } from './fake-context.ts'

type RingNode = RingResponse['nodes'][number]

function createRingResponse(
  nodes: readonly RingNode[],
  overrides: Partial<RingResponse> = {},
): RingResponse {
  const emptyFields = {
    clusterId: null,
    epoch: null,
    digest: null,
    keyspace: null,
    replication: null,
  }
  return {
    cluster: 'demo',
    ...emptyFields,
    waitingFor: [],
    nodes: [...nodes],
    clashes: [],
    ...overrides,
  }
}

function node(number: number, tokens: string[], overrides: object = {}): RingNode {
  return { ...nodeStatus(number), ...overrides, tokens }
}

/** Formats a row like nodetool: %-14s, two spaces, %-12s%-7s%-8s%-16s%-20s%-44s. */
function formatRow(...cells: readonly string[]): string {
  const widths = [16, 12, 7, 8, 16, 20, 44]
  return widths.map((width, i) => (cells[i] ?? '').padEnd(width)).join('')
}

const HEADER_ROW = formatRow('Address', 'Rack', 'Status', 'State', 'Load', 'Owns', 'Token')

describe('ring', () => {
  test.each([11, 12, 40])('a rack name of %i characters stays a column of its own', (length) => {
    const rack = 'r'.repeat(length)
    const [header = '', , row = ''] = formatRing(
      createRingResponse([node(1, ['3'], { rack })]),
    ).slice(3)
    expect(row.split(/ +/).slice(1, 3)).toEqual([rack, 'Up'])
    expect(row.indexOf('Up')).toBe(header.indexOf('Status'))
  })

  test('prints the last token, then one row per token in order, then the warning', () => {
    const ring = createRingResponse([
      node(1, ['-5', '12'], { owns: 0.25, load: 103546.88 }),
      node(2, ['3'], { owns: 0.75, liveness: 'down', state: 'leaving' }),
    ])
    expect(formatRing(ring)).toEqual([
      '',
      'Datacenter: dc1',
      '==========',
      HEADER_ROW,
      formatRow('', '', '', '', '', '', '12'),
      formatRow('127.0.0.1:7946', 'rack1', 'Up', 'Normal', '101.12 KiB', '25.00%', '-5'),
      formatRow('127.0.0.1:7947', 'rack1', 'Down', 'Leaving', '?', '75.00%', '3'),
      formatRow('127.0.0.1:7946', 'rack1', 'Up', 'Normal', '101.12 KiB', '25.00%', '12'),
      '',
      '  Warning: "nodetool ring" is used to output all the tokens of a node.',
      '  To view status related info of a node use "nodetool status" instead.',
      '',
      'Cluster demo: 3 tokens of 2 nodes, provisional until the ring is bootstrapped',
    ])
  })

  test('prints one table per datacenter, ? for suspects, and no warning for single tokens', () => {
    const lines = formatRing(
      createRingResponse([
        node(1, ['9223372036854775807'], { dc: 'dc10' }),
        node(2, ['-9223372036854775808'], { dc: 'dc2', liveness: 'suspect' }),
        node(3, ['0'], { dc: 'dc2', state: 'joining' }),
      ]),
    )
    expect(lines.filter((text) => text.startsWith('Datacenter'))).toEqual([
      'Datacenter: dc2',
      'Datacenter: dc10',
    ])
    expect(lines).toContain(
      formatRow('127.0.0.1:7947', 'rack1', '?', 'Normal', '?', '?', '-9223372036854775808'),
    )
    expect(lines).toContain(formatRow('127.0.0.1:7948', 'rack1', 'Up', 'Joining', '?', '?', '0'))
    expect(lines.join('\n')).not.toContain('Warning')
  })

  test('can print names, and ends with the keyspace, pending nodes and token conflicts', () => {
    const ring = createRingResponse([node(1, ['1']), node(2, [])], {
      keyspace: 'ks',
      replication: 'SimpleStrategy {2}',
      waitingFor: [{ name: 'n2', hostId: makeHostId('2'), for: 'its tokens' }],
      clashes: [{ token: '1', winner: makeHostId('1'), loser: makeHostId('2') }],
    })
    const lines = formatRing(ring, true)
    expect(lines.find((text) => text.startsWith('n1 '))?.startsWith('n1       rack1  ')).toBe(true)
    expect(lines.slice(-3)).toEqual([
      'Cluster demo: 1 tokens of 1 nodes, provisional until the ring is bootstrapped; ' +
        'effective ownership in ks: SimpleStrategy {2}',
      'Waiting for the tokens of n2',
      'Token 1 is claimed by both n1 and n2; n1 owns it',
    ])
  })

  test('prints the epoch once the ring has one', () => {
    expect(formatRing(createRingResponse([node(1, ['1'])], { epoch: 7 })).at(-1)).toBe(
      'Cluster demo: 1 tokens of 1 nodes, epoch 7',
    )
  })

  test('prints no table for an empty ring', () => {
    expect(formatRing(createRingResponse([]))).toEqual([
      '',
      'Cluster demo: 0 tokens of 0 nodes, provisional until the ring is bootstrapped',
    ])
  })

  test('fits 80 columns without truncating tokens', () => {
    const tokens = ['-9223372036854775807', '9223372036854775807']
    const wide = { ...node(1, tokens), address: '192.168.100.100:7946', load: 103547, owns: 1 }
    const lines = formatRing(createRingResponse([wide]), false, 80)
    expect(lines.filter((line) => line.length > 80)).toEqual([])
    expect(lines.flatMap((line) => /-?\d{19}$/.exec(line) ?? [])).toEqual(tokens)
  })
})

test('endpoints prints one row per replica, and a note on the replication used', () => {
  const one = nodeStatus(1)
  const two = nodeStatus(12, { liveness: 'down', dc: 'dc2', state: 'moving' })
  const response = {
    keyspace: 'ks',
    replication: 'SimpleStrategy {2}',
    replicationFrom: 'default',
    token: '42',
    waitingFor: [{ name: 'n3', hostId: makeHostId('3'), for: 'its tokens' }],
    endpoints: [{ ...one }, { ...two }],
  }
  expect(formatEndpoints(response)).toEqual([
    '127.0.0.1:7946  UN  n1   dc1  rack1',
    '127.0.0.1:7957  DM  n12  dc2  rack1',
  ])
  expect(formatEndpointsNote(response)).toBe(
    'ks: SimpleStrategy {2} (default; change it with --replication); token 42; ' +
      'waiting for the tokens of n3',
  )
})

test('describering prints one row per range with its replicas, by address or name', () => {
  const response = {
    keyspace: 'ks',
    replication: 'SimpleStrategy {2}',
    replicationFrom: 'record',
    epoch: 7,
    waitingFor: [],
    nodes: [{ ...nodeStatus(1) }, { ...nodeStatus(2, { liveness: 'down' }) }],
    ranges: [
      { range: ['12', '-5'] as [string, string], replicas: [makeHostId('1'), makeHostId('2')] },
      { range: ['-5', '12'] as [string, string], replicas: [makeHostId('2'), makeHostId('1')] },
    ],
  }
  expect(formatRanges(response)).toEqual([
    'After  Up to  Replicas',
    '12     -5     127.0.0.1:7946 127.0.0.1:7947',
    '-5     12     127.0.0.1:7947 127.0.0.1:7946',
    '',
    'Keyspace ks: SimpleStrategy {2}, 2 ranges, epoch 7',
  ])
  expect(formatRanges(response, true)[2]).toBe('-5     12     n2 n1')
})
