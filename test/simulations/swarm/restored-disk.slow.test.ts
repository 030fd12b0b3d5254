/** The seeds of CI draw no range movement that starts from a restored disk. */
import { expect, test } from '@jest/globals'
import {
  drawRestoredDisk,
  RESTORED_DISK_MOVEMENTS,
} from '../../../simulations/swarm/ring/generators/draw-restored-disk.ts'
import { runRing } from '../../../simulations/swarm/ring/ring-run.ts'

/** These give no range a new replica. */
const LOWERINGS = ['lower factor', 'single replica']

test.each(RESTORED_DISK_MOVEMENTS.map((kind, i) => ({ kind, seed: i + 1 })))(
  'a restored disk brings no deleted row back, and no other disk is blamed: $kind',
  async ({ kind, seed }) => {
    const { violations, counts } = await runRing(drawRestoredDisk(seed, kind), seed)
    expect(violations).toEqual([])
    expect(counts['rows back from a backup']).toBeGreaterThan(0)
    expect(counts['streamed rows checked'] > 0).toBe(!LOWERINGS.includes(kind))
  },
  120_000,
)
