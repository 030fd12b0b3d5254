/**
 * Checks `status` against the layout of nodetool 4.x (headers, letters, widths), and murmur's
 * additional summary line.
 */
import { describe, expect, test } from '@jest/globals'
import { formatLoad, formatStatus, formatStatusSummary } from '../../src/cli/layout/status.ts'
import { NO_COLOURS } from '../../src/cli/command-context.ts'
import { formatStatusForOutput, formatFittedStatus } from '../../src/cli/layout/fitted-status.ts'
import { renderLiveView } from '../../src/cli/layout/live-view.ts'
import { clusterStatus, makeHostId, nodeStatus } from './fake-context.ts'

describe('status', () => {
  test('prints the header, the legend and one aligned row per node', () => {
    const status = clusterStatus([
      nodeStatus(2, { liveness: 'down', load: 103546.88, owns: 1 / 3 }),
      nodeStatus(1, { load: 512, owns: 2 / 3 }),
    ])
    expect(formatStatus(status, { isEffectiveOwnership: true })).toEqual([
      'Datacenter: dc1',
      '===============',
      'Status=Up/Down',
      '|/ State=Normal/Leaving/Joining/Moving',
      '--  Address         Load        Tokens  Owns (effective)  ' +
        'Host ID                               Rack   Name',
      `UN  127.0.0.1:7946  512 bytes   16      66.7%             ${makeHostId('1')}  rack1  n1  `,
      `DN  127.0.0.1:7947  101.12 KiB  16      33.3%             ${makeHostId('2')}  rack1  n2  `,
      '',
      'Cluster demo: 1 up, 1 down (n2); run `murmur doctor`',
    ])
  })

  test('prints ? for Owns and Load before there is a ring', () => {
    const [, , , , head, row] = formatStatus(clusterStatus([nodeStatus(1)]))
    expect(head).toBe(
      '--  Address         Load  Tokens  Owns  Host ID                               Rack   Name',
    )
    expect(row).toBe(`UN  127.0.0.1:7946  ?     16      ?     ${makeHostId('1')}  rack1  n1  `)
  })

  test('abbreviates liveness as U, ? or D, and state as N, L, J or M', () => {
    const nodes = [
      nodeStatus(1),
      nodeStatus(2, { liveness: 'suspect' }),
      nodeStatus(3, { liveness: 'down' }),
      nodeStatus(4, { state: 'leaving' }),
      nodeStatus(5, { state: 'joining' }),
      nodeStatus(6, { state: 'moving' }),
    ]
    const letters = formatStatus(clusterStatus(nodes))
      .slice(5, 11)
      .map((line) => line.slice(0, 2))
    expect(letters).toEqual(['UN', '?N', 'DN', 'UL', 'UJ', 'UM'])
  })

  test('prints datacenters in order, with the same column widths in each', () => {
    const status = clusterStatus([
      nodeStatus(1, { dc: 'west', rack: 'r1' }),
      nodeStatus(2, { dc: 'east', address: '10.0.0.12:7946', rack: 'a-long-rack' }),
      nodeStatus(3, { dc: 'east', address: '10.0.0.2:7946', rack: 'r1' }),
    ])
    const lines = formatStatus(status)
    expect(lines.filter((line) => line.startsWith('Datacenter'))).toEqual([
      'Datacenter: east',
      'Datacenter: west',
    ])
    expect(lines[1]).toBe('================')
    expect(lines[7]).toBe('')
    expect(lines.slice(5, 7).map((line) => line.slice(4, 18))).toEqual([
      '10.0.0.2:7946 ',
      '10.0.0.12:7946',
    ])
    const rows = lines.filter((line) => /^(--|UN)/.test(line))
    expect(new Set(rows.map((row) => row.length)).size).toBe(1)
  })

  test('can list nodes by name, and print short host IDs', () => {
    const lines = formatStatus(clusterStatus([nodeStatus(10), nodeStatus(2)]), {
      showNames: true,
      shortHostIds: true,
    })
    expect(lines.slice(4, 7)).toEqual([
      '--  Name  Load  Tokens  Owns  Host ID   Rack   Address       ',
      'UN  n2    ?     16      ?     22222222  rack1  127.0.0.1:7947',
      'UN  n10   ?     16      ?     10101010  rack1  127.0.0.1:7955',
    ])
  })

  test.each([
    { ownsEffective: undefined, cell: '25.0%', isEffective: false, hasNote: false },
    { ownsEffective: 0.75, cell: '75.0%', isEffective: true, hasNote: false },
    { ownsEffective: null, cell: '?', isEffective: false, hasNote: true },
  ])('shows $cell for an effective ownership of $ownsEffective', ({ ownsEffective, ...shown }) => {
    const lines = formatStatus(clusterStatus([nodeStatus(1, { owns: 0.25, ownsEffective })]))
    expect({
      cell: lines[5]?.split(/ +/)[4],
      isEffective: lines[4]?.includes('(effective)'),
      hasNote: lines.some((line) => line.startsWith('Note:')),
    }).toEqual(shown)
  })

  test('lists nodes that left only in the summary, and only while they run', () => {
    const left = nodeStatus(2, { liveness: 'down', state: 'left' })
    const running = nodeStatus(3, { state: 'left' })
    const lines = formatStatus(clusterStatus([nodeStatus(1), left, running]))
    expect(lines.filter((line) => /^[DU][A-Z] /.test(line))).toHaveLength(1)
    expect(lines.at(-1)).toBe('Cluster demo: 1 up, 1 left (n3); settled')
  })
})

describe('the status summary line', () => {
  test('names the nodes that the cluster waits for, with the reasons', () => {
    const status = clusterStatus([nodeStatus(1), nodeStatus(2, { liveness: 'suspect' })], {
      settled: false,
      waitingFor: [
        { name: 'n2', hostId: makeHostId('2'), for: 'to refute a suspicion', isAction: true },
        {
          name: 'n4',
          hostId: makeHostId('4'),
          for: 'to agree on the list of members',
          isAction: true,
        },
        {
          name: 'n3',
          hostId: makeHostId('3'),
          for: 'to agree on the list of members',
          isAction: true,
        },
        { name: 'n5', hostId: makeHostId('5'), for: 'waits', awaited: 'n5 to copy its ranges' },
      ],
    })
    expect(formatStatusSummary(status)).toBe(
      'Cluster demo: 1 up, 1 suspect (n2); waiting for n2 to refute a suspicion, and for ' +
        'n3, n4 to agree on the list of members, and for n5 to copy its ranges',
    )
  })

  test('names up to six down nodes and counts the rest', () => {
    const nodes = Array.from({ length: 9 }, (_, i) => nodeStatus(i + 1, { liveness: 'down' }))
    const up = clusterStatus([nodeStatus(1)])
    expect(formatStatusSummary({ ...up, grave: 1 })).toContain('murmur doctor')
    expect(formatStatusSummary({ ...up, grave: 0 })).not.toContain('murmur doctor')
    expect(formatStatusSummary(clusterStatus(nodes))).toBe(
      'Cluster demo: 0 up, 9 down (n1, n2, n3, n4, n5, n6 and 3 more); run `murmur doctor`',
    )
  })
})

describe('status on a terminal', () => {
  const long = { address: '[2001:db8:85a3::8a2e:370:7334]:7946', rack: 'eu-west-1a', load: 103547 }
  const nodes = Array.from({ length: 100 }, (_, i) =>
    nodeStatus(i + 1, [17, 44, 90].includes(i) ? { liveness: 'down' } : {}),
  )

  test('fits 80 columns even with long values, and wraps the summary without loss', () => {
    for (const overrides of [{}, { load: 103547, owns: 0.25 }, { ...long, tags: { role: 'db' } }]) {
      const largeStatus = clusterStatus(
        nodes.map((node) => ({ ...node, ...overrides })),
        {
          settled: false,
          waitingFor: [{ name: 'n18', hostId: makeHostId('1'), for: 'the same view' }],
        },
      )
      const options = { isEffectiveOwnership: true, showTags: true }
      const lines = formatFittedStatus(largeStatus, options, 80)
      expect(lines.filter((line) => line.length > 80)).toEqual([])
      expect(lines.filter((line) => /^[UD]N /.test(line))).toHaveLength(100)
      const summary = lines.slice(lines.lastIndexOf('') + 1).join(' ')
      expect(summary).toBe(formatStatusSummary(largeStatus))
    }
  })

  test('shows address and name side by side in 80 columns', () => {
    const node = { address: '192.168.100.100:7946', name: 'orders-db-01', load: 103547 }
    const status = clusterStatus([nodeStatus(1, { ...node, ownsEffective: 1 })])
    expect(formatFittedStatus(status, {}, 80)[5]).toMatch(/^UN +192\S+ +orders-db-01 .* 100\.0% /)
  })

  test('prints the full table on a wide terminal, and the exact layout to a pipe', () => {
    const status = clusterStatus(nodes)
    const fullTable = formatStatus(status)
    const trimmed = formatStatus(status, { secondLabel: 'beside' }).map((line) => line.trimEnd())
    expect(formatStatusForOutput({ terminal: true, columns: 200 }, status, {})).toEqual(trimmed)
    expect(formatStatusForOutput({ terminal: false, columns: 40 }, status, {})).toEqual(fullTable)
  })

  test.each([
    ['one datacenter', () => ({})],
    ['five', (i: number) => ({ dc: `dc${i % 5}` })],
  ])('shows the down nodes and the summary in 24 rows for 100 nodes in %s', (_, overrides) => {
    const status = clusterStatus(nodes.map((node, i) => ({ ...node, ...overrides(i) })))
    const cluster = { status, agentAddress: 'a:1', events: [], error: undefined }
    const view = {
      title: 'T',
      cluster,
      showNames: true,
      footer: ['Advice', 'Ctrl-C ends.'],
    }
    const lines = renderLiveView(view, 80, 24, NO_COLOURS)
    expect(lines.length).toBeLessThanOrEqual(24)
    const downNames = lines
      .filter((line) => line.startsWith('DN'))
      .map((line) => line.split(/ +/)[1])
    expect(downNames).toEqual(['n18', 'n45', 'n91'])
    expect(lines.find((line) => line.startsWith('and '))).toMatch(/^and (\d\d) more: \1 up$/)
    expect(lines).toContain('Cluster demo: 97 up, 3 down (n18, n45, n91); run `murmur doctor`')
    expect(lines.at(-1)).toBe('Ctrl-C ends.')
  })
})

test('--versions adds a column, with ? for an agent that reports no version', () => {
  const build = { version: '0.2.0', commit: '3f9a1c2d77', featureLevel: 5 }
  const status = clusterStatus([nodeStatus(1, { build }), nodeStatus(2)])
  const rows = formatStatus(status, { showVersions: true }).slice(4, 7)
  expect(rows.map((row) => row.trim().split(/ +/).at(-1))).toEqual([
    'Version',
    '0.2.0+3f9a1c2d',
    '?',
  ])
})

test('load is formatted as in Cassandra', () => {
  expect([0, 1023, 1024, 103546.88, 5 * 1024 ** 3, 3.5 * 1024 ** 5].map(formatLoad)).toEqual([
    '0 bytes',
    '1023 bytes',
    '1 KiB',
    '101.12 KiB',
    '5 GiB',
    '3584 TiB',
  ])
  expect(formatLoad(null)).toBe('?')
})
