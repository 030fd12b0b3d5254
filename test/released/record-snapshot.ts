/** Records `snapshot-COMMIT.gz`: the released build opens its own `data-COMMIT.tgz`, and saves it. */
import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'
import { LiveCluster } from '../harness/live-cluster.ts'
import { reserveReleasedPorts } from '../harness/ports.ts'
import { buildCommit } from '../harness/release-builds.ts'
import { until } from '../harness/until.ts'

const [commit = ''] = process.argv.slice(2)
const cluster = new LiveCluster()
cluster.program = buildCommit(commit)

await reserveReleasedPorts()
try {
  execFileSync('tar', ['xzf', `test/released/data-${commit}.tgz`, '-C', cluster.folder])
  await cluster.murmur('local', 'restart', 'n1', 'n3', 'n4')
  await until(async () => (await cluster.status('n1')).settled)
  const file = resolve(`test/released/snapshot-${commit}.gz`)
  const { code, err } = await cluster.murmur('snapshot', 'save', file, '--api', cluster.url('n1'))
  if (code !== 0) throw new Error(err)
} finally {
  await cluster.close()
}
