/** Closes what the start of an agent had opened when a later step fails. */
import { errorText } from '../../base/thrown.js'

/**
 * The last step first. One that fails neither keeps the others from closing, nor hides why the agent did not start.
 *
 * @param warn told of each step that failed
 */
export async function closeOpened(
  steps: readonly (() => Promise<void> | void)[],
  warn: (text: string) => void,
): Promise<void> {
  for (const step of steps.toReversed()) {
    try {
      await step()
    } catch (error) {
      warn(`Cleanup after the failed start also failed: ${errorText(error)}`)
    }
  }
}
