/**
 * `node run-load.ts URL...`: runs an `UpgradeLoad` for a shell script, and prints a line once it has
 * begun. SIGTERM ends it, with exit code 1 if something was wrong.
 */
import { UpgradeLoad } from '../released/upgrade-load.ts'

const load = new UpgradeLoad({ urls: () => process.argv.slice(2) })
const stopped = new Promise((resolve) => process.once('SIGTERM', resolve))
await load.start()
console.log('started')
await stopped
const violations = await load.finish()
console.log(JSON.stringify({ ...load.summarize(), violations }))
process.exit(violations.length === 0 ? 0 : 1)
