/** Tests crash safety of the data directory with kill -9 during writes. */
import { expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { bundleTestProgram } from '../../harness/bundled.ts'
import { until } from '../../harness/until.ts'
import type { writeForever } from './write-forever.ts'

const HOST_ID = '01234567-89ab-4cde-8f01-23456789abcd'
const program = await bundleTestProgram('test/agent/disk/write-forever.ts')

/**
 * Kills the writer after it has printed `count` generations, and returns the last one that it
 * reported as stored.
 */
async function runWriterAndKill(directory: string, count: number): Promise<number> {
  const args: Parameters<typeof writeForever> = [directory, HOST_ID]
  const call = `await writeForever(...${JSON.stringify(args)})`
  const code = `import { writeForever } from '${program}'\n${call}`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code])
  const exited = once(child, 'exit')
  let stdout = ''
  let stderr = ''
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()))
  const hasEnoughOutput = (): boolean =>
    stdout.split('\n').length > count || child.exitCode !== null
  await until(hasEnoughOutput, `${count} generations`)
  child.kill('SIGKILL')
  await exited
  expect(stderr).toBe('')
  // The last line may be cut short by the kill.
  return Number(stdout.split('\n').at(-2))
}

test('a data directory opens after kill -9 with all acknowledged writes', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'murmur-kill-'))
  for (const count of [1, 2, 8, 25, 60, 140]) {
    const acknowledged = await runWriterAndKill(directory.path, count)
    expect(acknowledged).toBeGreaterThan(0)
    const { restored, database } = await openDataDirectory(directory.path, 'blue')
    await database.close()
    expect(restored?.hostId).toBe(HOST_ID)
    expect(restored?.generation).toBeGreaterThanOrEqual(acknowledged)
  }
})
