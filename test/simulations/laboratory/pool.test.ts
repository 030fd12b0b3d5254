/** Tests how the simulation worker pool handles crashed threads. */
import { expect, test } from '@jest/globals'
import { Pool } from '../../../simulations/laboratory/pool.js'

/** A worker that echoes the seed. Seed 13 throws, and seed 14 exits the thread. */
const WORKER = `
  import { parentPort } from 'node:worker_threads'
  parentPort.on('message', ({ seed }) => {
    if (seed === 13) throw new Error('unlucky')
    if (seed === 14) process.exit(1)
    parentPort.postMessage(seed)
  })`
const FILE = new URL(`data:text/javascript,${encodeURIComponent(WORKER)}`)

test('a crashed worker fails only its own task and is replaced', async () => {
  const pool = new Pool<{ seed: number }, number>(FILE, 2)
  try {
    const seeds = [13, 14, 13, 1, 14, 2]
    const said = await Promise.allSettled(seeds.map((seed) => pool.ask({ seed })))
    expect(said.map((each) => (each.status === 'fulfilled' ? each.value : 'failed'))).toEqual([
      ...['failed', 'failed', 'failed', 1, 'failed', 2],
    ])
    expect(said[0]).toMatchObject({ reason: { message: 'unlucky' } })
    expect(await pool.ask({ seed: 3 })).toBe(3)
  } finally {
    await pool.close()
  }
})
