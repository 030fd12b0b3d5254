/** Reads and writes the tables of how long each test file takes. test/README.md describes their use. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The committed table, relative to the project. */
export const COMMITTED_COSTS = 'test/costs.tsv'
/** The last measurement of each file on this machine, which is not committed. */
export const MEASURED_COSTS = '.murmur/test-seconds.tsv'

const HEADER = 'file\telapsed seconds'

/** the elapsed seconds, by the path of the test file
 *   relative to the project */
export type Costs = ReadonlyMap<string, number>

/**
 * @param root the project's folder
 * @param table its path in the project
 * @returns those of the test files that still exist
 */
export function readCosts(root: string, table: string): Costs {
  const path = join(root, table)
  const rows = existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n').slice(1) : []
  return new Map(
    rows.flatMap((row) => {
      const [file = '', seconds] = row.split('\t')
      return existsSync(join(root, file)) ? [[file, Number(seconds)]] : []
    }),
  )
}

/**
 * Adds costs to a table, where they replace earlier ones of the same files.
 *
 * @param root the project's folder
 * @param table its path in the project
 */
export function updateCosts(root: string, table: string, costs: Costs) {
  const rows = [...new Map([...readCosts(root, table), ...costs])].map(
    ([file, seconds]) => `${file}\t${seconds.toFixed(1)}`,
  )
  const path = join(root, table)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, `${[HEADER, ...rows.sort()].join('\n')}\n`)
}
