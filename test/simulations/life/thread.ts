/**
 * The worker thread that runs lives. The module that selects the bug must be imported first, so that
 * its message listener runs before this one.
 */
import '../swarm/active-bug.ts'
import { parentPort } from 'node:worker_threads'
import { sha256 } from '../../../src/agent/system/entropy.ts'
import { setSha256Implementation } from '../../../src/cluster/record/digest.ts'
import { drawLife } from '../../../simulations/swarm/life/draw-life.ts'
import { runLife } from '../../../simulations/swarm/life/life-run.ts'
import type { LifeTask } from './life-pool.ts'

setSha256Implementation(sha256)

parentPort?.on('message', ({ seed, days, episodes }: LifeTask) => {
  const life = drawLife(seed, days)
  const routine = episodes?.map((kind) => ({ kind, at: 0, during: [] })) ?? life.episodes
  void runLife({ ...life, episodes: routine }, true, episodes === undefined).then((outcome) =>
    parentPort?.postMessage(outcome),
  )
})
