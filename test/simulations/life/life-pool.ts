/** Runs lives in a worker thread, from a bundle in which each planted bug has a switch. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { WorkerPool } from '../../../simulations/command/worker-pool.ts'
import type { EpisodeKind } from '../../../simulations/swarm/life/draw-life.ts'
import type { LifeOutcome } from '../../../simulations/swarm/life/life-run.ts'
import { bundleEntry } from '../swarm/bundle.ts'
import type { PlantedBug } from '../swarm/planted.ts'
import { createSwitchPlugin } from '../swarm/switches.ts'

export interface LifeTask {
  readonly seed: number
  readonly days: number
  /** If set, the routine has only these episodes, and aging is not measured. */
  readonly episodes?: readonly EpisodeKind[]
  /** The index in the list of bugs, or `NO_BUG`. */
  readonly bug: number
}

export interface LifePool {
  run(task: LifeTask): Promise<LifeOutcome>
  close(): Promise<void>
}

export async function openLifePool(bugs: readonly PlantedBug[]): Promise<LifePool> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-life-'))
  const entry = 'test/simulations/life/thread.ts'
  const thread = await bundleEntry(entry, join(folder, 'thread.mjs'), [createSwitchPlugin(bugs)])
  const pool = new WorkerPool<LifeTask, LifeOutcome>(thread, 1)
  return {
    run: (task) => pool.run(task),
    async close() {
      await pool.close()
      rmSync(folder, { recursive: true })
    },
  }
}
