/** The data directories of former ring members that an application host refuses. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { writeLeftMarker, writeNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { OperatorError } from '../../../src/agent/failure.ts'
import { checkApplicationHost } from '../../../src/agent/joining/application-host.ts'

const ADDRESS = '10.0.0.1:7946'
let dataDir = ''

beforeEach(() => void (dataDir = mkdtempSync(join(tmpdir(), 'murmur-host-'))))
afterEach(() => rmSync(dataDir, { recursive: true }))

test.each([
  { member: 'has stopped', address: ADDRESS, code: 'data.member' },
  { member: 'has left', address: ADDRESS, code: undefined },
  { member: 'runs', address: '10.0.0.1:7947', code: undefined },
  { member: 'runs', address: ADDRESS, code: 'data.member' },
])('if the member $member, a host at $address gets $code', async ({ member, address, code }) => {
  const { database } = await openDataDirectory(dataDir, 'shop')
  const node = { cluster: 'shop', hostId: 'a', generation: 1, keepsRows: false }
  await writeNodeManifest(dataDir, { ...node, hasRing: true, address: ADDRESS })
  if (member === 'has left') await writeLeftMarker(dataDir)
  if (member !== 'runs') await database.close()
  const configuration = configurationOf({ standby: true, ephemeral: true, dataDir })
  const outcome = await checkApplicationHost(configuration, address).catch((error: unknown) =>
    error instanceof OperatorError ? error.code : error,
  )
  if (member === 'runs') await database.close()
  expect(outcome).toBe(code)
})
