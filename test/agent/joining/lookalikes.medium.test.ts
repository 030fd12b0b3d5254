/** An application does not bootstrap a ring beside an agent that may be part of it. Uses real agents. */
import { expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { observeDefaultPort } from '../../../src/agent/joining/default-port.ts'
import { LocalPeers } from '../../../src/agent/joining/local-discovery.ts'
import { freeAddress } from '../../harness/ports.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const { base, start } = setUpAgentFixture({ api: 'off', encryption: 'off' })
const IDENTITY = { cluster: 'shop', program: 'web', isNew: true, expect: 1 }

const register = (home: string, address: string): Promise<LocalPeers> =>
  LocalPeers.discover(IDENTITY, { home, address, defaultAddress: address, isEmbedded: false })

/** Returns the facts of a start without a home, for which `bind` stands in for the default port. */
async function observeBeside(bind: string, folder: string): Promise<string[]> {
  const address = await freeAddress()
  const deps = { address, localHost: '127.0.0.1', encryption: undefined, warn: () => undefined }
  const configuration = configurationOf({ cluster: 'shop', bind })
  const found = await observeDefaultPort(configuration, await register(folder, address), deps)
  return found.map(({ kind }) => kind)
}

test('without any directory, an agent of the same cluster at the default port is a rival', async () => {
  writeFileSync(join(base, 'file'), '')
  const folder = join(base, 'file', 'below')
  const shop = await start('shop', { cluster: 'shop' })
  const blog = await start('blog', { cluster: 'blog' })
  await Promise.all([shop.ready, blog.ready])
  expect(await observeBeside(shop.address, folder)).toEqual(['rival'])
  expect(await observeBeside(blog.address, folder)).toEqual([])
})

test('with a temporary directory, only an agent that is not registered there is one', async () => {
  const folder = join(base, 'temporary')
  const shop = await start('shop', { cluster: 'shop' })
  await shop.ready
  expect(await observeBeside(shop.address, folder)).toEqual(['rival'])
  await register(folder, shop.address)
  expect(await observeBeside(shop.address, folder)).toEqual([])
})
