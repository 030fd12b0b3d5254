/** API tokens, HTTPS and encryption between agents. Each is imported only if it is configured. */
import { getManagedKeyringPath } from '../../agent/configuration/managed-keyring.ts'
import type { Feature } from '../../agent/feature.ts'
import { detectOneSidedEncryption } from './encryption/one-sided-encryption.ts'

export const feature: Feature = {
  async check(configuration) {
    const { api, apiCert, apiKey, encryption } = configuration
    if (api !== 'off' && (apiCert !== '' || apiKey !== '')) {
      const { readPemPair } = await import('./api/certificate.ts')
      await readPemPair(configuration)
    }
    if (encryption !== 'off') {
      const { checkCipherAvailable } = await import('./encryption/cipher.ts')
      checkCipherAvailable()
    }
  },

  security: {
    async checkTokensFile(path) {
      const { readValidTokensFile } = await import('./api/access.ts')
      await readValidTokensFile(path)
    },

    async openAccessControl({ configuration, log, scope }) {
      const { openAccessControl } = await import('./api/access.ts')
      return openAccessControl(scope, configuration.tokensFile, (level, text) =>
        log.say(level, text),
      )
    },

    async openCertificate({ configuration, log, scope }) {
      const { openCertificate } = await import('./api/certificate.ts')
      return openCertificate(scope, configuration, (level, text) => log.say(level, text))
    },

    async openEncryption({ configuration, log, scope }) {
      const { Encryption } = await import('./encryption/encryption.ts')
      const isManaged = configuration.keyring === getManagedKeyringPath(configuration.dataDir)
      const settings = { ...configuration, isManaged }
      return Encryption.open(scope, settings, (level, text) => log.say(level, text))
    },

    detectOneSidedEncryption,
  },
}
