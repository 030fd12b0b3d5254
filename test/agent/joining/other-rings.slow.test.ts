/** Instances of one script that have, or are about to have, different rings. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { LocalPeers } from '../../../src/agent/joining/local-discovery.ts'
import type { LocalIdentity } from '../../../src/agent/joining/local-identity.ts'
import { createObservation } from '../../../src/agent/joining/observation.ts'
import { announceBootstrap, checkNoOtherRing } from '../../../src/agent/joining/other-rings.ts'
import { errorCodes } from '../../../src/base/text/error-details.ts'

const cleanups: (() => unknown)[] = []
const warn = (): void => undefined
let home = ''

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'murmur-other-rings-'))
})

afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup()
  rmSync(home, { recursive: true })
})

async function register(fields: Partial<LocalIdentity> = {}): Promise<LocalPeers> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const hasRing = fields.ringId !== undefined
  const identity = { cluster: 'shop', program: join(home, 'web.js'), expect: 1, hasRing, ...fields }
  const options = { home, address, defaultAddress: '127.0.0.1:1', isEmbedded: true }
  const local = await LocalPeers.discover(identity, options)
  cleanups.push(() => local.unregister().finally(() => server.close()))
  return local
}

test('of two stored rings that see each other, exactly one starts', async () => {
  const pair = [await register({ ringId: 'a' }), await register({ ringId: 'b' })]
  const start = (each: LocalPeers): Promise<unknown> =>
    checkNoOtherRing(each, [], { warn }).then(
      () => 'started',
      (error: unknown) => errorCodes(error)[0],
    )
  const outcomes = await Promise.all(pair.map(start))
  expect(new Set(outcomes)).toEqual(new Set(['started', 'application.unclear']))
})

test('a former member meets the ring that a recovery has made without it', async () => {
  await register({ ringId: 'recovered', hostId: 'peer' })
  await register({ ringId: 'recovered', hostId: 'later' })
  const self = await register({ ringId: 'old' })
  expect(await self.findOtherRings([])).toHaveLength(2)
  expect(await self.findOtherRings(['peer'])).toEqual([])
})

test('a member does not wait for a node that has voted for its ring', async () => {
  await (await register()).showBootstrap(true, 'voter')
  const self = await register({ ringId: 'a' })
  expect(await self.findOtherRings([])).toMatchObject([{ kind: 'unknown' }])
  expect(await self.findOtherRings(['voter'])).toEqual([])
})

test('an instance finds no obstacle before the others can see that it may bootstrap', async () => {
  const self = await register()
  const stored = await register({ ringId: 'a' })
  let observations = [createObservation('stored-ring', 'held', 'Wait')]
  let wasSeen = false
  const observe = announceBootstrap(self, configurationOf({ expect: 1 }), async () => {
    wasSeen = (await stored.findOtherRings([])).length > 0
    return observations
  })
  await observe()
  expect(wasSeen).toBe(false)
  observations = []
  await observe()
  expect(wasSeen).toBe(true)
})

test('an abort ends the wait for an instance that may bootstrap', async () => {
  await (await register()).showBootstrap(true)
  const options = { warn, signal: AbortSignal.abort('enough') }
  await expect(checkNoOtherRing(await register({ ringId: 'a' }), [], options)).rejects.toBe(
    'enough',
  )
})
