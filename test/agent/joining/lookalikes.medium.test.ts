/** An application does not bootstrap a ring beside an agent that may be part of it. Uses real agents. */
import { expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { discoverLocalPeers } from '../../../src/agent/joining/local-discovery.js'
import { checkDefaultPort } from '../../../src/agent/joining/neighbours.js'
import { freeAddress } from '../../harness/ports.js'
import { setUpAgentFixture } from '../agent-fixture.js'

const { base, start } = setUpAgentFixture({ api: 'off', encryption: 'off' })
const IDENTITY = { cluster: 'shop', program: 'web', isNew: true, expect: 1 }

/** Checks a start without a home, for which `bind` stands in for the default port. */
async function checkBeside(bind: string, folder: string, fields = {}): Promise<void> {
  const address = await freeAddress()
  const peers = await discoverLocalPeers({ ...IDENTITY, ...fields }, address, folder)
  const deps = { address, localHost: '127.0.0.1', encryption: undefined }
  await checkDefaultPort(configurationOf({ cluster: 'shop', bind }), peers, deps, () => undefined)
}

test('without any directory, an agent of the same cluster at the default port causes a refusal', async () => {
  writeFileSync(join(base, 'file'), '')
  const folder = join(base, 'file', 'below')
  const shop = await start('shop', { cluster: 'shop' })
  const blog = await start('blog', { cluster: 'blog' })
  await Promise.all([shop.ready, blog.ready])
  await expect(checkBeside(shop.address, folder)).rejects.toMatchObject({
    code: 'application.unclear',
  })
  await checkBeside(shop.address, folder, { hasRing: true })
  await checkBeside(shop.address, folder, { expect: 0 })
  await checkBeside(blog.address, folder)
})

test('with a temporary directory, only an agent that is not registered there causes it', async () => {
  const folder = join(base, 'neighbours')
  const shop = await start('shop', { cluster: 'shop' })
  await shop.ready
  await expect(checkBeside(shop.address, folder)).rejects.toMatchObject({
    code: 'application.unclear',
  })
  await discoverLocalPeers({ ...IDENTITY, program: 'other', expect: 0 }, shop.address, folder)
  await checkBeside(shop.address, folder)
})
