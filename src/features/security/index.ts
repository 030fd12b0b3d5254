/** API tokens, HTTPS and encryption between agents. Each is imported only if it is configured. */
import { getManagedKeyringPath } from '../../agent/configuration/managed-keyring.js'
import type { Feature, Host } from '../../agent/feature.js'
import { monotonic } from '../../agent/system/clock.js'
import { findSoleFounder } from '../../cluster/record/record.js'
import type { EncryptionDeps } from './encryption/encryption.js'
import { detectOneSidedEncryption } from './encryption/one-sided-encryption.js'

export const feature: Feature = {
  security: {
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
      const encryption = await Encryption.open(
        scope,
        { ...configuration, isManaged },
        (level, text) => log.say(level, text),
      )
      return {
        cipher: encryption.cipher,
        get counters() {
          return encryption.counters
        },
        start: (host) => encryption.start(createEncryptionDeps(host)),
        probeSeeds: (seeds) => encryption.probeSeeds(seeds),
        waitUntilKeyAccepted: (seeds) => encryption.waitUntilKeyAccepted(seeds),
        waitIfRejectedBy: (seed) => encryption.waitIfRejectedBy(seed),
      }
    },

    detectOneSidedEncryption,
  },
}

function createEncryptionDeps(host: Host): EncryptionDeps {
  const { node, findings, sources } = host
  return {
    findings,
    publish: (key, value) => {
      host.publish(key, value)
      for (const state of sources.features.states) state.onKeysChanged?.()
    },
    view: () => node.view(monotonic()),
    ring: () => node.record?.record.members.map(({ hostId }) => hostId),
    subscribe: (listener) => void host.subscribe(listener),
    isPeer: (address) => {
      const { members, seeds } = node.view(monotonic())
      // After a restart with an outdated key, gossip has no members, so check the ring record
      // too.
      const record = node.record?.record
      // For a node that bootstrapped alone, any sender may be from the ring that this host really
      // belongs to.
      if (record !== undefined && findSoleFounder(record) !== undefined) return true
      const inRing = record?.members ?? []
      return [...members, ...seeds, ...inRing].some((peer) => peer.address === address)
    },
    reportUnknownKey: (address, key) => host.emit('key.unknown', { address, key }),
  }
}
