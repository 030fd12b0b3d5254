/** Compares the silences that the replay finds in a history with the faults of drawn nights. */
import { expect, test } from '@jest/globals'
import { findSilences } from '../../../simulations/command/cluster/silences.ts'
import { drawNight } from '../../../simulations/swarm/history/night.ts'
import { runNight } from '../../../simulations/swarm/history/night-run.ts'
import { at } from '../../../src/base/assert.ts'
import { toItemJson } from '../../../src/features/history/agent/history-json.ts'
import { mergeHistories } from '../../../src/features/history/core/merge.ts'

const SEEDS = 10
/** A shorter silence may cause no suspicion. */
const NOTICED_MS = 6000
/** The time until a silence is noticed. */
const ERROR_MS = 2500

test('each pause and each failure of the network is one silence, of about its length', () => {
  let spellCount = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const drawn = drawNight(seed, 6)
    const faults = drawn.faults
      .filter(({ kind, to }) => /pause|isolation|flapping|partition/.test(kind) && to < Infinity)
      .slice(0, 1)
    const [fault] = faults
    if (!fault?.spells.every(({ from, to }) => to - from >= NOTICED_MS)) continue
    const end = fault.to + 30_000
    const { histories } = runNight({
      ...drawn,
      faults,
      end,
      clocks: [],
      changes: [],
      noise: [],
      join: undefined,
    })
    const items = mergeHistories(histories).items.map(toItemJson)
    const range = { since: '', until: new Date(end).toISOString(), agents: histories.length }
    const silences = findSilences(
      { ...range, items, omitted: 0, missing: [], late: [], cut: [] },
      0,
    )
    expect({ seed, count: silences.length }).toEqual({ seed, count: fault.spells.length })
    for (const [i, { kind, node, length }] of silences.entries()) {
      const { from, to, nodes } = at(fault.spells, i)
      expect(kind).toBe(fault.kind === 'pause' ? 'pause' : 'unexplained')
      expect(Math.abs(length - (to - from))).toBeLessThan(ERROR_MS)
      // Either half of a partition may stand for it.
      if (2 * nodes.length < drawn.nodes.length) expect(nodes).toContain(node)
      spellCount++
    }
  }
  expect(spellCount).toBeGreaterThan(SEEDS / 2)
})
