/**
 * A child process for the kill -9 test. Streams a range from a source, prints a dot per batch, and
 * prints the byte count when done.
 */
import { connect } from 'node:net'
import { join } from 'node:path'
import { machineClock } from '../../../src/agent/system/clock.js'
import { CopyJournal } from '../../../src/rows/copying/copy-journal.js'
import { LevelStorage } from '../../../src/agent/data/level-storage.js'
import { LevelWal } from '../../../src/agent/data/level-wal.js'
import { Pace } from '../../../src/rows/pace.js'
import { copySpan } from '../../../src/rows/copying/mover.js'
import { TcpRpc } from '../../../src/agent/data/tcp-rpc.js'
import { VersionedStore } from '../../../src/rows/store/versioned-store.js'
import { spanOfKeyspace } from '../../../src/rows/row.js'

/** @param rate the throttle in bytes per second */
export async function copyAndDie(
  directory: string,
  source: string,
  move: string,
  rate: number,
): Promise<void> {
  const storage = await LevelStorage.open(join(directory, 'rows'), { reserve: 0 })
  const wal = await LevelWal.open(join(directory, 'copies'), { reserve: 0 })
  const rpc = new TcpRpc({
    introduce: () => ({ cluster: 'blue', clusterId: '', address: '127.0.0.1:1' }),
    dial: (to) => connect({ host: '127.0.0.1', port: Number(to.split(':')[1]) }),
  })
  let bytes = 0
  const parts = {
    ...{
      storage,
      versions: new VersionedStore(storage),
      rpc,
      paces: [new Pace(rate, machineClock)],
    },
    journal: await CopyJournal.open(wal),
    isWanted: () => true,
    onRows: (size: number): void => {
      bytes += size
      process.stdout.write('.')
    },
  }
  const leg = { move, part: 'all', source: 'c' }
  await copySpan(source, { of: 'c', move, epoch: 5, ...spanOfKeyspace('shop') }, leg, parts)
  await rpc.close()
  await storage.close()
  await wal.close()
  process.stdout.write(`\n${bytes}\n`)
}
