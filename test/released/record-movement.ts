/**
 * Records `moving-COMMIT.tgz`: the released build opens its own `data-COMMIT.tgz`, and all its agents
 * are killed in the middle of a movement. See README.md.
 */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { assertDefined } from '../../src/base/assert.ts'
import { LiveCluster } from '../harness/live-cluster.ts'
import { reserveReleasedPorts } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { INTERRUPTED_MOVEMENTS } from './fixtures.ts'

const [commit = '', program = ''] = process.argv.slice(2)
const { command, stage } = assertDefined(
  INTERRUPTED_MOVEMENTS.find(({ build }) => build === commit),
  'a released build',
)
const cluster = new LiveCluster()
cluster.program = resolve(program)

/** Polls without a pause, because a stage can last only milliseconds. */
async function waitForStage(): Promise<void> {
  const url = `${cluster.url('n1')}/v1/moves`
  const signal = AbortSignal.timeout(60_000)
  for (;;) {
    const response = await fetch(url, { signal })
    if ((await response.text()).includes(`"stage":"${stage}"`)) return
  }
}

await reserveReleasedPorts()
try {
  execFileSync('tar', ['xzf', `test/released/data-${commit}.tgz`, '-C', cluster.folder])
  await cluster.murmur('local', 'restart', 'n1', 'n3', 'n4')
  await until(async () => (await cluster.status('n1')).settled)
  const started = cluster.start(...command)
  await waitForStage()
  const pids = ['n1', 'n3', 'n4', 'n5'].map((name) => cluster.pid(name))
  // Otherwise `local add` would delete the agent that it sees exit.
  started.kill('SIGKILL')
  for (const pid of pids) if (pid !== 0) process.kill(pid, 'SIGKILL')
  await until(() => !pids.some((pid) => pid !== 0 && existsSync(`/proc/${pid}/exe`)))
  const options = ['--sparse', '--exclude=*.pid', '--exclude=agent.log*', '--exclude=LOG*']
  const archive = `test/released/moving-${commit}.tgz`
  execFileSync('tar', ['czf', archive, ...options, '-C', cluster.folder, '.'])
} finally {
  await cluster.close()
}
