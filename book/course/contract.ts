/** Runs the reference's WAL contract tests against the reader's log. */
import type { ContractFixtureFactory } from '../../src/features/kv/core/contract/case.ts'
import { walContract } from '../../src/features/kv/core/contract/wal-contract.ts'
import type { Verdict } from './chapter.ts'
import { Crash } from './given/cluster.ts'
import type { Wal } from './given/log.ts'
import { answerOf } from './waiting.ts'

/** @param isTried selects test cases by name */
export async function keepsContract(
  make: ContractFixtureFactory<Wal>,
  seed: number,
  isTried = (_name: string): boolean => true,
): Promise<Verdict> {
  const cases = walContract(make, seed).filter(({ name }) => isTried(name))
  const broken: string[] = []
  for (const { name, run } of cases)
    await answerOf(run(), name).catch((error: unknown) => {
      if (error instanceof Crash) throw error
      broken.push(`it ${name}: ${error instanceof Error ? error.message : String(error)}`)
    })
  const kept = `${cases.length - broken.length} of ${cases.length} cases`
  return { ok: broken.length === 0, saw: [kept, ...broken.slice(0, 1)].join('; ') }
}
