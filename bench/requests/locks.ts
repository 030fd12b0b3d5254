/**
 * Compares uncontended locks with etcd, in alternating rounds. Each system has three nodes on
 * loopback with data directories on the same disk, and one client. The etcd client uses
 * clientv3/concurrency, which is faster than the JSON gateway.
 */
import { join } from 'node:path'
import { at } from '../../src/base/assert.ts'
import { printRecord } from '../publish/records.ts'
import { median } from '../statistics.ts'
import { withClient } from './comparison.ts'
import { Etcd } from './etcd.ts'
import { measureLocks, type LockCounts, type LockMeasurement } from './taking.ts'
import { VoterCluster } from './voters.ts'

const COUNTS: LockCounts = { before: 500, alone: 500, together: 1000 }

/** @param rounds the number of fresh clusters per system */
export function compareLocks(rounds: number): Promise<void> {
  return withClient(async (client, folder) => {
    for (let round = 1; round <= rounds; round++) {
      await measureEtcdLocks(join(folder, `round-${round}`), client)
      await measureAgentLocks()
    }
  })
}

async function measureEtcdLocks(folder: string, client: string): Promise<void> {
  const etcd = new Etcd(folder)
  try {
    await etcd.start()
    const measured = await etcd.measureLocks(client, COUNTS)
    printRecord('lock', {
      system: 'etcd',
      version: await etcd.readVersion(),
      ...summarize(measured),
    })
  } finally {
    await etcd.close()
  }
}

async function measureAgentLocks(): Promise<void> {
  const voters = new VoterCluster()
  try {
    await voters.start()
    const client = await voters.addClientAgent('program')
    const measured = await measureLocks(client, COUNTS, () => voters.cpuMillis)
    printRecord('lock', { system: 'murmur', ...summarize(measured) })
  } finally {
    await voters.close()
  }
}

function summarize({ alone, together, spent }: LockMeasurement) {
  return {
    acquireMs: median(alone.lock),
    acquireAndReleaseMs: median(alone.lock.map((time, i) => time + at(alone.release, i))),
    concurrentAcquireMs: median(together.lock),
    serverCpuMs: spent,
  }
}
