import { existsSync } from 'node:fs'
import type { Configuration } from '../agent/configuration/configuration.ts'
import { openKeyring, openKeyringAsRepaired } from '../agent/disk/keyring-file.ts'
import { hasBootstrapOptions } from '../agent/joining/bootstrap-options.ts'
import { FEATURES } from '../features/list.ts'

/**
 * Reads the keyring and the tokens file as the agent would. With `new` or `join`, the agent creates
 * a missing keyring.
 *
 * @throws {OperatorError} if one of them would keep the agent from starting
 */
export async function checkSecurityFiles(configuration: Configuration): Promise<void> {
  const { keyring, encryption, tokensFile } = configuration
  const isKeyringCreated = hasBootstrapOptions(configuration) && !existsSync(keyring)
  if (keyring !== '' && encryption !== 'off' && !isKeyringCreated)
    await (hasBootstrapOptions(configuration)
      ? openKeyringAsRepaired(configuration)
      : openKeyring(keyring))
  if (tokensFile === '') return
  const feature = await FEATURES.find(({ name }) => name === 'security')?.load?.()
  await feature?.feature.security?.checkTokensFile(tokensFile)
}
