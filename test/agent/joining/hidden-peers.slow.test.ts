/** Instances of one program that see no common home directory, and so find only each other's marks. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LocalPeers } from '../../../src/agent/joining/local-discovery.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip
const instances: LocalPeers[] = []
let folder = ''

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-hidden-'))
})

afterEach(async () => {
  for (const each of instances.splice(0)) await each.unregister()
  rmSync(folder, { recursive: true })
})

async function start(port: number): Promise<LocalPeers> {
  // A mark opens no port, and the folder makes its name unique.
  const identity = { cluster: 'shop', program: join(folder, 'web.js'), isNew: true, expect: 1 }
  const local = await LocalPeers.discover(identity, {
    home: join(folder, `home-${port}`),
    address: `127.0.0.1:${port}`,
    defaultAddress: '127.0.0.1:1',
    isEmbedded: true,
  })
  instances.push(local)
  return local
}

const observe = async (local: LocalPeers) => (await local.observe()).map(({ kind }) => kind)

testOnLinux('an instance yields to a hidden one, and takes its place when that exits', async () => {
  const first = await start(1)
  expect(await observe(first)).toEqual([])
  const second = await start(2)
  expect(await observe(second)).toEqual(['hidden-peer'])
  // Otherwise both would wait.
  expect(await observe(first)).toEqual([])
  await first.unregister()
  expect(await observe(second)).toEqual([])
})

testOnLinux('of two hidden instances that look together, exactly one yields', async () => {
  const pair = [await start(1), await start(2)]
  // Each has set its marks before the other looks.
  for (const each of pair) await each.showBootstrap(false, 'host')
  expect(await Promise.all(pair.map(observe))).toEqual([[], ['hidden-peer']])
})

testOnLinux('an instance stays visible until it takes back its bootstrap', async () => {
  const first = await start(1)
  const stored = await start(2)
  await first.showBootstrap(true)
  await stored.setRing({ hostId: 'stored', ringId: 'a' })
  expect(await observe(first)).toEqual(['hidden-peer'])
  expect(await stored.findOtherRings([])).toMatchObject([{ kind: 'unknown' }])
  await first.showBootstrap(false)
  expect(await stored.findOtherRings([])).toEqual([])
})
