/** The location of the keyring that the agent manages in its data directory. */
import { join } from 'node:path'

/**
 * Returns the path of the keyring that the agent generates itself or receives through a join token.
 */
export function getManagedKeyringPath(dataDir: string): string {
  return join(dataDir, 'keyring')
}
