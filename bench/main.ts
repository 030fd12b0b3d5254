/**
 * `npm run bench [-- PART...]`: measures the published figures, and saves them in
 * bench/results. Without a PART, all but `scenario-cost-large` run. bench/README.md lists the parts
 * and what they need.
 */
import { PartRun } from './publish/part-run.ts'
import { isPartName, PARTS, type PartName } from './publish/parts.ts'
import { readProvenance } from './publish/provenance.ts'
import { RESULTS_FOLDER } from './publish/results.ts'

/** Keeps every run, so that a repeated part does not destroy the earlier result. */
const ARCHIVE_FOLDER = '.murmur/bench'

/** The part that is left out takes half as long as all others together. */
const DEFAULT_PARTS = Object.keys(PARTS).filter((name) => name !== 'scenario-cost-large')

async function runParts(names: readonly PartName[]): Promise<void> {
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort(signal))
  // Read once, because the build does not follow later changes to the source.
  const provenance = readProvenance()
  for (const name of names) {
    if (stop.signal.aborted) return
    const date = new Date().toISOString()
    const files = [`${RESULTS_FOLDER}/${name}.json`, `${ARCHIVE_FOLDER}/${name}-${date}.json`]
    const run = new PartRun(files, { ...provenance, date }, stop.signal)
    await PARTS[name](run)
    for (const failure of run.failures) console.error(failure)
    if (run.failures.length > 0) process.exitCode = 1
  }
}

// Every Node process would parse this certificate file at startup, which more than doubles the
// startup time.
delete process.env['NODE_EXTRA_CA_CERTS']

const names = process.argv.length > 2 ? process.argv.slice(2) : DEFAULT_PARTS
if (names.every(isPartName)) await runParts(names)
else {
  const unknown = names.filter((name) => !isPartName(name)).join(', ')
  console.error(`Unknown parts: ${unknown}. The parts are ${Object.keys(PARTS).join(', ')}.`)
  process.exitCode = 2
}
