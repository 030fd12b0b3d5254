/** Warns if the saved results are not of the source in this checkout. `npm run release` runs it. */
import { errorMessage } from '../src/base/text/error-details.ts'
import { readProvenance } from './publish/provenance.ts'
import { Results } from './publish/results.ts'

try {
  new Results().checkSource(readProvenance().build.sourceHash)
} catch (error) {
  console.error(`Warning: ${errorMessage(error)}`)
}
