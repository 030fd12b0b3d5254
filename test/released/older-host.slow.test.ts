/** Runs an application host of the last release beside an upgraded ring, and raises the feature level. */
import { afterAll, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import * as v from 'valibot'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { until } from '../harness/until.ts'
import { HAS_NEW_LEVEL } from '../cluster/feature-levels.ts'

const cluster = new LiveCluster()
let host: ChildProcess | undefined

afterAll(async () => {
  host?.kill('SIGKILL')
  await cluster.close()
})

async function run(program: string, ...args: string[]): Promise<void> {
  cluster.program = program
  const { code, err } = await cluster.murmur(...args)
  if (code !== 0) throw new Error(`murmur ${args.join(' ')} exited with ${code}: ${err}`)
}

test('the host joins, and a level that it lacks is refused until it has stopped', async () => {
  await ensureBuilt()
  const builds = { old: buildCommit(LAST_RELEASE), new: cluster.program }
  const flags = ['-n', '1', '--expect', '1', '--base-port', String(await freeBasePort())]
  await run(builds.old, 'local', 'up', ...flags, '--detach', '--', '--encryption', 'off')
  await run(builds.new, 'local', 'restart', 'n1')
  const upgrade = (...args: string[]) =>
    cluster.runInProcess('config', 'upgrade', '--json', '--api', cluster.url('n1'), ...args)
  const preview = async (): Promise<unknown> => JSON.parse((await upgrade('--dry-run')).out)
  if (HAS_NEW_LEVEL)
    await until(async () => v.is(v.object({ verdict: v.literal('done') }), await preview()))

  const { cluster: name, nodes } = await cluster.status('n1')
  const args = ['agent', '--standby', '--ephemeral', '--name', 'web', '--cluster', name]
  const network = ['--bind', '127.0.0.1:0', '--api', 'off', '--encryption', 'off']
  const seeds = nodes.map(({ address }) => address).join()
  host = spawn(process.execPath, [builds.old, ...args, ...network, '--seeds', seeds], {
    stdio: 'ignore',
  })
  await until(async () => Boolean((await cluster.status('n1')).applicationHosts?.[0]?.build))

  if (HAS_NEW_LEVEL) {
    expect(await preview()).toMatchObject({
      verdict: 'refused',
      code: 'level.unsupported',
      values: { node: 'web' },
    })
    expect((await upgrade()).code).toBe(1)

    host.kill()
    await once(host, 'exit')
    await until(async () => (await cluster.status('n1')).applicationHosts === undefined)
    expect((await upgrade('--wait')).code).toBe(0)
  }
  expect(await preview()).toMatchObject({ code: 'level.unchanged' })
})
