/**
 * The features of the agent. They open and start in this order, and drain and close in reverse.
 * This file imports none of them, so a feature that is off is not loaded.
 */
import type { FeatureEntry } from '../agent/feature.js'

// prettier-ignore
export const FEATURES: readonly FeatureEntry[] = [
  { name: 'security', enabledBy: ['keyring', 'tokensFile', 'apiCert', 'apiKey'], load: () => import('./security/index.js') },
  { name: 'recording', enabledBy: ['record'], load: () => import('./recording/index.js') },
  { name: 'kv', enabledBy: ['kv', 'ownData'], load: () => import('./kv/index.js') },
  { name: 'locks', load: () => import('./locks/index.js') },
  { name: 'services', load: () => import('./services/index.js') },
  { name: 'channels', load: () => import('./channels/index.js') },
  { name: 'sharding', requires: ['locks', 'channels'], load: () => import('./sharding/index.js') },
  { name: 'doctor', load: () => import('./doctor/index.js') },
  { name: 'consul', requires: ['locks', 'services'], enabledBy: ['consul'], load: () => import('./consul/index.js') },
  { name: 'dns', requires: ['services'], enabledBy: ['dns'], load: () => import('./dns/index.js') },
  { name: 'monitoring', load: () => import('./monitoring/index.js') },
  { name: 'dashboard', enabledBy: ['api'], load: () => import('./dashboard/index.js') },
]
