/** Compares the CPU time of each folder of tests with its budget. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export const BUDGETS = 'test/budgets.json'

/**
 * @typedef {{ node: number, folders: Record<string, number> }} Budgets the major version of Node
 *   for which they hold, and the CPU time of each folder in reference workloads
 */

/**
 * @param {string} root the project's folder
 * @returns {Budgets}
 */
export function readBudgets(root) {
  return JSON.parse(readFileSync(join(root, BUDGETS), 'utf8'))
}

/**
 * @param {string} file a test file, relative to the project
 * @returns {string} the folder whose budget pays for it: one directly under test/, or a feature's
 */
export function getBudgetFolder(file) {
  return /^test\/(?:features\/)?[^/]+(?=\/)/.exec(file)?.[0] ?? 'test'
}

/**
 * @param {import('./cost-table.mjs').Costs} costs
 * @param {Budgets} budgets a folder without one has none to spend
 */
export function findOverruns(costs, budgets) {
  /** @type {Map<string, number>} */
  const totals = new Map()
  for (const [file, { cpu }] of costs) {
    const folder = getBudgetFolder(file)
    totals.set(folder, (totals.get(folder) ?? 0) + cpu)
  }
  return [...totals]
    .map(([folder, cpu]) => ({ folder, cpu, budget: budgets.folders[folder] ?? 0 }))
    .filter(({ cpu, budget }) => cpu > budget)
}
