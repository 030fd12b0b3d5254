/**
 * Runs one drawn deployment, and exits with 1 if it violates a guarantee. Its agents take the default
 * ports, so runs at the same time each need a network namespace.
 *
 *     node test/compose/deployments/run.ts --seed 1 [--dist FOLDER]
 */
import { dirname, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildCommit, LAST_RELEASE } from '../../harness/release-builds.ts'
import { DeploymentRun } from './deployment-run.ts'
import { drawDeployment } from './draw.ts'

const { values } = parseArgs({
  options: { seed: { type: 'string', default: '1' }, dist: { type: 'string', default: 'dist' } },
})
const deployment = drawDeployment(Number(values.seed))
console.log(JSON.stringify({ ...deployment, steps: undefined }))
const builds = { current: resolve(values.dist), released: dirname(buildCommit(LAST_RELEASE)) }
await new DeploymentRun(deployment, builds).run()
