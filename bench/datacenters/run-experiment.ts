/** Runs one experiment inside the lab's namespaces, and prints its figures as JSON. */
import { assertDefined } from '../../src/base/assert.js'
import { LabCluster } from './cluster.js'
import { EXPERIMENTS } from './experiments.js'

const [name = '', cli = ''] = process.argv.slice(2)
const experiment = assertDefined(EXPERIMENTS[name], `the experiment ${name}`)
const figures = await experiment(new LabCluster(cli))
process.stdout.write(JSON.stringify(figures), () => process.exit(0))
