/**
 * Trace validation: checks that locks.pml allows every step that the real classes take in the
 * simulator.
 */
import { afterAll, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { sample } from '../harness/soak.ts'
import { createBugPlugin } from '../simulations/swarm/bundle.ts'
import type { PlantedBug } from '../simulations/swarm/planted.ts'
import type { recordTrace } from './recorder.ts'
import { hasSpin, Verifier } from './spin.ts'
import { encodeSteps, OPERATIONS, TRACE_DEFINES, type Operation, type Step } from './steps.ts'

const testWithSpin = hasSpin ? test : test.skip

const TRACES = sample(2500, 300)
/** How many steps before a rejected one are shown. */
const CONTEXT_STEPS = 15
const MAX_SEEDS_PER_BUG = 2000

const verifier = new Verifier('trace.pml', '-O0', TRACE_DEFINES)
const directory = mkdtempSync(join(tmpdir(), 'murmur-traces-'))
afterAll(() => {
  verifier.remove()
  rmSync(directory, { recursive: true })
})

let bundles = 0

/** Loads the recorder with its own copy of the implementation, optionally with a bug in it. */
async function loadRecorder(bug?: PlantedBug): Promise<typeof recordTrace> {
  const outfile = join(directory, `recorder-${++bundles}.mjs`)
  const entryPoints = [join(import.meta.dirname, 'recorder.ts')]
  const plugins = bug === undefined ? [] : [createBugPlugin(bug)]
  await build({ entryPoints, outfile, plugins, bundle: true, platform: 'node', format: 'esm' })
  const bundle = (await import(pathToFileURL(outfile).href)) as { recordTrace: typeof recordTrace }
  return bundle.recordTrace
}

/** Returns the steps up to the first one that the specification rejects, or null if none is. */
function findRejection(steps: readonly Step[]): readonly Step[] | null {
  const options = { input: encodeSteps(steps), maxDepth: 4 * steps.length + 100, tableBits: 14 }
  const { error, output } = verifier.run(options)
  const read = Number(/steps read: (\d+)/.exec(output)?.[1])
  // The verifier reads once more, to find the end of the trace.
  if (error === null && read === steps.length + 1) return null
  return steps.slice(Math.max(0, read - CONTEXT_STEPS), read)
}

const formatStep = ({ op, x, y, z, at }: Step): string => `${at} ms: ${op}(${x}, ${y}, ${z})`

testWithSpin(
  `the specification allows ${TRACES} simulator runs, which use all of its steps`,
  async () => {
    const record = await loadRecorder()
    const unused = new Set<Operation>(OPERATIONS)
    for (let seed = 1, traces = 0; traces < TRACES; seed++) {
      const trace = record(seed)
      if (trace === undefined) continue
      const { steps, violations } = trace
      traces++
      for (const { op } of steps) unused.delete(op)
      const rejected = findRejection(steps)?.map(formatStep)
      expect({ seed, rejected, violations }).toEqual({ seed, rejected: undefined, violations: [] })
    }
    expect([...unused]).toEqual([])
  },
  3_600_000,
)

/** `seed` is where the search starts. It moves on if a change of the protocol alters that run. */
const BUGS: readonly (PlantedBug & { readonly seed: number; readonly rejects: Operation })[] = [
  {
    bug: 'state is transferred from one acceptor instead of a quorum',
    file: 'locks/state-transfer.ts',
    right: 'previousVoterCount + localCount >= majority(previousVoters.length)',
    wrong: 'previousVoterCount > 0',
    rejects: 'startVoting',
    seed: 25,
  },
  {
    bug: 'promises do not survive a restart',
    file: 'locks/acceptor.ts',
    right: 'new LockRegisters(restored.status.ceiling)',
    wrong: 'new LockRegisters(0)',
    rejects: 'promise',
    seed: 5,
  },
  {
    bug: 'a nack counts as a promise',
    file: 'locks/proposer.ts',
    right: 'countReplies(attempt, (reply) => reply.promised)',
    wrong: 'attempt.prepareReplies.size',
    rejects: 'acquire',
    seed: 3,
  },
  {
    bug: 'a new ephemeral ring has no grace period',
    file: 'locks/acceptor.ts',
    right: 'this.startLeaseGrace(this.lostRingLeaseMs, now)',
    wrong: 'this.startLeaseGrace(0, now)',
    rejects: 'endGracePeriod',
    seed: 151,
  },
]

testWithSpin.each(BUGS)('trace validation rejects the step $rejects if $bug', async (bug) => {
  const record = await loadRecorder(bug)
  const isRejected = (seed: number): boolean => {
    const steps = record(seed)?.steps
    return steps !== undefined && findRejection(steps)?.at(-1)?.op === bug.rejects
  }
  const seeds = Array.from({ length: MAX_SEEDS_PER_BUG }, (_, index) => bug.seed + index)
  expect(seeds.some(isRejected)).toBe(true)
})
