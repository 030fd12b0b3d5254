/**
 * A child process for the kill -9 test. Streams a range from a source, prints a dot per batch, and
 * prints the byte count when done.
 */
import { connect } from 'node:net'
import { join } from 'node:path'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { LevelWal } from '../../../../src/features/kv/agent/leveldb/level-wal.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { SpanReceiver } from '../../../../src/features/kv/core/streaming/span-transfer.ts'
import { TcpRpc } from '../../../../src/features/common/agent/rpc/tcp-rpc.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { getKeyspaceSpan } from '../../../../src/features/kv/core/row.ts'

/** @param rate the throttle in bytes per second */
export async function streamUntilKilled(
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
  const deps = {
    storage,
    store: new VersionedStore(storage),
    rpc,
    rateLimiters: [new AdaptiveRateLimiter(rate, machineClock)],
    journal: await StreamingJournal.open(wal),
    isMoveActive: () => true,
    onRows: (size: number): void => {
      bytes += size
      process.stdout.write('.')
    },
  }
  const transfer = { move, spanId: 'all', source: 'c' }
  await new SpanReceiver(source, deps).stream(
    { source: 'c', move, epoch: 5, ...getKeyspaceSpan('shop') },
    transfer,
  )
  await rpc.close()
  await storage.close()
  await wal.close()
  process.stdout.write(`\n${bytes}\n`)
}
