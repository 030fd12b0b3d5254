/**
 * Tests how an agent with an empty data directory detects the directory of a former member nearby.
 */
import { expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { writeLeftMarker, writeNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { watchFormerMembers } from '../../../src/agent/joining/existing-ring.ts'
import { freeAddress } from '../../harness/ports.ts'

async function startServer(): Promise<readonly [Server, string]> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return [server, `127.0.0.1:${(server.address() as AddressInfo).port}`]
}

// A mount point cannot be renamed, so its old contents may be in a subdirectory.
test.each(['old', 'new/away'])(
  'a directory at %s is detected as a former member, unless it belongs to another cluster',
  async (oldPath) => {
    const base = mkdtempSync(join(tmpdir(), 'murmur-lone-'))
    const [member, memberAddress] = await startServer()
    const address = await freeAddress()
    try {
      mkdirSync(join(base, oldPath), { recursive: true })
      const manifest = { cluster: 'shop', hostId: 'a', generation: 1, keepsRows: false }
      await writeNodeManifest(join(base, oldPath), {
        ...manifest,
        address,
        ownKeys: true,
        others: [memberAddress],
      })
      const watch = (settings: object, own = address) =>
        watchFormerMembers(
          configurationOf({ dataDir: join(base, 'new'), ...settings }),
          own,
          '127.0.0.1',
        )
      const observe = await watch({})
      expect(await observe()).toMatchObject([{ finding: { evidence: { member: memberAddress } } }])
      expect(await (await watch({ cluster: 'blog' }))()).toEqual([])
      // The new agent has taken the other member's port, so a response there comes from itself.
      expect(await (await watch({}, memberAddress))()).toEqual([])
      await writeLeftMarker(join(base, oldPath))
      expect(await (await watch({}))()).toEqual([])
      // The member may be restarting.
      member.close()
      expect(await observe()).toHaveLength(1)
      rmSync(join(base, oldPath), { recursive: true })
      expect(await observe()).toEqual([])
    } finally {
      member.close()
      rmSync(base, { recursive: true })
    }
  },
)
