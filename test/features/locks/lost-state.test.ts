/**
 * A state database that has lost writes may also have lost the record that made it a lock voter.
 */
import { expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stopVotingAfterLoss, writeStateLossMarker } from '../../../src/agent/disk/lost-state.ts'
import type { Database, StateEntry } from '../../../src/agent/disk/state-store.ts'
import type { NodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { NO_RING_OR_LOCKS } from '../../../src/node/restored-state.ts'
import { LockCluster } from '../../locks/lock-cluster.ts'

/** Returns what an agent stores after a loss, if no record on its disk makes it a lock voter. */
async function storeLoss(hostId: string): Promise<Map<string, Uint8Array>> {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-lost-'))
  const disk = new Map<string, Uint8Array>()
  const write = (entries: readonly StateEntry[]): Promise<void> => {
    for (const { key, bytes } of entries) if (bytes !== null) disk.set(key, bytes)
    return Promise.resolve()
  }
  const manifest = { others: ['another member'] } as unknown as NodeManifest
  await writeStateLossMarker(directory, '000003.log')
  await stopVotingAfterLoss(directory, { write } as Database, NO_RING_OR_LOCKS, hostId, manifest)
  rmSync(directory, { recursive: true })
  return disk
}

test('after a loss of state, a node stays out of a configuration that it learns again', async () => {
  const cluster = new LockCluster(4, 1)
  const { world } = cluster
  world.configurations.reconfigure(world.getHostIds(['n1', 'n2', 'n3']))
  world.deliverRecordToAll()
  world.run(1000)
  const getVoterStatus = () => cluster.host('n2').node?.locks.voterStatus
  expect(getVoterStatus()).toEqual({ votes: true, muted: false })
  cluster.restart('n2', { disk: await storeLoss(cluster.host('n2').hostId), record: 0 })
  world.run(10_000)
  expect(getVoterStatus()).toEqual({ votes: false, muted: true })
})

test('after a loss of state, a node that was no lock voter can become one', async () => {
  const cluster = new LockCluster(4, 1)
  const { world } = cluster
  const getVoterStatus = () => cluster.host('n2').node?.locks.voterStatus
  cluster.restart('n2', { disk: await storeLoss(cluster.host('n2').hostId), record: 0 })
  expect(getVoterStatus()).toEqual({ votes: false, muted: false })
  world.run(1000)
  world.configurations.reconfigure(world.getHostIds(['n1', 'n2', 'n3']))
  world.deliverRecordToAll()
  world.run(10_000)
  expect(getVoterStatus()).toEqual({ votes: true, muted: false })
})
