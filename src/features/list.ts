/**
 * All features. In an agent, they open and start in this order, and drain and close in reverse.
 * This file imports none of them, so a feature that is off is not loaded.
 */
import type { FeatureEntry } from '../agent/feature.js'

// prettier-ignore
export const FEATURES: readonly FeatureEntry[] = [
  { name: 'security', enabledBy: ['encryption', 'keyring', 'tokensFile', 'apiCert', 'apiKey'], load: () => import('./security/index.js'), hasCommands: true },
  { name: 'recording', enabledBy: ['record'], load: () => import('./recording/index.js'), hasCommands: true },
  { name: 'kv', enabledBy: ['kv', 'externalData'], load: () => import('./kv/index.js'), hasCommands: true },
  { name: 'locks', load: () => import('./locks/index.js'), hasCommands: true },
  { name: 'services', load: () => import('./services/index.js'), hasCommands: true },
  { name: 'channels', load: () => import('./channels/index.js') },
  { name: 'sharding', requires: ['locks', 'channels'], load: () => import('./sharding/index.js') },
  { name: 'monitoring', load: () => import('./monitoring/index.js'), hasCommands: true },
  { name: 'doctor', load: () => import('./doctor/index.js'), hasCommands: true },
  { name: 'consul', requires: ['locks', 'services'], enabledBy: ['consul'], load: () => import('./consul/index.js'), hasCommands: true },
  { name: 'dns', requires: ['services'], enabledBy: ['dns'], load: () => import('./dns/index.js') },
  { name: 'dashboard', enabledBy: ['api'], load: () => import('./dashboard/index.js') },
  { name: 'planner', hasCommands: true },
  { name: 'local-cluster', requires: ['security'], hasCommands: true },
]
