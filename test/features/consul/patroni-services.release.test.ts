/** Tests the services that a real Patroni registers under a host name. */
import { afterAll, expect, test } from '@jest/globals'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Host, findMissingProgram } from '../../../examples/postgresql/hosts.js'
import { assertDefined } from '../../../src/base/assert.ts'
import { ensureBuilt, freeBasePort } from '../../harness/live-cluster.ts'
import { until } from '../../harness/until.ts'
import { ConsulPeer } from './consul-peers.ts'

/** A host of the PostgreSQL example whose Patroni registers its server by name. */
class RegisteringHost extends Host {
  override settings() {
    const settings = super.settings()
    return {
      ...settings,
      consul: { ...settings.consul, register_service: true, service_check_interval: '1s' },
      restapi: { ...settings.restapi, connect_address: `localhost:${this.rest}` },
      postgresql: { ...settings.postgresql, connect_address: `localhost:${this.port}` },
    }
  }
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-patroni-services-'))
let hosts: readonly Host[] = []

afterAll(async () => {
  await Promise.all(hosts.map((host) => host.stop()))
  rmSync(folder, { recursive: true, force: true })
})

const missingProgram = findMissingProgram()
const testWithPatroni = missingProgram === '' ? test : test.skip

testWithPatroni(
  `a server whose Patroni was killed stops passing as primary${missingProgram && `: ${missingProgram} is missing`}`,
  async () => {
    await ensureBuilt()
    chmodSync(folder, 0o755)
    const port = await freeBasePort()
    hosts = [1, 2, 3].map((number) => new RegisteringHost(number, { folder, port, loopWait: 2 }))
    for (const host of hosts) host.start()
    const observer = assertDefined(hosts[0], 'the first host')
    const peer = new ConsulPeer(Number(observer.consul.split(':')[1]))
    // Before version 4, Patroni's tag is `master`.
    const listPrimaries = async (): Promise<string[]> =>
      (await peer.listInstances('shop?passing')).flatMap(({ Service: { ID, Tags } }) =>
        Tags.includes('primary') || Tags.includes('master') ? ID : [],
      )
    await until(async () => (await observer.members()).some(({ role }) => role === 'sync_standby'))
    await peer.untilPassing('shop', 3)
    const [formerId] = await listPrimaries()
    const former = assertDefined(
      hosts.find(({ name }) => formerId === `shop/${name}`),
      'the primary',
    )

    former.patroni?.kill('SIGKILL')
    try {
      await until(async () => (await listPrimaries()).some((id) => id !== formerId))
      // Signal 0 throws unless the former primary's PostgreSQL still runs.
      process.kill(former.server(), 0)
      expect(await listPrimaries()).toHaveLength(1)
    } finally {
      former.kill()
    }
  },
)
