/** docs/metrics.md is generated from the metric definitions, and agents export what it lists. */
import { expect, test } from '@jest/globals'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  findGossipMetric,
  formatMetricName,
  METRIC_SECTIONS,
  METRICS,
  type MetricDefinition,
} from '../../src/agent/system/metric-definitions.ts'
import type { DecodeFailureReason } from '../../src/gossip/wire/message.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { until } from '../harness/until.ts'
import { expectGeneratedFile } from './generated.ts'

const INTRODUCTION = `# Metrics

<!-- Generated from src/agent/system/metric-definitions.ts by \`npm run regenerate -- golden\`. -->

Every agent serves these at \`GET /metrics\`; see [Monitoring](monitoring.md).
Key-value metrics need \`--kv\`, and encryption metrics need a
key. A gossip protocol counter appears after its first increment.
`

function formatSection(title: string, metrics: Readonly<Record<string, MetricDefinition>>): string {
  const hasOnlyCounters = Object.values(metrics).every(({ type }) => type === 'counter')
  const formatRow = (name: string, type: string, meaning: string): string =>
    `|${(hasOnlyCounters ? [name, meaning] : [name, type, meaning]).join('|')}|`
  const rows = Object.entries(metrics).map(([name, definition]) => {
    const labels = definition.labels.length === 0 ? '' : `{${definition.labels.join()}}`
    const series = `\`${formatMetricName(name, definition)}${labels}\``
    return formatRow(series, definition.type, definition.help)
  })
  const header = formatRow(hasOnlyCounters ? 'Counter' : 'Metric', 'Type', 'Meaning')
  return [`## ${title}`, '', header, formatRow('---', '---', '---'), ...rows, ''].join('\n')
}

test('docs/metrics.md matches the metric definitions (update it with npm run regenerate -- golden)', () => {
  const sections = Object.entries(METRIC_SECTIONS).map((entry) => formatSection(...entry))
  expectGeneratedFile('docs/metrics.md', [INTRODUCTION, ...sections].join('\n'))
})

test('the gossip metrics are exactly the counters that src/gossip increments', () => {
  const folder = fileURLToPath(new URL('../../src/gossip/', import.meta.url))
  const source = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => readFileSync(join(folder, path), 'utf8'))
    .join('\n')
  // These names are computed, so the search below does not find them.
  const decodeErrors: Record<DecodeFailureReason, string> = {
    empty: 'junk.empty',
    version: 'junk.version',
    kind: 'junk.kind',
    truncated: 'junk.truncated',
    malformed: 'junk.malformed',
    oversized: 'junk.oversized',
  }
  const literals = [...source.matchAll(/counters\.add\('([^']+)'/g)].map(([, name = '']) => name)
  const counted = [...literals, ...Object.values(decodeErrors)]
  expect(new Set(counted.map((name) => findGossipMetric(name) ?? `undeclared: ${name}`))).toEqual(
    new Set(Object.keys(METRICS).filter((name) => name.startsWith('gossip_'))),
  )
})

const { start } = setUpAgentFixture({ api: '127.0.0.1:0' })

test('an agent with a key-value store and a keyring exports every declared metric', async () => {
  const agent = await start('n1', { kv: true, new: true })
  await until(async () => (await agent.metrics()).includes('murmur_tombstones_pending'), 'a ring')
  await until(async () => (await agent.metrics()).includes('murmur_load_bytes'), 'a load')
  const text = await (await fetch(`http://${agent.api}/metrics`)).text()
  const exported = [...text.matchAll(/^# TYPE (murmur_(?!gossip_).*)$/gm)].map(([, line]) => line)
  const declared = Object.entries(METRICS)
    // Gossip counters appear when first incremented, and the certificate's expiry needs HTTPS.
    .filter(([name]) => !/^(gossip|api_certificate)_/.test(name))
    .map(([name, definition]) => `${formatMetricName(name, definition)} ${definition.type}`)
  expect(new Set(exported)).toEqual(new Set(declared))
})

test.each(['deploy/grafana/murmuration.json', 'deploy/prometheus/rules.yaml'])(
  '%s uses only current metric names',
  (path) => {
    const current = Object.entries(METRICS).map((entry) => formatMetricName(...entry))
    const used = readFileSync(path, 'utf8').match(/\bmurmur_\w+/g)
    expect(used?.filter((name) => !current.includes(name))).toEqual([])
  },
)
