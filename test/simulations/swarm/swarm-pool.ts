/** Runs scenarios in worker threads, from a bundle in which each planted bug has a switch. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Violation } from '../../../simulations/checkers/check.ts'
import { WorkerPool } from '../../../simulations/command/worker-pool.ts'
import { bundleEntry } from './bundle.ts'
import type { PlantedTask } from './planted-task.ts'
import type { PlantedBug } from './planted.ts'
import { createSwitchPlugin } from './switches.ts'

export interface SwarmPool {
  run(task: PlantedTask): Promise<Violation | null>
  close(): Promise<void>
}

export async function openSwarmPool(
  bugs: readonly PlantedBug[],
  threads: number,
): Promise<SwarmPool> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-planted-'))
  const entry = 'test/simulations/swarm/thread.ts'
  const thread = await bundleEntry(entry, join(folder, 'thread.mjs'), [createSwitchPlugin(bugs)])
  const pool = new WorkerPool<PlantedTask, Violation | null>(thread, threads)
  return {
    run: (task) => pool.run(task),
    async close() {
      await pool.close()
      rmSync(folder, { recursive: true })
    },
  }
}
