/** Tests the persistent list of replicas that have missed writes. */
import { afterAll, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openMissedLog } from '../../../src/agent/data/missed-file.js'
import type { MissedLog } from '../../../src/rows/requests/missed-log.js'
import type { NodeCommand } from '../../../src/cluster/node.js'

const folder = mkdtempSync(join(tmpdir(), 'murmur-missed-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

async function opened(): Promise<{ log: MissedLog; told: NodeCommand[] }> {
  const log = await openMissedLog(folder)
  const told: NodeCommand[] = []
  log.connect((command) => told.push(command))
  return { log, told }
}

const hostId = '00000000-0000-0000-0000-000000000003'

test('a missed write is published once, and again after a restart', async () => {
  const { log, told } = await opened()
  expect(told).toEqual([])
  for (let i = 0; i < 9; i++) log.missedWhileDown(hostId, 'shop@2')
  expect(told).toHaveLength(1)
  await log.close()
  const again = await opened()
  expect(again.told).toEqual(told)
  again.log.took(hostId)
  expect(again.told).toHaveLength(2)
  await again.log.close()
})

test('the listed replicas may lack hints after a crash, but not after a clean stop', async () => {
  const { log } = await opened()
  log.missedWhileDown(hostId, 'shop@2')
  await log.close()
  const crashed = (await opened()).log
  expect(crashed.unsure).toEqual([hostId])
  await crashed.close(true)
  expect((await opened()).log.unsure).toEqual([])
  // The previous instance was never closed, which counts as a crash.
  expect((await opened()).log.unsure).toEqual([hostId])
})

test('an unreadable file is treated as empty', async () => {
  writeFileSync(join(folder, 'missed.json'), '{ "missed": [{')
  expect((await opened()).told).toEqual([])
})
