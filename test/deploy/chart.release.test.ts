/**
 * Tests the Helm chart against a real Kubernetes control plane, if the tools are installed. They
 * always are in `.ci/run --release` and the soak.
 */
import { expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import * as v from 'valibot'
import { parse } from 'yaml'
import { findOnPath } from '../../scripts/mdbook.ts'
import { ensureBuilt } from '../harness/built.ts'
import { bundleTestProgram } from '../harness/bundled.ts'
import { waitForExit } from '../harness/live-cluster.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const CONTROL_PLANE = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'etcd']
const TOOLS = ['helm', 'helm3', 'kubectl', ...CONTROL_PLANE, 'ip', 'nsenter', 'openssl']
const SCRIPTS_TIMEOUT_MS = 5 * TEST_TIMEOUT_MS
const PATH = `${process.env['PATH']}:/usr/sbin:/sbin`
const missingPrerequisites = [
  ...(spawnSync('unshare', ['--net', '--pid', '--fork', 'true']).status === 0
    ? []
    : ['root with namespaces']),
  ...TOOLS.filter((tool) => findOnPath(tool, PATH) === null),
]

test("the chart's schema lists exactly the keys of values.yaml", () => {
  const Keys = v.record(v.string(), v.unknown())
  const values = v.parse(Keys, parse(readFileSync('deploy/helm/values.yaml', 'utf8')))
  const schema: unknown = parse(readFileSync('deploy/helm/values.schema.json', 'utf8'))
  const { properties } = v.parse(v.object({ properties: Keys }), schema)
  // `helm upgrade --reuse-values` brings `patience` from the defaults of chart 0.11.0.
  expect(Object.keys(properties).sort()).toEqual(
    [...Object.keys(values), 'patience', 'global'].sort(),
  )
})

const testWithKubernetes = missingPrerequisites.length === 0 ? test : test.skip

testWithKubernetes(
  `the chart is valid, and a release works from its installation to its removal (needs root, ${TOOLS.join(', ')})`,
  async () => {
    await ensureBuilt()
    // This may install packages, which is impossible in the network namespace of the scripts.
    buildCommit(LAST_RELEASE)
    const WORK = mkdtempSync(join(tmpdir(), 'murmur-chart-'))
    const lifeCycle = fileURLToPath(await bundleTestProgram('test/deploy/chart/life-cycle.ts'))
    // Both scripts share one API server, because it takes long to start.
    const scripts = `test/deploy/chart.sh inside &&
      unshare --mount --mount-proc "$0" "$1"`
    const args = [
      'test/deploy/cluster.sh',
      'api',
      'bash',
      '-c',
      scripts,
      process.execPath,
      lifeCycle,
    ]
    const env = { ...process.env, PATH, WORK, HOME: WORK }
    // Ending the scripts before Jest gives up reports their output and leaves no server running.
    const child = spawn('bash', args, { env, timeout: SCRIPTS_TIMEOUT_MS, killSignal: 'SIGKILL' })
    const { code, out, err } = await waitForExit(child)
    rmSync(WORK, { recursive: true })
    // The error comes first, because a log may keep only the start of a long failure.
    expect(code === 0 ? '' : `exit code ${code}\n${err}${out}`).toBe('')
  },
  SCRIPTS_TIMEOUT_MS + 2 * TEST_TIMEOUT_MS,
)
