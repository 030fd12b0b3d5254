import { expect, test } from '@jest/globals'
import { Resolver } from 'node:dns/promises'
import { errorCodes } from '../../../src/base/error-details.ts'
import { setUpAgentFixture } from '../../agent/agent-fixture.ts'
import { freeAddress } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'

const { start } = setUpAgentFixture({ api: 'off' })

test('after its only peer has restarted too, an agent first denies nothing, and then does', async () => {
  const bind = await freeAddress()
  const earlier = await start('member', { bind, expect: 1 })
  await until(() => earlier.ring().members.length === 1)
  await earlier.stop('now')

  // To this member, an application host that has yet to find it again is as unknown as `web`.
  await start('member', { bind })
  const dns = await freeAddress()
  const startedAt = performance.now()
  await start('lb', { standby: true, ephemeral: true, seeds: [bind], dns })
  const resolver = new Resolver({ tries: 1, timeout: 30_000 })
  resolver.setServers([dns])
  const lookUp = (): Promise<unknown> =>
    resolver.resolve4('web.murmur.internal').catch((error: unknown) => errorCodes(error)[0])
  await until(async () => (await lookUp()) === 'ENOTFOUND')
  // A slow machine only makes this later.
  expect(performance.now() - startedAt).toBeGreaterThanOrEqual(5000)
})
