/**
 * Runs a real Prometheus against agents to test service discovery, the alert rules and the queries
 * of the Grafana dashboard. Skipped if Prometheus is not installed.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import * as v from 'valibot'
import { findOnPath } from '../../../scripts/mdbook.ts'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { FINDINGS } from '../../../src/reports/finding.ts'
import { until } from '../../harness/until.ts'
import { freePort } from '../../harness/ports.ts'

const deploy = fileURLToPath(new URL('../../../deploy/', import.meta.url))
const path = process.env['PATH'] ?? ''
const prometheus = findOnPath('prometheus', path)
const promtool = findOnPath('promtool', path)
const isInstalled = prometheus !== null && promtool !== null

/** Longer than the `for` duration of any alert. */
const EVAL_TIME = '25h'

const target = v.looseObject({ labels: v.record(v.string(), v.string()), health: v.string() })
const targets = v.looseObject({ data: v.looseObject({ activeTargets: v.array(target) }) })
const queryResult = v.looseObject({ data: v.looseObject({ result: v.array(v.unknown()) }) })
const grafanaDashboard = v.looseObject({
  panels: v.array(
    v.looseObject({ title: v.string(), targets: v.array(v.looseObject({ expr: v.string() })) }),
  ),
})

const describeWithPrometheus = isInstalled ? describe : describe.skip
describeWithPrometheus(`Prometheus${isInstalled ? '' : ' is missing'}`, () => {
  let folder = ''
  let agents: Agent[] = []
  let prometheusProcess: ChildProcess
  let url = ''

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'murmur-prometheus-'))
    const start = (name: string, overrides: object): Promise<Agent> => {
      const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, name) }
      return runAgent(
        configurationOf({ name, cluster: 'blue', kv: true, ...addresses, ...overrides }),
      )
    }
    const first = await start('n1', { rack: 'r1' })
    agents = [first, await start('n2', { rack: 'r2', seeds: [first.address] })]
    const template = readFileSync(join(deploy, 'prometheus/prometheus.yml'), 'utf8')
    const entry = / *- url: .*\n/.exec(template)?.[0] ?? ''
    // Both agents list both targets. Neither may be scraped twice.
    const entries = agents.map(({ api }) => entry.replace('127.0.0.1:7980', api))
    const config = template.replace(entry, entries.join('')).replace('15s', '1s')
    writeFileSync(join(folder, 'rules.yaml'), readFileSync(join(deploy, 'prometheus/rules.yaml')))
    writeFileSync(join(folder, 'prometheus.yml'), config)
    const port = await freePort()
    url = `http://127.0.0.1:${port}`
    prometheusProcess = spawn(
      assertDefined(prometheus, 'prometheus'),
      [
        `--config.file=${join(folder, 'prometheus.yml')}`,
        `--storage.tsdb.path=${join(folder, 'series')}`,
        `--web.listen-address=127.0.0.1:${port}`,
      ],
      { stdio: 'ignore' },
    )
  })

  afterAll(async () => {
    prometheusProcess.kill()
    await Promise.all(agents.map((agent) => agent.stop('now')))
    rmSync(folder, { recursive: true, force: true })
  })

  /** Returns undefined if Prometheus is not up yet or the request fails. */
  const callPrometheus = async <S extends v.GenericSchema>(
    apiPath: string,
    schema: S,
  ): Promise<v.InferOutput<S> | undefined> => {
    const response = await fetch(`${url}/api/v1/${apiPath}`).catch(() => undefined)
    return response?.ok === true ? v.parse(schema, await response.json()) : undefined
  }

  const query = async (expression: string): Promise<readonly unknown[] | undefined> =>
    (await callPrometheus(`query?query=${encodeURIComponent(expression)}`, queryResult))?.data
      .result

  test('discovers all agents and scrapes each once', async () => {
    const listScrapedTargets = async (): Promise<unknown[]> => {
      const all = (await callPrometheus('targets?state=active', targets))?.data.activeTargets ?? []
      const healthy = all.filter(({ health }) => health === 'up').map(({ labels }) => labels)
      return healthy.sort((a, b) => ((a['agent'] ?? '') < (b['agent'] ?? '') ? -1 : 1))
    }
    await until(async () => (await listScrapedTargets()).length === 2, 'both agents are scraped')
    const common = { job: 'murmur', cluster: 'blue', dc: 'dc1' }
    expect(await listScrapedTargets()).toEqual(
      agents.map(({ name, api }, i) => {
        return { ...common, agent: name, instance: api, rack: `r${i + 1}` }
      }),
    )
  })

  test('has a series for each finding until the finding clears', async () => {
    const countQuery =
      'count(murmur_findings{code="ring.none",grave="true",severity="critical"}) == 2'
    await until(async () => (await query(countQuery))?.length === 1, 'both agents report ring.none')
    agents[0]?.command({ kind: 'found' })
    const seriesQuery = 'murmur_findings{code="ring.none"}'
    await until(async () => (await query(seriesQuery))?.length === 0, 'ring.none has cleared')
  })

  test('labels a finding with the affected node', async () => {
    await agents.pop()?.stop('now')
    const downQuery = 'murmur_findings{code="node.down",node="n2"}'
    await until(async () => (await query(downQuery))?.length === 1, 'n2 is reported as down')
  })

  test('accepts every query of the Grafana dashboard, and its metrics exist', async () => {
    const text = readFileSync(join(deploy, 'grafana/murmuration.json'), 'utf8')
    const { panels } = v.parse(grafanaDashboard, JSON.parse(text))
    const metrics = await (await fetch(`http://${agents[0]?.api ?? ''}/metrics`)).text()
    expect(panels.length).toBeGreaterThan(5)
    for (const { targets: panelTargets } of panels) {
      for (const { expr } of panelTargets) {
        const expression = expr.replaceAll('$cluster', 'blue').replaceAll('$__rate_interval', '1m')
        expect([expression, await query(expression)]).toEqual([expression, expect.any(Array)])
        for (const [name] of expr.matchAll(/murmur_\w+/g))
          expect(metrics).toContain(`# TYPE ${name} `)
      }
    }
  })

  test('the Grafana events query shows the first member.down event', async () => {
    const text = readFileSync(join(deploy, 'grafana/murmuration.json'), 'utf8')
    const { panels } = v.parse(grafanaDashboard, JSON.parse(text))
    const queries = panels.flatMap((panel) => panel.targets)
    const eventsQuery = queries.find(({ expr }) => expr.includes('murmur_events_total'))
    const expression = eventsQuery?.expr
      .replaceAll('$cluster', 'blue')
      .replaceAll('$__rate_interval', '5m')
    expect(JSON.stringify(await query(`${expression} >= 1`))).toContain('"event":"member.down"')
  })

  test('fires an alert with a runbook link for every finding', () => {
    const codes = Object.entries(FINDINGS)
    const suite = {
      rule_files: [join(deploy, 'prometheus/rules.yaml')],
      evaluation_interval: '1h',
      tests: [
        {
          interval: '5m',
          input_series: codes.map(([code]) => ({
            series: `murmur_findings{cluster="blue",agent="n1",node="n3",database="shop",code="${code}",grave="true",severity="critical"}`,
            values: '1x400',
          })),
          alert_rule_test: codes.map(([code, summary]) => ({
            alertname: code,
            eval_time: EVAL_TIME,
            exp_alerts: [
              {
                exp_labels: {
                  severity: 'critical',
                  cluster: 'blue',
                  ...expectedSubjectLabels(code),
                },
                exp_annotations: {
                  summary: `${Object.values(expectedSubjectLabels(code)).join()}: ${summary}`,
                  runbook: `docs/runbook.md#${code.replaceAll('.', '')}`,
                  agents: '1',
                },
              },
            ],
          })),
        },
      ],
    }
    expect(runRuleTests(suite)).toContain('SUCCESS')
  })

  test.each([
    { scenario: 'all agents of a cluster are silent', up: 0, alertLabels: [{ cluster: 'blue' }] },
    { scenario: 'one of them answers', up: 1, alertLabels: [] },
  ])('evaluates the agents.silent alert when $scenario', ({ up, alertLabels }) => {
    const series = (agent: string, value: number) => {
      return { series: `up{job="murmur",cluster="blue",agent="${agent}"}`, values: `${value}x20` }
    }
    const otherCluster = { series: 'murmur_info{cluster="green"}', values: '1x20' }
    const exp_alerts = alertLabels.map((labels) => ({
      exp_labels: { ...labels, severity: 'critical' },
      exp_annotations: {
        summary: 'Prometheus cannot scrape any agent, so no other alert can fire',
        runbook: 'docs/monitoring.md#alerts',
      },
    }))
    const suite = {
      rule_files: [join(deploy, 'prometheus/rules.yaml')],
      tests: [
        {
          interval: '1m',
          input_series: [series('n1', 0), series('n2', up), otherCluster],
          alert_rule_test: [{ alertname: 'agents.silent', eval_time: '10m', exp_alerts }],
        },
      ],
    }
    expect(runRuleTests(suite)).toContain('SUCCESS')
  })

  test.each([
    { scenario: '5% time out', outcome: 'kv.timeout', values: '0+50x20', fires: true },
    { scenario: '5% are rejected as busy', outcome: 'kv.busy', values: '0+50x20', fires: true },
    { scenario: '0.5% time out', outcome: 'kv.timeout', values: '0+5x20', fires: false },
    { scenario: 'one burst times out', outcome: 'kv.timeout', values: '0x4 900x15', fires: false },
    { scenario: '5% are fenced off', outcome: 'kv.guarded', values: '0+50x20', fires: false },
  ])('evaluates the requests.failing alert when $scenario', ({ outcome, values, fires }) => {
    const name = (agent: string, each: string): string =>
      `murmur_row_requests_total{cluster="blue",agent="${agent}",outcome="${each}"}`
    const alert = {
      exp_labels: { cluster: 'blue', agent: 'n1', outcome, severity: 'critical' },
      exp_annotations: {
        summary: `n1: 5% of row requests fail with ${outcome}`,
        runbook: 'docs/monitoring.md#failing-requests',
      },
    }
    const suite = {
      rule_files: [join(deploy, 'prometheus/rules.yaml')],
      tests: [
        {
          interval: '1m',
          input_series: [
            { series: name('n1', outcome), values },
            { series: name('n1', 'ok'), values: '0+950x20' },
            { series: name('n2', 'ok'), values: '0+99000x20' },
          ],
          alert_rule_test: [
            { alertname: 'requests.failing', eval_time: '10m', exp_alerts: fires ? [alert] : [] },
          ],
        },
      ],
    }
    expect(runRuleTests(suite)).toContain('SUCCESS')
  })

  /**
   * Runs `promtool test rules` and returns its output.
   * @throws if a test fails
   */
  function runRuleTests(suite: object): string {
    const file = join(folder, 'suite.yaml')
    // JSON is YAML.
    writeFileSync(file, JSON.stringify(suite))
    const args = ['test', 'rules', file]
    return execFileSync(assertDefined(promtool, 'promtool'), args, { encoding: 'utf8' })
  }
})

/**
 * Returns the label that names the subject of an alert: the database, the reporting agent for local
 * findings, or else the affected node.
 */
function expectedSubjectLabels(code: string): Readonly<Record<string, string>> {
  if (code === 'database.unwritable') return { database: 'shop' }
  const localCodes = /^(seed\.foreign|program\.too-old|ring\.(none|several|founding|too-large))$/
  return localCodes.test(code) ? { agent: 'n1' } : { node: 'n3' }
}
