/** Builds the last release for Jest's runner. */
import { buildCommit, LAST_RELEASE } from './release-builds.ts'

try {
  buildCommit(LAST_RELEASE)
} catch {
  // Each test that needs the release fails with the reason, and all others can still run.
}
