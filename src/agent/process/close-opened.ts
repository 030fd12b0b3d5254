/** Cleans up after a failed start. */
import { errorMessage } from '../../base/error-details.js'

/**
 * Runs the cleanup steps in reverse order. A failing step neither skips the others nor hides the
 * original error.
 *
 * @param warn called for each step that fails
 */
export async function undoStartupSteps(
  steps: readonly (() => Promise<void> | void)[],
  warn: (text: string) => void,
): Promise<void> {
  for (const step of steps.toReversed()) {
    try {
      await step()
    } catch (error) {
      warn(`Cleanup after the failed start also failed: ${errorMessage(error)}`)
    }
  }
}
