/** The rows of each published table, starting with its header. */
import { balance } from './balance-table.ts'
import {
  detectionTime,
  fleetStart,
  formatCount,
  formatHighest,
  formatMedian,
  formatNumber,
  formatSamples,
  idleCost,
  NOT_MEASURED,
  requestRate,
  ringStep,
  type Cell,
  type Table,
} from './cells.ts'
import { fullRing } from './full-ring-table.ts'
import { growth } from './growth-table.ts'
import { joinBesideClients } from './join-table.ts'
import { memberRing } from './member-ring-table.ts'
import type { PartName } from './parts.ts'
import type { RecordOf } from './records.ts'
import type { Results, SavedPart } from './results.ts'
import { heavyLoss, noise, scenarioCost } from './simulated-tables.ts'
import { tuning } from './tuning-table.ts'

/** Deliberate waits, from Cassandra's source. bench/README.md explains each. */
const CASSANDRA_WAITS = {
  form: 'at least 8 s',
  join: '62 s',
  detection: 'about 18 s',
  restart: '8 s',
  decommission: '30 s',
}

/** By the name in the comment that precedes the table on its page. */
export const TABLES: Readonly<Record<string, (results: Results) => Table>> = {
  headlines,
  build,
  cassandra,
  serf,
  idle,
  zones,
  operations,
  size,
  etcd,
  client,
  memory,
  streaming,
  join: joinBesideClients,
  'full-ring': (results) => fullRing(results, 'full-ring'),
  'full-ring-small': (results) => fullRing(results, 'full-ring-small'),
  growth,
  failover,
  noise,
  'heavy-loss': heavyLoss,
  'simulator-cost': simulatorCost,
  'scenario-cost': scenarioCost,
  validation,
  'validation-tuning': tuning,
  balance,
  ring,
  'member-ring': memberRing,
}

function headlines(results: Results): Table {
  const row = (label: string, cell: Cell, other: string, note = ''): string[] => [
    label,
    cell(results, 'murmur'),
    `${other}: ${cell(results, other.toLowerCase())}${note}`,
  ]
  const { join, decommission } = CASSANDRA_WAITS
  return [
    ['', 'Murmuration', 'Compared with'],
    row(
      'A fourth node joins the ring',
      ringStep('join'),
      'Cassandra',
      `, of which ${join} are deliberate waits`,
    ),
    row(
      'A node is decommissioned',
      ringStep('decommission'),
      'Cassandra',
      `, of which ${decommission} are such a wait`,
    ),
    row('All of 30 agents know of a killed process', detectionTime('crash', formatMedian), 'Serf'),
    row('All of 30 agents know of a dead host', detectionTime('dead-host', formatMedian), 'Serf'),
    row(
      `CPU time to start ${describeFleet(results)}; ours also form a ring and open stores`,
      fleetStart('cpuSeconds'),
      'Serf',
    ),
    row(
      'Idle traffic per agent with a ring and a store, encrypted',
      idleCost('bytesPerSecond', 'encrypted'),
      'Serf',
    ),
    row('Resident memory of that agent', idleCost('residentMib', 'encrypted'), 'Serf'),
    row('The part of it that no other process shares', idleCost('privateMib', 'encrypted'), 'Serf'),
    row(
      'Quorum reads of 1,000 bytes, 3 nodes, 16 clients',
      requestRate('read', 16, formatMedian),
      'etcd',
    ),
    row(
      'Quorum writes of 1,000 bytes, 3 nodes, 16 clients',
      requestRate('write', 16, formatMedian),
      'etcd',
    ),
  ]
}

function build(results: Results): Table {
  const list = (read: (part: SavedPart) => string): string =>
    [...new Set([...results.commonParts.values()].map(read))].sort().join(', ') || NOT_MEASURED
  // All parts have the same product, so the commit of any one identifies it.
  const [first] = results.commonParts.values()
  return [
    ['Murmuration', 'Commit', 'Node.js', 'Machine', 'Date'],
    [
      list((part) => part.build.version),
      first?.build.commit ?? NOT_MEASURED,
      list(({ node }) => node),
      list(({ machine }) => machine),
      list(({ date }) => date.slice(0, 10)),
    ],
  ]
}

function nameWithVersion(results: Results, part: PartName, name: string): string {
  return `${name} ${results.getVersion(part, name.toLowerCase())}`.trim()
}

function describeFleet(results: Results): string {
  return `${results.find('fleet', 'fleet')?.agents ?? 'all'} agents`
}

/** Returns the header and a row builder for a comparison with one other system. */
function compareWith(results: Results, part: PartName, other: string) {
  return {
    header: ['', 'Murmuration', nameWithVersion(results, part, other)],
    row: (label: string, cell: Cell, ...more: readonly string[]): string[] => [
      label,
      cell(results, 'murmur'),
      cell(results, other.toLowerCase()),
      ...more,
    ],
  }
}

/** Returns a row builder for a table with one record in each column. */
function acrossColumns<T>(records: readonly (T | undefined)[]) {
  return (label: string, format: (record: T) => string): string[] => [
    label,
    ...records.map((record) => (record === undefined ? NOT_MEASURED : format(record))),
  ]
}

function cassandra(results: Results): Table {
  const { header, row } = compareWith(results, 'cassandra', 'Cassandra')
  return [
    [...header, "Cassandra's waits in that time"],
    row('Three nodes form a cluster', ringStep('form'), CASSANDRA_WAITS.form),
    row('A fourth node joins', ringStep('join'), CASSANDRA_WAITS.join),
    row('Its process is killed', ringStep('crash'), CASSANDRA_WAITS.detection),
    row('It restarts', ringStep('restart'), CASSANDRA_WAITS.restart),
    row('It is decommissioned', ringStep('decommission'), CASSANDRA_WAITS.decommission),
    row('Another node goes silent', ringStep('silent host'), CASSANDRA_WAITS.detection),
  ]
}

function serf(results: Results): Table {
  const { header, row } = compareWith(results, 'crash', 'Serf')
  const falseDowns: Cell = (_, system) => {
    const clusters = (['crash', 'dead-host'] as const).flatMap((part) =>
      results.list(part, 'detection', { system }),
    )
    if (clusters.length === 0) return NOT_MEASURED
    return formatCount(clusters.reduce((sum, cluster) => sum + cluster.falseDowns, 0))
  }
  return [
    header,
    row('All of 30 agents know of a killed process', detectionTime('crash')),
    row('All of 30 agents know of a dead host', detectionTime('dead-host')),
    row('False downs during those failures', falseDowns),
    row(
      `A start of ${describeFleet(results)} at once, until all know each other`,
      fleetStart('seconds'),
    ),
    row('The CPU time of all agents until then', fleetStart('cpuSeconds')),
  ]
}

function idle(results: Results): Table {
  const { header, row } = compareWith(results, 'idle', 'Serf')
  return [
    header,
    row('Traffic, unencrypted', idleCost('bytesPerSecond', 'unencrypted')),
    row('Traffic, encrypted', idleCost('bytesPerSecond', 'encrypted')),
    row('CPU time, unencrypted', idleCost('cpuMsPerSecond', 'unencrypted')),
    row('CPU time, encrypted', idleCost('cpuMsPerSecond', 'encrypted')),
    row('Resident memory, encrypted', idleCost('residentMib', 'encrypted')),
    row('Private memory, encrypted', idleCost('privateMib', 'encrypted')),
  ]
}

function zones(results: Results): Table {
  const events = results.find('fleet', 'fleet', { system: 'murmur' })?.events ?? {}
  const row = (label: string, name: string): string[] => [
    label,
    formatNumber(events[name]?.seconds, ' s'),
    formatCount(events[name]?.falseDowns),
  ]
  return [
    [describeFleet(results), 'Time', 'False downs'],
    row('All start, until each has the ring', 'every agent has the ring'),
    row('A zone is cut off', 'a zone is cut off'),
    row('That partition heals', 'the partition heals'),
    row('A zone is killed', 'a zone is killed'),
    row('That zone starts again', 'the zone returns'),
  ]
}

function operations(results: Results): Table {
  const saved = results.find('operations', 'operations')
  const row = acrossColumns([saved])
  const stepRow = (label: string, name: string) =>
    row(label, ({ steps }) => formatStep(steps[name]))
  return [
    row('', ({ agents }) => `${agents} agents`),
    stepRow('All start', 'cold start'),
    stepRow('Import of 20,000 rows of 200 bytes', 'import'),
    stepRow('Eight graceful restarts', 'graceful restarts'),
    stepRow(`${saved ? Math.floor(saved.agents / 5) : 'A fifth'} more agents join`, 'join'),
    stepRow('They are decommissioned', 'decommission'),
    stepRow('All are killed, and start again', 'power cut'),
    row('False downs in all steps', (run) => {
      const total = Object.values(run.steps).reduce((sum, step) => sum + step.falseDowns, 0)
      return formatCount(total) + (isComplete(run) ? '' : ' **until the run was aborted**')
    }),
    row('All rows were read after each step', (run) => {
      if (Object.values(run.steps).some((step) => step.hasAllRows === false)) return '**no**'
      return isComplete(run) ? 'yes' : '**run aborted**'
    }),
    row('CPU time of an idle agent with those rows', (run) =>
      formatNumber(run.idle?.cpuMsPerSecond, ' ms/s'),
    ),
    row('Its traffic', (run) => formatNumber(run.idle?.bytesPerSecond, ' B/s')),
  ]
}

/** Whether the last step finished and its rows were checked. A run ends at its first failure. */
function isComplete({ steps }: RecordOf<'operations'>): boolean {
  const last = steps['power cut']
  return last !== undefined && last.seconds !== null && last.hasAllRows !== null
}

function formatStep(step: RecordOf<'operations'>['steps'][string] | undefined): string {
  if (step === undefined) return 'not reached'
  const { seconds, secondsUntilCalm, cpuSeconds, falseDowns } = step
  return [
    seconds === null ? '**did not finish**' : `${seconds} s`,
    ...(seconds !== null && secondsUntilCalm === null ? ['**not idle afterwards**'] : []),
    `${formatCount(cpuSeconds)} CPU s`,
    ...(falseDowns > 0
      ? [`**${formatCount(falseDowns)} false down${falseDowns === 1 ? '' : 's'}**`]
      : []),
  ].join(', ')
}

function size(results: Results): Table {
  const sizes = [10, 100, 1000, 10_000]
  const row = (
    label: string,
    read: (record: RecordOf<'size'>) => number,
    formatValue: (value: number | undefined) => string = formatNumber,
  ): string[] => {
    const format = (system: string, nodes: number): string => {
      const record = results.find('size', 'size', { system, nodes })
      return formatValue(record && read(record))
    }
    return [
      label,
      ...sizes.map((nodes) => `${format('murmur', nodes)} / ${format('memberlist', nodes)}`),
    ]
  }
  const scrapeRow = acrossColumns(sizes.map((nodes) => results.find('size', 'scrape', { nodes })))
  return [
    [
      `Murmuration / ${nameWithVersion(results, 'size', 'memberlist')}`,
      ...sizes.map((nodes) => `${formatCount(nodes)} members`),
    ],
    row('Idle traffic, B/s', (record) => record.idle.bytesPerSecond),
    row('Idle CPU time, ms/s', (record) => record.idle.cpuMsPerSecond),
    row('Idle resident memory, MiB', (record) => record.idle.residentMib),
    row('Traffic during restarts, B/s', ({ restarts }) => restarts.bytesPerSecond),
    row('CPU time during restarts, ms/s', ({ restarts }) => restarts.cpuMsPerSecond),
    row('Suspicions of running members', ({ falseSuspicions }) => falseSuspicions, formatCount),
    row('CPU time to start and learn all members, ms', ({ startCpuMs }) => startCpuMs),
    scrapeRow("CPU time for a scrape of the agent's `/metrics`, ms", ({ cpuMs }) =>
      formatNumber(cpuMs),
    ),
  ]
}

function etcd(results: Results): Table {
  const { header, row } = compareWith(results, 'rates', 'etcd')
  const rateRows = (label: string, operation: 'read' | 'write'): Table =>
    [1, 16, 128].map((clients) =>
      row(
        `${label}, ${clients} client${clients === 1 ? '' : 's'}`,
        requestRate(operation, clients),
      ),
    )
  const serverMemory =
    (field: 'residentMib' | 'anonymousMib'): Cell =>
    (_, system) =>
      formatSamples(results.find('rates', 'server-memory', { system })?.[field] ?? [], ' MiB')
  const lockTime =
    (field: 'acquireMs' | 'acquireAndReleaseMs'): Cell =>
    (_, system) =>
      formatSamples(
        results.list('locks', 'lock', { system }).map((round) => round[field]),
        ' ms',
      )
  return [
    header,
    ...rateRows('Reads', 'read'),
    ...rateRows('Writes', 'write'),
    row('Resident memory of a server afterwards', serverMemory('residentMib')),
    row('The same without mapped files', serverMemory('anonymousMib')),
    row('Time to acquire a new lock', lockTime('acquireMs')),
    row('Time to acquire and release it', lockTime('acquireAndReleaseMs')),
  ]
}

function client(results: Results): Table {
  const row = (transport: RecordOf<'client-reads'>['transport']): string[] => {
    const rounds = results.list('rates', 'client-reads', { transport })
    const format = (field: 'perSecond' | 'cpuMicros', unit: string): string =>
      formatSamples(
        rounds.map((round) => round[field]),
        unit,
      )
    return [`\`${transport}\``, format('perSecond', '/s'), format('cpuMicros', ' µs')]
  }
  return [
    ['`transport`', 'Reads', "The application's CPU time per read"],
    row('fetch'),
    row('node:http'),
  ]
}

function memory(results: Results): Table {
  const row = (label: string, load: RecordOf<'peak-memory'>['load']): string[] => {
    const runs = results.list('memory', 'peak-memory', { load })
    const fields = ['residentMib', 'anonymousMib'] as const
    return [
      label,
      ...fields.map((field) =>
        formatHighest(
          runs.map((run) => run[field]),
          ' MiB',
        ),
      ),
    ]
  }
  return [
    ['Load', 'Resident memory', 'Anonymous memory'],
    row('`murmur kv import` of 20,000 rows of 4,000 bytes', 'import'),
    row(
      '1,000 concurrent writes of 500 kB, while 400 clients each request 20 MiB and never read it',
      'overload',
    ),
  ]
}

function streaming(results: Results): Table {
  type Run = RecordOf<'streaming'>
  const runs = [100, 1000].map((valueBytes) =>
    results.find('streaming', 'streaming', { valueBytes }),
  )
  const row = (label: string, unit: string, measure: (run: Run) => number): string[] => [
    label,
    ...runs.map((run) => formatNumber(run && measure(run), unit)),
  ]
  const countMib = ({ rows, valueBytes }: Run): number => (rows * valueBytes) / 2 ** 20
  const sumCpuSeconds = (run: Run): number => run.senderCpuSeconds + run.receiverCpuSeconds
  return [
    ['', 'Rows of 100 bytes', 'Rows of 1,000 bytes'],
    row('Streaming', ' MiB/s', (run) => countMib(run) / run.seconds),
    row('A plain copy', ' MiB/s', (run) => countMib(run) / run.copy.seconds),
    row(
      "CPU time of both agents, in multiples of the copy's",
      '',
      (run) => sumCpuSeconds(run) / run.copy.cpuSeconds,
    ),
    row(
      'The same, with the cleanup',
      '',
      (run) => (sumCpuSeconds(run) + run.cleanupCpuSeconds) / run.copy.cpuSeconds,
    ),
  ]
}

function failover(results: Results): Table {
  const signals = ['SIGKILL', 'SIGTERM'] as const
  const row = acrossColumns(
    signals.map((signal) => results.find('failover', 'failover', { signal })),
  )
  return [
    ['', ...signals],
    row('Until another instance leads', ({ leaderMs }) => formatSamples(leaderMs, ' ms')),
    row('The slowest request to a shard', ({ shardMs }) => formatSamples(shardMs, ' ms')),
    row(
      'Failed requests',
      (run) => `${formatCount(run.failedRequests)} of ${formatCount(run.requests)}`,
    ),
  ]
}

function simulatorCost(results: Results): Table {
  const rows = results
    .list('simulator-cost', 'simulator-cost')
    .map((run) => [
      `\`${run.protocol}\` in \`${run.scenario}\``,
      formatCount(run.nodes),
      formatNumber(run.cpuSeconds, ' s'),
      formatNumber(run.residentMib, ' MiB'),
    ])
  const header = ['Protocol and scenario', 'Nodes', 'CPU time', 'Peak memory']
  return [header, ...(rows.length > 0 ? rows : [header.map(() => NOT_MEASURED)])]
}

function validation(results: Results): Table {
  const findRecords = (lossPercent: number) =>
    ['murmur', 'memberlist'].map((system) =>
      results.find('validation', 'validation', { system, lossPercent }),
    )
  const listRows = (lossPercent: number): Table => {
    const row = (label: string, field: keyof RecordOf<'validation'>['real']): string[] =>
      acrossColumns(findRecords(lossPercent))(
        `${label}, ${lossPercent} % loss`,
        ({ real, simulated }) => `${formatNumber(real[field])} / ${formatNumber(simulated[field])}`,
      )
    return [
      row('Seconds until an update reaches all', 'updateSeconds'),
      row('Seconds until all know of a dead host', 'deathSeconds'),
      row('Idle traffic per node in B/s', 'bytesPerSecond'),
    ]
  }
  return [
    ['Real / simulated', 'Murmuration', nameWithVersion(results, 'validation', 'memberlist')],
    ...[0, 20].flatMap(listRows),
    acrossColumns(findRecords(0))(
      'Updates / seeds',
      ({ updates, seeds }) => `${updates} / ${seeds}`,
    ),
  ]
}

function ring(results: Results): Table {
  const packages = ['hashring', 'consistent-hash']
  const row = acrossColumns(
    ['murmur', ...packages].map((system) => results.find('ring', 'ring', { system })),
  )
  return [
    ['100 nodes', 'Murmuration', ...packages.map((name) => nameWithVersion(results, 'ring', name))],
    row('Tokens per node', ({ points }) => formatCount(points)),
    row('Owner lookups, million/s', ({ owners }) => formatNumber(owners / 1e6)),
    row('The same, keys of 75 characters', ({ longOwners }) => formatNumber(longOwners / 1e6)),
    row('The same, Cyrillic keys', ({ cyrillicOwners }) => formatNumber(cyrillicOwners / 1e6)),
    row('Replica lookups, million/s', ({ lists }) => formatNumber(lists / 1e6)),
    row('Build the ring', (record) => formatNumber(record.build, ' ms')),
    row('Add a node', ({ add }) => formatNumber(add, ' ms')),
    row('Memory', ({ kib }) => formatNumber(kib, ' KiB')),
    row('Keys with the same owner in two rings of the same nodes', ({ agree }) =>
      formatNumber(100 * agree, ' %'),
    ),
  ]
}
