/** Tests that the history of a member ages by the monotonic clock. */
import { expect, test } from '@jest/globals'
import { EvidenceLog } from '../../src/gossip/table/evidence.ts'
import { WallTime } from '../../src/gossip/table/wall-time.ts'

const YEAR_MS = 365 * 86_400_000

test.each([-YEAR_MS, -1000, 0, 1000, YEAR_MS])(
  'a suspicion keeps its age when the wall clock is changed by %i ms',
  (step) => {
    const wallTime = new WallTime(1_800_000_000_000, 0)
    const log = new EvidenceLog(wallTime)
    log.append('host', { kind: 'suspect', by: 'n1', phi: 8, detail: '' }, 1000)
    wallTime.set(wallTime.at(2000) + step, 2000)
    expect(log.getEntries('host').map(({ time }) => wallTime.at(5000) - time)).toEqual([4000])
  },
)
