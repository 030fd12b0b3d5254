/** `npm run test:costs`: moves what `npm test` has measured on this machine into the committed table. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { COMMITTED_COSTS, MEASURED_COSTS, readCosts, updateCosts } from './jest/cost-table.ts'
import { root } from './run.ts'

if (process.argv.length > 2) {
  console.error('test:costs takes no arguments. It saves the cost of every file that has been run.')
  process.exit(2)
}
const measured = readCosts(root, MEASURED_COSTS)
updateCosts(root, COMMITTED_COSTS, measured)
// Otherwise they would later replace newer costs from someone else's commit.
rmSync(join(root, MEASURED_COSTS), { force: true })
console.log(
  measured.size === 0
    ? 'There are no new measurements. Run npm test or npm run test:all first.'
    : `Saved the costs of ${measured.size} files in ${COMMITTED_COSTS}. Commit it.`,
)
