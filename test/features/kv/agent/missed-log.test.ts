/** Tests the persistent list of replicas that have missed writes. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startTimer, wallTime } from '../../../../src/agent/system/clock.ts'
import { readMissedFile, writeMissedFile } from '../../../../src/features/kv/agent/missed-file.ts'
import { MissedLog } from '../../../../src/features/kv/core/requests/missed-log.ts'
import type { NodeCommand } from '../../../../src/node/node.ts'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-missed-'))
})

afterEach(() => rmSync(directory, { recursive: true, force: true }))

async function openLog(): Promise<{ log: MissedLog; commands: NodeCommand[] }> {
  const log = new MissedLog(await readMissedFile(directory), {
    write: (stored) => writeMissedFile(directory, stored),
    after: startTimer,
    wallTime,
  })
  await log.waitForWrite()
  const commands: NodeCommand[] = []
  log.connect((command) => commands.push(command))
  return { log, commands }
}

const hostId = '00000000-0000-0000-0000-000000000003'

test('a missed write is published once, and again after a restart', async () => {
  const { log, commands } = await openLog()
  expect(commands).toEqual([])
  for (let i = 0; i < 9; i++) log.recordMissWhileDown(hostId, 'shop@2')
  expect(commands).toHaveLength(1)
  await log.close()
  const restarted = await openLog()
  expect(restarted.commands).toEqual(commands)
  restarted.log.onWriteAccepted(hostId)
  expect(restarted.commands).toHaveLength(2)
  await restarted.log.close()
})

test('the listed replicas may lack hints after a crash, but not after a clean stop', async () => {
  const { log } = await openLog()
  log.recordMissWhileDown(hostId, 'shop@2')
  await log.close()
  const crashed = (await openLog()).log
  expect(crashed.replicasWithLostHints).toEqual([hostId])
  await crashed.close(true)
  expect((await openLog()).log.replicasWithLostHints).toEqual([])
  // The previous instance was never closed, which counts as a crash.
  expect((await openLog()).log.replicasWithLostHints).toEqual([hostId])
})

test('an unreadable file is treated as empty', async () => {
  writeFileSync(join(directory, 'missed.json'), '{ "missed": [{')
  expect((await openLog()).commands).toEqual([])
})
