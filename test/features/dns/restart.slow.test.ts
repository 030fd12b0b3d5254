import { expect, test } from '@jest/globals'
import { Resolver } from 'node:dns/promises'
import { errorCodes } from '../../../src/base/text/error-details.ts'
import { setUpAgentFixture } from '../../agent/agent-fixture.ts'
import { freeAddress, freePort } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'

const { start } = setUpAgentFixture({ api: 'off' })

/** Returns a function that looks up `web`, and returns its addresses or the error's code. */
function createLookUp(dns: string): () => Promise<unknown> {
  const resolver = new Resolver({ tries: 1, timeout: 30_000 })
  resolver.setServers([dns])
  return () =>
    resolver.resolve4('web.murmur.internal').catch((error: unknown) => errorCodes(error)[0])
}

test('after its only peer has restarted too, an agent first denies nothing, and then does', async () => {
  const bind = await freeAddress()
  const earlier = await start('member', { bind, expect: 1 })
  await until(() => earlier.node.status(0).epoch !== null)
  await earlier.stop('now')

  // To this member, an application host that has yet to find it again is as unknown as `web`.
  const ownDns = await freeAddress()
  const restartedAt = performance.now()
  await start('member', { bind, dns: ownDns })
  const lookUpAtMember = createLookUp(ownDns)
  const memberDelay = until(async () => (await lookUpAtMember()) === 'ENOTFOUND').then(
    () => performance.now() - restartedAt,
  )
  const dns = await freeAddress()
  const api = await freeAddress()
  const consul = await freeAddress()
  const startedAt = performance.now()
  await start('lb', { standby: true, ephemeral: true, seeds: [bind], dns, api, consul })
  const lookUp = createLookUp(dns)
  const isOk = (url: string) => async () => (await fetch(`http://${url}`)).ok
  const entrances = Object.entries({
    dns: async () => (await lookUp()) === 'ENOTFOUND',
    service: isOk(`${api}/v1/services?name=web`),
    services: isOk(`${api}/v1/services`),
    consulService: isOk(`${consul}/v1/health/service/web`),
    consulServices: isOk(`${consul}/v1/catalog/services`),
  })
  const early = await Promise.all(
    entrances.map(async ([entrance, hasDenied]) => {
      await until(hasDenied)
      // A slow machine only makes this later.
      return performance.now() - startedAt < 5000 ? entrance : []
    }),
  )
  expect(early.flat()).toEqual([])
  expect(await memberDelay).toBeGreaterThanOrEqual(5000)
})

test('an agent that has lost all others still doubts for a while after one has returned', async () => {
  const bind = await freeAddress()
  const member = await start('member', { bind, expect: 1 })
  const dns = await freeAddress()
  const asHost = { standby: true, ephemeral: true, seeds: [bind] }
  const host = await start('lb', { ...asHost, dns })
  const web = await start('web', { ...asHost, service: `web:${await freePort()}` })
  const lookUp = createLookUp(dns)
  await until(async () => (await lookUp()) === 'ENODATA')
  await Promise.all([member.stop('now'), web.stop('now')])
  await until(() =>
    host.node.view(host.now()).members.every(({ self, liveness }) => self || liveness === 'down'),
  )

  const cutOffAt = performance.now()
  expect(await lookUp()).toBe('ESERVFAIL')
  await start('member', { bind })
  await until(async () => (await lookUp()) === 'ENODATA')
  expect(performance.now() - cutOffAt).toBeGreaterThanOrEqual(5000)
})
