/**
 * Checks that the counts of corrupt and repaired rows stay consistent when a client write races
 * with a repair.
 */
import { expect, test } from '@jest/globals'
import {
  CorruptRowError,
  type Change,
  type Entry,
  type Span,
} from '../../../../src/base/storage.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import type { RowOperationOutcome } from '../../../../src/features/kv/core/requests/coordinator.ts'
import { CorruptRowRepairer } from '../../../../src/features/kv/core/requests/corrupt-row-repair.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { encodeRowKey } from '../../../../src/features/kv/core/row.ts'

const apple = encodeRowKey('shop@1', encodeUtf8('apple'))
const pear = encodeRowKey('shop@1', encodeUtf8('pear'))
const rowOutcome: RowOperationOutcome = {
  kind: 'row',
  value: null,
  repaired: [],
  attempts: 1,
  epoch: 1,
}
const lostOutcome: RowOperationOutcome = {
  kind: 'failed',
  trouble: 'lost',
  epoch: 1,
  short: [],
  said: [],
}

test('a corrupt row that a client overwrites during its repair counts as repaired once', async () => {
  let resolveRead: (outcome: RowOperationOutcome) => void = () => undefined
  const findings: Finding[] = []
  const repairer = new CorruptRowRepairer({
    store: new VersionedStore(new MemoryStorage()),
    fetchFromReplicas: () => new Promise((resolve) => (resolveRead = resolve)),
    warn: () => undefined,
    time: () => 0,
  })
  repairer.reportFinding = (finding) => findings.push(finding)
  const restoring = repairer.restore(apple)
  repairer.onOverwritten(apple)
  resolveRead(rowOutcome)
  expect(await restoring).toBe('restored')
  expect(repairer.counts).toEqual({ corrupt: 1, repaired: 1, lost: 0 })
  const restoringPear = repairer.restore(pear)
  resolveRead(lostOutcome)
  expect(await restoringPear).toBe('lost')
  expect(findings.at(-1)).toMatchObject({ grave: true })
})

/** A disk on which scans fail at `apple`, while lookups find nothing, as after a bit flip in a key. */
class CorruptKeyStorage extends MemoryStorage {
  isCorrupt = true
  keepsWrites = true

  override write(changes: readonly Change[]): Promise<void> {
    if (this.keepsWrites && changes.some(({ key }) => key === apple)) this.isCorrupt = false
    return super.write(changes)
  }

  override scan(span: Span): AsyncIterable<readonly Entry[]> {
    if (this.isCorrupt && span.from === apple) throw new CorruptRowError(apple, 'wrong checksum')
    return super.scan(span)
  }
}

test.each([true, false])(
  'a corrupt key that no replica has counts as repaired only if it is gone (writes kept: %s)',
  async (keepsWrites) => {
    const storage = Object.assign(new CorruptKeyStorage(), { keepsWrites })
    const repairer = new CorruptRowRepairer({
      store: new VersionedStore(storage),
      fetchFromReplicas: () => Promise.resolve(rowOutcome),
      warn: () => undefined,
      time: () => 0,
    })
    const outcome = await repairer.restore(apple).catch(() => 'failed')
    expect([outcome, storage.isCorrupt, repairer.counts.repaired]).toEqual(
      keepsWrites ? ['restored', false, 1] : ['failed', true, 0],
    )
  },
)
