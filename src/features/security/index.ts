/** API tokens, HTTPS and encryption between agents. Each is imported only if it is configured. */
import { getManagedKeyringPath } from '../../agent/configuration/managed-keyring.js'
import type { Feature } from '../../agent/feature.js'
import { detectOneSidedEncryption } from './encryption/one-sided-encryption.js'

export const feature: Feature = {
  async check(configuration) {
    const { api, apiCert, apiKey, encryption } = configuration
    if (api !== 'off' && (apiCert !== '' || apiKey !== '')) {
      const { readPemPair } = await import('./api/certificate.js')
      await readPemPair(configuration)
    }
    if (encryption !== 'off') {
      const { checkCipherAvailable } = await import('./encryption/cipher.js')
      checkCipherAvailable()
    }
  },

  security: {
    async checkTokensFile(path) {
      const { readValidTokensFile } = await import('./api/access.js')
      await readValidTokensFile(path)
    },

    async openAccessControl({ configuration, log, scope }) {
      const { openAccessControl } = await import('./api/access.js')
      return openAccessControl(scope, configuration.tokensFile, (level, text) =>
        log.say(level, text),
      )
    },

    async openCertificate({ configuration, log, scope }) {
      const { openCertificate } = await import('./api/certificate.js')
      return openCertificate(scope, configuration, (level, text) => log.say(level, text))
    },

    async openEncryption({ configuration, log, scope }) {
      const { Encryption } = await import('./encryption/encryption.js')
      const isManaged = configuration.keyring === getManagedKeyringPath(configuration.dataDir)
      const settings = { ...configuration, isManaged }
      return Encryption.open(scope, settings, (level, text) => log.say(level, text))
    },

    detectOneSidedEncryption,
  },
}
