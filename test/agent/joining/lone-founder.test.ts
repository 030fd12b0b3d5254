/**
 * Tests how an agent with an empty data directory detects the directory of a former member nearby.
 */
import { expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { writeWitness } from '../../../src/agent/disk/witness.js'
import { memberBeside } from '../../../src/agent/joining/lone-founder.js'

async function listening(): Promise<readonly [Server, string]> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return [server, `127.0.0.1:${(server.address() as AddressInfo).port}`]
}

// A mount point cannot be renamed, so its old contents may be in a subdirectory.
test.each(['old', 'new/away'])(
  'a directory at %s is detected as a former member, unless it belongs to another cluster',
  async (old) => {
    const base = mkdtempSync(join(tmpdir(), 'murmur-lone-'))
    const [[member, other], [former, address]] = [await listening(), await listening()]
    try {
      await once(former.close(), 'close')
      mkdirSync(join(base, old), { recursive: true })
      const witness = { cluster: 'shop', hostId: 'a', generation: 1, keepsRows: false }
      await writeWitness(join(base, old), { ...witness, address, ownKeys: true, others: [other] })
      const beside = (given: object) =>
        memberBeside(configurationOf({ dataDir: join(base, 'new'), ...given }), address)
      expect(await beside({})).toMatchObject({ cluster: 'shop', address: other })
      expect(await beside({ cluster: 'blog' })).toBeUndefined()
      // The new agent has taken the other member's port, so a response there comes from itself.
      const successor = configurationOf({ dataDir: join(base, 'new') })
      expect(await memberBeside(successor, other)).toBeUndefined()
    } finally {
      member.close()
      rmSync(base, { recursive: true })
    }
  },
)
