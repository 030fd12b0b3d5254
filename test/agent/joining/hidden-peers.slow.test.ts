/** Instances of one program that see no common home directory, and so find only each other's marks. */
import { afterEach, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LocalPeers } from '../../../src/agent/joining/local-discovery.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip
const cleanups: (() => unknown)[] = []

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

testOnLinux('an instance yields to a hidden one, and takes its place when that exits', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-hidden-'))
  cleanups.push(() => rmSync(folder, { recursive: true }))
  // A mark opens no port, and the folder makes its name unique.
  const identity = { cluster: 'shop', program: join(folder, 'web.js'), isNew: true, expect: 1 }
  const start = async (port: number) => {
    const local = await LocalPeers.discover(identity, {
      home: join(folder, `home-${port}`),
      address: `127.0.0.1:${port}`,
      defaultAddress: '127.0.0.1:1',
      isEmbedded: true,
    })
    cleanups.push(() => local.unregister())
    return local
  }
  const observe = async (local: LocalPeers) => (await local.observe()).map(({ kind }) => kind)
  const first = await start(1)
  expect(await observe(first)).toEqual([])
  const second = await start(2)
  expect(await observe(second)).toEqual(['hidden-peer'])
  // Otherwise both would wait.
  expect(await observe(first)).toEqual([])
  await first.unregister()
  expect(await observe(second)).toEqual([])
})
