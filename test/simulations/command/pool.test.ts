/** Tests how the simulation worker pool handles crashed threads. */
import { expect, test } from '@jest/globals'
import { WorkerPool } from '../../../simulations/command/worker-pool.ts'

/** A worker that echoes the seed. Seed 13 throws, and seed 14 exits the thread. */
const WORKER_SOURCE = `
  import { parentPort } from 'node:worker_threads'
  parentPort.on('message', ({ seed }) => {
    if (seed === 13) throw new Error('unlucky')
    if (seed === 14) process.exit(1)
    parentPort.postMessage(seed)
  })`
const WORKER_URL = new URL(`data:text/javascript,${encodeURIComponent(WORKER_SOURCE)}`)

test('a crashed worker fails only its own task and is replaced', async () => {
  const pool = new WorkerPool<{ seed: number }, number>(WORKER_URL, 2)
  try {
    const seeds = [13, 14, 13, 1, 14, 2]
    const results = await Promise.allSettled(seeds.map((seed) => pool.run({ seed })))
    expect(results.map((each) => (each.status === 'fulfilled' ? each.value : 'failed'))).toEqual([
      'failed',
      'failed',
      'failed',
      1,
      'failed',
      2,
    ])
    expect(results[0]).toMatchObject({ reason: { message: 'unlucky' } })
    expect(await pool.run({ seed: 3 })).toBe(3)
  } finally {
    await pool.close()
  }
})
