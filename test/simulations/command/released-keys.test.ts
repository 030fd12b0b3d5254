/** The JSON output keeps the keys of version 0.2.0 for counters and exemptions. */
import { expect, test } from '@jest/globals'
import { RunTally } from '../../../simulations/checkers/tally.js'
import { INITIAL_RING_COUNTS } from '../../../simulations/swarm/ring/ring-counts.js'
import { toJsonCounts } from '../../../simulations/command/released-keys.js'
import { ZERO_LOCK_COUNTS } from '../../../simulations/swarm/locks/lock-counts.js'

const GOSSIP_KEYS = `
  steps, messages, frames, starts, met, suspicions, refutations, verdicts, revived, heals,
  tombstones made, tombstones dropped, bans, reborn, restored, syncs, stalls, facts, nacks,
  cuts, views, store failures`
const RING_KEYS = `
  ballots won, ballots lost, catch-ups, frozen minorities, laggards passed over, nodes muted,
  majorities lost, datacenters lost, ties broken, disks lost, datacenters removed,
  rings recovered online, old disks restored, lost disks found again, join prepare,
  join read-new, leave prepare, leave read-new, remove prepare, remove read-new,
  replace prepare, replace read-new, rebalance prepare, rebalance read-new, alter prepare,
  alter read-new, aborts from prepare, aborts from read-new, movements done,
  nodes moved in batches, withdrawals in prepare, withdrawals in back, data given up,
  writes refused, clocks found wrong, advice followed, intents withdrawn, heard while given up,
  copies of the replaced, copies merged, ranges dropped, reads, writes, stale refusals,
  operations tried again, read repairs, snapshots, floors raised, marks forgotten,
  replicas in doubt, rows lost, rows recalled, old rows told, programs exchanged,
  stores broken off, stores compared, stores up to date, rows refused, rows damaged,
  rows mended, rows stamped ahead, writes repeated, operations guarded, operations unavailable,
  operations refused, operations timeout`
const LOCK_KEYS = `
  grants, locks given back, attempts given up, locks lost by silence,
  locks lost by beginning anew, commands told to end, commands ended by silence,
  taken over from the silent, counted by token, refused by token, died in line, deaths told,
  agents restarted, agents drained, agents reborn, old disks, voters muted, committees changed,
  committees copied, begun anew, rings ended, texts read, texts changed, changes outrun`

test.each([
  ['gossip', new RunTally().counts, GOSSIP_KEYS],
  ['ring', INITIAL_RING_COUNTS, RING_KEYS],
  ['lock', ZERO_LOCK_COUNTS, LOCK_KEYS],
])('the counters of a %s run have all their released keys', (_, counts, releasedKeys) => {
  const json = toJsonCounts({ counts, excused: {} })
  const missing = releasedKeys
    .split(',')
    .map((key) => key.trim())
    .filter((key) => !(key in json.counts))
  expect(missing).toEqual([])
})

test('a reworded exemption keeps its released key, and a new one has its own', () => {
  const excused = { 'an operation needs a hung disk': 2, 'a new reason': 3 }
  expect(toJsonCounts({ counts: {}, excused }).excused).toEqual({
    'an operation that needs the disk that hangs': 2,
    'a new reason': 3,
  })
})
