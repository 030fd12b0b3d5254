/**
 * Tests that the `murmur agent` process exits after its agent, so that a supervisor gets the exit
 * code.
 */
import { expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureBuilt, LiveCluster } from '../../harness/live-cluster.ts'

test('the process exits after a --program failure even if a timer is still running', async () => {
  await ensureBuilt()
  const cluster = new LiveCluster()
  const program = join(cluster.folder, 'program.mjs')
  const body = 'setInterval(() => undefined, 1000); throw new Error("broken")'
  writeFileSync(program, `export default () => { ${body} }`)
  const flags = ['--bind', '127.0.0.1:0', '--api', 'off', '--data-dir', 'data']
  try {
    const result = await cluster.murmur('agent', ...flags, '--program', program)
    expect(result).toMatchObject({ code: 1, err: expect.stringContaining('program.failed') })
  } finally {
    await cluster.close()
  }
})

test('a --program can finish its work after a requested stop', async () => {
  await ensureBuilt()
  const cluster = new LiveCluster()
  const program = join(cluster.folder, 'program.mjs')
  const body = 'await agent.stop(); setTimeout(() => console.log("saved"), 11_000)'
  writeFileSync(program, `export default async (agent) => { ${body} }`)
  const flags = ['--bind', '127.0.0.1:0', '--api', 'off', '--data-dir', 'data']
  try {
    const result = await cluster.murmur('agent', ...flags, '--program', program)
    expect(result).toMatchObject({ code: 0, out: expect.stringContaining('saved') })
  } finally {
    await cluster.close()
  }
})
